#!/usr/bin/env python3
"""`redis-cli --cluster`, as Debian has it, against six nodes with default options that it has made a cluster."""

import json
import os
import subprocess
import tempfile
import threading
import unittest

from harness.case import main, wait_until
from harness.cli import CompareCase, fill
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.quick import heavy
from harness.resp import Connection, ConnectionClosed
from harness.server import find_redis_server, free_port

GREEN = ("[OK] All nodes agree about slots configuration.", "[OK] All 16384 slots covered.")
KEYS = 3000


class Writer(threading.Thread):
    """Adds keys through a cluster while it is open, and notes those that were acknowledged."""

    def __init__(self, port, tags):
        super().__init__()
        self.entry = port
        self.tags = tags
        self.acknowledged = []
        self.errors = set()  # the codes of the errors, but for MOVED
        self.stopping = threading.Event()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.join()

    def run(self):
        connections = {}
        port, number = self.entry, 0
        while not self.stopping.is_set():
            key = f"{{{self.tags[number % len(self.tags)]}}}{number}"
            try:
                if port not in connections:
                    connections[port] = Connection(port)
                kind, text = connections[port].call("SET", key, "v")
            except (OSError, ConnectionClosed):
                if port in connections:
                    connections.pop(port).close()
                kind, text, port = "-", b"BROKEN", self.entry
            if kind == "-" and text.startswith(b"MOVED"):
                port = int(text.rpartition(b":")[2])
                continue
            number += 1
            if kind == "-":
                self.errors.add(text.split()[0].decode())
            else:
                self.acknowledged.append(key)
        for connection in connections.values():
            connection.close()

    def await_writes(self):
        """Until a further write with each tag is acknowledged."""
        begin = len(self.acknowledged)
        wait_until(lambda: len({key.partition("}")[0] for key in self.acknowledged[begin:]})
                   == len(self.tags), SETTLE_TIMEOUT_S, "all shards take writes")


