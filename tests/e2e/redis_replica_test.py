#!/usr/bin/env python3
"""A redis-server follows a node (PSYNC), and so do tools that listen."""

import os
import random
import subprocess
import unittest

from differential.generator import Generator
from differential.ordered import STREAM_TEMPLATES, TEMPLATES, any_command
from differential_test import NO_REFERENCE, reference_server
from harness.case import main, wait_until
from harness.cli import CompareCase, fill, node
from harness.cluster import Cluster
from harness.quick import quick_share
from harness.streams import load_stream, whole_stream
from harness.waiting import plain

ROUNDS = 3000 if os.environ.get("SYNTROPY_SOAK") else quick_share(300)
TIMEOUT_S = 60
LIBRARY = "#!lua name=%s\nredis.register_function('f', function() return %d end)"
MORE_TEMPLATES = """HSET hash scored; HDEL hash names; SETRANGE LONG 9|9000|70000|300000 name
APPEND LONG name; SETBIT LONG 7|99999 0|1; COPY LONG|hash|set LONG REPLACE; SPOP set int
""".strip().replace("\n", "; ").split("; ")


def state(connection):
    keys = sorted(key for _, key in connection.call("KEYS", "*")[1])
    digests = plain(connection.call("DEBUG", "DIGEST-VALUE", *keys))
    times = connection.pipeline([["PEXPIRETIME", key] for key in keys])
    return (dict(zip(keys, zip(digests, times))),
            [whole_stream(connection, key) for key in ("X1", "X2")])


