#!/usr/bin/env python3
"""Lists, sorted sets, streams, places and HyperLogLogs, and the keyspace events of all types: the
same as redis-server's."""

import os
import random
import unittest

from differential.ordered import STREAM_TEMPLATES, TEMPLATES, any_command, without_count_of_reads
from differential_test import NO_REFERENCE, reference_server
from harness.case import main, wait_until
from harness.cli import CompareCase, cli, node
from harness.quick import quick_share
from harness.streams import load_stream, steady, whole_stream

STEPS = 100_000 if os.environ.get("SYNTROPY_SOAK") else quick_share(8000)
KEYS = ["list", "short-list", "scores", "few-scores", "stream"]


def load(connection):
    connection.text("RPUSH", "list", *(i if i % 50 else "x" * 9000 for i in range(3000)))
    connection.text("RPUSH", "short-list", "a", "a", "", -1)
    connection.text("ZADD", "scores", *(word for i in range(3000) for word in (i / 7, i)))
    connection.text("ZADD", "few-scores", "-inf", "a", 0.1, "b", 3, "", "inf", "d")
    connection.text("PFADD", "sparse", *range(100))
    connection.text("PFADD", "dense", *range(50_000))
    load_stream(connection, "stream")


def contents(connection):
    digests, *counts = connection.pipeline(
        [["DEBUG", "DIGEST-VALUE", *KEYS], ["PFCOUNT", "sparse"], ["PFCOUNT", "dense"]])
    stream = whole_stream(connection, "stream")
    return digests[0] == "*" and [digest for _, digest in digests[1]], counts, stream


def reads_pending_entries(command):
    """That counts another delivery of them, and Redis doesn't tell its replicas."""
    if command[0] != "XREADGROUP" or "STREAMS" not in command:
        return False
    keys_and_ids = command[command.index("STREAMS") + 1:]
    return any(given != ">" for given in keys_and_ids[len(keys_and_ids) // 2:])


def events_so_far(connection, listener):
    connection.call("PUBLISH", "end", "")
    return list(iter(lambda: listener.read()[1][2:], [("$", b"end"), ("$", b"")]))


@unittest.skipUnless(reference_server(), NO_REFERENCE)
class BesideRedis(CompareCase):
    def setUp(self):
        self.server = self.start_server()
        self.redis = self.start_server("--repl-diskless-sync-delay", 0, "--enable-debug-command",
                                       "yes", binary=reference_server())
        self.both = self.ours, self.theirs = self.connect(self.server), self.connect(self.redis)

    def assert_same(self, seed, steps, outcome):
        draw, differences = random.Random(seed), {}
        for step in range(2 * steps):
            command = without_count_of_reads(
                any_command(draw, STREAM_TEMPLATES if step < steps else TEMPLATES, step))
            ours, theirs = outcome(0, command), outcome(1, command)
            if ours != theirs:
                differences[command[0]] = f"{command!s:.200}\n  {ours!s:.200}\n  {theirs!s:.200}"
                outcome(0, ["FLUSHALL"])
                outcome(1, ["FLUSHALL"])
        self.assertEqual(len(differences), 0, "\n".join(differences.values()))

    def test_random_commands_have_the_same_replies(self):
        # A small cache allows no wide rows, so more values are spread.
        for protocol, cache_size in ((2, "auto"), (3, "4mb")):
            self.ours.text("CONFIG", "SET", "row-cache-size", cache_size)
            for connection in self.both:
                connection.call("HELLO", protocol)
            # In a transaction nothing waits.
            self.assert_same(protocol, STEPS, lambda side, command: steady(self.both[side].pipeline(
                [["MULTI"], command, ["EXEC"]])[2]))
        self.server.stop()
        code, text, error = cli("verify", self.server.directory)
        self.assertEqual(code, 0, text + error)

    def test_random_commands_have_the_same_events(self):
        listeners = [self.connect(self.server), self.connect(self.redis)]
        for connection, listener in zip(self.both, listeners):
            connection.text("CONFIG", "SET", "notify-keyspace-events", "KEA")
            listener.call("PSUBSCRIBE", "*")

        def events(side, command):
            self.both[side].pipeline([["MULTI"], command, ["EXEC"]])
            return events_so_far(self.both[side], listeners[side])

        self.assert_same(1, STEPS // 2, events)

    def test_they_come_by_replicaof_and_go_by_migrate(self):
        load(self.theirs)
        self.ours.text("REPLICAOF", "127.0.0.1", self.redis.port)
        wait_until(lambda: contents(self.ours) == contents(self.theirs), 30, "the copy is made")
        self.assert_equal(f"redis://{node(self.redis)}", node(self.server))
        draw = random.Random(1)
        for step in range(STEPS):
            command = without_count_of_reads(any_command(draw, TEMPLATES + STREAM_TEMPLATES, step))
            if not reads_pending_entries(command):
                self.theirs.pipeline([["MULTI"], command, ["EXEC"]])
        self.theirs.call("XREADGROUP", "GROUP", "g", "c", "COUNT", 9, "STREAMS", "stream", ">")
        self.theirs.text("XADD", "stream", "MAXLEN", "~", 300, "LIMIT", 150, "*", "a", "b")
        self.theirs.pipeline([["BLMOVE", "list", "short-list", "LEFT", "RIGHT", 0],
                              ["BZPOPMAX", "scores", 0], ["PFADD", "sparse", *range(200)],
                              ["PFADD", "dense", *range(-900, 0)]])
        expected = contents(self.theirs)
        wait_until(lambda: contents(self.ours) == expected, 30, "the changes have come")
        self.assert_equal(f"redis://{node(self.redis)}", node(self.server))
        self.ours.text("REPLICAOF", "NO", "ONE")
        self.theirs.text("FLUSHALL")
        self.ours.text("MIGRATE", "127.0.0.1", self.redis.port, "", 0, 9000, "KEYS", *KEYS,
                       "sparse", "dense")
        self.assertEqual(contents(self.theirs), expected)


if __name__ == "__main__":
    main()
