"""The jobs of a queue in Python, as harness/jobs.py describes them."""

import json
import os
import time

URL = f"redis://127.0.0.1:{os.environ['PORT']}"


def to_produce():
    with open("jobs.json", encoding="utf-8") as file:
        for job in json.load(file):
            yield {**job, "due_ms": int(time.time() * 1000) + job["delay_ms"]}


def note(what, job):
    with open("journal", "a", encoding="utf-8") as journal:
        journal.write(f"{what} {job['id']}\n")


def perform(job):
    if time.time() * 1000 < job["due_ms"]:
        note("early", job)
    if os.path.exists("hold"):
        note("held", job)
    while os.path.exists("hold"):
        time.sleep(0.005)
    if job["fails"] and not os.path.exists(f"failed-{job['id']}"):
        os.mkdir(f"failed-{job['id']}")
        note("failed", job)
        raise ValueError("the first try fails")
    note("done", job)
    return job["id"]
