// Makes calls through a client of npm: npm_calls.js ioredis|node-redis PORT node|cluster < calls.json
// Prints the commands that the client declares, and its decoded results, as JSON.
const fs = require('fs');
const path = require('path');

const [kind, port, mode] = process.argv.slice(2);
const address = { host: '127.0.0.1', port: Number(port) };

async function ioredis() {
  const Redis = require('ioredis');
  const client = mode === 'cluster' ? new Redis.Cluster([address]) : new Redis(address);
  return {
    declared: client.getBuiltinCommands(),
    call: ([name, ...args]) => client[name.toLowerCase()](...args),
    client,
  };
}

// Its methods take options objects. The call goes as it is written, and the command's module decodes the reply.
async function nodeRedis() {
  const { createClient, createCluster } = require('redis');
  const client = mode === 'cluster' ? createCluster({ rootNodes: [{ socket: address }] })
    : createClient({ socket: address });
  await client.connect();
  const folder = path.join(path.dirname(require.resolve('@redis/client')), 'lib', 'commands');
  const declared = fs.readdirSync(folder).filter((file) => /^[A-Z].*\.js$/.test(file))
    .map((file) => file.slice(0, -3));
  const { getTransformReply } = require(path.join(folder, '..', 'commander'));
  const send = (args) => mode === 'cluster'
    ? client.sendCommand(args.find((arg) => arg.startsWith('{')), false, args) : client.sendCommand(args);
  const call = async (args) => {
    const name = [`${args[0]}_${args[1]}`, `${args[0]}_${args.at(-1)}`, args[0]]
      .find((one) => declared.includes(one));
    const decode = name && getTransformReply(require(path.join(folder, name)).default, 3);
    const reply = await send(args);
    return decode ? decode(reply) : reply;
  };
  return { declared, call, client };
}

function plain(_, value) {
  if (value instanceof Set) return [...value];
  return typeof value === 'number' && !Number.isFinite(value) ? String(value) : value;
}

(async () => {
  const { declared, call, client } = await (kind === 'ioredis' ? ioredis() : nodeRedis());
  const results = [];
  for (const args of JSON.parse(fs.readFileSync(0))) {
    results.push(await call(args).catch((error) => ({ failed: error.message })));
  }
  console.log(JSON.stringify({ declared, results }, plain));
  await client.disconnect();
})();