class RedisCliCluster(CompareCase):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self, 0)
        addresses = [self.start_node()[1] for _ in range(6)]
        text = self.run_cli("create", *addresses, "--cluster-replicas", 1, "--cluster-yes")
        self.assertIn(GREEN[1], text)
        self.address = addresses[0]
        wait_until(lambda: all(node.is_linked() for node in self.cluster.nodes[3:]),
                   SETTLE_TIMEOUT_S, "the replicas follow")
        self.cluster.wait_ok()
        for primary in self.cluster.nodes[:3]:
            wait_until(lambda node=primary: self.cluster.replica_of(node), SETTLE_TIMEOUT_S,
                       "it knows its replica")
            self.cluster.wait_members(primary)
        for number in range(300):
            self.ask("SET", f"own:{number}", number)

    def start_node(self):
        """The node, which is now among `self.cluster`, and its address for redis-cli."""
        bus_port = free_port()
        server = self.start_server("--cluster-enabled", "yes", "--cluster-port", bus_port)
        node = self.cluster.adopt(server, bus_port)
        self.addCleanup(node.disconnect)
        return node, f"127.0.0.1:{server.port}"

    def ask(self, *command):
        """The reply of the node that owns the key."""
        node = self.cluster[2]
        kind, text = node.call(*command)
        if kind == "-" and text.startswith(b"MOVED"):
            port = int(text.rpartition(b":")[2])
            return next(node for node in self.cluster.nodes if node.port == port).text(*command)
        self.assertNotEqual(kind, "-", text)
        return text.decode() if isinstance(text, bytes) else text

    def assert_nothing_lost(self, writer):
        self.assertEqual([key for key in writer.acknowledged if self.ask("GET", key) != "v"], [])
        for number in range(300):
            self.assertEqual(self.ask("GET", f"own:{number}"), str(number))

    def await_keys(self, count):
        """A source removes the rows of its slots a moment after their move."""
        wait_until(lambda: self.keys() == count, SETTLE_TIMEOUT_S, "each key is there once")

    def run_cli(self, *args, code=0, answer=b""):
        done = subprocess.run(["redis-cli", "--cluster", *map(str, args)], capture_output=True,
                              input=answer, timeout=120, check=False)
        text = done.stdout.decode() + done.stderr.decode()
        self.assertEqual(done.returncode, code, text)
        return text

    def check(self):
        """Once the last change has got round."""
        self.cluster.wait_ok()
        text = self.run_cli("check", self.address)
        for line in GREEN:
            self.assertIn(line, text)
        return text

    def keys(self):
        return sum(node.keys() for node in self.cluster.nodes if node.is_primary())

    def test_what_only_looks(self):
        self.check()
        text = self.run_cli("info", self.address)
        self.assertIn("[OK] 300 keys in 3 masters.", text)
        text = self.run_cli("call", self.address, "PING")
        self.assertEqual(text.count("PONG"), 6)
        text = self.run_cli("rebalance", self.address)
        self.assertIn("No rebalancing needed", text)
        text = self.run_cli("fix", self.address)
        for line in GREEN:
            self.assertIn(line, text)
        self.check()

    def test_each_primary_is_replaced_by_itself_and_nothing_is_lost(self):
        primary = self.cluster[0]
        replica, = self.cluster.replica_of(primary)
        with Writer(self.cluster[2].port, ["b", "c", "a"]) as writer:  # a tag for each shard
            for lost, heir in ((primary, replica), (replica, primary)):
                writer.await_writes()
                lost.kill()
                wait_until(heir.is_primary, SETTLE_TIMEOUT_S, "the replica has taken over")
                writer.await_writes()
                lost.start()
                wait_until(lambda node=lost: node.is_linked() and "not-counted" not in node.text("INFO", "problems"),
                           SETTLE_TIMEOUT_S, "it follows")
        self.check()
        self.assert_nothing_lost(writer)

    def test_slots_go_where_they_are_wanted(self):
        tags = [tag for tag in map(str, range(2000))
                if int(self.cluster[0].text("CLUSTER", "KEYSLOT", tag)) < 100]
        with Writer(self.cluster[0].port, tags) as writer:
            self.run_cli("reshard", self.address, "--cluster-from", self.cluster[0].id(),
                         "--cluster-to", self.cluster[1].id(), "--cluster-slots", 100, "--cluster-yes")
            writer.await_writes()
        self.assertEqual(writer.errors, set())
        self.assertEqual(self.cluster.owner_of_slot(0).id(), self.cluster[1].id())
        self.check()
        self.run_cli("rebalance", self.address, "--cluster-threshold", "1")
        self.check()
        self.assert_nothing_lost(writer)
        self.await_keys(300 + len(writer.acknowledged))
        slots = [sum(int(part.partition("-")[2] or part) - int(part.partition("-")[0]) + 1
                     for part in known["slots"]) for known in self.cluster[0].nodes().values()]
        self.assertEqual(sorted(slots)[3:], [5461, 5461, 5462])
        self.run_cli("set-timeout", self.address, "3000")
        for node in self.cluster.nodes:
            self.assertEqual(node.call("CONFIG", "GET", "cluster-node-timeout")[1][1][1], b"3000")
        self.check()

    def test_what_was_left_half_done_is_fixed(self):
        source, target = self.cluster[0], self.cluster[1]
        slots = {int(source.text("CLUSTER", "KEYSLOT", f"own:{i}")): i for i in range(300)}
        moved, dropped = sorted(slots)[:2]
        # A reshard that is stopped here leaves no open slot.
        target.text("CLUSTER", "SETSLOT", moved, "IMPORTING", source.id())
        source.text("CLUSTER", "SETSLOT", moved, "MIGRATING", target.id())
        wait_until(lambda: self.cluster.owner_of_slot(moved) is target, SETTLE_TIMEOUT_S, "it moves")
        self.check()
        source.text("CLUSTER", "DELSLOTS", dropped)
        wait_until(lambda: not any(node.is_ok() for node in self.cluster.nodes), SETTLE_TIMEOUT_S,
                   "all know that the slot has no owner")
        self.assertIn("Not all 16384 slots are covered", self.run_cli("check", self.address, code=1))
        self.run_cli("fix", self.address, answer=b"yes\n")
        self.check()
        for slot in (moved, dropped):
            self.assertEqual(self.ask("GET", f"own:{slots[slot]}"), str(slots[slot]))
        self.await_keys(300)

    @heavy
    def test_a_primary_comes_takes_its_share_and_goes(self):
        added, address = self.start_node()
        self.run_cli("add-node", f"{address}@{added.bus_port}", self.address)
        self.cluster.wait_known(7)
        self.cluster.wait_ok()
        with Writer(self.cluster[0].port, [f"own:{number}" for number in range(300)]) as writer:
            self.run_cli("rebalance", self.address, "--cluster-use-empty-masters",
                         "--cluster-weight", f"{added.id()}=0.03", "--cluster-threshold", "0.1")
            self.check()
            self.assertGreater(added.keys(), 0)
            self.run_cli("rebalance", self.address, "--cluster-weight", f"{added.id()}=0",
                         "--cluster-threshold", "0.1")
            self.check()
        self.assertEqual(writer.errors, set())
        self.run_cli("del-node", self.address, added.id())
        self.cluster.nodes.remove(added)
        self.cluster.wait_known(6)
        self.check()
        self.assert_nothing_lost(writer)
        self.await_keys(300 + len(writer.acknowledged))

    def test_a_node_comes_and_goes(self):
        added, address = self.start_node()
        text = self.run_cli("add-node", f"{address}@{added.bus_port}", self.address,
                            "--cluster-slave", "--cluster-master-id", self.cluster[1].id())
        self.assertIn("[OK] New node added correctly.", text)
        wait_until(added.is_linked, SETTLE_TIMEOUT_S, "the new node follows")
        self.check()
        text = self.run_cli("del-node", self.address, added.id())
        self.assertNotIn("ERR", text)
        self.cluster.nodes.remove(added)
        self.cluster.wait_known(6)
        self.check()
        self.assertEqual(self.ask("SET", "c", "v"), "OK")

    @unittest.skipUnless(find_redis_server(), "no redis-server")
    def test_a_redis_is_imported(self):
        redis = self.start_server(binary=find_redis_server())
        with self.connect(redis) as source:
            fill(source, KEYS)
        text = self.run_cli("import", self.address, "--cluster-from", f"127.0.0.1:{redis.port}",
                            "--cluster-copy")
        self.assertNotIn("ERR", text)
        self.assertEqual(self.keys(), 300 + KEYS)
        self.check()

    @unittest.skipUnless(find_redis_server(), "no redis-server")
    def test_a_backup_is_what_redis_reads(self):
        with tempfile.TemporaryDirectory() as folder:
            text = self.run_cli("backup", self.address, folder)
            self.assertIn("Backup created into", text)
            with open(os.path.join(folder, "nodes.json"), encoding="utf-8") as file:
                nodes = json.load(file)
            self.assertEqual(len([n for n in nodes if "slots" in n and n["slots"]]), 3)
            dumps = [name for name in os.listdir(folder) if name.endswith(".rdb")]
            self.assertEqual(len(dumps), 3)
            found = 0
            for name in dumps:
                with open(os.path.join(folder, name), "rb") as file:
                    found += self.loaded_by_redis(file.read())
            self.assertEqual(found, 300)
        self.check()

    def loaded_by_redis(self, dump):
        """How many keys a redis-server has that starts with the dump."""
        with tempfile.TemporaryDirectory() as data:
            with open(os.path.join(data, "dump.rdb"), "wb") as file:
                file.write(dump)
            port = free_port()
            with subprocess.Popen(
                    ["redis-server", "--port", str(port), "--dir", data, "--save", ""],
                    stdout=subprocess.DEVNULL) as process:
                try:
                    def size():
                        done = subprocess.run(["redis-cli", "-p", str(port), "DBSIZE"],
                                              capture_output=True, check=False)
                        return done.stdout.strip().isdigit() and int(done.stdout) + 1
                    return wait_until(size, SETTLE_TIMEOUT_S, "redis-server has loaded it") - 1
                finally:
                    process.terminate()


