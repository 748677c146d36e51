"""Clocks that were ahead, and machines that slept (shifted_clock.c)."""

import os
import signal
import struct
import tempfile
import time

from harness.case import E2ETest, main, wait_until
from harness.cluster import Cluster
from harness.server import free_port

LIBRARY = os.environ.get("SYNTROPY_E2E_SHIFTED_CLOCK", "")
DAY_MS = 86_400_000
NODE_TIMEOUT_MS = 500
PATIENCE_S = 30
KEY = "b"  # slot 3300: of the first of three primaries


class Clock:
    """The clock of the servers that are started under it."""

    def __init__(self, test):
        self.file = tempfile.NamedTemporaryFile(prefix="syntropy-clock-")
        test.addCleanup(self.file.close)
        self.set()

    def set(self, ahead_ms=0, suspended_ms=0):
        os.pwrite(self.file.fileno(), struct.pack("=qq", ahead_ms, suspended_ms), 0)

    def wrapper(self):
        """Runs the server as a child of its own, as Server.pid() expects."""
        preload = f'LD_PRELOAD={LIBRARY} SYNTROPY_CLOCK_FILE={self.file.name} "$@"; exit $?'
        return ["sh", "-c", preload, "sh"]


class ClockTest(E2ETest):
    def setUp(self):
        if not os.path.exists(LIBRARY):
            self.skipTest("no SYNTROPY_E2E_SHIFTED_CLOCK")

    def dump(self, server):
        """What a redis-cli --rdb gets."""
        with self.connect(server) as client:
            client.send("SYNC")
            return client.socket.makefile("rb").read()

    def test_keys_live_their_time_after_the_clock_was_ahead(self):
        clock = Clock(self)
        server = self.start_server(wrapper=clock.wrapper())
        client = self.connect(server)
        client.call("SET", "old", "v", "EX", 3600)
        clock.set(ahead_ms=DAY_MS)
        wait_until(lambda: b"expired_keys:1\r\n" in client.call("INFO", "stats")[1], PATIENCE_S,
                   "the key has expired")
        client.call("CLIENT", "PAUSE", 600_000, "WRITE")  # what has expired isn't tidied up yet
        clock.set()
        self.assertNotIn(b"old", self.dump(server))
        client.call("CLIENT", "UNPAUSE")
        self.assert_reply(client, ["SET", "new", "v", "EX", 60], ("+", b"OK"))
        self.assertIn(b"new", self.dump(server))
        self.assert_reply(client, ["EXISTS", "new"], (":", b"1"))
        server.restart()
        client = self.connect(server)
        self.assertIn(client.integer("TTL", "new"), range(30, 61))
        self.assert_reply(client, ["EXISTS", "old"], (":", b"0"))
        self.assert_reply(client, ["DBSIZE"], (":", b"1"))

    def test_a_primary_that_slept_while_it_was_replaced_answers_nothing_old(self):
        clock = Clock(self)
        cluster = Cluster(self, 0)
        for wrapper in (clock.wrapper(), (), (), ()):
            bus_port = free_port()
            server = self.start_server("--cluster-enabled", "yes", "--cluster-port", bus_port,
                                       "--cluster-node-timeout", NODE_TIMEOUT_MS, wrapper=wrapper)
            self.addCleanup(cluster.adopt(server, bus_port).disconnect)
        cluster.create(primaries=3)
        sleeper, replica = cluster[0], cluster[3]
        self.assertEqual(sleeper.text("SET", KEY, "old"), "OK")
        self.assertEqual(sleeper.call("WAIT", 1, 0), (":", b"1"))
        client = self.connect(sleeper.server)
        client.call("PING")

        sleeper.server.suspend()
        began = time.monotonic()
        wait_until(lambda: replica.call("SET", KEY, "new") == ("+", b"OK"), PATIENCE_S,
                   "the replica has taken its place")
        client.send("GET", KEY)
        clock.set(suspended_ms=int(1000 * (time.monotonic() - began)))
        os.kill(sleeper.server.pid(), signal.SIGCONT)
        kind, reply = client.read()
        self.assertEqual(kind, "-", reply)
        wait_until(lambda: not sleeper.is_primary(), PATIENCE_S, "it follows the new primary")


if __name__ == "__main__":
    main()
