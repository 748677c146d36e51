// Adds jobs to a queue of BullMQ, and works on them, until it is killed. It prints the id
// of each job that it has added. A prefix with a hash tag means a cluster.
//
//   node busy_queue.js HOST PORT PREFIX NAME
'use strict';
const {Queue, Worker} = require('bullmq');
const Redis = require('ioredis');

const [host, port, prefix, name] = process.argv.slice(2);
const ignore = () => {};
const address = {host, port: Number(port)};
const connect = () => prefix.includes('{') ?
    new Redis.Cluster([address], {slotsRefreshInterval: 500}) :
    new Redis({...address, maxRetriesPerRequest: null});
const options = () => ({prefix, connection: connect().on('error', ignore)});

const queue = new Queue('jobs', options()).on('error', ignore);
new Worker('jobs', async () => {}, {...options(), concurrency: 2}).on('error', ignore);
let count = 0;
setInterval(() => {
  const jobId = `${name}${count++}.`;
  queue.add('job', {}, {jobId}).then(() => console.log(jobId), ignore);
}, 50);
