// Hits the limits of 400 users with rate-limiter-flexible, and resets some, until its input ends. Once every
// window has passed, a second run with "check" prints how many users are still refused.
'use strict';
const {setTimeout: pause} = require('timers/promises');
const Redis = require('ioredis');
const {RateLimiterRedis} = require('rate-limiter-flexible');

const USERS = 400;
const [port, mode] = process.argv.slice(2);
const storeClient = new Redis(Number(port), {maxRetriesPerRequest: null, retryStrategy: () => 50});
storeClient.on('error', () => {});
const limiter = new RateLimiterRedis({storeClient, points: 3, duration: 2});
const isAllowed = (user) => limiter.consume(user).then(() => true, () => false);

async function check() {
  const allowed = await Promise.all([...Array(USERS).keys()].map(isAllowed));
  console.log(allowed.filter((is) => !is).length);
}

async function hit() {
  let goesOn = true;
  let refused = 0;
  process.stdin.on('end', () => goesOn = false).resume();
  const anyUser = () => Math.floor(Math.random() * USERS);
  while (goesOn) {
    const allowed = await Promise.all(Array.from({length: 10}, () => isAllowed(anyUser())));
    refused += allowed.filter((is) => !is).length;
    await limiter.delete(anyUser()).catch(() => {});
    await pause(10);
  }
  console.log(refused);
}

(mode === 'check' ? check() : hit()).then(() => process.exit(0));
