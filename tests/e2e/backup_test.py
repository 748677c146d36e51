#!/usr/bin/env python3
"""`syntropy backup` and `restore` against real nodes: all types, load, failover, moves, damage."""

import datetime
import fnmatch
import itertools
import json
import os
import pathlib
import random
import re
import signal
import subprocess
import tempfile
import threading
import time
import unittest

from disk_space_test import stored_bytes
from harness.case import main, wait_until
from harness.cli import CLI, FAR, CompareCase, cli, fill, key, node
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.quick import heavy
from harness.refusing_relay import RefusingRelay
from harness.waiting import plain

FORMAT = 8  # of backups
PATIENT_MS = 30000  # no node is taken for dead on a busy machine
TAGS = ("b", "c", "a")  # slots 3300, 7365, 15495: one in each of three shards
LIBRARY = "#!lua name=lib\nredis.register_function('answer', function() return %d end)"


def now_ms():
    return time.time_ns() // 1_000_000


def moment(unit_ms=1):
    """A multiple of `unit_ms` that is after all writes so far, and before all later ones."""
    chosen = (now_ms() // unit_ms + 1) * unit_ms
    wait_until(lambda: now_ms() > chosen, SETTLE_TIMEOUT_S, "the clock passes it")
    return chosen


def at(time_ms):
    return f"--at=@{time_ms // 1000}.{time_ms % 1000:03}"


def run(client, *commands):
    for command in commands:
        reply = client.call(*(command.split() if isinstance(command, str) else command))
        assert reply[0] != "-", (command[:30], reply)


def write_all_types(client, with_library=True):
    """In one row, in a wide row, in parts, and too large for one step of the restore."""
    for size, width in ((3, 1), (200, 100), (300, 250), (600, 2000)):
        names = [f"{i:0{width}}" for i in range(size)]
        pairs = [word for i, name in enumerate(names) for word in (i / 7, name)]
        run(client, ["HSET", f"hash{size}", *pairs], ["ZADD", f"zset{size}", "inf", "top", *pairs],
            ["SADD", f"set{size}", *names], ["RPUSH", f"list{size}", *names],
            ["HPEXPIREAT", f"hash{size}", FAR, "FIELDS", size, *pairs[::2]],
            f"HINCRBY hash{size} count 2", f"PEXPIREAT list{size} {FAR}")
    run(client, ["SET", "long", os.urandom(300_000)], ["SET", b"\0\xff\r\n", ""], ["SET", "", "x"],
        "SETBIT bits 900000 1", "INCRBY counter 7", "PFADD sketch a b c", "GEOADD geo 13 52 city",
        "XADD stream 1-1 a b", "XADD stream 2-1 c d", "XGROUP CREATE stream group 0",
        "XREADGROUP GROUP group reader COUNT 1 STREAMS stream >",
        "XGROUP CREATE empty group 0 MKSTREAM")
    if with_library:
        run(client, ["FUNCTION", "LOAD", LIBRARY % 1])


def change_all_types(client):
    run(client, "HDEL hash300 0.0", "LPOP list300 5", "LINSERT list300 AFTER 77 new", "SPOP set3 3",
        "DEL set300", ["SADD", "set300", *range(200, 400)], "SET zset600 replaced", "INCR counter",
        "ZINCRBY zset300 9 1", "SETRANGE long 5000 x", "PERSIST list3", "RENAME set600 {set600}2",
        "XACK stream group 1-1", "XDEL stream 1-1", "XREADGROUP GROUP group other STREAMS stream >",
        ["FUNCTION", "LOAD", "REPLACE", LIBRARY % 2])


class BackupCase(CompareCase):
    def setUp(self):
        self.temp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.folder = self.temp / "backups"

    def tool(self, *args, code=0):
        got, text, error = cli(*args, TMPDIR=str(self.temp))
        self.assertEqual(got, code, text + error)
        self.assertEqual(list(self.temp.glob("syntropy-restore-*")), [])
        return text + error

    def create(self, source, *args, code=0):
        return self.tool("backup", "create", self.folder, "-p", source.port, *args, code=code)

    def restore(self, target, *args, code=0):
        return self.tool("restore", self.folder, "-p", target.port, *args, code=code)

    def file(self, number, kind):
        """The path of a backup's rows, changes, coverage, users or manifest."""
        [path] = self.folder.glob(f"backup-{number:06}*.{kind}")
        return path

    def listed(self):
        return json.loads(cli("backup", "list", self.folder, "--json")[1] or "[]")

    def archive(self, source, *args, tool=CLI, **options):
        archiver = subprocess.Popen([tool, "backup", "archive", self.folder, "-p", str(source.port),
                                     "--timeout", "60", *args], **options)
        self.addCleanup(archiver.wait)
        self.addCleanup(archiver.kill)
        self.await_archived()
        return archiver

    def await_archived(self):
        wanted = moment()
        wait_until(lambda: any(one["last_ms"] >= wanted for one in self.listed()), SETTLE_TIMEOUT_S,
                   "the archive reaches the present")

    def assert_same(self, one, other, db=0):
        self.assert_equal(f"redis://{node(one)}/{db}", f"redis://{node(other)}/{db}")


class SingleNode(BackupCase):
    def setUp(self):
        super().setUp()
        self.source, self.target = self.start_server(), self.start_server()
        self.client, self.copy = self.connect(self.source), self.connect(self.target)

    def assert_restores_all(self, *args):
        run(self.copy, "FLUSHALL", "FUNCTION FLUSH")
        self.restore(self.target, *args)
        for db in range(3):
            self.assert_same(self.source, self.target, db)
        for command in (["FCALL", "answer", 0], ["XPENDING", "stream", "group"],
                        ["HPEXPIRETIME", "hash600", "FIELDS", 600, *(i / 7 for i in range(600))]):
            self.assertEqual(self.copy.call(*command), self.client.call(*command))

    def test_all_types_come_back_from_backup_archive_and_increment(self):
        write_all_types(self.client)
        run(self.client, "SELECT 1", "SET flushed 1", "SELECT 2", "SET swapped 1", "SELECT 0")
        archiver = self.archive(self.source)
        self.assert_restores_all("--backup", 1)
        change_all_types(self.client)
        run(self.client, "SELECT 1", "FLUSHDB", "SET later 1", "SWAPDB 1 2", "SELECT 0")
        moment()
        archiver.terminate()
        self.assertEqual(archiver.wait(), 0)
        self.assert_restores_all()
        self.assertIn("incremental", self.create(self.source))
        self.assert_restores_all()
        self.tool("backup", "verify", self.folder)

    def test_an_increment_has_only_what_differs(self):
        fill(self.client, 15000)
        self.create(self.source)
        self.create(self.source)
        run(self.client, ["DEL", *map(key, range(0, 15000, 300))],
            f"APPEND {key(1)} x", "SET new 1")
        self.create(self.source)
        full, same, changed = self.listed()
        self.assertEqual((full["keys"], same["rows_bytes"], changed["keys"]), (15000, 0, 14951))
        self.assertLess(changed["rows_bytes"], full["rows_bytes"] / 100)
        self.restore(self.target)
        self.assert_same(self.source, self.target)
        self.create(self.source, "--full", "--keep-days", 1)
        self.assertEqual(len(self.listed()), 4)
        self.create(self.source, "--keep-days", 0)
        self.assertEqual([one["backup"] for one in self.listed()], [4, 5])

    def test_one_key_or_slot_and_nothing_else_is_overwritten(self):
        run(self.client, "MSET {b}1 old {b}2 old c old")
        self.create(self.source)
        run(self.client, "MSET {b}1 new c new", "DEL {b}2")
        self.assertIn("not empty", self.restore(self.source, code=2))
        self.restore(self.source, "--replace", "--dry-run")
        self.assertIn("--replace", self.restore(self.source, "--only-key", "c", code=1))
        self.assertIn("no key", self.restore(self.source, "--only-key", "", "--replace", code=1))
        for option in ("--only-slot", "--at", "--backup", "--db"):
            self.assertNotEqual(
                cli("restore", self.folder, "-p", self.source.port, "--replace", option, "")[0], 0)
        self.restore(self.source, "--only-key", "c", "--as", "d")
        self.restore(self.source, "--only-slot", 3300, "--replace")
        self.assertEqual(plain(self.client.call("MGET", "{b}1", "{b}2", "c", "d")),
                         ["old", "old", "new", "old"])

    def test_missing_keeps_what_exists_but_finishes_an_interrupted_value(self):
        write_all_types(self.client)
        self.create(self.source)
        run(self.copy, "SET counter new", "RPUSH list600 mine", "SADD set600 part",
            "SET syntropy-restore-unfinished:set600 1", ["FUNCTION", "LOAD", LIBRARY % 2])
        for _ in range(2):
            self.restore(self.target, "--missing")
        self.assertEqual([plain(self.copy.call(*command.split())) for command in
                          ("GET counter", "LRANGE list600 0 -1", "KEYS syntropy-restore*")],
                         ["new", ["mine"], []])
        self.assertEqual(self.copy.integer("FCALL", "answer", 0), 2)
        for client in (self.client, self.copy):
            run(client, "DEL counter list600", "FUNCTION FLUSH")
        self.assert_same(self.source, self.target)
        for wrong in ("", "9-8", "16384"):
            self.assertIn("--slots", self.restore(self.target, "--slots", wrong, code=2))

    def test_a_passing_refusal_is_repeated_with_what_builds_on_it(self):
        write_all_types(self.client)
        run(self.client, "ACL SETUSER shop on nopass +get")
        self.create(self.source)
        refusals = itertools.cycle([b"CLUSTERDOWN The cluster is down", b"TRYAGAIN later",
                                    b"LOADING data", b"CLUSTERDOWN Hash slot not served"])
        refused = {b"RESTORE", b"HSET", b"RPUSH", b"SET", b"DBSIZE", b"FUNCTION", b"ACL"}
        seen = set()

        def refuse_once(command):
            if command[0] in refused and command not in seen:
                seen.add(command)
                return next(refusals)
            return None

        with RefusingRelay(self.target, refuse_once) as relay:
            self.restore(relay, "--users")
        self.assertLessEqual(refused - {b"SET"}, {command[0] for command in seen})
        for asked in (["FCALL", "answer", 0], ["ACL", "GETUSER", "shop"]):
            self.assertEqual(self.copy.call(*asked), self.client.call(*asked))
        self.assert_same(self.source, self.target)
        expiries = ["HPEXPIRETIME", "hash600", "FIELDS", 600, *(i / 7 for i in range(600))]
        self.assertEqual(self.copy.call(*expiries), self.client.call(*expiries))

    def test_a_write_that_may_have_run_is_not_repeated(self):
        write_all_types(self.client)
        self.create(self.source)
        pushes = []

        def break_at_push(command):
            if command[0] != b"RPUSH":
                return None
            pushes.append(command)
            return b"CLUSTERDOWN the connection to a node broke"

        with RefusingRelay(self.target, break_at_push) as relay:
            self.assertIn("list600", self.restore(relay, code=1))
        self.assertEqual(len(pushes), 1)

    def test_damage_to_any_file_is_found_before_anything_is_written(self):
        fill(self.client, 100)
        archiver = self.archive(self.source)
        self.assertIn("another", self.create(self.source, code=2))
        run(self.client, "SET late 1")
        self.await_archived()
        # A mark shows the change before the coverage file names it. Until then, damage to it looks
        # like a torn tail. The archiver's next save begins only after that file is written.
        self.await_archived()
        archiver.kill()
        archiver.wait()
        for kind in ("rows", "changes", "manifest", "coverage"):
            path = self.file(1, kind)
            good = path.read_bytes()
            damaged = bytearray(good)
            # A killed archiver may have left a last block that nothing relies on.
            damaged[0 if kind == "changes" else -1] ^= 1
            path.write_bytes(damaged)
            self.assertIn(path.name, self.tool("backup", "verify", self.folder, code=1))
            self.assertIn(path.name, self.restore(self.target, code=2))
            path.write_bytes(good)
        self.assertEqual(self.copy.integer("DBSIZE"), 0)
        for path in (self.file(1, "changes"), self.folder / "backup-000002.00000000000000ab.rows"):
            with open(path, "ab") as file:
                file.write(b"what a crash has left")
        self.restore(self.target)
        self.assert_same(self.source, self.target)
        self.file(1, "rows").unlink()
        self.assertIn("backup 2 (full)", self.create(self.source))

    def test_a_key_has_the_expiry_of_the_restored_moment(self):
        self.archive(self.source)
        due = now_ms() + 500
        run(self.client, f"SET gone 1 PXAT {due}", f"SET saved 1 PXAT {due}")
        before = moment()
        run(self.client, "PERSIST saved")
        wait_until(lambda: now_ms() > due, SETTLE_TIMEOUT_S, "the time has passed")
        self.await_archived()
        self.assertIn("keys restored: 0", self.restore(self.target, at(before)))
        self.restore(self.target)
        self.assert_same(self.source, self.target)

    def test_a_failed_write_leaves_the_folder_as_it_was(self):
        self.create(self.source)
        files = sorted(self.folder.iterdir())
        fill(self.client, 1000)
        done = subprocess.run(["sh", "-c", 'trap "" XFSZ; ulimit -f 8; exec "$@"', "sh", CLI,
                               "backup", "create", self.folder, "-p", str(self.source.port)],
                              capture_output=True, text=True, check=False)
        self.assertIn("cannot write", done.stderr)
        self.assertEqual((done.returncode, sorted(self.folder.iterdir())), (2, files))

    def test_regular_backups_leave_no_gap(self):
        self.archive(self.source, "--every", "1")
        wait_until(lambda: len(self.listed()) > 2, SETTLE_TIMEOUT_S, "there are three backups")
        first, second = self.listed()[:2]
        self.assertGreaterEqual(first["last_ms"], second["time_ms"])

    def test_a_restart_leaves_a_gap(self):
        self.archive(self.source)
        self.source.kill()
        missed = moment()
        self.source.start()
        self.await_archived()
        self.assertIn("nearest moment after", self.restore(self.target, at(missed), code=2))
        self.assertIn("gap of", self.tool("backup", "list", self.folder))

    def test_the_moment_before_a_mass_deletion(self):
        fill(self.client, 3000)
        self.archive(self.source)
        self.assertIn("no flush", self.restore(self.target, "--before", "last", code=2))
        for _ in range(2):  # the node counts its keys once a second
            self.await_archived()
        run(self.client, ["DEL", *map(key, range(2000))])
        events = wait_until(lambda: self.listed()[0]["events"], SETTLE_TIMEOUT_S, "it is noticed")
        self.assertEqual([(one["event"], one["text"]) for one in events],
                         [("1.1", "deletion of 2,000 keys")])
        self.source.await_log("mass deletion has removed 2000 keys")
        self.restore(self.source, "--before", "1.1", "--missing")
        self.assertEqual(self.client.integer("DBSIZE"), 3000)

    def test_the_log_has_the_time_of_a_flush_though_the_stamps_are_ahead(self):
        run(self.client, "SET k v")
        self.source.kill()
        before = now_ms()
        run(self.connect(self.source.start()), "FLUSHDB")
        after = now_ms()
        text = wait_until(lambda: re.search("database 0 was at (.*) UTC", self.source.log_tail()),
                          SETTLE_TIMEOUT_S, "it is logged")[1]
        logged = round(datetime.datetime.fromisoformat(text + "+00:00").timestamp() * 1000)
        self.assertTrue(before <= logged <= after, (before, logged, after))

    def test_a_node_knows_the_age_of_its_last_backup(self):
        self.assertNotIn("backup_age", self.client.text("INFO", "persistence"))
        self.create(self.source)
        self.assertIn(f"backup_last_time_ms:{self.listed()[0]['time_ms']}",
                      self.client.text("INFO"))
        self.assertNotIn("backup-old", self.client.text("INFO", "problems"))
        run(self.client, ["BACKUP", "NOTE", now_ms() - 100_000_000])
        self.source.stop()
        self.assertIn("backup-old", self.connect(self.source.start()).text("INFO", "problems"))

    def test_a_flush_takes_no_row_out_of_a_backup_that_has_begun(self):
        first_page = ("BACKUP", "ROWS", "", "@", "")
        self.client.pipeline([("SET", number, os.urandom(5000)) for number in range(200)])
        run(self.client, "DEBUG RELOAD", f"BACKUP OPEN FORMAT {FORMAT}")
        rows = self.client.call(*first_page)
        run(self.connect(self.source), "FLUSHALL")
        deadline = time.monotonic() + 3  # the node looks for flushed rows once a second
        while time.monotonic() < deadline:
            self.assertTrue(self.client.call(*first_page) == rows)
        run(self.client, "BACKUP COPIED")
        wait_until(lambda: stored_bytes(self.source) < 10_000, 30,
                   "the flushed rows have left the disk")

    def test_refusals_say_why(self):
        run(self.client, "SELECT 5", "SET a 1", "CONFIG SET requirepass secret")
        self.assertIn("NOAUTH", self.create(self.source, code=2))
        self.assertIn("holds no backup", self.restore(self.target, code=2))
        self.create(self.source, "-a", "secret")
        self.assertIn("database 5", self.restore(self.start_server("--databases", 2), code=2))
        self.assert_error(self.copy, ["BACKUP", "CHANGES"], "ERR send BACKUP OPEN")
        run(self.copy, f"BACKUP OPEN FORMAT {FORMAT}")
        self.assert_error(self.copy, ["BACKUP", "CHANGES"], "ERR send BACKUP OPEN FOLLOW")
        self.assert_error(self.copy, ["BACKUP", "ROWS", "", "z", ""], "ERR invalid range")
        self.assert_error(self.copy, ["BACKUP", "ROWS", "", "@", "odd"], "ERR expected")
        run(self.copy, "BACKUP COPIED")
        self.assert_error(self.copy, ["BACKUP", "ROWS", "", "@", ""], "ERR the rows are closed")

    def test_an_operators_pause_outlasts_the_hold(self):
        run(self.client, "CLIENT PAUSE 600000 WRITE")
        token = self.client.integer("BACKUP", "HOLD")
        self.assertEqual([self.client.integer("BACKUP", "RELEASE", token) for _ in "12"], [1, 1])
        run(self.client, "CLIENT UNPAUSE")
        self.assertEqual(self.client.integer("BACKUP", "RELEASE", token), 0)

    @unittest.skipUnless(os.environ.get("SYNTROPY_SOAK"), "writes 1.2 GiB")
    def test_an_archiver_that_falls_behind_leaves_a_gap(self):
        archiver = self.archive(self.source)
        archiver.send_signal(signal.SIGSTOP)
        for _ in range(6500):
            run(self.client, ["SET", "large", os.urandom(200_000)])
        missed = moment()
        archiver.send_signal(signal.SIGCONT)
        self.await_archived()
        self.assertIn("nearest moment", self.restore(self.target, at(missed), code=2))
        self.restore(self.target)
        self.assert_same(self.source, self.target)


class Shards(BackupCase):
    @staticmethod
    def step(number):
        """The writes go to one shard after the other, each after the reply to the last one."""
        tag = "{" + TAGS[number % 3] + "}"
        return [["MULTI"], ["RPUSH", tag, number], ["SET", f"{tag}{number % 500}", number],
                ["EXEC"]]

    def assert_has_first_steps(self, cluster, least, most):
        done = sum(int(cluster[tag == "a"].text("LLEN", "{" + tag + "}")) for tag in TAGS)
        self.assertTrue(least <= done <= most, (least, done, most))
        model = self.start_server()
        client = self.connect(model)
        fill(client, 2000)
        for number in range(done):
            client.pipeline(self.step(number))
        self.assert_same(model, cluster[0])

    @heavy
    def test_three_shards_under_load_are_restored_into_two(self):
        source, target = (Cluster(self, count, PATIENT_MS).create(count) for count in (3, 2))
        anywhere = self.connect(source[0])
        run(anywhere, "CLIENT ROUTING PROXY")
        fill(anywhere, 2000)
        source[2].text("FUNCTION", "LOAD", LIBRARY % 3)
        clients, times, stop = [self.connect(one) for one in source.nodes], [], threading.Event()

        def write():
            for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
                clients[number % 3].pipeline(self.step(number))
                times.append(now_ms())

        writer = threading.Thread(target=write)
        writer.start()
        try:
            wait_until(lambda: len(times) > 500, SETTLE_TIMEOUT_S, "the load runs")
            self.archive(source[1])
            second = moment(1000)
            count = len(times)
            wait_until(lambda: len(times) > count + 10, SETTLE_TIMEOUT_S, "the load goes on")
        finally:
            stop.set()
            writer.join()
        self.await_archived()
        self.restore(target[0], "--backup", 1)
        self.assert_has_first_steps(target, 500, count + 1)
        self.assertEqual([int(one.text("FCALL", "answer", 0)) for one in target.nodes], [3, 3])
        self.restore(target[0], "--replace", "--at",
                     time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(second // 1000)))
        acknowledged = sum(time_ms <= second for time_ms in times)
        self.assert_has_first_steps(target, acknowledged, acknowledged + 1)
        self.restore(target[1], "--replace")
        self.assert_same(source[0], target[0])

    def test_a_copy_of_a_running_archive_restores_the_moment_that_it_names(self):
        source, target = Cluster(self, 2, PATIENT_MS).create(2), self.start_server()
        anywhere, copy = self.connect(source[0]), self.connect(target)
        run(anywhere, "CLIENT ROUTING PROXY")
        archiver = self.archive(source[0], "--every", "2")
        writes, versions = [], {}  # (sent, acknowledged) of each write; each file's contents
        while not fnmatch.filter(versions, "backup-000003.*.coverage"):
            sent = now_ms()
            run(anywhere, ["RPUSH", "ab"[len(writes) % 2], len(writes)])
            writes.append((sent, now_ms()))
            moment(10)
            for path in self.folder.glob("backup-*"):
                if path.suffix != ".new":
                    versions.setdefault(path.name, {})[path.read_bytes()] = None
        archiver.kill()
        self.folder, chance = self.temp / "copy", random.Random(1)
        self.folder.mkdir()
        for _ in range(8):
            torn = chance.choice(sorted(set(versions) - {"backup-000001.manifest"}))
            for name, contents in versions.items():
                content = chance.choice(list(contents))
                length = chance.randint(0, len(content)) if name == torn else None
                (self.folder / name).write_bytes(content[:length])
            run(copy, "FLUSHALL")
            code, text, error = cli("restore", self.folder, "-p", target.port)
            self.assertEqual(code, int("newest whole moment" in text), text + error)
            named = re.search(r"state of (.*) UTC", text)[1]
            then = round(datetime.datetime.fromisoformat(named + "+00:00").timestamp() * 1000)
            lists = (plain(copy.call("LRANGE", name, 0, -1)) for name in "ab")
            found = sorted(map(int, itertools.chain(*lists)))
            self.assertEqual(found, list(range(len(found))))
            self.assertGreaterEqual(len(found), sum(done <= then for _, done in writes))
            self.assertLessEqual(len(found), sum(sent <= then for sent, _ in writes))

    def lose_a_shard(self, primaries):
        """Follows "Restoring a lost shard" of docs/backup.md."""
        cluster, model = Cluster(self, 2 * primaries + 2), self.start_server()
        spares = [cluster.nodes.pop() for _ in range(2)]
        entry, lost = cluster.create(primaries)[1], [cluster[0], cluster[primaries]]
        anywhere, expected = self.connect(entry), self.connect(model)
        run(anywhere, "CLIENT ROUTING PROXY")
        for client in (anywhere, expected):
            fill(client, 300)
            run(client, "MSET b old {b}2 old", "SET a old", ["FUNCTION", "LOAD", LIBRARY % 1])
        self.create(entry)
        for client in (anywhere, expected):
            run(client, "DEL a", "SET {a}2 later")
        adding = ["cluster", "add", node(spares[0]), "--in-place-of", node(lost[0]),
                  "-p", entry.port, "--yes"]
        lost[1].text("CONFIG", "SET", "cluster-replica-no-failover", "yes")  # until it dies too
        lost[0].kill()
        self.assertIn("not lost", self.tool(*adding, code=2))
        lost[1].kill()
        wait_until(lambda: sum(bool({"fail", "fail?"} & known["flags"])
                               for known in entry.nodes().values()) == 2, SETTLE_TIMEOUT_S, "down")
        self.tool("cluster", "status", "-p", entry.port, code=1)
        advice = re.search(r"next: syntropy restore FOLDER (.*)", self.tool(*adding))[1]
        run(spares[0], "SET b new")
        run(expected, "SET b new")
        self.tool("restore", self.folder, *advice.split())
        self.tool("cluster", "add", node(spares[1]), "--replica-of", node(spares[0]),
                  "-p", entry.port, "--yes")
        self.assert_same(model, entry)
        self.assertEqual(int(spares[0].text("FCALL", "answer", 0)), 1)
        self.assertIn("the cluster is ok", self.tool("cluster", "status", "-p", entry.port))

    def test_one_of_three_shards_is_lost(self):
        self.lose_a_shard(3)

    def test_one_of_two_shards_is_lost(self):
        self.lose_a_shard(2)

    @heavy
    def test_the_archive_has_no_gap_at_moves_and_failovers(self):
        source, target = Cluster(self, 3, PATIENT_MS).create(2), self.start_server()
        anywhere, copy = self.connect(source[1]), self.connect(target)
        run(anywhere, "CLIENT ROUTING PROXY")
        write_all_types(anywhere)
        run(source[0], "SET {b}flushed 1")
        archiver = self.archive(source[0])
        run(anywhere, "FLUSHALL", "SET b before")
        write_all_types(anywhere, with_library=False)
        archiver.send_signal(signal.SIGSTOP)
        source[0].text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 3000, 4000, "NODE", source[1].id())
        wait_until(lambda: source[1].call("SET", "b", "moved")[0] == "+", SETTLE_TIMEOUT_S,
                   "the slot has moved")
        in_move = moment()
        archiver.send_signal(signal.SIGCONT)
        source.wait_ok()
        change_all_types(anywhere)
        self.await_archived()
        self.restore(target)
        self.assert_same(source[1], target)
        archiver.send_signal(signal.SIGSTOP)
        run(source[0], "SET c unfetched", "WAIT 1 0")
        source[0].kill()
        in_failover = moment()
        source[2].text("CLUSTER", "FAILOVER", "TAKEOVER")
        source.wait_ok(source.nodes[1:])
        run(source[2], "FLUSHALL", "SET c promoted")
        archiver.send_signal(signal.SIGCONT)
        self.await_archived()
        for time_ms, name, value in ((in_move, "b", "moved"), (in_failover, "c", "unfetched")):
            self.restore(target, at(time_ms), "--replace")
            self.assertEqual(copy.text("GET", name), value)
        self.assertEqual(len(self.listed()), 1)
        run(copy, "FLUSHALL", "FUNCTION FLUSH")
        self.restore(target)
        self.assert_same(source[1], target)


if __name__ == "__main__":
    main()
