"""RQ, which keeps the results of jobs in streams. `results` prints their sum.

RQ knows no cluster, and its transactions name several keys. So in a cluster it uses a proxy port,
and its keys get a hash tag on their way to the server.
"""

import datetime
import os
import sys

import redis
import rq

import job


def with_prefix(value, old, new):
    if isinstance(value, (list, tuple)):
        return [with_prefix(one, old, new) for one in value]
    text = value.encode() if isinstance(value, str) else value
    return new + text[len(old):] if isinstance(text, bytes) and text.startswith(old) else value


def tag_keys():
    """On all connections: the scheduler makes its own."""
    pack, read = redis.Connection.pack_command, redis.Connection.read_response
    redis.Connection.pack_command = lambda self, *args: pack(
        self, *with_prefix(args, b"rq:", b"{rq}:"))
    redis.Connection.read_response = lambda self, **options: with_prefix(
        read(self, **options), b"{rq}:", b"rq:")


if "CLUSTER" in os.environ:
    tag_keys()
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
