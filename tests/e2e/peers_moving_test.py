#!/usr/bin/env python3
"""Data moves in from other servers, and out to them, while it is written.

SYNTROPY_SOAK=1 adds a collection of more than 512 MiB."""

import os
import random
import unittest

from harness.case import main
from harness.cli import cli
from harness.contents import FAR_MS, differences, fill_all_types, read_contents
from harness.moving import TIMEOUT_S, MovingCase, Writer, write_round

# Redis 6 sends relative times, which count from when they arrive. The shortest of them is 7000 s.
REDIS_6_SLACK_MS = TIMEOUT_S * 1000


class MovingIn(MovingCase):
    def move_in(self, name, from_replica=False, *options):
        primary = source = self.start_peer(name, *options)
        fill_all_types(primary.port)
        if from_replica:
            source = self.start_peer(name)
            self.follow(source, primary)
        node = self.start_server()
        with Writer(primary) as writer:
            self.follow(node, source)
            writer.wait_rounds(6)
        self.catch_up(node, primary)
        info = self.info(node)
        self.assertEqual(info["master_repl_offset"], info["slave_repl_offset"])
        self.assertEqual(info["master_replid"], self.info(primary)["master_replid"])
        self.assertEqual(self.connect(node).text("REPLICAOF", "NO", "ONE"), "OK")
        self.assert_same_contents(primary, node, REDIS_6_SLACK_MS if name == "redis-6.2" else 0)

    def test_from_redis_6_2(self):
        self.move_in("redis-6.2")

    def test_from_redis_6_2_that_replicates_scripts_verbatim(self):
        self.move_in("redis-6.2", False, "--lua-replicate-commands", "no")

    def test_from_a_replica_of_redis_6_2(self):
        self.move_in("redis-6.2", True)

    def test_from_redis_7_0(self):
        self.move_in("redis-7.0")

    def test_from_a_replica_of_redis_7_0(self):
        self.move_in("redis-7.0", True)

    def test_from_redis_8_6(self):
        self.move_in("redis-8.6")

    def test_from_redis_8_8(self):
        self.move_in("redis-8.8")

    def test_from_a_replica_of_redis_8_8(self):
        self.move_in("redis-8.8", True)

    def test_from_valkey_9_1(self):
        self.move_in("valkey-9.1")

    def test_from_a_replica_of_valkey_9_1(self):
        self.move_in("valkey-9.1", True)

    def test_a_replica_of_redis_6_goes_on_in_its_database_and_with_its_scripts(self):
        primary, replica = (self.start_peer("redis-6.2", "--lua-replicate-commands", "no")
                            for _ in range(2))
        node = self.start_server()
        self.follow(replica, primary)
        client = self.connect(primary)
        client.text("SELECT", 5)
        client.text("SADD", "set", *[f"m{i}" for i in range(50)])
        script = ("redis.call('rpush', KEYS[1], math.random(1000000), "
                  "unpack(redis.call('smembers', 'set')))")
        sha = client.text("SCRIPT", "LOAD", script)
        client.text("EVALSHA", sha, 1, "before")
        self.catch_up(replica, primary)
        self.follow(node, replica)
        client.text("EVALSHA", sha, 1, "after")
        client.text("RESTORE", "restored", 9000000, client.call("DUMP", "set")[1])
        self.catch_up(node, primary)
        self.assert_same_contents(primary, node, REDIS_6_SLACK_MS)
        self.assertEqual(self.connect(node).call("SCRIPT", "EXISTS", sha), ("*", [(":", b"1")]))

    def test_keys_of_types_that_we_lack_are_named_and_can_be_skipped(self):
        source, node = self.start_peer("redis-8.8"), self.start_server()
        client, target = self.connect(source), self.connect(node)
        client.text("ARSET", "array", 0, "a", 1, 2.5, "a string that is not short")
        client.text("ARINSERT", "ring", "x")
        client.text("VADD", "vectors", "VALUES", 2, 1, 2, "a")
        client.text("MSET", "kept", 1, "replaced", 1)
        self.assert_error(target, ["RESTORE", "a", 0, client.call("DUMP", "array")[1]],
                          "ERR the payload holds a value of the type 'array'")
        target.text("REPLICAOF", "127.0.0.1", source.port)
        error = self.wait_for_field(node, "redis_link", "stopped".__eq__)["redis_error"]
        for text in ('"array" in database 0 (array)',
                     '"vectors" in database 0 (module value vectorset)', "replicaof-leave-out"):
            self.assertIn(text, error)
        target.text("CONFIG", "SET", "replicaof-leave-out", "yes")
        self.follow(node, source)
        client.text("ARSET", "new", 0, "a")
        client.text("COPY", "new", "replaced", "REPLACE")
        self.catch_up(node, source)
        self.assertEqual(list(read_contents(node.port)), [(0, b"kept")])

    def test_options_of_newer_versions_are_followed(self):
        for name, command in (("redis-8.8", "BITOP DIFF d a b"),
                              ("redis-8.8", "ZUNIONSTORE d 1 z AGGREGATE COUNT"),
                              ("valkey-9.1", "GEOSEARCHSTORE d z BYPOLYGON 3 0 0 9 0 0 9")):
            source, node = self.start_peer(name), self.start_server()
            client = self.connect(source)
            client.pipeline([("MSET", "a", 3, "b", 1), ("GEOADD", "z", 1, 1, "m")])
            self.follow(node, source)
            client.text(*command.split())
            self.catch_up(node, source)
            self.assertIn((0, b"d"), read_contents(node.port))
            self.assertEqual(read_contents(node.port), read_contents(source.port))

    def test_aofs_and_dumps_are_imported(self):
        for name in ("redis-6.2", "redis-7.0", "redis-8.8", "valkey-9.1"):
            with self.subTest(name):
                source = self.start_peer(name, "--appendonly", "yes", "--appendfsync", "always")
                client = self.connect(source)
                fill_all_types(source.port, databases=(1,))
                write_round(client, random.Random(1))
                client.text("BGREWRITEAOF")
                write_round(client, random.Random(2))
                while self.info(source, "persistence")["aof_rewrite_in_progress"] != "0":
                    write_round(client, random.Random(3))
                write_round(client, random.Random(4))
                client.text("SAVE")
                aof = "appendonly.aof" if name == "redis-6.2" else "appendonlydir"
                for path in (aof, "dump.rdb"):
                    node = self.start_server()
                    code, _, error = cli("import", f"{source.directory}/{path}", "-p", node.port)
                    self.assertEqual((code, error), (0, ""))
                    self.assert_same_contents(source, node, 5000 if name == "redis-6.2" else 0)

    @unittest.skipUnless(os.environ.get("SYNTROPY_SOAK"), "takes long")
    def test_a_collection_of_more_than_512_mib_moves_in_and_out_in_little_memory(self):
        source = self.start_peer("redis-7.0", "--rdbcompression", "no")
        back = self.start_peer("redis-7.0")
        client = self.connect(source)
        for number in range(700):
            client.text("RPUSH", "large", *[b"%d" % number + os.urandom(1 << 16)] * 16)
        client.text("PEXPIREAT", "large", FAR_MS)
        client.text("SAVE")
        followed, imported = (self.start_server("--block-cache-size", "32mb") for _ in range(2))
        self.follow(followed, source)
        self.assertEqual(cli("import", f"{source.directory}/dump.rdb", "-p", imported.port)[0], 0)
        self.follow(back, imported)
        questions = [("LLEN", "large"), ("PEXPIRETIME", "large"),
                     *[("LINDEX", "large", at) for at in range(0, 11200, 97)]]
        for server in (followed, imported, back):
            self.assertTrue(self.connect(server).pipeline(questions) == client.pipeline(questions))
        for node in (followed, imported):
            with open(f"/proc/{node.pid()}/status", encoding="ascii") as status:
                peak_kib = int(status.read().split("VmHWM:")[1].split()[0])
            print(f"peak: {peak_kib >> 10} MiB")
            self.assertLess(peak_kib >> 10, 500)


