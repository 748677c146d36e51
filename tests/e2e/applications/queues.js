// The queues of npm. harness/jobs.py describes the arguments, the environment and what a job does.
//
//   node queues.js bull|bullmq|bee|resque|rsmq produce|work
'use strict';
const fs = require('fs');
const {setTimeout: pause} = require('timers/promises');
const Redis = require('ioredis');

const address = {host: '127.0.0.1', port: Number(process.env.PORT)};
const concurrency = Number(process.env.CONCURRENCY);
const complain = (error) => console.error(error.message);
const note = (what, job) => fs.appendFileSync('journal', `${what} ${job.id}\n`);

async function perform(job) {
  if (Date.now() < job.due_ms) note('early', job);
  if (fs.existsSync('hold')) note('held', job);
  do await pause(5); while (fs.existsSync('hold'));
  if (job.fails && !fs.existsSync(`failed-${job.id}`)) {
    fs.writeFileSync(`failed-${job.id}`, '');
    note('failed', job);
    throw new Error('the first try fails');
  }
  note('done', job);
}

function bull() {
  const Queue = require('bull');
  const options = {maxRetriesPerRequest: null, enableReadyCheck: false};
  const queue = new Queue('jobs', {
    prefix: '{bull}',
    createClient: () => process.env.CLUSTER ? new Redis.Cluster([address], options)
                                            : new Redis({...address, ...options}),
    settings: {lockDuration: Number(process.env.LEASE_MS), stalledInterval: 500,
               maxStalledCount: 100, guardInterval: 500, retryProcessDelay: 100},
  }).on('error', complain);
  return {
    add: (job) => queue.add(job, {attempts: 9, backoff: 50, delay: job.delay_ms,
                                  priority: job.id % 3, removeOnComplete: 10}),
    work: () => queue.process(concurrency, (job) => perform(job.data)),
  };
}

function bullmq() {
  const {Queue, QueueEvents, Worker} = require('bullmq');
  const options = () => ({
    prefix: '{bull}',
    connection: process.env.CLUSTER ? new Redis.Cluster([address]) : address,
  });
  const queue = new Queue('jobs', options()).on('error', complain);
  return {
    add: (job) => queue.add('job', job, {attempts: 9, backoff: 50, delay: job.delay_ms,
                                         priority: job.id % 3, removeOnComplete: 10}),
    work() {
      new QueueEvents('jobs', {...options(), lastEventId: '0'})
          .on('error', complain)
          .on('completed', ({jobId}) => note('announced', {id: jobId}));
      new Worker('jobs', (job) => perform(job.data), {
        ...options(), concurrency, lockDuration: Number(process.env.LEASE_MS),
        stalledInterval: 500, maxStalledCount: 100,
      }).on('error', complain);
    },
  };
}

function bee() {
  const Queue = require('bee-queue');
  const queue = new Queue('jobs', {
    redis: address,
    activateDelayedJobs: true,
    delayedDebounce: 50,
    nearTermWindow: 500,
    stallInterval: Number(process.env.LEASE_MS),
  }).on('error', complain);
  return {
    add: (job) => queue.createJob(job).retries(9).backoff('fixed', 50).delayUntil(job.due_ms).save(),
    work() {
      queue.process(concurrency, (job) => perform(job.data));
      queue.checkStalledJobs(500, () => {});
    },
  };
}

async function resque() {
  const {Queue, Scheduler, Worker} = require('node-resque');
  const options = () => ({connection: {...address}, queues: ['jobs'], timeout: 50});
  const tasks = {
    task: {plugins: ['Retry'], pluginOptions: {Retry: {retryLimit: 9, retryDelay: 50}}, perform},
  };
  const queue = new Queue(options(), tasks).on('error', complain);
  await queue.connect();
  return {
    // It rounds times to seconds, both when it stores a job and when it looks for due ones.
    add: (job) => job.delay_ms ? queue.enqueueAt(job.due_ms + 1000, 'jobs', 'task', [job])
                               : queue.enqueue('jobs', 'task', [job]),
    async work() {
      const all = [new Scheduler(options())];
      for (let i = 0; i < concurrency; ++i) all.push(new Worker({...options(), name: `w:${i}`}, tasks));
      for (const one of all) {
        await one.on('error', complain).connect();
        one.start();
      }
    },
  };
}

async function rsmq() {
  const Queues = require('rsmq');
  const queues = new Queues(address);
  const qname = 'jobs';
  if (!(await queues.listQueuesAsync()).includes(qname)) {
    await queues.createQueueAsync({qname, vt: process.env.LEASE_MS / 1000});
  }
  async function takeOne() {
    const {id, message} = await queues.receiveMessageAsync({qname});
    if (!id) return pause(20);
    return perform(JSON.parse(message)).then(
        () => queues.deleteMessageAsync({qname, id}),
        () => queues.changeMessageVisibilityAsync({qname, id, vt: 0}));
  }
  async function loop() {
    for (;;) await takeOne().catch(complain);
  }
  return {
    add: (job) => queues.sendMessageAsync(
        {qname, message: JSON.stringify(job), delay: Math.ceil(job.delay_ms / 1000)}),
    work: () => Array.from({length: concurrency}, loop),
  };
}

async function main(name, role) {
  const queue = await {bull, bullmq, bee, resque, rsmq}[name]();
  if (role === 'work') return queue.work();
  for (const job of JSON.parse(fs.readFileSync('jobs.json'))) {
    await queue.add({...job, due_ms: job.delay_ms && Date.now() + job.delay_ms});
  }
  process.exit(0);
}

main(...process.argv.slice(2));
