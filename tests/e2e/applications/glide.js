// Valkey GLIDE is given one address, and asks the server there whether it is the primary. It makes many
// clients, so that a balancer gives some to each member, and all of them count before and after a failover.
'use strict';
const assert = require('assert');
const {setTimeout: sleep} = require('timers/promises');
const {Batch, GlideClient, Logger} = require('@valkey/valkey-glide');
const halfway = require('./halfway');

const CLIENTS = 6;
const connect = () => GlideClient.createClient({
  addresses: [{host: '127.0.0.1', port: Number(process.env.PORT)}],
  requestTimeout: 30000,
  advancedConfiguration: {connectionTimeout: 30000},
});

// The clients of the member that has died connect again by themselves.
async function awaitConnection(client) {
  while (await client.ping().catch(() => null) !== 'PONG') await sleep(20);
}

async function main() {
  Logger.init('off');
  const clients = [];
  let count = 0;
  for (const phase of ['before', 'after']) {
    if (phase === 'after') await halfway();
    for (let i = 0; i < CLIENTS; ++i) clients.push(await connect());
    for (const client of clients) {
      await awaitConnection(client);
      assert.strictEqual(await client.incr('count'), ++count);
      await client.watch(['count']);
      assert.deepStrictEqual(await client.exec(new Batch(true).incr('count'), true), [++count]);
    }
  }
  process.exit(0);
}

main();
