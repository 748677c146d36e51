#!/usr/bin/env python3
"""Shards of one and two nodes are linearizable with their default options, and a shard without a
majority stops no other shard."""

import os

from harness.case import main, wait_until
from harness.cli import cli
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.server import POWER_LIBRARY, power_can_fail
from harness.shard_case import OK, ShardCase


class ShardOfOne(ShardCase):
    def test_a_power_cut_takes_no_acknowledged_write(self):
        if not os.path.exists(os.environ.get(POWER_LIBRARY, "")):
            self.skipTest(f"no {POWER_LIBRARY}")
        cluster = Cluster(self, 1, options=("--appendfsync", "no"))
        (node,) = cluster.nodes
        node.server.environment.append(power_can_fail())
        node.server.restart()
        cluster.create(1)
        for token in range(1, 21):
            self.assertEqual(node.text("INCR", "token"), str(token))
        node.server.cut_power()
        node.start()
        self.assertEqual(self.first_answer([node], "INCR", "token"), (":", b"21"))


class LoneShardOfTwo(ShardCase):
    """There is no other shard that could run a witness."""

    def test_a_write_needs_both_nodes(self):
        self.form(1, 2)
        (replica,) = self.replicas
        self.assertIn("witness", cli("cluster", "status", "-p", self.primary.port)[1])
        replica.kill()
        self.assert_no_replicas(self.primary.call("SET", "f", 1), replica)
        replica.start()
        self.assertEqual(self.first_answer(self.cluster.nodes, "SET", "f", 2), OK)

    def test_the_replica_waits_for_a_takeover_and_then_has_all_writes(self):
        self.form(1, 2)
        (replica,) = self.replicas
        self.primary.kill()
        replica.await_suspicion(1)
        self.assert_refused(replica, "SET", "b", "second", "NX")
        replica.take_over()
        self.assertEqual(self.first_answer([replica], "SET", "b", "second", "NX"), ("$", None))
        self.assertEqual(replica.call("SET", "b", "after"), OK)
        self.primary.start()
        self.assert_refused(self.primary, "GET", "b")
        wait_until(self.primary.is_linked, SETTLE_TIMEOUT_S, "the former primary follows")


class ShardOfTwo(ShardCase):
    """A node of the other shard runs the witness."""

    def setUp(self):
        self.form(2, 4, ())
        (self.replica,) = self.replicas

    def test_it_fails_over_and_the_former_primary_answers_nothing_old(self):
        for node in self.cluster.nodes:
            self.assertEqual(len(node.nodes()), 4)
            self.assertEqual([len(shard[3][1]) for _, shard in node.text("CLUSTER", "SHARDS")],
                             [2, 2])
        client = self.connect(self.primary.server)
        self.assertEqual(client.call("INCR", "f"), (":", b"1"))
        self.stop(self.primary)
        self.assertEqual(self.first_answer([self.replica], "SET", "b", "after"), OK)
        self.assertEqual(self.replica.call("INCR", "f"), (":", b"2"))
        client.send_raw(b"GET b\r\nINCR f\r\n")
        self.resume(self.primary)
        self.assertEqual([client.read()[0] for _ in range(2)], ["-", "-"])
        wait_until(self.primary.is_linked, SETTLE_TIMEOUT_S, "the former primary follows")
        self.assertEqual(self.replica.call("GET", "f"), ("$", b"2"))

    def test_the_witness_elects_no_replica_that_lacks_a_write(self):
        self.replica.kill()
        self.assertEqual(self.first_answer([self.primary], "SET", "f", "first"), OK)
        self.primary.kill()
        self.replica.start()
        self.replica.await_suspicion(1)
        self.replica.call("CLUSTER", "FAILOVER", "FORCE")
        self.assert_refused(self.replica, "SET", "f", "second", "NX")
        self.primary.start()
        both = [self.replica, self.primary]
        self.assertEqual(self.first_answer(both, "SET", "f", "second", "NX"), ("$", None))

    def test_a_lost_witness_is_replaced(self):
        lost = self.cluster.witness_host(self.primary)
        self.assertIn(lost, (self.cluster[1], self.cluster[3]))
        lost.kill()
        wait_until(lambda: self.cluster.witness_host(self.primary) not in (lost, None),
                   SETTLE_TIMEOUT_S, "the other node of that shard runs a witness")
        self.assertEqual(self.first_answer([self.primary], "SET", "b", "after"), OK)
        self.primary.kill()
        self.assertEqual(self.first_answer([self.replica], "GET", "b"), ("$", b"after"))


class ShardWithoutMajority(ShardCase):
    def assert_serves(self, node, silent):
        """The last shard serves, also once its node knows that `silent` nodes are down."""
        node.await_suspicion(silent)
        self.assertEqual(self.first_answer([node], "SET", "a", silent), OK)
        self.assertEqual(node.text("GET", "a"), str(silent))

    def test_the_other_of_two_shards_serves_and_fails_over(self):
        self.form(2, 6)
        down, survivor = self.replicas
        other = self.cluster[1]
        heirs = self.cluster.replica_of(other)
        down.kill()
        self.assertEqual(self.first_answer([self.primary], "SET", "b", "last"), OK)
        self.primary.kill()
        self.assert_serves(other, silent=2)
        early = self.connect(survivor.server)
        self.assertEqual(early.call("CLIENT", "WRITE-ACKS", 1), OK)
        self.assert_refused(early, "SET", "b", "alone")
        other.kill()
        self.assertEqual(self.first_answer(heirs, "INCR", "a"), (":", b"3"))
        down.start()
        self.assertEqual(self.first_answer(self.replicas, "GET", "b"), ("$", b"last"))

    def test_the_other_of_two_single_nodes_serves_and_restarts(self):
        self.form(2, 2)
        other = self.cluster[1]
        self.primary.kill()
        self.assert_serves(other, silent=1)
        other.kill()
        other.start()
        self.assertEqual(self.first_answer([other], "INCR", "a"), (":", b"2"))


if __name__ == "__main__":
    main()
