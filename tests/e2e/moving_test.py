#!/usr/bin/env python3
"""Moving in and out, without the peers: their files (dumps/make.py), and redis-server."""

import glob
import json
import os
import shutil
import struct
import subprocess
import tarfile
import tempfile
import unittest

from harness.case import main
from harness.cli import cli
from harness.cluster import Cluster
from harness.contents import FAR_MS, differences, fill_all_types, read_contents
from harness.moving import MovingCase, digests
from harness.quick import heavy
from harness.resp import encode
from harness.server import find_redis_server

HERE = os.path.dirname(os.path.abspath(__file__))
ARCHIVES = sorted(glob.glob(os.path.join(HERE, "dumps", "*.tar.gz")))
EMPTY_DUMP = b"REDIS0009\xff" + bytes(8)


def aof(*commands):
    return b"".join(encode(*command.split()) for command in commands)


class Files(MovingCase):
    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix="syntropy-e2e-")
        self.addCleanup(shutil.rmtree, self.folder)
        self.node = self.start_server()
        self.client = self.connect(self.node)

    def write(self, name, content):
        path = os.path.join(self.folder, name)
        with open(path, "wb") as file:
            file.write(content)
        return path

    def run_import(self, path, *options):
        done = cli("import", path, "-p", self.node.port, "--work-dir", self.folder, *options)
        self.assertEqual(glob.glob(os.path.join(self.folder, "syntropy-import-*")), [])
        return done

    def values(self):
        return {(db, key.decode()): held["value"]
                for (db, key), held in read_contents(self.node.port).items()}

    def assert_refused(self, path, *texts):
        code, _, error = self.run_import(path)
        self.assertEqual(code, 2)
        for text in texts:
            self.assertIn(text, error)
        self.assertEqual(self.values(), {})

    def assert_digests(self, expected):
        found = digests(read_contents(self.node.port))
        self.assertEqual({name: one for name, one in found.items() if expected.get(name, "extra")},
                         {name: one for name, one in expected.items() if one})

    def test_dumps_aofs_and_payloads_of_other_servers_arrive_whole(self):
        self.assertEqual(len(ARCHIVES), 5)
        for archive in ARCHIVES:
            folder = os.path.join(self.folder, os.path.basename(archive))
            with tarfile.open(archive) as files:
                files.extractall(folder)
            with open(os.path.join(folder, "expected.json"), encoding="utf-8") as file:
                expected = json.load(file)
            for path in (os.path.join(folder, "dump.rdb"),
                         *glob.glob(os.path.join(folder, "appendonly*"))):
                with self.subTest(path):
                    self.client.pipeline([("FLUSHALL",), ("FUNCTION", "FLUSH")])
                    code, _, error = self.run_import(path)
                    self.assertEqual((code, error), (0, ""))
                    self.assert_digests(expected)
            with open(os.path.join(folder, "payloads.json"), encoding="utf-8") as file:
                for key, payload in json.load(file).items():
                    expiry = max(self.client.integer("PEXPIRETIME", bytes.fromhex(key)), 0)
                    self.client.text("RESTORE", bytes.fromhex(key), expiry, bytes.fromhex(payload),
                                     "REPLACE", "ABSTTL")
            self.assert_digests(expected)

    def test_an_aof_gives_the_keys_that_redis_would_load_and_spares_those_of_the_node(self):
        self.client.text("MSET", "own", 1, "both", "own")
        commands = aof("SET gone 1", "FLUSHALL", "SET both theirs", "SET session a PXAT 1000",
                       "APPEND session b", f"PEXPIREAT session {FAR_MS}",
                       "SET expired 1 PXAT 1000", "APPEND expired 2",
                       "SELECT 3", "MULTI", "INCR n", "INCR n", "EXEC",
                       "EVAL redis.call('incr','n') 0")
        for preamble in (b"", EMPTY_DUMP):
            path = self.write("appendonly.aof", preamble + b"#TS:1700000000\r\n" + commands)
            self.assertEqual(self.run_import(path)[::2], (0, ""))
            self.assertEqual(self.values(), {(0, "own"): b"1", (0, "both"): b"own",
                                             (0, "session"): b"ab", (3, "n"): b"3"})
            self.client.pipeline([("DEL", "session"), ("SELECT", 3), ("DEL", "n"), ("SELECT", 0)])

    def test_a_truncated_end_is_left_out_and_reported(self):
        for tail, what in ((aof("SET b 1")[:-3], "command"),
                           (aof("MULTI", "SET b 1"), "transaction")):
            code, _, error = self.run_import(self.write("a.aof", aof("SET a 1") + tail))
            self.assertEqual((code, self.values()), (0, {(0, "a"): b"1"}))
            self.assertIn(f"a {what}, which begins at byte 27 and has {len(tail)} bytes", error)

    def test_a_damaged_aof_writes_nothing(self):
        self.assert_refused(self.write("a.aof", aof("SET a 1") + b"junk\r\n" + aof("SET b 1")),
                            "a.aof: at byte 27", "redis-check-aof")

    def test_an_aof_with_converted_line_ends_is_refused_and_a_byte_order_mark_is_skipped(self):
        commands = aof("SET a 1", "SET b 2")
        for before in (b"", EMPTY_DUMP, aof("SET c 3")):
            self.assert_refused(self.write("a.aof", before + commands.replace(b"\r\n", b"\n")),
                                f"at byte {len(before)}: a line ends in LF")
        self.assert_refused(self.write("a.aof", commands.replace(b"\r\n", b"\r")), "ends in CR")
        self.assertEqual(self.run_import(self.write("a.aof", b"\xef\xbb\xbf" + commands))[::2],
                         (0, ""))
        self.assertEqual(self.values(), {(0, "a"): b"1", (0, "b"): b"2"})

    def test_unknown_commands_are_named_and_can_be_skipped(self):
        path = self.write("a.aof", aof("SET a 1", "TS.ADD doc * 1"))
        self.assert_refused(path, "'ts.add' \"doc\"", "--skip-types")
        self.assertEqual(self.run_import(path, "--skip-types")[0], 0)
        self.assertEqual(self.values(), {(0, "a"): b"1"})

    def test_a_manifest_says_which_files_count_and_in_which_order(self):
        self.write("m.manifest", b"\xef\xbb\xbf# comment\r\nfile \"a 2.aof\" seq 2 type i\r\n"
                   b"file old.aof seq 1 type h\rtype b  seq 1 file base.aof\n"
                   b"file last.aof seq 3 type i")
        base = self.write("base.aof", aof("SET k a", "SELECT 1"))
        self.write("a 2.aof", aof("APPEND k b")[:-1])
        self.assert_refused(self.folder, '"last.aof", which is missing')
        self.write("last.aof", aof("APPEND k c"))
        self.assert_refused(self.folder, "a 2.aof: it ends within a command", "more files follow")
        self.assert_refused(base, "only a part of an AOF", "m.manifest")
        self.write("a 2.aof", aof("APPEND k b"))
        self.assertEqual(self.run_import(self.folder)[::2], (0, ""))
        self.assertEqual(self.values(), {(0, "k"): b"abc"})

    def test_an_aof_with_commands_on_several_slots_goes_into_a_cluster(self):
        cluster = Cluster(self, 3).create(3)
        path = self.write("a.aof", aof("MSET a 1 b 2 c 3", "RENAME a d"))
        code, text, _ = cli("import", path, "-p", cluster[0].server.port)
        self.assertEqual(code, 0)
        self.assertIn("3 keys written", text)

    def test_an_empty_node_names_the_files_of_redis_in_its_folder(self):
        os.mkdir(os.path.join(self.folder, "appendonlydir"))
        for name in ("dump.rdb", "appendonly.aof", "appendonlydir/appendonly.aof.manifest"):
            self.write(name, EMPTY_DUMP)
        node = self.start_server(directory=self.folder)
        self.addCleanup(node.kill)  # before its folder is removed
        for name in ("dump.rdb", "appendonly.aof", "appendonlydir"):
            node.await_log(f"syntropy import {self.folder}/{name} -p {node.port}")
        self.connect(node).text("SET", "k", "v")
        self.assertEqual(node.restart().log_tail().count("syntropy import"), 3)

    def test_restore_appends_only_what_fits_the_key(self):
        self.client.pipeline([("RPUSH", "list", "a"), ("XADD", "stream", "5-1", "f", "v"),
                              ("SET", "text", 1)])
        dumps = {key: self.client.call("DUMP", key)[1] for key in ("list", "stream", "text")}
        self.client.text("RESTORE", "list", FAR_MS, dumps["list"], "APPEND", "ABSTTL")
        self.assertEqual(self.client.integer("PEXPIRETIME", "list"), FAR_MS)
        for key, other in (("text", "text"), ("text", "list"), ("list", "stream"),
                           ("stream", "stream")):
            self.assert_error(self.client, ["RESTORE", key, 0, dumps[other], "APPEND"], "ERR ")
        self.assert_error(self.client, ["RESTORE", "list", 0, dumps["list"], "APPEND", "REPLACE"],
                          "ERR syntax")
        self.assertEqual(self.values()[0, "list"], [b"a", b"a"])

    def test_a_dump_for_a_file_says_the_version_that_its_types_need(self):
        def dump():
            client = self.connect(self.node)
            client.send("SYNC")
            with client.socket.makefile("rb") as stream:
                return stream.read().split(b"\r\n", 1)[1]
        self.client.text("HSET", "h", "f", "v")
        self.assertEqual(dump()[:9], b"REDIS0010")
        self.client.call("HPEXPIREAT", "h", FAR_MS, "FIELDS", 1, "f")
        self.assertEqual(dump()[:9], b"REDIS0012")
        self.assertEqual(self.client.call("DUMP", "h")[1][-10:-8], struct.pack("<H", 12))


