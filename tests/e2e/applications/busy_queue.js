// Adds jobs to a queue of BullMQ in a cluster, and works on them, until it is killed. It prints the id
// of each job that it has added.
//
//   node busy_queue.js HOST PORT PREFIX NAME
'use strict';
const {Queue, Worker} = require('bullmq');
const Redis = require('ioredis');

const [host, port, prefix, name] = process.argv.slice(2);
const ignore = () => {};
const options = () => ({
  prefix,
  connection: new Redis.Cluster([{host, port: Number(port)}], {slotsRefreshInterval: 500})
      .on('error', ignore),
});

const queue = new Queue('jobs', options()).on('error', ignore);
new Worker('jobs', async () => {}, {...options(), concurrency: 2}).on('error', ignore);
let count = 0;
setInterval(() => {
  const jobId = `${name}${count++}.`;
  queue.add('job', {}, {jobId}).then(() => console.log(jobId), ignore);
}, 50);
