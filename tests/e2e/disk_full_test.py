#!/usr/bin/env python3
"""On a full disk writes are refused and reads go on; with space again writes resume; nothing is lost.

The disk is a small tmpfs, for which the test must be root; skipped otherwise. Reserve has the default
options. DiskFull has no reserve. Its disk fills up several
times, with another amount of room each time, so that fullness meets the log in its midst and at its
beginning, flushes and compactions. SYNTROPY_SEED=<n> chooses other amounts.
"""

import contextlib
import itertools
import os
import random
import shutil
import subprocess
import tempfile
import urllib.error
import urllib.request

from harness.case import E2ETest, main, wait_until
from harness.cli import cli
from harness.quick import heavy
from harness.replica_set import ReplicaSet
from harness.server import find_redis_server, free_port
from harness.sites import Site, await_links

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


def mount_small_disk(path, size=DISK_BYTES):
    """False when mounting isn't permitted."""
    return subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", path],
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
            server.args += ["--write-buffer-size", write_buffer, "--disk-reserve", "0"]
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

    def test_the_pause_between_copies_ends_when_the_disk_has_more_room(self):
        target = self.start("everysec", "1mb")
        if target.is_redis or not find_redis_server():
            self.skipTest("needs a Syntropy and a redis-server")
        source = self.start_server("--repl-diskless-sync-delay", 0, binary=find_redis_server())
        here, there = self.connect(target), self.connect(source)
        there.pipeline([("SET", number, self.random.randbytes(MIB // 8)) for number in range(200)])
        here.call("REPLICAOF", "127.0.0.1", source.port)
        target.await_log("is interrupted")
        self.give_room()  # enough to recover, and too little for the copy
        wait_until(lambda: "redis_retry_in_seconds" in info(here), RESUME_TIMEOUT_S, "it pauses")
        # The ballast's room alone may be too little: a compaction holds the copy twice.
        subprocess.run(["mount", "-o", f"remount,size={4 * DISK_BYTES}", self.disk], check=True)
        target.await_log("the pause ends early")
        wait_until(lambda: info(here)["master_link_status"] == "up", RESUME_TIMEOUT_S, "the copy")
        self.assertEqual((here.integer("DBSIZE"), info(here)["redis_failed_copies"]), (200, "0"))

    def write_everywhere(self, connection, number):
        """Writes that show when they are done twice, or elsewhere."""
        commands = [("SET", f"filler:{number}", self.random.randbytes(MAX_VALUE_BYTES))]
        for database in range(DATABASES):
            commands += [("SELECT", database), ("INCR", f"count:{number % 50}"),
                         ("APPEND", f"text:{number % 50}", "x")]
        connection.pipeline(commands)


class Reserve(E2ETest):
    """Writes that add data are refused early, and all else goes on."""

    REFUSAL = b"OOM command not allowed when the disk is nearly full"
    OK = ("+", b"OK")

    def setUp(self):
        if self.new_server().is_redis:
            self.skipTest("Redis keeps no reserve")
        self.values = {}
        self.numbers = itertools.count()

    def on_disks(self, *sizes):
        """A new_server() that gives each server a volume of the next size."""
        left = list(sizes)

        def new_server(*options):
            disk = self.enterContext(tempfile.TemporaryDirectory(prefix="syntropy-disk-"))
            if not mount_small_disk(disk, left.pop(0)):
                self.skipTest("needs the permission to mount a tmpfs (root)")
            self.addCleanup(subprocess.run, ["umount", "-l", disk], check=True)
            return self.new_server(*options, directory=os.path.join(disk, "data"))
        return new_server

    def assert_refused(self, reply):
        self.assertTrue(reply[0] == "-" and reply[1].startswith(self.REFUSAL), reply)

    def fill(self, client, *options):
        """Writes until a write is refused, and the node has settled at its reserve."""
        def write():
            key, value = f"{{k}}{next(self.numbers)}", os.urandom(20_000)
            reply = client.call("SET", key, value, *options)
            if reply != self.OK:
                return self.assert_refused(reply)
            self.values[key] = value
            return True

        refusals = 0

        def stays_refused():
            nonlocal refusals
            while write():
                refusals = 0
            refusals += 1
            return refusals == 30
        wait_until(stays_refused, RESUME_TIMEOUT_S, "writes stay refused")
        self.assertGreater(len(self.values), 100)

    def assert_readable(self, client):
        for key, value in self.values.items():
            self.assertEqual(client.call("GET", key), ("$", value), key)

    def delete(self, client, share):
        for key in list(self.values)[:int(len(self.values) * share)]:
            self.assertEqual(client.call("DEL", key), (":", b"1"), key)
            del self.values[key]

    def await_room(self, client):
        def is_written():
            reply = client.call("SET", "{k}probe", os.urandom(1_000_000))
            return reply == self.OK or self.assert_refused(reply)
        wait_until(is_written, RESUME_TIMEOUT_S, "writes resume")

    def assert_never_failed(self, *servers):
        for server in servers:
            fields = info(self.connect(server), "storage")
            self.assertEqual((fields["storage_status"], fields["storage_rocksdb_recoveries"]),
                             ("ok", "0"))

    def test_one_node(self):
        server = self.on_disks(48 * MIB)().start()
        client = self.connect(server)
        self.assert_refused(client.call("SET", "too large", os.urandom(40 * MIB)))
        self.fill(client)
        self.assertEqual(info(client, "storage")["storage_disk_full"], "1")
        self.assertIn("kind=disk-full", client.text("INFO", "problems"))
        code, text, _ = cli("status", "-p", server.port)
        self.assertNotEqual(code, 0, text)
        self.assertNotIn("serving", text)
        self.assert_never_failed(server)
        for stop in (server.kill, server.stop):
            stop()
            client = self.connect(server.start())
            self.assert_readable(client)
        self.fill(client)
        self.delete(client, 0.3)
        self.await_room(client)
        self.assert_readable(client)
        self.fill(client)
        self.assertEqual(client.call("FLUSHALL"), self.OK)
        self.await_room(client)
        self.assert_never_failed(server)

    @heavy
    def test_overwrites_never_fill_a_small_volume(self):
        server = self.on_disks(DISK_BYTES)().start()
        client = self.connect(server)
        for number in range(4 * DISK_BYTES // 20_000):
            reply = client.call("SET", f"key{number % 100}", os.urandom(20_000))
            if reply != self.OK:  # the writer has outrun the compactions
                self.assert_refused(reply)
                self.await_room(client)
        self.assert_never_failed(server)

    def test_transactions_and_scripts_follow_the_rule_of_maxmemory(self):
        client = self.connect(self.start_server())
        client.call("MSET", "a", 1, "b", 2)
        client.call("CONFIG", "SET", "disk-reserve", "100000000gb")
        wait_until(lambda: info(client, "storage")["storage_disk_full"] == "1", RESUME_TIMEOUT_S,
                   "the option is in force")
        _, queued, executed = client.pipeline([("MULTI",), ("SET", "c", 1), ("EXEC",)])
        self.assert_refused(queued)
        self.assertTrue(executed[1].startswith(b"EXECABORT"), executed)
        adding = "return redis.call('SET', 'c', 1)"
        self.assert_refused(client.call("EVAL", adding, 0))
        self.assert_refused(client.call("EVAL", "#!lua\nreturn 1", 0))
        self.assertEqual(client.call("EVAL", "return redis.call('DEL', 'a')", 0), (":", b"1"))
        self.assertEqual(client.call("EVAL", "#!lua flags=allow-oom\n" + adding, 0), self.OK)
        self.assertEqual(client.call("EXPIRE", "b", 100), (":", b"1"))

    @heavy
    def test_expiry_makes_room(self):
        server = self.on_disks(32 * MIB)().start()
        client = self.connect(server)
        self.fill(client, "EX", 10)
        self.await_room(client)

    def test_another_program_takes_the_last_byte(self):
        server = self.on_disks(DISK_BYTES)().start()
        client = self.connect(server)
        self.values = {f"key{number}": os.urandom(20_000) for number in range(700)}
        for key, value in self.values.items():
            self.assertEqual(client.call("SET", key, value), self.OK)
        server.kill()
        with contextlib.suppress(OSError), open(server.directory + "/../other", "wb", 0) as other:
            while other.write(bytes(4096)):
                pass
        client = self.connect(server.start())

        # A compaction may take what the ballast has freed. It fails, and the node then recovers.
        def is_taken(*command):
            reply = client.call(*command)
            if reply[0] == "-" and b"No space left on device" not in reply[1]:
                self.assert_refused(reply)
            return reply[0] != "-"
        # The start may have freed files that the killed process had not yet removed.
        if is_taken("SET", "key0", self.values["key0"]):
            self.assertFalse(is_taken("SET", "new", os.urandom(DISK_BYTES // 4)))
        self.assert_readable(client)
        for key in self.values:
            wait_until(lambda key=key: is_taken("DEL", key), RESUME_TIMEOUT_S, "it deletes")
        self.assertEqual(client.integer("DBSIZE"), 0)
        wait_until(lambda: is_taken("SET", "probe", os.urandom(1_000_000)), RESUME_TIMEOUT_S,
                   "writes resume")

    def start_members(self, *sizes, shards=0):
        options = ("--cluster-replicas", 2) if shards else ()
        members = ReplicaSet(self.on_disks(*sizes), *options, shards=shards)
        self.addCleanup(members.disconnect)
        return members.start()

    def fill_together(self, members):
        self.fill(members.primary())
        members.kill_primary_and_return()
        primary = members.primary()
        wait_until(lambda: primary.call("EXISTS", "{k}")[0] == ":", RESUME_TIMEOUT_S, "it reads")
        self.assert_readable(primary)
        self.fill(primary)
        self.delete(primary, 0.5)
        self.await_room(primary)
        self.assert_readable(primary)
        self.assert_never_failed(*(node.server for node in members.nodes))

    def test_a_set_with_equal_volumes(self):
        self.fill_together(self.start_members(*[48 * MIB] * 3))

    @heavy
    def test_a_cluster_with_equal_volumes(self):
        self.fill_together(self.start_members(*[48 * MIB] * 3, shards=1))

    def start_with_first_as_primary(self, sizes, *options_of_first):
        members = ReplicaSet(self.on_disks(*sizes))
        self.addCleanup(members.disconnect)
        first = members.nodes[0]
        first.server.args += map(str, options_of_first)
        members.start()
        if not first.is_primary():
            members.primary().text("FAILOVER", "TO", "127.0.0.1", first.port)
            wait_until(first.is_primary, RESUME_TIMEOUT_S, "the first member leads")
            members.start()
        return members.nodes

    def test_a_primary_with_less_room_than_its_replicas(self):
        probe_port = free_port()
        full, *others = self.start_with_first_as_primary([96 * MIB] * 3, "--probe-port", probe_port)
        directory = full.server.directory
        with open(os.path.join(directory, "other-program"), "wb") as other:
            other.write(bytes(shutil.disk_usage(directory).free - 4 * MIB))
        wait_until(lambda: any(node.is_primary() for node in others), RESUME_TIMEOUT_S,
                   "a replica with room leads")
        self.await_room(full)
        with self.assertRaisesRegex(urllib.error.HTTPError, "503"):
            urllib.request.urlopen(f"http://127.0.0.1:{probe_port}/readyz")

    def test_replicas_with_less_room_than_their_primary(self):
        primary, *_ = self.start_with_first_as_primary([512 * MIB, 96 * MIB, 96 * MIB])
        self.fill(primary)
        self.assertEqual(info(primary, "storage")["storage_disk_full"], "0")
        self.assert_readable(primary)
        self.delete(primary, 0.8)
        self.await_room(primary)

    @heavy
    def test_a_site_with_less_room_than_its_peer(self):
        large = Site(self.new_server, "large").start().create()
        small = Site(self.on_disks(DISK_BYTES), "small").start().join(large)
        self.addCleanup(large.disconnect)
        self.addCleanup(small.disconnect)
        await_links(large, small)
        keys = [f"key{number}" for number in range(4000)]
        for key in keys:
            self.assertEqual(large.call("SET", key, os.urandom(20_000)), self.OK)
        wait_until(lambda: "nearly full" in small.text("INFO", "sites"), RESUME_TIMEOUT_S,
                   "the site takes no more rows")
        self.assertEqual(small.call("DEL", keys[0]), (":", b"1"))
        large.call("DEL", *keys)
        small.call("DEL", *keys)
        await_links(large, small, timeout_s=RESUME_TIMEOUT_S)
        self.await_room(small)


def info(connection, section="replication"):
    lines = connection.text("INFO", section).splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


if __name__ == "__main__":
    main()
