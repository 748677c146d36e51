"""Lets Ctrl-C end a call of the C library.

Python runs signal handlers only on its main thread, and only outside C code. So the main thread
gives a call that may wait to a worker thread, and waits in Python.
"""

from __future__ import annotations

import os
import queue
import threading
import time
from collections.abc import Callable
from typing import Generic, TypeVar

T = TypeVar("T")

_POLL_S = 0.05
_idle_workers: list[_Worker] = []


class _Job(Generic[T]):
    result: T  # once it is done without an error

    def __init__(self, call: Callable[[], T]) -> None:
        self.call = call
        self.error: BaseException | None = None
        self.is_abandoned = False
        self.is_done = False
        self.wake_ups: queue.SimpleQueue[None] = queue.SimpleQueue()

    def wait_briefly(self) -> None:
        try:
            self.wake_ups.get(timeout=_POLL_S)
        except queue.Empty:
            pass


class _Worker(threading.Thread):
    def __init__(self) -> None:
        super().__init__(name="syntropy-call", daemon=True)
        self.jobs: queue.SimpleQueue[_Job[object]] = queue.SimpleQueue()
        self.start()

    def run(self) -> None:
        while True:
            self._run_job(self.jobs.get())

    def _run_job(self, job: _Job[object]) -> None:
        try:
            if not job.is_abandoned:
                job.result = job.call()
        except BaseException as error:  # the main thread raises it
            job.error = error
        job.is_done = True
        _idle_workers.append(self)
        job.wake_ups.put(None)


def run(call: Callable[[], T], interrupt: Callable[[int], object], timeout_s: float) -> T:
    """Returns what `call` returns. If a signal handler raises meanwhile, `interrupt` is given the
    id of the thread that runs `call`, until `call` has ended, but at most for `timeout_s`."""
    if threading.current_thread() is not threading.main_thread():
        return call()
    try:
        worker = _idle_workers.pop() if _idle_workers else _Worker()
    except RuntimeError:  # the interpreter is ending, and starts no more threads
        return call()
    job = _Job(call)
    try:
        worker.jobs.put(job)  # type: ignore[arg-type]
        while not job.is_done:
            job.wait_briefly()
    except BaseException:
        job.is_abandoned = True
        deadline = time.monotonic() + timeout_s
        while not job.is_done and time.monotonic() < deadline:
            interrupt(worker.ident or 0)
            job.wait_briefly()
        raise
    if job.error is not None:
        raise job.error
    return job.result


os.register_at_fork(after_in_child=_idle_workers.clear)
