#!/usr/bin/env python3
"""Queues, limiters, locks and Socket.IO, PHP's sessions and redis-py's Lock do their work."""

import logging
from concurrent.futures import ThreadPoolExecutor

import redis

from harness.case import main
from harness.jobs import ApplicationTest
from harness.quick import heavy

logging.getLogger("redis.cluster").disabled = True  # it logs each NOSCRIPT


class Applications(ApplicationTest):
    def setUp(self):
        super().setUp()
        self.install_packages()

    def check_locks_and_limiters(self, client):
        self.addCleanup(client.close)
        self.run_program("limits_and_locks.js")

        def count(_):
            with client.lock("lock", timeout=3600, sleep=0.002) as lock:
                seen = int(client.get("count") or 0)
                self.assertTrue(lock.extend(10) and lock.reacquire())
                client.set("count", seen + 1)

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(count, range(40)))
        self.assertEqual(client.get("count"), b"40")
        with self.assertRaises(redis.exceptions.LockNotOwnedError), client.lock("lock"):
            client.set("lock", "another's")

    def test_locks_and_limiters(self):
        self.check_locks_and_limiters(redis.Redis("127.0.0.1", self.use_one_node().port))
        with ThreadPoolExecutor(4) as pool:
            self.assertEqual(max(map(int, pool.map(self.run_program, ["visits.php"] * 4))), 80)

    @heavy
    def test_all_that_know_a_cluster(self):
        self.check_locks_and_limiters(redis.RedisCluster("127.0.0.1", self.use_a_cluster().port))
        self.assertEqual(self.run_program("visits.php"), "20")
        self.check_retries_and_delays("queues.js", "bull")

    def test_cache_of_node_redis(self):
        for use in (self.use_one_node, self.use_a_proxy):
            use()
            self.run_program("cache.js")

    def test_bull(self):
        self.use_one_node()
        self.check_retries_and_delays("queues.js", "bull")

    def check_users_of_streams(self):
        self.run_program("rooms.js")
        self.check_retries_and_delays("queues.js", "bullmq")
        self.wait_for("announced", 40)

    def test_socket_io_and_bullmq(self):
        self.use_one_node()
        self.check_users_of_streams()

    @heavy
    def test_socket_io_and_bullmq_on_a_cluster(self):
        self.use_a_cluster()
        self.check_users_of_streams()

    def test_bullmq_through_kills(self):
        self.check_kill_at_any_moment("queues.js", "bullmq")

    def test_bullmq_through_failovers(self):
        self.check_failovers("queues.js", "bullmq")

    def test_bee_queue(self):
        self.use_one_node()
        self.check_retries_and_delays("queues.js", "bee")

    def test_node_resque(self):
        self.use_one_node()
        self.check_retries_and_delays("queues.js", "resque")

    def test_rsmq(self):
        self.use_one_node()
        self.check_retries_and_delays("queues.js", "rsmq")

    @heavy
    def test_bull_through_kills(self):
        self.check_kill_at_any_moment("queues.js", "bull")

    @heavy
    def test_bee_queue_through_kills(self):
        self.check_kill_at_any_moment("queues.js", "bee")

    @heavy
    def test_rsmq_through_kills(self):
        self.check_kill_at_any_moment("queues.js", "rsmq")

    @heavy
    def test_node_resque_through_a_kill(self):
        self.check_kill_within_jobs("queues.js", "resque")


if __name__ == "__main__":
    main()
