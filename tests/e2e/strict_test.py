#!/usr/bin/env python3
"""cluster-consistency strict and WAITAOF, on real processes (docs/internals/consistency.md)."""

import os
from functools import partial

from harness.case import E2ETest, main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.server import POWER_LIBRARY, power_can_fail
from majority_test import OK, MajorityTest

STRICT = ("--cluster-consistency", "strict", "--cluster-write-acks-timeout", 500)


def mode_of(node):
    return node.fields("INFO", "replication")["shard_consistency"]


def counts(*numbers):
    return ("*", [(":", b"%d" % number) for number in numbers])


class StrictTest(MajorityTest):
    def wait_for_mode(self, mode):
        wait_until(lambda: all(mode_of(node) == mode for node in self.cluster.nodes),
                   SETTLE_TIMEOUT_S, f"all nodes are in the mode {mode}")

    def form_strict(self, primaries=1, node_timeout_ms=1000):
        self.form(primaries, 3 * primaries, STRICT, node_timeout_ms)
        self.wait_for_mode("strict")
        self.assertEqual(self.first_answer([self.primary], "SET", "b", "before"), OK)


class Failover(StrictTest):
    def test_what_no_majority_had_never_appears(self):
        self.form_strict(node_timeout_ms=2000)
        self.primary.text("HSET", "{b}large", *range(2000))
        client = self.connect(self.primary)
        client.pipeline([("MULTI",), ("SET", "b", "tail"), ("DEL", "{b}large"), ("SET", "{b}c", 1)])
        for node in self.replicas:
            self.stop(node)
        reply = client.call("EXEC")
        for node in self.replicas:
            node.kill()
        self.assert_no_replicas(reply, *self.replicas)
        self.assertIn(b"may or may not", reply[1])
        for request in (("GET", "b"), ("DBSIZE",)):
            self.assert_no_replicas(self.primary.call(*request), *self.replicas)
        self.primary.kill()
        for node in self.replicas:
            node.start()
        self.assertEqual(self.first_answer(self.replicas, "GET", "b"), ("$", b"before"))
        self.primary.start()
        wait_until(self.primary.is_linked, SETTLE_TIMEOUT_S, "the old primary follows")
        self.cluster.wait_ok()
        for node in self.cluster.nodes:
            self.assertEqual(node.call("READONLY"), OK)
            self.assertEqual([node.text(*request) for request in (
                ("GET", "b"), ("HLEN", "{b}large"), ("DBSIZE",))], ["before", "1000", "2"])

    def test_a_manual_failover_waits_for_no_lease(self):
        self.form(1, 3, STRICT, node_timeout_ms=60_000)
        self.wait_for_mode("strict")
        self.assertEqual(self.first_answer([self.primary], "INCR", "b"), (":", b"1"))
        self.replicas[1].kill()
        self.assertEqual(self.replicas[0].call("CLUSTER", "FAILOVER"), OK)
        wait_until(self.replicas[0].is_primary, 10, "the replica has taken over")
        self.assertEqual(self.first_answer(self.replicas[:1], "GET", "b"), ("$", b"1"))

    def test_takeover_revives_a_shard_without_a_majority(self):
        self.form_strict()
        survivor, down = self.replicas
        self.assertEqual(self.primary.text("WAIT", 2, 0), "2")
        self.primary.kill()
        down.kill()
        wait_until(lambda: sum(bool({"fail", "fail?"} & peer["flags"])
                               for peer in survivor.nodes().values()) == 2,
                   SETTLE_TIMEOUT_S, "both are suspected")
        self.assertEqual(survivor.call("CLUSTER", "FAILOVER", "TAKEOVER"), OK)
        self.assertEqual(self.first_answer([survivor], "GET", "b"), ("$", b"before"))
        survivor.server.await_log("without a majority")


class Mode(StrictTest):
    def accepts(self, node, mode):
        """After a switch, a primary may count a replica a moment later than its link is up."""
        reply = node.call("CONFIG", "SET", "cluster-consistency", mode)
        if reply != OK:
            self.assertIn(b"must follow its primary first", reply[1])
        return reply == OK

    def test_it_is_switched_while_the_cluster_runs(self):
        self.form(1, 3, ())
        client = self.connect(self.primary)
        for count, mode in enumerate(("strict", "merge", "strict"), 1):
            for node in self.cluster.nodes:
                wait_until(partial(self.accepts, node, mode), SETTLE_TIMEOUT_S, "it takes the mode")
            self.wait_for_mode(mode)
            self.assertEqual(self.first_answer([client], "INCR", "b"), (":", b"%d" % count))
            wait_until(lambda: all(node.is_linked() for node in self.replicas), SETTLE_TIMEOUT_S,
                       "the replicas follow")

    def test_fewer_than_three_members_are_refused(self):
        self.form(1, 2, ())
        self.assertIn(b"needs 3 nodes, and this one has 2",
                      self.primary.call("CONFIG", "SET", "cluster-consistency", "strict")[1])
        self.form(1, 2, STRICT)
        self.assertIn(b"has 2 of the 3 nodes", self.primary.call("SET", "b", 1)[1])
        self.assertIn("not-strict", self.primary.text("INFO", "everything"))

    def test_slots_move_only_as_a_whole(self):
        self.form_strict(2)
        target = self.cluster[1]
        slot = self.primary.text("CLUSTER", "KEYSLOT", "b")
        for request in (("SETSLOT", slot, "MIGRATING", target.id()), ("DELSLOTS", slot)):
            self.assertIn(b"MIGRATESLOTS", self.primary.call("CLUSTER", *request)[1])
        self.primary.text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target.id())
        self.assertEqual(self.first_answer([target], "GET", "b"), ("$", b"before"))


class WaitAof(E2ETest):
    def test_the_write_survives_the_loss_of_power(self):
        if not os.path.exists(os.environ.get(POWER_LIBRARY, "")):
            self.skipTest(f"no {POWER_LIBRARY}")
        server = self.start_server(appendfsync="no", environment=[power_can_fail()])
        client = self.connect(server)
        self.assertEqual(client.pipeline([("SET", "k", 1), ("WAITAOF", 1, 0, 0)]),
                         [OK, counts(1, 0)])
        self.assertEqual(client.call("WAITAOF", 1, 1, 30), counts(1, 0))
        server.cut_power()
        server.start()
        self.assertEqual(self.connect(server).text("GET", "k"), "1")

    def test_replicas_sync_when_they_are_asked(self):
        primary, replica, other = Cluster(self, 3, options=("--appendfsync", "no")).create(1).nodes
        primary.text("SET", "k", 1)
        self.assertEqual(primary.text("WAIT", 2, 0), "2")
        self.assertEqual(primary.call("WAITAOF", 0, 0, 0)[1][1], (":", b"0"))
        self.assertEqual(primary.call("WAITAOF", 1, 2, 0), counts(1, 2))
        other.kill()
        primary.text("SET", "k", 2)
        self.assertEqual(primary.call("WAITAOF", 1, 1, 0), counts(1, 1))
        self.assertEqual(primary.call("WAITAOF", 1, 2, 50), counts(1, 1))
        self.assert_error(replica, ("WAITAOF", 1, 0, 0), "ERR WAITAOF cannot be used with replica")

    def test_arguments_are_checked(self):
        client = self.connect(self.start_server())
        for arguments, error in (((2, 0, 0), "ERR value is out of range, value must between 0"),
                                 ((0, -1, 0), "ERR value is out of range, must be positive"),
                                 ((0, 0, -1), "ERR timeout is negative")):
            self.assert_error(client, ("WAITAOF", *arguments), error)


if __name__ == "__main__":
    main()