@unittest.skipUnless(find_redis_server(), "no redis-server")
class WithRedis(MovingCase):
    def start_redis(self):
        return self.start_server("--repl-diskless-sync-delay", 0, "--appendonly", "no",
                                 binary=find_redis_server())

    def test_a_replica_of_redis_goes_on_in_the_database_that_was_selected(self):
        primary, replica, node = self.start_redis(), self.start_redis(), self.start_server()
        self.follow(replica, primary)
        client = self.connect(primary)
        client.pipeline([("SELECT", 5), ("SET", "before", 1)])
        self.catch_up(replica, primary)
        self.follow(node, replica)
        client.text("SET", "after", 1)
        self.catch_up(node, primary)
        self.assert_same_contents(primary, node)
        self.assertGreater(int(self.info(node)["master_repl_offset"]), 0)

    @heavy
    def test_large_collections_arrive_in_pieces(self):
        source = self.start_redis()
        client = self.connect(source)
        for i in range(1, 201):
            text = b"%d" % i + bytes(100_000)
            client.pipeline([("RPUSH", "list", text), ("HSET", "hash", i, text),
                             ("XADD", "stream", i, "f", text),
                             *[("SADD", "set", text), ("ZADD", "zset", i, text)] * (i <= 100)])
        client.pipeline([("XGROUP", "CREATE", "stream", "g", 0), ("PEXPIREAT", "hash", FAR_MS),
                         ("XREADGROUP", "GROUP", "g", "c", "COUNT", 20, "STREAMS", "stream", ">"),
                         ("XDEL", "stream", 2, 200), ("PEXPIREAT", "stream", FAR_MS), ("SAVE",)])
        followed, imported = self.start_server(), self.start_server()
        self.follow(followed, source)
        self.assert_same_contents(source, followed)
        path = os.path.join(source.directory, "dump.rdb")
        self.assertIn("5 keys written", cli("import", path, "-p", imported.port)[1])
        self.assertIn("5 already existed", cli("import", path, "-p", imported.port)[1])
        _, text, _ = cli("import", path, "-p", imported.port, "--replace", "--continue-at", 2)
        self.assertIn("3 keys written", text)
        self.assert_same_contents(source, imported)

    def test_a_copy_that_fails_twice_waits_and_says_so(self):
        source, node = self.start_redis(), self.start_server("--proto-max-bulk-len", "1mb")
        client = self.connect(source)
        client.text("SET", os.urandom(2 << 20), "a key that is too long")
        self.connect(node).text("REPLICAOF", "127.0.0.1", source.port)
        info = self.wait_for_field(node, "redis_retry_in_seconds")
        self.assertEqual(info["redis_failed_copies"], "2")
        self.assertEqual(self.info(source, "stats")["sync_full"], "2")
        self.assertIn("above the 1048576", info["redis_error"])
        node.await_log("the copy has failed 2 times")
        client.text("FLUSHALL")
        self.follow(node, source)
        self.assertEqual(self.info(node)["redis_failed_copies"], "0")

    def test_the_pause_ends_when_the_limit_is_raised(self):
        source, node = self.start_redis(), self.start_server("--proto-max-bulk-len", "1mb")
        self.connect(source).text("SET", os.urandom(2 << 20), "a key that is too long")
        self.connect(node).text("REPLICAOF", "127.0.0.1", source.port)
        self.wait_for_field(node, "redis_retry_in_seconds")
        self.connect(node).text("CONFIG", "SET", "proto-max-bulk-len", "4mb")
        node.await_log("the pause ends early")
        self.catch_up(node, source)
        self.assertEqual(self.info(node)["redis_failed_copies"], "0")

    def test_a_second_copy_behind_which_the_link_breaks_at_once_brings_a_pause_too(self):
        source, node = self.start_redis(), self.start_server()
        client = self.connect(source)
        client.text("SET", "k", "v")
        self.follow(node, source)
        while "redis_retry_in_seconds" not in self.info(node):
            if self.info(node)["redis_link"] == "following":
                client.pipeline([("DEBUG", "CHANGE-REPL-ID"), ("CLIENT", "KILL", "TYPE", "slave")])
            self.assertLess(int(self.info(source, "stats")["sync_full"]), 10)
        self.assertEqual(self.connect(node).text("GET", "k"), "v")

    def test_counting_keys_does_not_take_one_that_the_source_may_still_keep(self):
        source, node = self.start_redis(), self.start_server()
        client = self.connect(source)
        self.follow(node, source)
        client.pipeline([("DEBUG", "SET-ACTIVE-EXPIRE", 0), ("SET", "k", "v", "PX", 1)])
        self.catch_up(node, source)
        reader = self.connect(node)
        while reader.call("GET", "k")[1] is not None:
            pass
        self.assertEqual(reader.integer("DBSIZE"), 1)

    def test_fields_that_expire_do_not_end_a_following_redis(self):
        node, redis, second = self.start_server(), self.start_redis(), self.start_server()
        fill_all_types(node.port, databases=(0, 2))
        for follower in (redis, second):
            self.follow(follower, node)
            self.catch_up(follower, node)
        self.assert_same_contents(node, second)
        lines = differences(read_contents(node.port), read_contents(redis.port))
        self.assertEqual([line for line in lines if not line.startswith("field expiry")], [])
        path = os.path.join(node.home, "d.rdb")
        subprocess.run(["redis-cli", "-p", str(node.port), "--rdb", path],
                       check=True, capture_output=True)
        third = self.start_server()
        self.assertEqual(cli("import", path, "-p", third.port)[0], 0)
        self.assert_same_contents(node, third)


if __name__ == "__main__":
    main()
