#!/usr/bin/env python3
"""A node whose data directory has lost a table file doesn't start; `syntropy salvage` makes a store of
what is left; in a cluster it is mended from the others, and never taken for complete before."""

import glob
import os
import re
import shutil
import unittest

from harness.case import E2ETest, main, wait_until
from harness.cli import CLI, cli, node as address
from harness.cluster import SETTLE_TIMEOUT_S, SLOTS, Cluster
from harness.quick import heavy
from harness.table_files import (await_compactions, damage_largest_table, outrun_the_log, tables,
                                 write_back)

KEYS = 8000
BATCH = 500


def contents(path):
    with open(path, "rb") as file:
        return file.read()


def key(number):
    return f"{{t}}k{number}"


def segments_with(server, text):
    """The files of its write-ahead log that hold that text."""
    paths = glob.glob(os.path.join(server.directory, "changes-*.log"))
    return [path for path in paths if text.encode() in contents(path)]


def send_all(node, commands):
    """In one pipeline, because each reply waits for the syncs of a majority."""
    node.text("PING")  # connects
    errors = [reply for reply in node.connection.pipeline(list(commands)) if reply[0] == "-"]
    assert not errors, errors[0]


@unittest.skipUnless(os.access(CLI, os.X_OK), "no command line tool: set SYNTROPY_E2E_TOOLS")
class SalvageCase(E2ETest):
    def fill(self, call, names, value):
        names = list(names)
        for begin in range(0, len(names), BATCH):
            call("MSET", *(word for name in names[begin:begin + BATCH]
                           for word in (name, f"{value} of {name}")))

    def lose_largest_table(self, server):
        """Of a node that isn't running. Its name."""
        largest = tables(server)[-1]
        os.remove(largest)
        return os.path.basename(largest)

    def assert_start_names(self, server, *texts):
        open(server.log_path, "wb").close()
        server.launch()
        self.assertNotEqual(server.wait_exit(), 0)
        for text in texts:
            self.assertIn(text, server.log_tail())

    def salvage(self, server):
        """Its report."""
        code, report, error = cli("salvage", "--yes", server.directory)
        self.assertEqual(code, 0, error + report)
        self.assertIn("salvaged", report)
        print(report, flush=True)
        return report

    def lose_and_salvage(self, server, keeps_log=False):
        """A member keeps the log of rows that are in its tables, until it has too much of it."""
        lost = self.lose_largest_table(server)
        for path in [] if keeps_log else segments_with(server, "value"):
            os.remove(path)
        self.assert_start_names(server, lost, f"syntropy salvage {server.directory}")
        code, report, error = cli("salvage", server.directory)
        self.assertEqual(code, 2, report)
        self.assertIn(lost, report)
        self.assertIn("--yes", error)
        report = self.salvage(server)
        code, verified, error = cli("verify", server.directory)
        self.assertEqual(code, 0, verified + error)
        code, again, _ = cli("salvage", server.directory)
        self.assertEqual(code, 0)
        self.assertIn("nothing was done", again)
        return report


