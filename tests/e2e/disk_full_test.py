#!/usr/bin/env python3
"""On a full disk writes are refused and reads go on; with space again writes resume; nothing is lost.

The disk is a small tmpfs, for which the test must be root; skipped otherwise. It fills up several
times, with another amount of room each time, so that fullness meets the log in its midst and at its
beginning, flushes and compactions. SYNTROPY_SEED=<n> chooses other amounts.
"""

import os
import random
import subprocess
import tempfile

from harness.case import E2ETest, main, wait_until
from harness.server import find_redis_server

MIB = 1 << 20
DISK_BYTES = 64 * MIB
BALLAST_BYTES = 52 * MIB
MAX_VALUE_BYTES = 64 * 1024
REFUSALS = 20
RESUME_TIMEOUT_S = 60
DATABASES = 3
MAX_ROUNDS = DISK_BYTES // MAX_VALUE_BYTES  # of writes to a redis-server: more than fit
ROUNDS_AHEAD = 20  # how far that server may be ahead of the node
MOST_LINKS = 100  # about one a second while the disk takes nothing


def mount_small_disk(path):
    """False when mounting isn't permitted."""
    return subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs", path],
                          capture_output=True, check=False).returncode == 0


class DiskFull(E2ETest):
    def setUp(self):
        self.disk = tempfile.mkdtemp(prefix="syntropy-disk-")
        self.addCleanup(os.rmdir, self.disk)
        if not mount_small_disk(self.disk):
            self.skipTest("needs the permission to mount a tmpfs (root)")
        self.addCleanup(subprocess.run, ["umount", "-l", self.disk], check=True)
        self.ballast = os.path.join(self.disk, "ballast")
        self.ballast_bytes = BALLAST_BYTES
        with open(self.ballast, "wb") as ballast:
            ballast.write(bytes(BALLAST_BYTES))
        self.room_bytes = (5 * MIB, 10 * MIB)
        self.random = random.Random(int(os.environ.get("SYNTROPY_SEED", "1")))
        self.acknowledged = {}
        self.next = 0

    def start(self, policy, write_buffer):
        server = self.new_server(appendfsync=policy, directory=os.path.join(self.disk, "data"))
        if not server.is_redis:
            server.args += ["--write-buffer-size", write_buffer]
        return server.start()

    def write(self, connection):
        """The reply to one SET of a new key; remembers it when acknowledged."""
        number, self.next = self.next, self.next + 1
        value = self.random.randbytes(self.random.randint(1, MAX_VALUE_BYTES))
        reply = connection.call("SET", f"key:{number}", value)
        if reply == ("+", b"OK"):
            self.acknowledged[number] = value
        return reply

    def assert_all_readable(self, connection):
        for number, value in self.acknowledged.items():
            self.assertEqual(connection.call("GET", f"key:{number}"), ("$", value), number)

    def fill(self, connection):
        """Writes until REFUSALS were refused (a little space may be found in between)."""
        refused = 0
        for _ in range(4 * DISK_BYTES // MAX_VALUE_BYTES):
            reply = self.write(connection)
            if reply != ("+", b"OK"):
                self.assertEqual(reply[0], "-")
                self.assertTrue(reply[1].startswith(b"MISCONF"), reply)
                refused += 1
                if refused == REFUSALS:
                    return
        self.fail("the disk never became full")

    def give_room(self):
        """Recovering takes some of it: as much as is in memory."""
        self.ballast_bytes -= self.random.randint(*self.room_bytes)
        os.truncate(self.ballast, self.ballast_bytes)

    def wait_writable(self, connection):
        wait_until(lambda: self.write(connection) == ("+", b"OK"), RESUME_TIMEOUT_S,
                   "writes resume once there is space")

    def skip_redis(self):
        if self.new_server().is_redis:
            self.skipTest("with appendfsync always Redis ends itself on a full disk")

    def full_again_and_again(self, policy, write_buffer, rounds):
        """Every other time the server is killed while it is full (Redis would lose data)."""
        server = self.start(policy, write_buffer)
        for round_number in range(rounds):
            connection = self.connect(server)
            self.fill(connection)
            print(f"{policy}: {len(self.acknowledged)} writes acknowledged, then refused",
                  flush=True)
            self.assert_all_readable(connection)
            if round_number % 2 == 0 or server.is_redis:
                self.give_room()
                self.wait_writable(connection)
            else:
                server.kill()
                self.give_room()
                server.start()
        os.remove(self.ballast)
        connection = self.connect(server)
        self.wait_writable(connection)
        for _ in range(20):
            self.assertEqual(self.write(connection), ("+", b"OK"))
        self.assert_all_readable(connection)
        server.restart()
        self.assert_all_readable(self.connect(server))

    def test_always(self):
        self.skip_redis()
        self.full_again_and_again("always", "1mb", rounds=4)

    def test_everysec(self):
        self.full_again_and_again("everysec", "1mb", rounds=4)

    def test_several_memtables(self):
        """Each of them has its log, and one is full when the disk is."""
        self.room_bytes = (16 * MIB, 24 * MIB)
        self.full_again_and_again("no", "16mb", rounds=2)

    def test_following_a_redis_server(self):
        """What the disk refuses comes again: once, and into its database."""
        target = self.start("everysec", "1mb")
        if target.is_redis or not find_redis_server():
            self.skipTest("needs a Syntropy and a redis-server")
        source = self.start_server("--repl-backlog-size", "512mb", binary=find_redis_server())
        here, there = self.connect(target), self.connect(source)
        here.call("REPLICAOF", "127.0.0.1", source.port)

        def is_up():
            return info(here)["master_link_status"] == "up"

        def has_caught_up():
            return is_up() and info(here)["slave_repl_offset"] == info(there)["master_repl_offset"]

        def is_refused():
            """Waits until the node has all writes, or has dropped the link."""
            wait_until(lambda: has_caught_up() or not is_up(), RESUME_TIMEOUT_S, "writes arrive")
            return not is_up()

        wait_until(is_up, RESUME_TIMEOUT_S, "the copy is whole")
        for number in range(MAX_ROUNDS):
            self.write_everywhere(there, number)
            if number % ROUNDS_AHEAD == 0 and is_refused():
                break
        else:
            self.fail("the disk never became full")
        for number in range(100):
            self.write_everywhere(there, number)
        os.remove(self.ballast)
        wait_until(has_caught_up, RESUME_TIMEOUT_S, "it has caught up")
        self.assertLess(int(info(there, "stats")["sync_partial_ok"]), MOST_LINKS)
        for database in range(DATABASES):
            for connection in (here, there):
                connection.call("SELECT", database)
            keys = sorted(there.call("KEYS", "*")[1])
            self.assertEqual(sorted(here.call("KEYS", "*")[1]), keys)
            reads = [("GET", key) for _, key in keys]
            differ = [read[1] for read, a, b in zip(reads, here.pipeline(reads),
                                                    there.pipeline(reads)) if a != b]
            self.assertEqual(differ, [])

    def write_everywhere(self, connection, number):
        """Writes that show when they are done twice, or elsewhere."""
        commands = [("SET", f"filler:{number}", self.random.randbytes(MAX_VALUE_BYTES))]
        for database in range(DATABASES):
            commands += [("SELECT", database), ("INCR", f"count:{number % 50}"),
                         ("APPEND", f"text:{number % 50}", "x")]
        connection.pipeline(commands)


def info(connection, section="replication"):
    lines = connection.text("INFO", section).splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


if __name__ == "__main__":
    main()