@unittest.skipUnless(reference_server(), NO_REFERENCE)
class RedisReplica(CompareCase):
    def setUp(self):
        self.server = self.start_server()
        self.redis = self.start_server("--enable-debug-command", "yes",
                                       "--repl-diskless-sync-delay", 0,
                                       "--propagation-error-behavior", "panic",
                                       "--sanitize-dump-payload", "yes", binary=reference_server())
        self.ours, self.theirs = self.connect(self.server), self.connect(self.redis)

    def follow(self):
        self.theirs.text("REPLICAOF", "127.0.0.1", self.server.port)
        self.catch_up()

    def catch_up(self):
        self.assertEqual(self.ours.integer("WAIT", 1, 1000 * TIMEOUT_S), 1)

    def assert_same(self, why=None):
        self.catch_up()
        self.assertEqual(state(self.ours), state(self.theirs), why)

    def assert_syncs(self, full, partial):
        self.assertIn(f"sync_full:{full}\r\nsync_partial_ok:{partial}\r", self.ours.text("INFO"))

    def test_it_is_equal_after_every_commit(self):
        self.follow()
        draw = random.Random(1)
        for turn in range(2 * ROUNDS):
            templates = draw.choice([TEMPLATES + MORE_TEMPLATES, TEMPLATES[:11], STREAM_TEMPLATES])
            commands = [any_command(draw, templates, 4 * turn)
                        for _ in range(draw.choice([1, 5, 30]))]
            self.ours.pipeline([["MULTI"], *commands, ["EXEC"]])
            self.assert_same(f"{commands!s:.2000}")
        self.assert_syncs(1, 0)

    def test_databases_flushes_and_expiry(self):
        self.follow()
        writer = self.connect(self.server)
        for seed in range(ROUNDS // 10):
            writer.pipeline([step[2] for step in Generator(seed).steps(200) if step[0] == "cmd"])
            for db in range(4):
                for connection in (self.ours, self.theirs):
                    connection.text("SELECT", db)
                self.assert_same(seed)
        self.ours.pipeline([["FLUSHALL"], ["SET", "k", "v", "PX", 50], ["SET", "stays", "v"]])
        self.catch_up()
        wait_until(lambda: self.theirs.integer("DBSIZE") == 1, TIMEOUT_S, "it hears of the expiry")
        self.assert_syncs(1, 0)

    def test_it_joins_under_load_resumes_and_hands_the_data_back(self):
        fill(self.ours, 20_000)
        load_stream(self.ours, "X1")
        self.ours.text("FUNCTION", "LOAD", LIBRARY % ("old", 1))
        with subprocess.Popen(["redis-benchmark", "-p", str(self.server.port), "-l", "-n", "2000",
                               "-r", "5000", "-t", "set,incr,rpush,lpush,lpop,sadd,hset,zadd"],
                              stdout=subprocess.DEVNULL) as load:
            try:
                self.follow()
                self.assertEqual(self.ours.integer("CLIENT", "KILL", "TYPE", "replica"), 1)
                self.ours.pipeline([["FUNCTION", "FLUSH"],
                                    ["FUNCTION", "LOAD", LIBRARY % ("new", 2)]])
                self.catch_up()
            finally:
                load.kill()
        wait_until(lambda: "connected_clients:2\r" in self.ours.text("INFO"), TIMEOUT_S, "quiet")
        self.assert_same()
        self.assert_syncs(1, 1)
        self.assert_equal(f"redis://{node(self.redis)}", node(self.server))
        self.assertEqual(plain(self.ours.call("ROLE"))[2][0][1], str(self.redis.port))
        expected = state(self.ours)
        self.theirs.text("REPLICAOF", "NO", "ONE")
        self.assertEqual(self.theirs.integer("FCALL", "f", 0), 2)
        self.ours.text("FLUSHALL")
        self.ours.text("REPLICAOF", "127.0.0.1", self.redis.port)
        wait_until(lambda: "master_link_status:up" in self.ours.text("INFO"), TIMEOUT_S, "a link")
        self.assertTrue(state(self.ours) == expected)

    def test_a_change_above_the_output_limit_brings_a_new_dump(self):
        self.follow()
        self.ours.text("CONFIG", "SET", "client-output-buffer-limit", "replica 2mb 0 0")
        self.ours.text("SET", "k", "x" * 3_000_000)
        self.assert_same()
        self.assert_syncs(2, 0)

    def test_redis_cli_shows_the_changes(self):
        with subprocess.Popen(["timeout", str(TIMEOUT_S), "stdbuf", "-oL", "redis-cli", "-p",
                               str(self.server.port), "--replica"],
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as tool:
            try:
                wait_until(lambda: "state=online" in self.ours.text("INFO"), TIMEOUT_S, "a link")
                self.ours.call("INCRBY", "n", 5)
                self.ours.call("XADD", "s", 1, "a", "b")
                # It takes the first command for the reply to its acknowledgement.
                lines = (line.replace('"', "").strip() for line in tool.stdout
                         if "PING" not in line and "SELECT" not in line)
                self.assertEqual([next(lines), next(lines)], ["SET,n,5", "XADD,s,1-0,a,b"])
            finally:
                tool.terminate()

    def test_a_stream_that_outgrows_its_row_is_never_sent_whole(self):
        self.follow()
        self.ours.call("XADD", "X1", 1, "a", "b")
        self.ours.call("XGROUP", "CREATE", "X1", "g", 0)
        for number in range(2, 100):
            self.ours.pipeline([["XADD", "X1", number, "a", "v" * 1000],
                                ["XREADGROUP", "GROUP", "g", "c", "STREAMS", "X1", ">"],
                                ["XACK", "X1", "g", number - 2]])
        self.assert_same()
        self.assertNotIn("cmdstat_restore", self.theirs.text("INFO", "commandstats"))

    def test_a_stream_that_is_made_anew_in_one_commit_replaces_the_old_one(self):
        self.follow()
        self.ours.pipeline([["XADD", "X1", 9, "a", "b"], ["XDEL", "X1", 9]])
        self.assert_same()
        self.ours.pipeline([["MULTI"], ["DEL", "X1"], ["XADD", "X1", 1, "a", "b"],
                            ["XDEL", "X1", 1], ["XSETID", "X1", 2], ["EXEC"]])
        self.assert_same()
        self.ours.pipeline([["MULTI"], ["DEL", "X1"], ["XADD", "X1", "MAXLEN", 0, 5, "a", "b"],
                            ["EXEC"]])
        self.assert_same()

    def test_it_follows_the_primary_of_a_cluster_and_no_replica(self):
        primary, replica = Cluster(self, 2, 60_000).create(1)
        self.assert_error(self.connect(replica.server), ["PSYNC", "?", "-1"], "NOMASTERLINK")
        self.theirs.text("REPLICAOF", "127.0.0.1", primary.port)
        wait_until(lambda: "state=online" in primary.fields("INFO").get("redis_slave0", ""),
                   TIMEOUT_S, "it follows")
        writer, draw = self.connect(primary.server), random.Random(2)
        for step in range(10 * ROUNDS):
            command = any_command(draw, TEMPLATES + MORE_TEMPLATES + STREAM_TEMPLATES, step)
            writer.pipeline([["MULTI"], command, ["EXEC"]])
        writer.text("SET", "end", "")
        wait_until(lambda: self.theirs.integer("EXISTS", "end"), TIMEOUT_S, "it has all")
        self.assertEqual(state(writer), state(self.theirs))


if __name__ == "__main__":
    main()
