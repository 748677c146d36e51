// ioredis finds the primary by the Sentinels in SENTINELS, and speaks TLS with all of them. It prints the
// process id of the member to which it writes, before and after a failover.
'use strict';
const assert = require('assert');
const fs = require('fs');
const Redis = require('ioredis');
const halfway = require('./halfway');

const tls = {ca: fs.readFileSync(process.env.CERTIFICATE)};
const client = new Redis({
  name: process.env.MASTER_NAME,
  sentinels: process.env.SENTINELS.split(',').map((port) => ({host: '127.0.0.1', port: Number(port)})),
  tls,
  sentinelTLS: tls,
  enableTLSForSentinelMode: true,
  failoverDetector: true,
  maxRetriesPerRequest: null,
});
client.on('error', () => {});
// ioredis ends for good if it hears +switch-master while it asks for the primary's address.
client.on('end', () => client.connect().catch(() => {}));

async function write(count) {
  while (await client.ping().catch(() => null) !== 'PONG');
  assert.strictEqual(await client.incr('count'), count);
  console.log(/process_id:(\d+)/.exec(await client.info('server'))[1]);
}

async function main() {
  await write(1);
  await halfway();
  await write(2);
  process.exit(0);
}

main();
