#!/usr/bin/env python3
"""`syntropy repair` never harms: stores with separate histories, interruptions, and servers whose
dumps don't serve. What arrived is read by ordinary commands, not by `syntropy compare`."""

import contextlib
import os
import select
import shutil
import socket
import threading
import unittest

from harness.case import main, wait_until
from harness.cli import FAR, CompareCase, cli, node
from harness.cluster import Cluster
from harness.contents import LIBRARY, differences, fill_all_types, read_contents
from harness.server import find_redis_server


def url(server):
    return f"redis://{node(server)}"


def files_of(directory):
    """Name -> content, without the lock that keeps a node out while the directory is read."""
    found = {}
    for name in set(os.listdir(directory)) - {"LOCK"}:
        with open(os.path.join(directory, name), "rb") as file:
            found[name] = file.read()
    return found


class CuttingRelay:
    """Stands before a server, and ends all connections when so many bytes have gone to the server.
    To the server, that looks like a tool that was killed."""

    def __init__(self, server, budget):
        self.server = server
        self.budget = budget
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.thread = threading.Thread(target=self.run)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        with contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)
        self.thread.join()

    def run(self):
        others, clients = {}, set()
        with contextlib.ExitStack() as stack, contextlib.suppress(OSError):
            stack.enter_context(self.listener)
            while self.budget > 0:
                ready = select.select([self.listener, *others], [], [])[0][0]
                if ready is self.listener:
                    client = stack.enter_context(self.listener.accept()[0])
                    onward = socket.create_connection(("127.0.0.1", self.server.port))
                    others.update({client: stack.enter_context(onward), onward: client})
                    clients.add(client)
                elif data := ready.recv(min(self.budget, 65536)):
                    others[ready].sendall(data)
                    self.budget -= len(data) if ready in clients else 0
                else:
                    del others[others.pop(ready)]


class RepairCase(CompareCase):
    def repair(self, *args):
        """Repairs; a second run must find nothing. The counts of the first run."""
        code, report = self.compare(*args, "--recheck-delay", 1, command="repair")
        self.assertEqual(code, 0, report)
        code, again = self.compare(*args, "--recheck-delay", 1, command="repair")
        self.assertEqual((code, again["keys_different"]), (0, 0), again)
        return report["repair"]

    def assert_holds(self, server, expected):
        self.assertEqual(differences(expected, read_contents(server.port)), [])

    def snapshot(self, server):
        code, text, error = cli("snapshot", "-p", server.port)
        self.assertEqual(code, 0, error)
        return text.strip()


