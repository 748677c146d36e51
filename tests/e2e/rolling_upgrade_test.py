#!/usr/bin/env python3
"""The steps of docs/upgrades.md, from real programs of a release. SYNTROPY_E2E_LEVEL_1 and
SYNTROPY_E2E_LEVEL_2 name a syntropyd that reads that format level and announces none, and
SYNTROPY_E2E_LEVEL_4 one without sites. Without them these tests are skipped;
tests/server/cluster/rolling_upgrade_test.cc has the rules."""

import contextlib
import os
import types

from harness.case import E2ETest, main, wait_until
from harness.cli import cli, node
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.server import free_port, server_under_test
from harness.workload import MIX, Verdict, Writer, tags_of

LOOPBACK = types.SimpleNamespace(inside=contextlib.nullcontext)
LONG = os.urandom(300_000)
NEW_TYPES = (["HSET", "hash", "f", "v"], ["RPUSH", "list", "a"], ["PFADD", "sketch", "a"],
             ["XADD", "stream", "*", "f", "v"],
             ["FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() end)"])


class RollingUpgrade(E2ETest):
    def start_old(self, cluster, level):
        binary = os.environ.get(f"SYNTROPY_E2E_LEVEL_{level}")
        if not binary:
            self.skipTest(f"needs SYNTROPY_E2E_LEVEL_{level}")
        bus_port = free_port()
        server = self.start_server("--cluster-enabled", "yes", "--cluster-port", bus_port,
                                   "--cluster-node-timeout", 30000, binary=binary)
        self.addCleanup(cluster.adopt(server, bus_port).disconnect)

    @staticmethod
    def restart(one, binary):
        one.disconnect()
        one.server.stop()
        one.server.binary = binary
        one.start()
        wait_until(one.is_linked, SETTLE_TIMEOUT_S, "it follows")

    def half_upgraded(self, level):
        """An upgraded primary and its old replica."""
        cluster = Cluster(self, 0)
        for _ in range(2):
            self.start_old(cluster, level)
        old, new = cluster.create(1).nodes
        self.restart(new, server_under_test())
        self.assertEqual(cli("cluster", "failover", node(new), "-p", new.port, "--yes")[0], 0)
        wait_until(lambda: new.is_ok() and old.is_linked(), SETTLE_TIMEOUT_S, "it is promoted")
        return new, old

    def assert_replicated(self, primary, *commands):
        for command in commands:
            self.assertNotEqual(primary.call(*command)[0], "-", command[:2])
        self.assertEqual(int(primary.text("WAIT", 1, 25000)), 1)

    def test_from_level_1_only_strings_are_written_until_the_last_node_is_upgraded(self):
        new, old = self.half_upgraded(1)
        self.assert_replicated(new, ["SET", "long", LONG], ["APPEND", "long", "x"],
                               ["SETBIT", "bits", 900000, 1], ["COPY", "long", "{long}2"])
        for command in NEW_TYPES:
            kind, text = new.call(*command)
            self.assertEqual(kind, "-", command)
            self.assertIn(f"node {node(old)}", text.decode())
        self.assertEqual(new.call("FUNCTION", "LIST"), ("*", []))
        self.assert_replicated(new, ["INCR", "counter"])
        old.text("READONLY")
        self.assertEqual(old.call("GET", "long"), ("$", LONG + b"x"))
        code, text, _ = cli("cluster", "status", "-p", new.port)
        self.assertEqual(code, 1, text)
        self.assertIn(f"WARNING  {node(old)} runs a version", text)
        self.restart(old, server_under_test())
        wait_until(lambda: cli("cluster", "status", "-p", new.port)[0] == 0, SETTLE_TIMEOUT_S, "ok")
        self.assert_replicated(new, ["SET", "long", LONG], *NEW_TYPES)

    def test_from_level_2_all_writes_are_taken(self):
        new, old = self.half_upgraded(2)
        self.assert_replicated(new, *NEW_TYPES, ["SET", "long", LONG])
        self.assertEqual(cli("compare", node(new), node(old))[0], 0)
        self.assertEqual(cli("cluster", "status", "-p", old.port)[0], 0)

    def test_from_level_4_a_site_is_created_only_when_the_last_node_is_upgraded(self):
        new, old = self.half_upgraded(4)
        counting = (["INCR", "n"], ["HINCRBY", "h", "n", 1], ["ZINCRBY", "z", 1, "n"])
        self.assert_replicated(new, *NEW_TYPES, *counting, ["DEL", "n"], *counting)
        self.assertEqual(cli("compare", node(new), node(old))[0], 0)
        new.text("CONFIG", "SET", "site-port", free_port())
        code, _, error = cli("site", "create", "eu", "-p", new.port)
        self.assertEqual(code, 2, error)
        self.assertIn(f"{node(old)} runs a version without sites", error)
        self.restart(old, server_under_test())
        wait_until(lambda: cli("site", "create", "eu", "-p", new.port)[0] == 0, SETTLE_TIMEOUT_S,
                   "the site is created")
        self.assert_replicated(new, *counting)
        self.assertEqual((new.text("GET", "n"), new.text("ZSCORE", "z", "n")), ("2", "3"))

    def upgrade_shard(self, primary, replica, writers):
        """The clients write before, during and after each step."""
        def let_them_write():
            goals = [writer.acknowledged() + 500 for writer in writers]
            wait_until(lambda: all(writer.acknowledged() >= goal
                                   for writer, goal in zip(writers, goals)),
                       SETTLE_TIMEOUT_S, "all clients write")
        let_them_write()
        self.restart(replica, server_under_test())
        let_them_write()
        code, text, error = cli("cluster", "failover", node(replica), "-p", replica.port, "--yes")
        self.assertEqual(code, 0, text + error)
        wait_until(primary.is_linked, SETTLE_TIMEOUT_S, "the old version follows the new one")
        let_them_write()
        self.restart(primary, server_under_test())
        let_them_write()

    def test_from_level_2_under_load_no_acknowledged_write_is_lost(self):
        cluster = Cluster(self, 0)
        for _ in range(6):
            self.start_old(cluster, 2)
        cluster.create(3)
        shards = list(zip(cluster.nodes[:3], cluster.nodes[3:]))
        addresses = [(one.server.host, one.port) for one in cluster.nodes]
        writers = [Writer(f"shard{shard}", LOOPBACK, addresses, tags_of(shard, 3), MIX, 2000)
                   for shard in range(3)]
        for writer in writers:
            writer.start()
            self.addCleanup(writer.stop)
        for primary, replica in shards:
            self.upgrade_shard(primary, replica, writers)
        for writer in writers:
            writer.stop()
        for writer, (replica, primary) in zip(writers, shards):
            verdict = Verdict([writer.ledger], lambda commands, owner=primary: [
                owner.call(*command) for command in commands])
            print(f"{verdict.acknowledged} acknowledged, errors {dict(writer.ledger.errors)}")
            self.assertTrue(verdict.is_clean(), verdict)
            self.assert_replicated(primary, ["DEL", f"{{{writer.tags[0]}}}:counter"])
            self.assertEqual(cli("compare", node(primary), node(replica))[0], 0)
        wait_until(lambda: cli("cluster", "status", "-p", cluster[0].port)[0] == 0,
                   SETTLE_TIMEOUT_S, "no problem is left")

    def test_a_node_that_goes_back_takes_its_announcement_back(self):
        new, old = self.half_upgraded(1)
        release = old.server.binary
        self.restart(old, server_under_test())
        self.restart(old, release)
        wait_until(lambda: "old-version" in new.text("INFO", "problems"), SETTLE_TIMEOUT_S, "known")
        self.assert_replicated(new, ["SET", "long", LONG])

    def test_an_old_replica_that_has_stopped_is_a_problem(self):
        cluster = Cluster(self, 1, 30000)
        self.start_old(cluster, 1)
        new, old = cluster.nodes
        new.text("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        cluster.meet(new, old)
        cluster.wait_known(2)
        cluster.wait_ok()
        new.text("SET", "long", LONG)
        old.text("CLUSTER", "REPLICATE", new.id())
        wait_until(lambda: "not-following" in new.text("INFO", "problems"), SETTLE_TIMEOUT_S,
                   "the primary lists it")
        for _ in range(20):
            code, text, _ = cli("cluster", "status", "-p", new.port)
            self.assertEqual(code, 1, text)
            self.assertIn(f"{node(old)} is not in sync", text)
        new.text("HSET", "hash", "f", "v")


if __name__ == "__main__":
    main()
