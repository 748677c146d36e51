#!/usr/bin/env python3
"""The log that replicas receive holds what a write changes of a long row."""

import os
import unittest

from harness.case import E2ETest, main, wait_until
from harness.cli import CLI, cli, node as address
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.replica_set import ReplicaSet
from harness.sites import Site, await_links, await_writes
from harness.table_files import damage_largest_table, write_back
from harness.waiting import WaitingCase

FIELDS = [word for number in range(50) for word in (f"f{number}", os.urandom(50).hex())]


def offset(node):
    return int(node.fields("INFO", "replication")["master_repl_offset"])


def failed_checks(node):
    return int(node.fields("INFO", "merkle")["merkle_failed_checks"])


def logged(node, *command):
    """By how many bytes the command makes the log grow."""
    before = offset(node)
    node.text(*command)
    return offset(node) - before


@unittest.skipUnless(os.access(CLI, os.X_OK), "no command line tool: set SYNTROPY_E2E_TOOLS")
class Shard(E2ETest):
    def setUp(self):
        self.cluster = Cluster(self, 3).create(1)
        self.primary, self.replica, _ = self.cluster.nodes
        wait_until(self.replica.is_linked, SETTLE_TIMEOUT_S, "the replica follows")

    def wait_equal(self):
        wait_until(self.replica.is_linked, SETTLE_TIMEOUT_S, "the replica follows")
        sides = [address(node.server) for node in (self.primary, self.replica)]
        wait_until(lambda: cli("compare", *sides)[0] == 0, SETTLE_TIMEOUT_S, "the rows are equal")

    def test_a_write_costs_what_it_changes_and_survives_a_failover(self):
        self.primary.text("HSET", "hash", *FIELDS)
        self.primary.text("SET", "string", "x" * 100_000)
        self.primary.text("ZADD", "board", *(word for n in range(100) for word in (n, f"m{n}")))
        self.primary.text("PFADD", "visitors", *range(5000))
        for command in (("HSET", "hash", "f25", "new"), ("HDEL", "hash", "f3"),
                        ("EXPIRE", "string", 1000), ("ZADD", "board", 500, "m7"),
                        ("PFADD", "visitors", "a", "b", "c")):
            self.assertLess(logged(self.primary, *command), 300, command)
        visitors = self.primary.text("PFCOUNT", "visitors")
        self.wait_equal()
        self.replica.text("CLUSTER", "FAILOVER")
        wait_until(self.replica.is_primary, SETTLE_TIMEOUT_S, "the replica is promoted")
        self.cluster.wait_ok()
        self.assertEqual(self.replica.text("HGET", "hash", "f25"), "new")
        self.assertEqual(int(self.replica.text("HLEN", "hash")), 49)
        self.assertGreater(int(self.replica.text("TTL", "string")), 0)
        self.assertEqual(int(self.replica.text("ZRANK", "board", "m7")), 99)
        self.assertEqual(self.replica.text("PFCOUNT", "visitors"), visitors)
        self.assertEqual(failed_checks(self.replica), 0)

    def test_a_replica_that_cannot_read_a_row_is_mended(self):
        keys = [f"h{number}" for number in range(300)]
        for key in keys:
            self.primary.text("HSET", key, *FIELDS)
        self.wait_equal()
        write_back(self.primary.server, self.replica.server)
        self.replica.disconnect()
        self.replica.server.stop()
        damaged = damage_largest_table(self.replica.server)
        for key in keys:
            self.primary.text("HSET", key, "f7", "new")
        self.replica.start()
        # A replay reads no row, so only the cold check meets the damage.
        self.replica.text("CONFIG", "SET", "cold-check-interval", 1)
        wait_until(lambda: not os.path.exists(damaged), SETTLE_TIMEOUT_S, "the file is replaced")
        self.wait_equal()
        self.assertEqual(self.replica.keys(), len(keys))
        code, report, error = cli("verify", address(self.replica.server))
        self.assertEqual(code, 0, report + error)


class Notifications(WaitingCase):
    def test_a_replica_publishes_the_elements_that_its_primary_changes(self):
        members = ReplicaSet(self.new_server, "--cluster-write-acks-timeout", 30_000, shards=1)
        self.addCleanup(members.disconnect)
        primary = members.start().primary()
        primary.text("HSET", "hash", *FIELDS)
        primary.text("RPUSH", "list", *range(5000))
        primary.text("WAIT", 2, 0)
        # A replica publishes when it replays. A read waits for that, and WAIT doesn't.
        replica = members.replicas()[0]
        replica.text("READONLY")
        self.assertEqual(int(replica.text("LLEN", "list")), 5000)
        listener = self.listener(replica.server, "KA")
        for command, event in ((("HSET", "hash", "f25", "new"), "hset"),
                               (("HDEL", "hash", "f3"), "hdel"), (("LPOP", "list"), "lrem"),
                               (("LTRIM", "list", 2100, -1), "lrem")):
            primary.text(*command)
            self.assert_events(listener, event)


class LinkedSites(E2ETest):
    def test_their_logs_have_patches_of_collections(self):
        eu, us = Site(self.new_server, "eu", nodes=3), Site(self.new_server, "us")
        for site in (eu, us):
            self.addCleanup(site.disconnect)
            site.start()
        primary = wait_until(eu.primaries, SETTLE_TIMEOUT_S, "the set has a primary")[0]
        eu.text("HSET", "hash", *FIELDS)
        wait_until(lambda: logged(primary, "HINCRBY", "hash", "n", 1) < 300, SETTLE_TIMEOUT_S,
                   "the log has patches")
        eu.text("HSET", "hash", "f1", "before the link")
        eu.create()
        us.join(eu)
        await_links(eu, us)
        logged(primary, "HSET", "hash", "f2", "first in its segment")  # that may log the whole row
        self.assertLess(logged(primary, "HSET", "hash", "f2", "after the link"), 1000)
        await_writes(eu, us)
        self.assertEqual(us.text("HGET", "hash", "f1"), "before the link")
        self.assertEqual(us.text("HGET", "hash", "f2"), "after the link")
        before = offset(primary)
        us.text("HSET", "hash", "f3", "of the peer")
        await_writes(eu, us)
        self.assertLess(offset(primary) - before, 2500)  # with some marks; the row has 6,000
        self.assertEqual(eu.text("HGET", "hash", "f3"), "of the peer")
        self.assertEqual((eu.total("us", "format_level"), us.total("eu", "format_level")), (10, 10))


if __name__ == "__main__":
    main()
