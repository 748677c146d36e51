// The client-side cache of node-redis serves reads, and drops what another client changes.
'use strict';
const assert = require('assert');
const {setTimeout: sleep} = require('timers/promises');
const {BasicClientSideCache, createClient} = require('redis');
const halfway = require('./halfway');

const url = `redis://127.0.0.1:${process.env.PORT}`;
const connect = (options) => createClient({url, ...options}).on('error', () => {}).connect();

async function main() {
  const cache = new BasicClientSideCache();
  const reader = await connect({RESP: 3, clientSideCache: cache});
  const writer = await connect();
  for (let price = 0; price < 20; ++price) {
    if (price === 10) await halfway();
    await writer.set('price', price);
    while (await reader.get('price') !== String(price)) await sleep(5);
    const hits = cache.stats().hitCount;
    // Through the proxy, a change may invalidate the key twice, and after later values have been read.
    const mayMiss = () => process.env.CLUSTER && cache.stats().missCount <= 1 + 2 * (price + 1);
    do {
      assert.strictEqual(await reader.get('price'), String(price));
    } while (cache.stats().hitCount === hits && mayMiss());
    assert.ok(cache.stats().hitCount > hits);
  }
  process.exit(0);
}

main();
