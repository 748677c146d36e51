"""Celery, with the server as broker and as store of results. `chord` needs a running worker."""

import os
import sys

import celery

import job

app = celery.Celery("jobs", broker=job.URL + "/0", backend=job.URL + "/1")
app.conf.update(task_acks_late=True, worker_prefetch_multiplier=1)
perform = app.task(job.perform, autoretry_for=(ValueError,), default_retry_delay=0.05)


@app.task
def total(numbers):
    return sum(numbers)


if sys.argv[1] == "work":
    app.worker_main(["worker", "--concurrency", os.environ["CONCURRENCY"]])
elif sys.argv[1] == "chord":
    print(celery.chord(total.s([n, n]) for n in range(10))(total.s()).get())
else:
    for one in job.to_produce():
        # Its timer converts between two clocks, and may be a moment early.
        perform.apply_async([one], countdown=one["delay_ms"] / 500 or None)