def sync(server, *before):
    """What SYNC sends up to the end of the connection, without the signs of life."""
    with Connection(server.port) as client:
        for command in before:
            client.call(*command)
        client.send("SYNC")
        parts = []
        while part := client.socket.recv(1 << 18):
            parts.append(part)
    return b"".join(parts).lstrip(b"\n")


class Dump(CompareCase):
    def test_a_mark_ends_the_dump_only_for_those_who_know_it(self):
        server = self.start_server()
        with self.connect(server) as source:
            fill(source, 20000)
        length, dump = sync(server).split(b"\r\n", 1)
        self.assertEqual(length, b"$%d" % len(dump))
        self.assertTrue(dump.startswith(b"REDIS"))
        mark, marked = sync(server, ("REPLCONF", "capa", "eof")).split(b"\r\n", 1)
        self.assertRegex(mark, rb"^\$EOF:[0-9a-f]{40}$")
        self.assertEqual(marked[-40:], mark[5:])
        self.assertEqual(len(marked) - 40, len(dump))

    @unittest.skipUnless(find_redis_server(), "no redis-server")
    def test_redis_cli_gets_a_dump_of_all_databases(self):
        server = self.start_server()
        with self.connect(server) as source:
            fill(source, 20000)
            source.call("SET", "large", "x" * 5_000_000)
            source.call("SET", "gone", "x", "PX", 1)
            source.call("SELECT", 5)
            source.call("SET", "elsewhere", "x")
            source.call("SWAPDB", 5, 7)
            source.call("SELECT", 9)
            source.call("SET", "flushed", "x")
            source.call("FLUSHDB")
        with tempfile.TemporaryDirectory() as folder:
            path = os.path.join(folder, "dump.rdb")
            done = subprocess.run(["redis-cli", "-p", str(server.port), "--rdb", path],
                                  capture_output=True, timeout=120, check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
            redis = self.start_server("--appendonly", "no", "--dbfilename", "dump.rdb",
                                      binary=find_redis_server())
            redis.stop()
            with open(path, "rb") as dump, open(os.path.join(redis.directory, "dump.rdb"),
                                                "wb") as file:
                file.write(dump.read())
            redis.start()
            for database in (0, 7):
                self.assert_equal(f"redis://127.0.0.1:{server.port}/{database}",
                                  f"redis://127.0.0.1:{redis.port}/{database}")
            with self.connect(redis) as target:
                self.assertEqual(target.call("DBSIZE"), (":", b"20001"))
                target.call("SELECT", 9)
                self.assertEqual(target.call("DBSIZE"), (":", b"0"))


if __name__ == "__main__":
    main()
