"""RQ, which keeps the results of jobs in streams. `results` prints their sum."""

import datetime
import os
import sys

import redis
import rq

import job

queue = rq.Queue(connection=redis.from_url(job.URL))
if sys.argv[1] == "work":
    for _ in range(int(os.environ["CONCURRENCY"]) - 1):
        if os.fork() == 0:
            break
    rq.Worker([queue], connection=queue.connection).work(with_scheduler=True)
elif sys.argv[1] == "results":
    print(sum(queue.fetch_job(one).return_value()
              for one in queue.finished_job_registry.get_job_ids()))
else:
    for one in job.to_produce():
        if one["delay_ms"]:
            # It rounds times down to seconds.
            delay = datetime.timedelta(milliseconds=one["delay_ms"] + 1000)
            queue.enqueue_in(delay, job.perform, one, retry=rq.Retry(9))
        else:
            queue.enqueue(job.perform, one, retry=rq.Retry(9))
