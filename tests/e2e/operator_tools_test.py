#!/usr/bin/env python3
"""HAProxy, redis_exporter and Redis Sentinel, as operators set them up for Redis. Only
`tools/test --applications` runs this."""

import contextlib
import pathlib
import subprocess
import tempfile
import urllib.request

from harness.case import E2ETest, main, wait_until
from harness.jobs import kill_with_children
from harness.resp import Connection, ConnectionClosed
from harness.server import free_port

HAPROXY = """
listen primary
  mode tcp
  bind 127.0.0.1:{port}
  timeout connect 1s
  timeout client 30s
  timeout server 30s
  option tcp-check
  tcp-check send "PING\\r\\n"
  tcp-check expect string +PONG
  tcp-check send "INFO replication\\r\\n"
  tcp-check expect string role:master
"""
SENTINEL = """
bind 127.0.0.1
port {port}
sentinel monitor pair 127.0.0.1 {primary} 1
sentinel down-after-milliseconds pair 500
"""


def ask(port, *command):
    """The reply as text, on a new connection. Empty: nothing answers."""
    with contextlib.suppress(OSError, ConnectionClosed):
        with contextlib.closing(Connection(port)) as connection:
            return str(connection.call(*command))
    return ""


def scrape(port):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with contextlib.suppress(OSError), opener.open(f"http://127.0.0.1:{port}/metrics") as response:
        return response.read().decode()
    return ""


class OperatorTools(E2ETest):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.config, self.log = self.folder / "config", self.folder / "log"

    def launch(self, *command):
        with self.log.open("ab") as log:
            process = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log,
                                       start_new_session=True)
        self.addCleanup(kill_with_children, process)

    def test_haproxy_follows_the_primary(self):
        members, port = self.new_set().start(), free_port()
        self.config.write_text(HAPROXY.format(port=port) + "".join(
            f"  server n{node.port} 127.0.0.1:{node.port} check inter 200\n"
            for node in members.nodes))
        self.launch("haproxy", "-db", "-f", self.config)
        for count in ("1", "2"):
            wait_until(lambda: all("master" in ask(port, "ROLE") for _ in range(6)), 30,
                       "only the primary gets clients")
            self.assertIn(count, ask(port, "INCR", "k"))
            members.kill_primary_and_return()

    def test_the_exporter_reads_each_role(self):
        members = self.new_set().start()
        for node, line in ((members.primary(), r"redis_connected_slaves 2"),
                           (members.replicas()[0], r"redis_master_link_up{.*} 1")):
            port = free_port()
            self.launch("prometheus-redis-exporter", f"-redis.addr=127.0.0.1:{node.port}",
                        f"-web.listen-address=127.0.0.1:{port}")
            metrics = wait_until(lambda p=port: scrape(p), 30, "the exporter answers")
            self.assertIn("redis_up 1", metrics)
            self.assertRegex(metrics, line)

    def test_sentinel_promotes_no_standalone_follower(self):
        primary, follower, port = self.start_server(), self.start_server(), free_port()
        self.connect(follower).text("REPLICAOF", "127.0.0.1", primary.port)
        self.config.write_text(SENTINEL.format(port=port, primary=primary.port))
        self.launch("redis-server", self.config, "--sentinel")
        wait_until(lambda: "b'ok'" in ask(port, "SENTINEL", "REPLICAS", "pair"), 60,
                   "Sentinel knows the follower")
        self.assertIn("NOGOODSLAVE", ask(port, "SENTINEL", "FAILOVER", "pair"))
        primary.kill()
        wait_until(lambda: "-failover-abort-no-good-slave" in self.log.read_text(), 60,
                   "Sentinel gives up")
        self.assertIn("slave", ask(follower.port, "ROLE"))


if __name__ == "__main__":
    main()