class SeparateHistories(RepairCase):
    def test_a_flush_of_the_target_takes_nothing_from_the_source(self):
        a, b = self.start_server(), self.start_server()
        fill_all_types(a.port, many=1100)
        self.connect(a).text("HSET", "h", "old", 1)
        self.connect(b).text("FLUSHALL")
        self.connect(a).text("HSET", "h", "new", 2)
        before = read_contents(a.port)
        counts = self.repair(node(a), node(b))
        self.assertEqual((counts["copied_to_a"], counts["copied_to_b"]), (0, len(before)))
        for server in (a, b):
            self.assert_holds(server, before)
        self.assertEqual(cli("verify", node(b))[0], 0)

    def test_a_flushed_node_is_repaired_from_its_snapshot(self):
        server = self.start_server()
        fill_all_types(server.port, many=200)
        before = read_contents(server.port)
        snapshot = self.snapshot(server)
        files = files_of(snapshot)
        self.connect(server).pipeline([("FLUSHALL",), ("SWAPDB", 0, 1)])
        self.repair(snapshot, node(server))
        self.assert_holds(server, before)
        self.connect(server).text("SET", "later", "v")
        code, text, _ = cli("repair", snapshot, node(server))
        self.assertEqual(code, 1)
        self.assertIn("A is a snapshot", text)
        self.assertTrue(files_of(snapshot) == files, "the snapshot was changed")

    def test_a_key_that_a_cluster_has_deleted_comes_back_only_with_a_direction(self):
        member, other = Cluster(self, 1).create(1)[0], self.start_server()
        sides = node(member.server), node(other)
        member.text("SET", "gone", "v")
        self.repair(*sides)
        member.text("DEL", "gone")
        member.text("SET", "new", "v")
        for flags in (["--dry-run"], []):
            code, report = self.compare(*sides, *flags, command="repair")
            counts = [report["repair"][name] for name in ("copied_to_a", "copied_to_b", "withheld")]
            self.assertEqual((code, counts), (1, [0, 1, 1]))
        self.assertIn("1 kept from B", cli("repair", *reversed(sides))[1])
        self.assertEqual(member.keys(), 1)
        self.repair(*sides, "--direction", "both")
        self.assertEqual(member.text("GET", "gone"), "v")

    def test_two_clusters_keep_all_writes_and_their_replicas_follow(self):
        options = ["--anti-entropy-interval", "1"]
        clusters = [Cluster(self, 2, options=options).create(1) for _ in range(2)]
        for name, cluster in zip("ab", clusters):
            primary = cluster[0]
            primary.text("SET", "gone", "v")
            primary.text("DEL", "gone")
            for command in (("HSET", "h", name, 1), ("SADD", "s", name), ("ZADD", "z", 1, name),
                            ("RPUSH", "l", name), ("XADD", "x", "*", name, 1), ("INCR", "n"),
                            ("PFADD", "p", name)):
                primary.text(*command)
        self.repair(*(node(cluster[0].server) for cluster in clusters))
        contents = read_contents(clusters[0][0].port)
        for key in (b"h", b"s", b"z", b"l"):
            self.assertEqual(len(contents[0, key]["value"]), 2, key)
        self.assertEqual(len(contents[0, b"x"]["value"]["entries"]), 2)
        self.assertEqual((contents[0, b"n"]["value"], contents[0, b"p"]["value"]),
                         (b"2", ("count", 2)))
        for primary, replica in (cluster.nodes for cluster in clusters):
            self.assert_holds(primary, contents)
            wait_until(lambda: "the sums of all rows agree" in
                       cli("compare", node(primary.server), node(replica.server))[1], 30,
                       "the replica has the same rows")
            self.assertEqual(replica.fields("INFO", "merkle")["merkle_mended_rows"], "0")

    def test_increments_on_copies_of_a_snapshot_and_of_a_directory_add_up(self):
        original = self.start_server()
        self.connect(original).text("INCRBY", "n", 100)
        copies = [self.new_server(), self.new_server()]
        shutil.copytree(self.snapshot(original), copies[0].directory, dirs_exist_ok=True)
        original.stop()
        shutil.copytree(original.directory, copies[1].directory, dirs_exist_ok=True)
        for server, delta in zip([original, *copies], (7, 3, 20)):
            self.connect(server.start()).text("INCRBY", "n", delta)
        for copy in copies:
            self.repair(node(original), node(copy))
        self.assertEqual(self.connect(original).text("GET", "n"), "130")

    def test_an_interrupted_repair_leaves_the_old_value_or_the_new_one(self):
        limits = ("--proto-max-bulk-len", "1mb")  # so that the list takes several requests
        for prefix, command in (("", ("SET", "k", "n" * 1_000_000)),
                                ("", ("HSET", "k", *[f"{i:0200}" for i in range(5000)])),
                                ("redis://", ("RPUSH", "k", *map(os.urandom, [4000] * 300)))):
            a, b = self.start_server(), self.start_server(*limits)
            self.connect(b).text("SET", "k", "o" * 900_000)
            old = read_contents(b.port)[0, b"k"]
            self.connect(a).text(*command)
            with CuttingRelay(b, 600_000) as relay:
                code, _, error = cli("repair", prefix + node(a), node(relay), "--direction", "push")
            self.assertEqual(code, 2, error)
            self.assertTrue(read_contents(b.port)[0, b"k"] == old)
            self.assertEqual(cli("verify", node(b))[0], 0)
            self.repair(prefix + node(a), node(b))
            self.assert_holds(b, read_contents(a.port))

    def test_verify_names_a_string_that_lacks_pieces_and_repair_restores_it(self):
        a, b = self.start_server(), self.start_server()
        at_a, at_b = self.connect(a), self.connect(b)
        at_a.text("SET", "long", "x" * 3_000_000)
        step = at_a.call("RECONCILE", "BEGIN", "PUSH")[1]
        while at_b.integer("DBSIZE") == 0:  # rows one by one, until the head has come
            replies = []
            for _, request in step[2][1]:
                if at_b.integer("DBSIZE") == 0:
                    replies.append(at_b.call("RECONCILE", "ANSWER", request)[1])
            step = at_a.call("RECONCILE", "NEXT", *replies)[1]
        self.assert_error(at_b, ("GET", "long"), "")
        problem = 'db0 key "long": the string lacks pieces'
        code, text, _ = cli("verify", node(b))
        self.assertEqual((code, problem in text), (1, True), text)
        b.stop()
        code, text, _ = cli("verify", b.directory)
        self.assertEqual((code, problem in text), (1, True), text)
        self.repair(node(a), b.directory)
        self.assert_holds(b.start(), read_contents(a.port))


