#!/usr/bin/env python3
"""Debian's Celery, RQ, Sidekiq, django-channels and limits do their work.

They take long to install and to start, so only `tools/test --applications` runs this.
"""

import logging
from concurrent.futures import ThreadPoolExecutor

import limits

from harness.case import main, wait_until
from harness.jobs import ApplicationTest

logging.getLogger("redis.cluster").disabled = True  # it logs each NOSCRIPT


class Frameworks(ApplicationTest):
    def test_celery(self):
        self.use_one_node()
        self.check_retries_and_delays("celery_queue.py")
        self.assertEqual(self.run_program("celery_queue.py", "chord"), "90\n")

    def test_celery_through_a_kill(self):
        self.check_kill_within_jobs("celery_queue.py")

    def test_rq(self):
        self.use_one_node()
        self.check_rq()

    def test_rq_in_a_cluster(self):
        self.use_a_proxy()
        self.check_rq()

    def check_rq(self):
        self.check_retries_and_delays("rq_queue.py")
        wait_until(lambda: self.run_program("rq_queue.py", "results") == "780\n", 60, "all results")

    def test_sidekiq(self):
        self.use_one_node()
        self.check_retries_and_delays("sidekiq_queue.rb")

    def test_sidekiq_through_a_kill(self):
        self.check_kill_within_jobs("sidekiq_queue.rb")

    def test_django_channels(self):
        self.use_one_node()
        for layer in ("core.RedisChannelLayer", "pubsub.RedisPubSubChannelLayer"):
            self.run_program("chat.py", layer)

    def test_limits(self):
        rate = limits.parse("25/hour")
        for url in (f"redis://127.0.0.1:{self.use_one_node().port}",
                    f"redis+cluster://127.0.0.1:{self.use_a_cluster().port}"):
            storage = limits.storage.storage_from_string(url)
            for name, strategy in limits.strategies.STRATEGIES.items():
                with ThreadPoolExecutor(4) as pool:
                    allowed = sum(pool.map(strategy(storage).hit, [rate] * 40, [name] * 40))
                self.assertEqual(allowed, 25, (url, name))
            self.assertEqual(storage.reset(), len(limits.strategies.STRATEGIES))


if __name__ == "__main__":
    main()
