// rate-limiter-flexible and redlock, from several connections at once. Exits with 0 if all holds.
'use strict';
const assert = require('assert');
const Redis = require('ioredis');
const {RateLimiterRedis} = require('rate-limiter-flexible');
const Redlock = require('redlock');
const halfway = require('./halfway');

const address = {host: '127.0.0.1', port: Number(process.env.PORT)};
const connect = () => process.env.CLUSTER ? new Redis.Cluster([address]) : new Redis(address);
const clients = Array.from({length: 4}, connect);
const HOUR_S = 3600;

async function limit(user) {
  const tries = clients.flatMap((storeClient) => {
    const limiter = new RateLimiterRedis({storeClient, points: 25, duration: HOUR_S});
    return Array.from({length: 10}, () => limiter.consume(user));
  });
  const refused = (await Promise.allSettled(tries)).filter((one) => one.status === 'rejected');
  assert.strictEqual(refused.length, 15);
  for (const {reason} of refused) assert.ok(reason.msBeforeNext > 0, reason);
}

async function countUnderLock(client) {
  const redlock = new Redlock([client], {retryCount: -1, retryDelay: 5, retryJitter: 5});
  for (let i = 0; i < 10; ++i) {
    const lock = await redlock.lock(['{lock}a', '{lock}b'], HOUR_S * 1000);
    const count = Number(await client.get('redlock-count'));
    await lock.extend(HOUR_S * 1000);
    await client.set('redlock-count', count + 1);
    await lock.unlock();
  }
}

async function main() {
  const [holder, rival] = clients.map((client) => new Redlock([client], {retryCount: 0}));
  const held = await holder.lock('held', HOUR_S * 1000);
  await limit('first');
  await halfway();
  await assert.rejects(rival.lock('held', 1000));
  await held.unlock();
  for (const user of ['a', 'b', 'c', 'd']) await limit(user);
  await clients[0].set('{lock}a', 'of one who died', 'PX', 100);
  await Promise.all(clients.map(countUnderLock));
  assert.strictEqual(await clients[0].get('redlock-count'), '40');
  process.exit(0);
}

main();
