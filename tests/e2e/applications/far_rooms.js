// A Socket.IO server with the Pub/Sub adapter, and one client of it. It prints "ready", and emits its events
// when a line comes. It exits with 0 when the client has heard those of both sites, each once and in order.
'use strict';
const assert = require('assert');
const {once} = require('events');
const http = require('http');
const {setTimeout: pause} = require('timers/promises');
const {createAdapter} = require('@socket.io/redis-adapter');
const Redis = require('ioredis');
const {Server} = require('socket.io');
const {io} = require('socket.io-client');

const EVENTS = 1000;
const [site, port] = process.argv.slice(2);

async function main() {
  const [publisher, subscriber] = [new Redis(Number(port)), new Redis(Number(port))];
  const web = http.createServer().listen(0, '127.0.0.1');
  await Promise.all([once(web, 'listening'), once(publisher, 'ready'), once(subscriber, 'ready')]);
  const server = new Server(web, {adapter: createAdapter(publisher, subscriber)});
  server.on('connection', (socket) => socket.join('room'));
  const client = io(`http://127.0.0.1:${web.address().port}`, {reconnection: false});
  const heard = {eu: [], us: []};
  client.on('number', (from, number) => heard[from].push(number));
  await Promise.all([once(client, 'connect'), subscriber.ping()]);
  console.log('ready');
  await once(process.stdin, 'data');
  const numbers = [...Array(EVENTS).keys()];
  for (const number of numbers) {
    server.to('room').emit('number', site, number);
    if (number % 10 === 0) await pause(10);
  }
  while (heard.eu.length < EVENTS || heard.us.length < EVENTS) await pause(10);
  await pause(500);
  assert.deepStrictEqual(heard, {eu: numbers, us: numbers});
  console.log(heard.eu.length + heard.us.length);
  process.exit(0);
}

main();