class NodeAlone(SalvageCase):
    def test_goes_on_with_what_is_left_and_counts_it_rightly(self):
        server = self.start_server()
        connection = self.connect(server)
        for part in range(3):
            self.fill(connection.call, (f"k{number}" for number in range(part, KEYS, 3)),
                      "value" + "x" * 100)
            for number in range(part, KEYS, 30):
                connection.call("DEL", f"k{number}")
                connection.call("PEXPIRE", f"k{number + 3}", 10_000_000)
            # A table file for each part. Restarts would make more files, and eight are merged.
            connection.text("SAVE")
        await_compactions(server)
        server.kill()
        self.assertGreater(len(tables(server)), 1)
        report = self.lose_and_salvage(server)
        server.start()
        connection = self.connect(server)
        keys = connection.integer("DBSIZE")
        there = sum(connection.integer("EXISTS", f"k{number}") for number in range(KEYS))
        self.assertEqual(keys, there)
        self.assertGreater(keys, 0)
        self.assertLess(keys, KEYS)
        self.assertIn(f"{keys:,} keys", report)

    def test_gets_back_what_a_copy_of_it_has(self):
        """While it runs: several blocks of its rows are damaged, and no read has met most of them."""
        server = self.start_server()
        self.fill(self.connect(server).call, map(key, range(KEYS)), "value" + "x" * 100)
        self.fill(self.connect(server).call, (f"k{number}" for number in range(KEYS)), "value")
        server.restart()
        await_compactions(server)
        server.kill()
        copy = self.new_server()
        shutil.copytree(server.directory, copy.directory, dirs_exist_ok=True)
        for part in range(2, 8):
            damaged = damage_largest_table(server, part)
        server.start()
        copy.start()
        self.assertEqual(self.connect(server).call("KEYS", "*")[0], "-")
        code, report, error = cli("verify", address(server), "--mend-from", address(copy))
        self.assertEqual(code, 0, report + error)
        self.assertIn("were restored from", report)
        wait_until(lambda: "is replaced" in server.log_tail(), SETTLE_TIMEOUT_S, "it is mended")
        wait_until(lambda: not os.path.exists(damaged), SETTLE_TIMEOUT_S, "nobody reads the file")
        self.assertEqual(len(self.connect(server).call("KEYS", "*")[1]), 2 * KEYS)

    def test_running_node_is_left_alone(self):
        server = self.start_server()
        code, _, error = cli("salvage", "--yes", server.directory)
        self.assertEqual(code, 2)
        self.assertIn("in use", error)

    def test_sound_directory_is_left_as_it_is(self):
        server = self.start_server()
        self.connect(server).call("SET", "k", "v")
        server.stop()
        code, report, error = cli("salvage", "--yes", server.directory)
        self.assertEqual(code, 0, error)
        self.assertIn("nothing was done", report)
        server.start()
        self.assert_reply(self.connect(server), ["GET", "k"], ("$", b"v"))


