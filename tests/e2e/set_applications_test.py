#!/usr/bin/env python3
"""Applications for one Redis server use a member of a replica set that isn't the primary, while
the primary is killed and returns. Only `tools/test --applications` runs this."""

import contextlib
import os
import subprocess

import limits

from harness.case import main, wait_until
from harness.jobs import SOURCE, TIMEOUT_S, ApplicationTest, kill_with_children
from harness.node import install
from harness.replica_set import SET_NAME
from harness.resp import Connection, ConnectionClosed
from harness.server import free_port
from harness.tls_set import TlsSet

BALANCER = """
listen set
  mode tcp
  bind 127.0.0.1:{port}
  balance roundrobin
  option redispatch
  timeout connect 1s
  timeout client 60s
  timeout server 60s
"""


def answers(port):
    with contextlib.suppress(OSError, ConnectionClosed), Connection(port) as connection:
        return connection.text("PING") == "PONG"
    return False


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


class ThroughABalancer(ApplicationTest):
    """HAProxy gives each connection to the next member's replica-set-port."""

    def setUp(self):
        super().setUp()
        self.members, port = self.new_set(), free_port()
        config = BALANCER.format(port=port)
        for node in self.members.nodes:
            set_port = free_port()
            node.server.args += ["--replica-set-port", str(set_port)]
            config += f"  server n{set_port} 127.0.0.1:{set_port} check inter 200\n"
        self.members.start()
        (self.folder / "haproxy.cfg").write_text(config)
        balancer = subprocess.Popen(["haproxy", "-db", "-q", "-f", self.folder / "haproxy.cfg"],
                                    start_new_session=True)
        self.addCleanup(kill_with_children, balancer)
        wait_until(lambda: answers(port), TIMEOUT_S, "the balancer answers")
        self.environment.update(PORT=port, PAUSE=1)

    def test_glide(self):
        folder = os.environ["SYNTROPY_E2E_NODE"] + "-glide"
        install(folder, SOURCE / "glide")
        self.environment["NODE_PATH"] = os.path.join(folder, "node_modules")
        process = self.launch("glide.js", stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.assertEqual(process.stdout.readline(), "halfway\n")
        self.members.primary().kill()
        self.members.primary()
        process.communicate("\n", timeout=TIMEOUT_S)
        self.assertEqual(process.returncode, 0)


class SentinelClientsOverTls(ApplicationTest):
    def setUp(self):
        super().setUp()
        self.tls = TlsSet(self)
        self.members = self.tls.members
        self.environment.update(SENTINELS=",".join(map(str, self.tls.ports.values())), PAUSE=1,
                                CERTIFICATE=self.tls.certificate.cert, MASTER_NAME=SET_NAME)

    def check_follows_the_primary(self, program):
        process = self.launch(program, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.assertEqual(int(process.stdout.readline()), self.members.primary().server.pid())
        self.assertEqual(process.stdout.readline(), "halfway\n")
        self.members.primary().kill()
        primary = self.members.primary()
        self.assertEqual(int(process.communicate("\n", timeout=TIMEOUT_S)[0]), primary.server.pid())
        self.assertEqual(process.returncode, 0)

    def test_redis_py(self):
        self.check_follows_the_primary("sentinel_tls.py")

    def test_ioredis(self):
        self.install_packages()
        self.check_follows_the_primary("sentinel_tls.js")

    def test_jedis(self):
        folder = os.environ.get("SYNTROPY_E2E_JEDIS")
        if not folder:
            self.skipTest("needs SYNTROPY_E2E_JEDIS, a folder with the jars of Jedis")
        self.environment["CLASSPATH"] = os.path.join(folder, "*")
        self.check_follows_the_primary("SentinelTls.java")


if __name__ == "__main__":
    main()
