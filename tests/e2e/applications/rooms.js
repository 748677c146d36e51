// Two Socket.IO servers that are joined by the streams adapter, and a client of one of them.
'use strict';
const assert = require('assert');
const {once} = require('events');
const http = require('http');
const {setTimeout: pause} = require('timers/promises');
const {createAdapter} = require('@socket.io/redis-streams-adapter');
const Redis = require('ioredis');
const {Server} = require('socket.io');
const {io} = require('socket.io-client');
const halfway = require('./halfway');

const address = {host: '127.0.0.1', port: Number(process.env.PORT)};

async function serve() {
  const redis = process.env.CLUSTER ? new Redis.Cluster([address]) : new Redis(address);
  const web = http.createServer().listen(0, '127.0.0.1');
  await Promise.all([once(web, 'listening'), once(redis, 'ready')]);
  const server = new Server(web, {adapter: createAdapter(redis), connectionStateRecovery: {}});
  server.on('connection', (socket) => socket.join('room'));
  return server;
}

async function until(condition) {
  while (!(await condition())) await pause(10);
}

async function main() {
  const [near, far] = [await serve(), await serve()];
  const client = io(`http://127.0.0.1:${near.httpServer.address().port}`, {reconnection: false});
  const heard = [];
  client.on('number', (number) => heard.push(number));
  const listeners = () => far.in('room').fetchSockets().then((all) => all.length, () => -1);
  await until(async () => await listeners() === 1);
  const numbers = [...Array(20).keys()];
  for (const number of numbers.slice(0, 10)) far.to('room').emit('number', number);
  await until(() => heard.length === 10);
  await halfway();
  // What it misses is read from the stream when it returns.
  client.io.engine.close();
  await until(async () => await listeners() === 0);
  for (const number of numbers.slice(10)) far.to('room').emit('number', number);
  await listeners();
  await once(client.connect(), 'connect');
  assert(client.recovered);
  await until(() => heard.length === 20);
  assert.deepStrictEqual(heard, numbers);
  process.exit(0);
}

main();
