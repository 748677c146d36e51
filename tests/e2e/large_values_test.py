#!/usr/bin/env python3
"""Hashes, sets and strings that are kept in parts: the same answers as redis-server's, and whole
wherever a key can go."""

import os
import random
import subprocess
import tempfile
import unittest

from differential_test import NO_REFERENCE, reference_server
from harness.case import main, wait_until
from harness.cli import CompareCase, cli, node
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.quick import heavy, quick_share
from harness.server import SANITIZER
from harness.table_files import outrun_the_log

ELEMENTS = 10_000  # more than an I/O thread reads
KEYS = ["{t}hash", "{t}set", "{t}text"]
UNORDERED = {"HGETALL", "HKEYS", "HVALS", "SMEMBERS", "SINTER", "SUNION", "SDIFF"}


def load(connection):
    connection.text("HSET", KEYS[0], *(word for i in range(ELEMENTS) for word in (f"f{i}", i)))
    connection.text("SADD", KEYS[1], *(f"m{i}" for i in range(ELEMENTS)))
    connection.text("SET", KEYS[2], random.Random(1).randbytes(400_000))


def contents(connection):
    fields = connection.call("HGETALL", KEYS[0])[1]
    return (dict(zip(fields[::2], fields[1::2])), set(connection.call("SMEMBERS", KEYS[1])[1]),
            connection.call("GET", KEYS[2]))


def any_command(draw):
    h, s, t, h2, s2, t2 = (kind + draw.choice("ab") for kind in "hsthst")
    names = [f"n{draw.randrange(1600)}" for _ in range(draw.choice([1, 3, 300]))]
    # Around the borders of pieces.
    at, to = (max(0, draw.randrange(90) * 3840 + draw.randint(-9, 9)) for _ in range(2))
    bit = at * 8 + draw.randrange(8)
    data = draw.randbytes(draw.choice([1, 20, 9000, 300_000]))
    one, other = draw.choice([(h, h2), (s, s2), (t, t2)])
    return draw.choice([
        ["HSET", h, *(word for name in names for word in (name, at))], ["HDEL", h, *names],
        ["HMGET", h, *names], ["HINCRBY", h, names[0], 3], ["HLEN", h], ["HGETALL", h],
        ["HSETNX", h, names[0], 1], ["HVALS", h], ["SADD", s, *names], ["SREM", s, *names],
        ["SMISMEMBER", s, *names], ["SCARD", s], ["SMEMBERS", s], ["SMOVE", s, s2, names[0]],
        [draw.choice(["SINTER", "SUNION", "SDIFF"]), s, s2], ["SUNIONSTORE", s, s2, "sa"],
        ["SINTERCARD", 2, s, s2, "LIMIT", 70], ["SET", t, data, "GET"], ["APPEND", t, data[:9000]],
        ["SETRANGE", t, at, data], ["GETRANGE", t, at, to], ["STRLEN", t], ["MGET", t, h, t2],
        ["SETBIT", t, bit, at % 2], ["GETBIT", t, bit], ["BITCOUNT", t, bit, to * 8, "BIT"],
        ["BITPOS", t, to % 2, at], ["BITOP", "XOR", t, t2, "ta"], ["INCR", one], ["TYPE", one],
        ["BITFIELD", t, "INCRBY", "i61", bit, to, "GET", "u33", bit + 9],
        ["BITFIELD_RO", t, "GET", "i64", bit], ["COPY", one, other, "REPLACE"], ["DBSIZE"],
        ["RENAME", one, other], ["DEL", one], ["EXPIREAT", one, 4 * 10**9], ["EXPIRETIME", one],
        draw.choice([["MOVE", one, 1], ["SWAPDB", 0, 1], ["FLUSHDB"], ["PERSIST", one]])])


