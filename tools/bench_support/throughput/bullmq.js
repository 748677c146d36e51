// Passes jobs through a BullMQ queue, and prints its figures as syntropy_bench_load does.
//
//   node bullmq.js PORT SECONDS JOBS      a limit of 0 is none
//
// The queue holds 200 jobs of 100 B; each that is completed is replaced. One worker runs 50 at a
// time. A job's wait lasts from its adding to its completion. The last 1,000 completed jobs are kept.
'use strict';
const {Queue, Worker} = require('bullmq');

const IN_FLIGHT = 200;
const CONCURRENCY = 50;
const [port, seconds, jobs] = process.argv.slice(2).map(Number);
const connection = {host: '127.0.0.1', port};
const waits = [];
let began = 0;
let added = 0;

function finish(error) {
  waits.sort((a, b) => a - b);
  const at = (share) => waits[Math.ceil(waits.length * share) - 1];
  const figures = {
    'requests': waits.length, 'seconds': (performance.now() - began) / 1000,
    'p50': at(0.5), 'p99': at(0.99), 'p99.9': at(0.999), 'longest': at(1),
    'errors': error ? 1 : 0, 'first_error': error ? error.message : '',
  };
  console.log(JSON.stringify(figures));
  process.exit(0);
}

async function main() {
  const queue = new Queue('jobs', {connection}).on('error', finish);
  const worker = new Worker('jobs', async () => {}, {connection, concurrency: CONCURRENCY});
  const add = () => {
    if (jobs ? added >= jobs : performance.now() - began >= seconds * 1000) return;
    ++added;
    queue.add('job', {at: performance.now(), text: 'x'.repeat(100)}, {removeOnComplete: 1000})
        .catch(finish);
  };
  worker.on('error', finish).on('completed', (job) => {
    waits.push(performance.now() - job.data.at);
    add();
    if (waits.length === added) finish();
  });
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
  began = performance.now();
  for (let i = 0; i < IN_FLIGHT; ++i) add();
}

main().catch(finish);
