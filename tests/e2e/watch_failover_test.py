#!/usr/bin/env python3
"""EXEC answers nil only if somebody has written a watched key. A failover, a slot move or the
server's own upkeep is no such write. If the server can't tell, EXEC fails with an error."""

import os
import signal
import time

from anomalies.client import plain
from harness.case import E2ETest, main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.quick import heavy

RAN, CONFLICT, UNKNOWN = "ran", "conflict", "unknown"
ELEMENTS = range(300)  # too many for one row
VALUES = {"absent": [], "deleted": [("SET", 1), ("DEL",)], "string": [("SET", "v")],
          "counter": [("INCR",), ("INCR",)], "long": [("SET", "v" * 300_000), ("APPEND", "w")],
          "expiring": [("SET", "v", "EX", 9000)], "hll": [("PFADD", "a")],
          "hash": [("HSET", "f", 1), ("HEXPIRE", 9000, "FIELDS", 1, "f")],
          "large hash": [("HSET", *ELEMENTS), ("HDEL", 0)], "set": [("SADD", 1, 2), ("SREM", 1)],
          "list": [("RPUSH", *ELEMENTS), ("LPOP",)], "zset": [("ZADD", *ELEMENTS)],
          "stream": [("XADD", "*", "f", "v")] * 2}


def outcome(reply):
    if reply[0] != "-":
        return CONFLICT if plain(reply) is None else RAN
    return UNKNOWN if b"unknown whether it has changed" in reply[1] else reply[1]


def finish(connection, key="result"):
    return outcome(connection.pipeline([("MULTI",), ("INCR", key), ("EXEC",)])[-1])


class WatchCase(E2ETest):
    def watcher(self, server, *keys):
        connection = self.connect(server)
        connection.text("WATCH", *keys)
        return connection

    def come_and_go(self, node, key):
        """The key is written and deleted, and the store keeps no row of it."""
        node.text("SET", key, 1)
        node.text("DEL", key)
        node.text("SAVE")  # a write-back