class NodeOfACluster(SalvageCase):
    """The replica's rows lie in two table files: of the later rows, which are lost, the earlier
    file has older versions."""

    def setUp(self):
        self.cluster = Cluster(self, 2, options=["--anti-entropy-interval", "1"]).create(1)
        self.primary, self.replica = self.cluster.nodes
        self.write(range(KEYS // 4), "an older value")
        self.wait_copied(KEYS // 4)
        write_back(self.primary.server, self.replica.server)
        self.write(range(KEYS // 8, KEYS), "value" + "x" * 100)
        self.primary.text("DEL", *(key(number) for number in range(0, KEYS // 4, 2)))
        self.expected = KEYS - KEYS // 8
        self.wait_copied(self.expected)
        write_back(self.primary.server, self.replica.server)
        self.replica.kill()

    def write(self, numbers, value):
        self.fill(self.primary.text, map(key, numbers), value)

    def wait_copied(self, keys):
        wait_until(lambda: self.replica.keys() == keys, SETTLE_TIMEOUT_S, "the replica has all keys")

    def wait_equal(self):
        wait_until(self.replica.is_linked, SETTLE_TIMEOUT_S, "the replica follows again")
        self.wait_copied(self.expected)
        sides = [address(node.server) for node in self.cluster.nodes]
        wait_until(lambda: cli("compare", *sides)[0] == 0, SETTLE_TIMEOUT_S, "both have the same rows")
        self.assertEqual(self.primary.keys(), self.expected)

    def test_replica_is_made_equal_with_its_primary(self):
        report = self.lose_and_salvage(self.replica.server)
        self.assertIn("cluster     node ", report)
        # A write-back during the later writes leaves some of them in a file that is not lost.
        left = int(re.search(r"db0 +([\d,]+) keys", report)[1].replace(",", ""))
        self.assertTrue(0 < left < self.expected, report)
        self.replica.start()
        self.wait_equal()

    def test_rows_come_back_from_the_log_that_is_kept(self):
        report = self.lose_and_salvage(self.replica.server, keeps_log=True)
        self.assertIn(f"{self.expected:,} keys", report)
        self.replica.start()
        self.wait_equal()

    def test_replica_that_lost_rows_never_leads(self):
        """Its primary is away, and what is left of the replica is not all there is."""
        self.lose_and_salvage(self.replica.server)
        self.primary.kill()
        self.replica.start()
        def uptime():
            self.assertFalse(self.replica.is_primary())
            return int(self.replica.fields("INFO", "server")["uptime_in_seconds"])
        wait_until(lambda: uptime() >= 5, SETTLE_TIMEOUT_S, "five seconds pass")
        self.primary.start()
        self.wait_equal()


class RunningNodeOfACluster(SalvageCase):
    """Of a table file a block is damaged: what it held comes back from the other node, unasked."""

    def begin(self, index, options=(), db=0, count=2):
        """Node `index` is down, and a block in the middle of its rows is damaged."""
        self.cluster = Cluster(self, count, options=options).create(1)
        self.node, self.other = self.cluster.nodes[index], self.cluster.nodes[1 - index]
        for node in self.cluster.nodes:
            node.text("SELECT", db)
        send_all(self.cluster[0], (("SET", f"k{number}", f"value of {number} {'x' * 100}")
                                   for number in range(KEYS)))
        wait_until(lambda: self.cluster.nodes[1].keys() == KEYS, SETTLE_TIMEOUT_S, "the replica has all keys")
        write_back(*(node.server for node in self.cluster.nodes))
        self.node.kill()
        self.damaged = damage_largest_table(self.node.server)

    def wait_mended(self):
        wait_until(lambda: "is replaced" in self.node.server.log_tail(), SETTLE_TIMEOUT_S, "it is mended")
        wait_until(lambda: not os.path.exists(self.damaged), SETTLE_TIMEOUT_S, "nobody reads the file")
        self.assertEqual(self.node.fields("INFO", "storage")["storage_damaged_files"], "")
        sides = [address(node.server) for node in (self.node, self.other)]
        wait_until(lambda: cli("compare", *sides)[0] == 0, SETTLE_TIMEOUT_S, "both have the same rows")
        def counts(node):
            return node.fields("INFO", "keyspace")
        wait_until(lambda: counts(self.node) == counts(self.other), SETTLE_TIMEOUT_S, "the keys are recounted")
        code, report, error = cli("verify", sides[0])
        self.assertEqual(code, 0, report + error)

    def assert_mends_itself(self, index):
        self.begin(index)
        self.node.start()
        self.assertEqual(self.node.call("KEYS", "*")[0], "-")
        self.wait_mended()
        self.assertEqual(len(self.node.call("KEYS", "*")[1]), KEYS)

    def test_primary(self):
        self.assert_mends_itself(0)

    def test_replica(self):
        self.assert_mends_itself(1)

    @heavy
    def test_both(self):
        """Each has what the other one has lost."""
        self.begin(0)
        self.other.kill()
        damaged = damage_largest_table(self.other.server, part=4)
        self.other.start()
        self.node.start()
        for node in (self.node, self.other):
            wait_until(lambda node=node: node.call("KEYS", "*")[0] == "-", SETTLE_TIMEOUT_S, "it is met")
        self.wait_mended()
        wait_until(lambda: not os.path.exists(damaged), SETTLE_TIMEOUT_S, "the other one is mended")

    def test_replica_follows_meanwhile(self):
        self.replace_all_rows()

    @heavy
    def test_replica_is_compared_meanwhile(self):
        self.replace_all_rows("--repl-backlog-size", "16384")

    @heavy
    def test_keys_of_another_database_are_recounted(self):
        self.replace_all_rows("--cluster-databases", "16", db=3)

    def replace_all_rows(self, *options, db=0):
        """Nobody has the rows any more that were in the block: all were replaced or deleted."""
        self.begin(1, options, db, count=3)
        send_all(self.other, (("DEL", f"k{number}") if number % 3 == 0 else ("SET", f"k{number}", "newer")
                              for number in range(KEYS)))
        if "--repl-backlog-size" in options:
            outrun_the_log(self.other, "filler")
        self.node.start()
        # A replay reads no row, so only the cold check meets the damage.
        self.node.text("CONFIG", "SET", "cold-check-interval", 1)
        self.wait_mended()


class LogOfAClusterNode(SalvageCase):
    """The write-ahead log of a killed node has lost synced writes. Its shard still has them."""

    def kill_after_writes(self, index):
        """The path of the segment that holds the writes."""
        options = ["--anti-entropy-interval", "1"]
        self.cluster = Cluster(self, 2, node_timeout_ms=1000, options=options).create(1)
        self.node = self.cluster.nodes[index]
        self.cluster[0].text("SET", key(0), "older")
        # The table files then name the segment that follows, so a start misses it.
        write_back(*(node.server for node in self.cluster.nodes))
        for begin in range(0, KEYS, BATCH):
            self.fill(self.cluster[0].text, map(key, range(begin, begin + BATCH)), "value")
            self.assertEqual(int(self.cluster[0].text("WAIT", 1, 25000)), 1)
        self.node.kill()
        return segments_with(self.node.server, key(KEYS // 2))[0]

    def damage(self, path):
        place = contents(path).index(key(KEYS // 2).encode())
        with open(path, "r+b") as file:
            file.seek(place)
            file.write(b"damaged")

    def assert_recovers(self, path):
        self.assert_start_names(self.node.server, os.path.basename(path), "--wal-recovery salvage")
        self.node.server.args += ["--wal-recovery", "salvage"]
        self.node.start()
        wait_until(lambda: all(node.keys() == KEYS for node in self.cluster.nodes),
                   SETTLE_TIMEOUT_S, "both have all keys")
        sides = [address(node.server) for node in self.cluster.nodes]
        wait_until(lambda: cli("compare", *sides)[0] == 0, SETTLE_TIMEOUT_S, "the rows are equal")

    def test_damaged_segment_of_a_replica(self):
        path = self.kill_after_writes(1)
        self.damage(path)
        self.assert_recovers(path)

    def test_damaged_segment_of_a_primary(self):
        path = self.kill_after_writes(0)
        self.damage(path)
        self.assert_recovers(path)

    def test_missing_segment_of_a_replica(self):
        path = self.kill_after_writes(1)
        os.remove(path)
        self.assert_recovers(path)


class PrimaryOfACluster(SalvageCase):
    def begin(self, node_timeout_ms):
        """Three primaries with replicas; the first one's, which has all its keys, is `replica`."""
        self.cluster = Cluster(self, 6, node_timeout_ms=node_timeout_ms).create(3)
        self.primary = self.cluster.owner_of_slot(0)
        self.replica = self.cluster.replica_of(self.primary)[0]
        names = [name for name in (f"k{number}" for number in range(KEYS))
                 if int(self.primary.text("CLUSTER", "KEYSLOT", name)) < SLOTS // 3]
        send_all(self.primary, (("SET", name, f"value of {name} {'x' * 100}") for name in names))
        self.keys = len(names)
        self.wait_all_keys(self.replica)
        write_back(self.primary.server)

    def wait_all_keys(self, *nodes):
        for node in nodes:
            wait_until(lambda node=node: node.keys() == self.keys, SETTLE_TIMEOUT_S, "all keys are there")

    def salvage_primary(self):
        self.primary.kill()
        self.assertNotIn(f"{self.keys:,} keys", self.lose_and_salvage(self.primary.server))

    def test_is_replaced_by_its_replica_and_mended_from_it(self):
        self.begin(node_timeout_ms=10_000)  # it is back before it would be FAIL
        self.salvage_primary()
        self.primary.start()
        wait_until(lambda: self.cluster.owner_of_slot(0) is self.replica, SETTLE_TIMEOUT_S, "replaced")
        wait_until(self.primary.is_linked, SETTLE_TIMEOUT_S, "the former primary follows")
        self.wait_all_keys(self.primary, self.replica)

    @heavy
    def test_is_mended_from_a_replica_that_was_down_too(self):
        self.begin(node_timeout_ms=1000)
        self.replica.kill()
        self.salvage_primary()
        self.replica.start()
        self.primary.start()
        self.wait_all_keys(self.replica, self.primary)


if __name__ == "__main__":
    main()