@unittest.skipUnless(reference_server(), NO_REFERENCE)
class BesideRedis(CompareCase):
    def setUp(self):
        self.server = self.start_server()
        self.redis = self.start_server("--repl-diskless-sync-delay", 0, binary=reference_server())
        self.ours, self.theirs = self.connect(self.server), self.connect(self.redis)

    def test_random_commands_have_the_same_replies(self):
        draw = random.Random(1)
        for _ in range(40_000 if os.environ.get("SYNTROPY_SOAK") else quick_share(4000)):
            command = any_command(draw)
            replies = [self.ours.call(*command), self.theirs.call(*command)]
            if command[0] in UNORDERED:
                replies = [sorted(reply[1]) for reply in replies]
            self.assertTrue(replies[0] == replies[1], f"{command!s:.200}: {replies!s:.200}")
        self.server.stop()
        code, text, error = cli("verify", self.server.directory)
        self.assertEqual(code, 0, text + error)

    def test_they_come_by_replicaof_and_go_by_migrate_and_in_a_dump(self):
        load(self.theirs)
        expected = contents(self.theirs)
        self.ours.text("REPLICAOF", "127.0.0.1", self.redis.port)
        wait_until(lambda: self.ours.call("DBSIZE") == (":", b"3"), 30, "the copy is made")
        self.assert_equal(f"redis://{node(self.redis)}", node(self.server))
        self.ours.text("REPLICAOF", "NO", "ONE")
        self.theirs.text("FLUSHALL")
        with tempfile.NamedTemporaryFile() as dump:
            subprocess.run(["redis-cli", "-p", str(self.server.port), "--rdb", dump.name],
                           check=True, capture_output=True)
            self.ours.text("MIGRATE", "127.0.0.1", self.redis.port, "", 0, 9000, "KEYS", *KEYS)
            self.assertTrue(contents(self.theirs) == expected)
            wait_until(lambda: "merkle_rows:0\r" in self.ours.text("INFO", "merkle"), 30, "no rows")
            self.assertEqual(cli("import", dump.name, "-p", self.server.port)[0], 0)
        self.assertTrue(contents(self.ours) == expected)