class KeyByKey(RepairCase):
    def test_all_that_a_server_holds_is_compared_and_repaired(self):
        a, b = self.start_server(), self.start_server()
        fill_all_types(a.port, many=200)
        expected = read_contents(a.port)
        self.repair(url(a), url(b))
        self.assert_holds(b, expected)
        for name, why, *commands in (
                ("database", "database 9", ("SELECT", 9), ("DEL", "database")),
                ("first", "library of functions", ("FUNCTION", "DELETE", "first")),
                ("third", "library of functions", ("FUNCTION", "LOAD", LIBRARY.format("third"))),
                ("small hash", "expiry of fields", ("HPERSIST", "small hash", "FIELDS", 1, "a")),
                ("stream", "consumer groups", ("XACK", "stream", "readers", "1-1")),
                ("stream", "consumer groups", ("XGROUP", "SETID", "stream", "idle", 0)),
                ("empty stream", "last id", ("XSETID", "empty stream", "9-9"))):
            self.connect(b).pipeline(commands)
            code, text, _ = cli("compare", url(a), url(b), "--recheck-delay", 1)
            self.assertEqual(code, 1, text)
            self.assertRegex(text, f'"{name}"  {why}.*\n(  .*\n)*DIFFERENT: 1 key')
            self.assertEqual(cli("repair", url(a), url(b), "--delete", "--all-databases",
                                 "--recheck-delay", 1)[0], 0)
        self.assert_holds(b, expected)

    def test_delete_reaches_one_database_unless_all_are_asked_for(self):
        a, b = self.start_server(), self.start_server()
        self.connect(a).pipeline([("SET", "k", "a"), ("SELECT", 3), ("SET", "both", "a")])
        self.connect(b).pipeline([("FUNCTION", "LOAD", LIBRARY.format("theirs")), ("SELECT", 3),
                                  ("SET", "both", "b"), ("SELECT", 5), ("SET", "theirs", "b")])
        expected = {**read_contents(b.port), (0, b"k"): read_contents(a.port)[0, b"k"]}
        for arguments in ((url(a), node(b)), (node(a), node(b)), (node(a), node(b), "--cluster"),
                          (url(b), url(a), "--direction", "pull"),
                          (url(a), url(b), "--match", "*"), (url(a), url(b), "--slots", "0-16383")):
            self.connect(b).text("SET", "extra", "b")
            code, text, _ = cli("repair", *arguments, "--delete", "--recheck-delay", 1)
            self.assertEqual(code, 0, text)
            self.assertRegex(text, "skipped +other databases and functions.*--all-databases")
            self.assert_holds(b, expected)
        self.assertEqual(cli("repair", url(a) + "/5", url(b), "--all-databases")[0], 2)
        self.assertGreater(cli("repair", url(a), url(b), "--all-databases", "--db", 5)[0], 100)
        report = self.compare(url(a), url(b), "--delete", "--all-databases", command="repair")[1]
        self.assertEqual((report["repair"]["deleted_at_b"], report["skipped"]), (2, []))
        self.assert_holds(b, read_contents(a.port))

    def test_a_database_that_the_target_lacks_is_named(self):
        a, b = self.start_server(), self.start_server("--databases", 1)
        self.connect(a).pipeline([("SELECT", 1), ("SET", "k", "v")])
        code, report = self.compare(url(a), url(b), command="repair")
        self.assertEqual((code, report["repair"]["copied_to_b"]), (1, 0))
        self.assertIn("B has no database 1", report["repair"]["failures"][0])


@unittest.skipUnless(find_redis_server(), "no redis-server")
class WithoutDumps(RepairCase):
    def start_redis(self, *args):
        return self.start_server(*args, binary=find_redis_server())

    def test_all_types_come_from_a_server_without_dump(self):
        redis = self.start_redis("--rename-command", "DUMP", "")
        fill_all_types(redis.port, databases=(0,), many=2500)
        # Pending entries that were trimmed, and deleted.
        self.connect(redis).pipeline([("XTRIM", "stream", "MINID", 2), ("XDEL", "stream", "4-1")])
        expected = read_contents(redis.port)
        server, cluster = self.start_server(), Cluster(self, 2).create(2)
        self.assertEqual(self.repair(url(redis), node(server))["copied_to_b"], len(expected))
        self.assert_holds(server, expected)
        self.assert_holds(redis, expected)
        self.assertEqual(self.repair(url(redis), node(cluster[0].server))["copied_to_b"],
                         len(expected))

    def test_what_the_target_cannot_hold_is_named_and_its_old_value_stays(self):
        server = self.start_server()
        redis = self.start_redis("--rename-command", "RESTORE", "", "--proto-max-bulk-len", "1mb")
        self.connect(server).pipeline([("SET", "long", "x" * 2_000_000), ("SADD", "fits", "a"),
                                       ("RPUSH", "list", "a", "x" * 2_000_000),
                                       ("PEXPIREAT", "fits", FAR)])
        at_redis = self.connect(redis)
        at_redis.pipeline([("SET", "long", "old"), ("SET", "list", "old")])
        code, report = self.compare(node(server), url(redis), command="repair")
        counts = report["repair"]
        self.assertEqual((code, counts["copied_to_b"]), (1, 1))
        self.assertEqual(sorted(line.split(":")[0] for line in counts["failures"]),
                         ["list", "long"])
        self.assertEqual([at_redis.text("GET", key) for key in ("long", "list")], ["old", "old"])
        self.assertEqual((at_redis.integer("DBSIZE"), at_redis.integer("PEXPIRETIME", "fits")),
                         (3, FAR))


if __name__ == "__main__":
    main()
