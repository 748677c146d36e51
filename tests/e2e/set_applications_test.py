#!/usr/bin/env python3
"""Applications for one Redis server use a member of a replica set that isn't the primary, while
the primary is killed and returns. Only `tools/test --applications` runs this."""

import limits

from harness.case import main
from harness.jobs import ApplicationTest


class OnAReplicaSet(ApplicationTest):
    def setUp(self):
        super().setUp()
        self.install_packages()

    def test_bull(self):
        self.check_failovers("queues.js", "bull")

    def test_bee_queue(self):
        self.check_failovers("queues.js", "bee")

    def test_rsmq(self):
        self.check_failovers("queues.js", "rsmq")

    def test_node_resque(self):
        self.check_failovers("queues.js", "resque")

    def test_celery(self):
        self.check_failovers("celery_queue.py")

    def test_rq(self):
        self.check_failovers("rq_queue.py")

    def test_sidekiq(self):
        self.check_failovers("sidekiq_queue.rb")

    def test_django_channels(self):
        self.check_across_a_failover("chat.py", "core.RedisChannelLayer")

    def test_django_channels_on_pub_sub(self):
        self.check_across_a_failover("chat.py", "pubsub.RedisPubSubChannelLayer")

    def test_redlock_and_rate_limiter(self):
        self.check_across_a_failover("limits_and_locks.js")

    def test_cache_of_node_redis(self):
        self.check_across_a_failover("cache.js")

    def test_socket_io(self):
        self.check_across_a_failover("rooms.js")

    def test_sessions_and_limits(self):
        fail_over = self.use_a_set()
        url = f"redis://127.0.0.1:{self.environment['PORT']}"
        storage = limits.storage.storage_from_string(url)
        limiter = limits.strategies.MovingWindowRateLimiter(storage)
        for visits, allowed in (("20", 20), ("40", 5)):
            self.assertEqual(self.run_program("visits.php"), visits)
            self.assertEqual(sum(limiter.hit(limits.parse("25/hour")) for _ in range(20)), allowed)
            fail_over()


if __name__ == "__main__":
    main()