class InASet(WatchCase):
    def start(self, *options):
        self.members = self.new_set(*options).start()
        self.primary = self.members.primary()
        self.entry = self.members.replicas()[0]
        # The primary's first mark has come before these replies.
        for node in self.members.replicas():
            node.text("SET", "k", 1)

    def check_untouched_keys(self, fail_over, *, primary_stays=False):
        """One of the two other members becomes the primary, and one passes its client on."""
        self.start()
        for key, commands in VALUES.items():
            for name, *arguments in commands:
                self.entry.text(name, key, *arguments)
        nodes = self.members.nodes if primary_stays else self.members.replicas()
        watchers = [(key, self.watcher(node.server, key)) for node in nodes for key in VALUES]
        self.entry.text("XGROUP", "CREATE", "stream", "g", 0)
        fail_over()
        self.assertEqual([key for key, watcher in watchers if finish(watcher) != RAN], [])
        self.assertEqual(self.entry.text("GET", "result"), str(len(watchers)))

    def test_untouched_keys_after_sigterm(self):
        self.check_untouched_keys(lambda: self.primary.server.stop())

    @heavy
    def test_untouched_keys_after_a_kill(self):
        self.check_untouched_keys(lambda: self.primary.kill())

    def test_untouched_keys_after_a_handover(self):
        self.check_untouched_keys(lambda: self.members.demote(self.primary), primary_stays=True)

    @heavy
    def test_a_member_that_misses_a_whole_term_keeps_its_watchers(self):
        self.start("--cluster-write-acks-timeout", 120_000)
        watcher = self.watcher(self.entry.server, "k")
        other = self.members.replicas()[1]
        self.entry.server.suspend()
        for former, following in ((self.primary, other), (other, self.primary)):
            wait_until(lambda one=following: one.call("CLUSTER", "FAILOVER") and one.is_primary(),
                       SETTLE_TIMEOUT_S, "it takes over")
            following.text("SET", "other", 1)
            wait_until(former.is_linked, SETTLE_TIMEOUT_S, "it follows")
        os.kill(self.entry.server.pid(), signal.SIGCONT)
        self.assertEqual(finish(watcher), RAN)

    def test_a_write_at_either_primary_is_a_conflict(self):
        self.start()
        changes = {"set": [("SET", 1)], "deleted": [("DEL",)], "made": [("SET", 1)],
                   "came and went": [("SET", 1), ("DEL",)]}
        watchers = {}
        for when in ("before", "after"):
            self.entry.text("MSET", f"set {when}", 1, f"deleted {when}", 1)
            watchers |= {f"{what} {when}": self.watcher(self.entry.server, f"{what} {when}")
                         for what in changes}
        for when in ("before", "after"):
            for what, commands in changes.items():
                for name, *arguments in commands:
                    self.entry.text(name, f"{what} {when}", *arguments)
            if when == "before":
                self.primary.kill()
                self.members.primary()
        self.assertEqual([key for key, one in watchers.items() if finish(one) != CONFLICT], [])

    def test_an_open_transaction_keeps_its_commands_over_two_failovers(self):
        self.start()
        nodes = self.members.nodes
        sound = [self.watcher(node.server, "k") for node in nodes]
        refused = [self.watcher(node.server, "k") for node in nodes]
        for one, other in zip(sound, refused):
            one.pipeline([("MULTI",), ("SELECT", 1), ("RPUSH", "list", "a")])
            other.pipeline([("MULTI",), ("INCR", "k"), ("INCR",)])
        for _ in range(2):
            self.members.demote(self.members.primary())
            for connection in sound + refused:
                self.assertEqual(connection.text("PING"), "QUEUED")
        for length, (one, other) in enumerate(zip(sound, refused), 1):
            self.assertEqual(plain(one.call("EXEC")), ["OK", length, "PONG", "PONG"])
            self.assertIn(b"because of previous errors", other.call("EXEC")[1])

    def test_what_cannot_be_carried_is_an_error(self):
        self.start()
        many = self.watcher(self.entry.server, *range(2000))
        large, administers = (self.watcher(self.entry.server, "k") for _ in range(2))
        large.pipeline([("MULTI",), ("SET", "result", "v" * 100_000)])
        administers.pipeline([("MULTI",), ("INCR", "result"), ("CLIENT", "KILL", "ID", 999999)])
        self.primary.kill()
        self.assertEqual(finish(many), UNKNOWN)
        self.assertEqual([outcome(one.call("EXEC")) for one in (large, administers)], [UNKNOWN] * 2)
        self.assertEqual(plain(self.entry.call("GET", "result")), None)
        many.text("WATCH", "k")
        self.assertEqual(finish(many), RAN)

    def test_swapdb_before_a_failover_is_an_error(self):
        self.start()
        watcher = self.watcher(self.entry.server, "k")
        for _ in range(2):
            self.entry.text("SWAPDB", 0, 1)
        self.primary.kill()
        self.assertEqual(finish(watcher), UNKNOWN)

    def test_a_key_that_came_and_went_is_a_conflict_and_makes_none_of_another_key(self):
        self.start()
        watchers = [self.watcher(self.entry.server, key) for key in "abab"]
        self.come_and_go(self.primary, "b")
        self.assertEqual([finish(watcher) for watcher in watchers[:2]], [RAN, CONFLICT])
        self.primary.kill()
        self.assertEqual([finish(watcher) for watcher in watchers[2:]], [RAN, CONFLICT])

    def test_a_key_that_had_expired_before_watch_is_no_conflict(self):
        self.start()
        ends_ms = int(time.time() * 1000) + 500
        self.entry.text("SET", "job", 1, "PXAT", ends_ms)
        wait_until(lambda: time.time() * 1000 > ends_ms + 1, SETTLE_TIMEOUT_S, "it has expired")
        watcher = self.watcher(self.entry.server, "job")
        self.assertEqual(watcher.integer("EXISTS", "job"), 0)
        self.assertEqual(finish(watcher), RAN)


class InACluster(WatchCase):
    """`{b}` is in slot 3300 and `c` in slot 7365, both of the first node."""

    def start(self, *options):
        self.cluster = Cluster(self, 4, options=options).create(2)
        self.cluster[0].text("SET", "{b}string", 1)

    def move_slot(self):
        source, target = self.cluster[0], self.cluster[1]
        source.text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 3300, 3300, "NODE", target.id())
        wait_until(lambda: all("3300" in node.nodes()[target.id()]["slots"]
                               for node in self.cluster.nodes), SETTLE_TIMEOUT_S, "it has moved")

    def test_a_key_whose_slot_has_left_is_an_error(self):
        self.start()
        watchers = [self.watcher(self.cluster[0].server, key) for key in ("{b}string", "{b}absent")]
        self.move_slot()
        self.cluster[1].text("SET", "{b}absent", 1)
        self.assertEqual([finish(watcher, "c") for watcher in watchers], [UNKNOWN] * 2)

    def test_the_proxy_follows_a_watched_key_to_its_next_owner(self):
        self.start("--cluster-routing", "proxy")
        keys = ("{b}string", "{b}absent", "{b}written")
        watchers = [[self.watcher(node.server, key) for key in keys] for node in self.cluster.nodes]
        self.move_slot()
        self.cluster[1].text("SET", "{b}written", 1)
        for of_node in watchers:
            self.assertEqual([finish(one, "{b}") for one in of_node], [RAN, RAN, CONFLICT])

    def test_the_proxy_takes_no_other_deletion_for_a_conflict(self):
        self.start("--cluster-routing", "proxy")
        watchers = [self.watcher(self.cluster[1].server, key) for key in ("{b}absent", "{b}gone")]
        self.come_and_go(self.cluster[0], "{b}gone")
        self.assertEqual([finish(watcher, "{b}") for watcher in watchers], [RAN, CONFLICT])


if __name__ == "__main__":
    main()