class MovingOut(MovingCase):
    def move_out(self, name):
        node, target = self.start_server(), self.start_peer(name)
        fill_all_types(node.port)
        with Writer(node) as writer:
            self.follow(target, node)
            writer.wait_rounds(3)
        self.catch_up(target, node)
        self.assertEqual(self.info(node, "stats")["sync_full"], "1")
        self.assertEqual(self.connect(target).text("REPLICAOF", "NO", "ONE"), "OK")
        expected = read_contents(node.port)
        self.assertTrue(expected[0, b"large hash"]["field expiry"])
        if name == "redis-7.0":
            node.await_log("get these fields without their expiry")
            for held in expected.values():
                if isinstance(held, dict):
                    held["field expiry"] = {}
        self.assertEqual(differences(expected, read_contents(target.port)), [])

    def test_to_redis_7_0(self):
        self.move_out("redis-7.0")

    def test_to_redis_7_4(self):
        self.move_out("redis-7.4")

    def test_to_redis_8_8(self):
        self.move_out("redis-8.8")

    def test_to_valkey_9_1(self):
        self.move_out("valkey-9.1")

    def test_a_payload_has_the_version_that_its_type_needs(self):
        node = self.start_server()
        fill_all_types(node.port, databases=(0,))
        client = self.connect(node)
        for name, has_type in (("redis-7.0", False), ("redis-7.4", True), ("redis-8.8", True),
                               ("valkey-9.1", False)):
            peer = self.connect(self.start_peer(name))
            for _, key in client.call("KEYS", "*")[1]:
                reply = peer.call("RESTORE", key, 0, client.call("DUMP", key)[1])
                is_read = has_type or not key.endswith(b"hash")
                self.assertEqual(reply[1], b"OK" if is_read else
                                 b"ERR DUMP payload version or checksum are wrong", (name, key))

    def test_a_replica_that_cannot_load_its_dump_has_to_wait_for_the_next(self):
        node, old = self.start_server(), self.start_peer("redis-6.2")
        self.connect(old).text("REPLICAOF", "127.0.0.1", node.port)
        info = self.wait_for_field(node, "redis_failing_replica0")
        self.assertIn(f"port={old.port},failed_copies=2,retry_in_seconds=",
                      info["redis_failing_replica0"])
        node.await_log("has failed to load 2 dumps in a row")


if __name__ == "__main__":
    main()