class Alone(CompareCase):
    def test_popping_watching_and_deleting(self):
        server = self.start_server()
        client = self.connect(server)
        load(client)
        self.assertGreater(client.integer("MEMORY", "USAGE", KEYS[2]), 350_000)
        self.assertEqual(client.call("SCAN", 0)[1][0], ("$", b"0"))
        for command in (["HSET", KEYS[0], "f1", "x"], ["SETRANGE", KEYS[2], 9, "x"]):
            client.pipeline([["WATCH", command[1]], command, ["MULTI"]])
            self.assertEqual(client.call("EXEC"), ("*", None))
        digest = ["DEBUG", "DIGEST-VALUE", *KEYS]
        self.assertEqual(client.pipeline([["SET", "other", 1, "PX", 1], digest])[1],
                         client.call(*digest))
        popped = client.pipeline([["SPOP", KEYS[1], ELEMENTS // 100]] * 100)
        self.assertEqual(len({member for reply in popped for member in reply[1]}), ELEMENTS)
        self.assertEqual(client.integer("DEL", KEYS[0], KEYS[1]), 1)
        client.text("PEXPIRE", KEYS[2], 1)
        wait_until(lambda: "merkle_rows:0\r" in client.text("INFO", "merkle"), 30, "no rows")

    def test_a_repair_moves_what_differs(self):
        servers = [self.start_server(), self.start_server()]
        a, b = map(self.connect, servers)
        load(a)
        self.compare(*map(node, servers), command="repair")
        a.text("HINCRBY", KEYS[0], "f1", 10)
        b.text("HINCRBY", KEYS[0], "f1", 100)
        b.text("SADD", KEYS[1], "new")
        b.text("SETRANGE", KEYS[2], 9000, "new")
        wait_until(lambda: self.compare(*map(node, servers))[1]["bytes_b"] < 20_000, 30,
                   "the trees have grown to the size of the slot")
        _, report = self.compare(*map(node, servers), command="repair")
        self.assertEqual(self.found(report), {"different": KEYS})
        self.assertLess(report["bytes_b"], 20_000)
        self.assertEqual(a.text("HGET", KEYS[0], "f1"), "111")
        self.assertTrue(contents(a) == contents(b))
        self.assertEqual(cli("verify", node(servers[1]))[0], 0)


def load_scored(connection, key, first, count):
    for start in range(first, first + count, ELEMENTS):
        connection.text("ZADD", key, *(word for i in range(start, start + ELEMENTS)
                                       for word in (i, f"m{i}")))


def pending_spools(connection):
    return "storage_pending_spools:0\r" not in connection.text("INFO", "storage")


class LongWrites(CompareCase):
    MEMBERS = 100_000

    def begin_rename(self, client):
        load_scored(client, "{t}new", 0, self.MEMBERS)
        load_scored(client, "{t}live", self.MEMBERS // 2, self.MEMBERS)
        self.assertEqual(client.text("RENAME", "{t}new", "{t}live"), "OK")

    def expect_renamed(self, client):
        self.assertEqual([int(client.text("ZCOUNT", "{t}live", *scores))
                          for scores in (("-inf", "inf"), (0, self.MEMBERS - 1))],
                         [self.MEMBERS] * 2)
        self.assertEqual(client.text("EXISTS", "{t}new"), "0")

    def test_other_keys_are_served_meanwhile_and_a_kill_tears_nothing(self):
        server = self.start_server()
        client = self.connect(server)
        self.begin_rename(client)
        replies = client.pipeline([["SET", "other", 1], ["INFO", "storage"]])
        self.assertIn(b"storage_pending_spools:1\r", replies[1][1])
        server.kill()
        server.start()
        self.expect_renamed(self.connect(server))
        self.assertEqual(cli("verify", node(server))[0], 0)

    def test_the_renamed_value_is_read_at_once_also_while_its_source_is_built_anew(self):
        client = self.connect(self.start_server())
        self.begin_rename(client)
        replies = client.pipeline([["ZADD", "{t}new", -1, "next"], ["ZCARD", "{t}live"],
                                   ["ZRANK", "{t}live", "m7"], ["INFO", "storage"]])
        self.assertEqual(replies[1:3], [(":", b"%d" % self.MEMBERS), (":", b"7")])
        self.assertIn(b"storage_pending_spools:1\r", replies[3][1])

    def test_a_transaction_waits_for_the_key_of_debug(self):
        client = self.connect(self.start_server("--enable-debug-command", "yes"))
        load_scored(client, "old", 0, self.MEMBERS // 5)
        digest = client.call("DEBUG", "DIGEST-VALUE", "old")
        replies = client.pipeline([["RENAME", "old", "new"], ["MULTI"],
                                   ["DEBUG", "DIGEST-VALUE", "new"], ["EXEC"]])
        self.assertEqual(replies[-1], ("*", [digest]))

    @heavy
    def test_a_transaction_through_a_member_swaps_two_values_and_survives_the_primary(self):
        members = self.new_set().start()
        primary, member = members.primary(), members.replicas()[0]
        load_scored(member, "{t}new", 0, self.MEMBERS)
        load_scored(member, "{t}live", self.MEMBERS // 2, self.MEMBERS // 10)
        replies = self.connect(member.server).pipeline([
            ["MULTI"], ["RENAME", "{t}live", "{t}old"], ["RENAME", "{t}new", "{t}live"],
            ["EXPIRE", "{t}live", 1000], ["EXEC"]])
        self.assertEqual(replies[-1], ("*", [("+", b"OK"), ("+", b"OK"), (":", b"1")]))
        self.assertTrue(pending_spools(primary))
        primary.kill()
        client = self.connect(member.server)
        wait_until(lambda: client.call("EXISTS", "{t}new")[0] == ":", SETTLE_TIMEOUT_S, "it serves")
        self.expect_renamed(client)
        self.assertEqual(int(client.text("ZCARD", "{t}old")), self.MEMBERS // 10)
        self.assertGreater(int(client.text("TTL", "{t}live")), 0)

    def test_it_survives_a_clean_stop(self):
        server = self.start_server()
        self.begin_rename(self.connect(server))
        server.restart()
        self.expect_renamed(self.connect(server))

    @heavy
    def test_a_promoted_replica_finishes_it(self):
        primary, replica = Cluster(self, 2).create(1).nodes
        self.begin_rename(primary)
        self.assertEqual(primary.text("WAIT", 1, 0), "1")
        primary.kill()
        replica.take_over()
        wait_until(lambda: replica.call("EXISTS", "{t}new")[0] == ":", SETTLE_TIMEOUT_S,
                   "it serves")
        self.expect_renamed(replica)


@heavy
@unittest.skipIf(SANITIZER, "a sanitizer keeps freed memory")
class Memory(CompareCase):
    ELEMENTS = 600_000
    MAX_GROWTH_BYTES = 64 << 20

    def setUp(self):
        self.server = self.start_server("--maxmemory", "64mb")
        self.client = self.connect(self.server, timeout_s=120)

    def reply_within_the_limit(self, *command, reply_bytes=0):
        before = self.server.reset_peak_bytes()
        reply = self.client.call(*command)
        self.assertLess(self.server.peak_bytes() - before, self.MAX_GROWTH_BYTES + reply_bytes)
        return reply

    def test_sort_does_not_hold_its_elements(self):
        for first in range(0, self.ELEMENTS, 1000):
            self.client.text("RPUSH", "list", *range(first, first + 1000))
        self.assertEqual(self.reply_within_the_limit("SORT", "list", "DESC", "STORE", "sorted"),
                         (":", b"%d" % self.ELEMENTS))

    def test_xreadgroup_holds_only_its_reply(self):
        for _ in range(self.ELEMENTS // 1000):
            self.client.pipeline([["XADD", "stream", "*", "f", 1]] * 1000)
        self.client.text("XGROUP", "CREATE", "stream", "group", 0)
        reply = self.reply_within_the_limit("XREADGROUP", "GROUP", "group", "consumer",
                                            "STREAMS", "stream", ">",
                                            reply_bytes=2 * 45 * self.ELEMENTS)  # as a buffer grows
        self.assertEqual(len(reply[1][0][1][1][1]), self.ELEMENTS)

    def test_restore_does_not_hold_the_entries_of_a_stream(self):
        for _ in range(self.ELEMENTS // 1000):
            self.client.pipeline([["XADD", "stream", "*", "f", 1]] * 1000)
        payload = self.client.call("DUMP", "stream")[1]
        self.assertEqual(self.reply_within_the_limit("RESTORE", "copy", 0, payload), ("+", b"OK"))


class LogCompression(CompareCase):
    def logged_bytes(self, *options):
        client = self.connect(self.start_server(*options))
        client.text("RPUSH", "list", *(["x" * 200] * 1000))
        info = client.text("INFO", "storage")
        return int(info.partition("storage_log_written_bytes:")[2].split()[0])

    def test_compression_none_turns_it_off(self):
        self.assertLess(self.logged_bytes(), 100_000)
        self.assertGreater(self.logged_bytes("--compression", "none"), 400_000)


class InACluster(CompareCase):
    @heavy
    def test_they_move_to_a_flushed_shard_whose_replica_was_away_and_leave_no_rows(self):
        options = ["--anti-entropy-interval", "1", "--repl-backlog-size", "16kb"]
        target, source, replica = Cluster(self, 3, options=options).create(2).nodes
        slot = source.text("CLUSTER", "KEYSLOT", KEYS[0])
        load(source)
        target.text("FLUSHALL")
        source.text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target.id())
        wait_until(lambda: target.call("HLEN", KEYS[0]) == (":", b"%d" % ELEMENTS),
                   SETTLE_TIMEOUT_S, "the slot has moved")
        replica.kill()
        target.text("HDEL", KEYS[0], *(f"f{i}" for i in range(2000)))
        target.text("APPEND", KEYS[2], "x" * 50_000)
        outrun_the_log(target, "{t}filler")
        expected = contents(target)
        self.assertEqual([len(expected[1]), len(expected[2][1])], [ELEMENTS, 450_000])
        replica.start()
        replica.text("READONLY")
        wait_until(lambda: replica.is_linked() and contents(replica) == expected,
                   SETTLE_TIMEOUT_S, "the replica has all")
        target.text("DEL", *KEYS)
        wait_until(lambda: all(one.fields("INFO", "merkle")["merkle_rows"] == "0"
                               for one in (target, source, replica)), SETTLE_TIMEOUT_S, "no rows")


if __name__ == "__main__":
    main()
