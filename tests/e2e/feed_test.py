#!/usr/bin/env python3
"""Feeds of changes on real nodes, and `syntropy feed tail` (docs/feed.md)."""

import collections
import json
import os
import random
import shutil
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time

import redis

from harness.case import main, wait_until
from harness.cli import CompareCase, cli
from harness.cluster import Cluster
from harness.machines import ClusterClient, Machines
from harness.quick import heavy
from harness.sites import await_writes
from harness.sites_case import SitesCase

TOOLS = os.environ["SYNTROPY_E2E_TOOLS"]
EXAMPLE = os.path.join(os.path.dirname(__file__), "../../docs/examples/feed_to_sqlite.py")
CREATE = ("FEED", "CREATE", "changes", "PREFIX", "k", "WITHVALUES", "SNAPSHOT", "MAXLEN", 1000000)


def client_of(port, **options):
    return redis.Redis(port=port, decode_responses=True, **options)


def fed_entries(client, name="changes"):
    return [fields for _, fields in client.xrange(name) if fields["event"] != "snapshot-end"]


def tail_once(port, *words):
    code, output, errors = cli("feed", "tail", "changes", "-p", port, "--once", *words)
    assert code == 0, errors
    return [json.loads(line) for line in output.splitlines()]


def copy_of(lines):
    """Strings, and the elements of other types by their names."""
    copy = {}
    for line in lines:
        assert line["event"] != "gap", line
        if line["event"] in ("set", "del", "expired", "evicted"):
            copy.pop(line["key"], None)
        if "value" in line:
            copy[line["key"]] = line["value"]
        elif line["event"] in ("set", "update"):
            elements = copy.setdefault(line["key"], {})
            elements.update(line.get("written", {}))
            for name in line.get("removed", ()):
                elements.pop(name, None)
    return {key: [value[place] for place in sorted(value)] if key.startswith("kl") else value
            for key, value in copy.items()}


def stored(client, keys):
    read = {"string": client.get, "hash": client.hgetall,
            "list": lambda key: client.lrange(key, 0, -1)}
    return {key: read[client.type(key)](key) for key in keys if client.exists(key)}


class Tail:
    """A running `syntropy feed tail`, and all lines of its lives."""

    def __init__(self, test, *address):
        self.command = [f"{TOOLS}/syntropy", "feed", "tail", "changes", *map(str, address)]
        self.lines = []
        self.start()
        test.addCleanup(self.stop)

    def start(self):
        self.process = subprocess.Popen(self.command, stdout=subprocess.PIPE)
        self.reader = threading.Thread(
            target=lambda: self.lines.extend(map(json.loads, self.process.stdout)))
        self.reader.start()

    def stop(self):
        self.process.terminate()
        self.process.wait()
        self.reader.join()
        self.process.stdout.close()


class Writer(threading.Thread):
    """Each write has a number of its own. It is never sent twice."""

    KEYS = [f"k{kind}{number}" for kind in "shl" for number in range(40)]

    def __init__(self, test, ports):
        super().__init__()
        self.ports, self.is_done = ports, False
        self.acknowledged, self.unknown, self.clients, self.owners = set(), set(), {}, {}
        self.start()
        test.addCleanup(self.stop)

    def run(self):
        chance = random.Random(1)
        for number in map(str, range(10**9)):
            if self.is_done:
                return
            key = chance.choice(self.KEYS)
            field = chance.randrange(600)
            write, removal = {"s": (("SET", key, number), ("DEL", key)),
                              "h": (("HSET", key, field, number), ("HDEL", key, field)),
                              "l": (("RPUSH", key, number), ("LPOP", key))}[key[1]]
            if chance.random() < 0.25:
                self.send(key, removal, chance)
            elif (outcome := self.send(key, write, chance)) is not None:
                outcome.add(number)

    def send(self, key, command, chance):
        """The set that the write belongs in, or None if it was not executed."""
        port = self.owners.get(key) or chance.choice(self.ports)
        connection = self.clients.setdefault(port, redis.Connection(port=port, socket_timeout=10))
        try:
            connection.send_command(*command)
            connection.read_response()
            self.owners[key] = port
            return self.acknowledged
        except redis.RedisError as error:
            is_moved = str(error).startswith("MOVED")
            self.owners[key] = int(str(error).rsplit(":", 1)[1]) if is_moved else None
            time.sleep(0.002)
            is_refused = is_moved or str(error).startswith(("CLUSTERDOWN", "TRYAGAIN"))
            return None if is_refused or "nothing was executed" in str(error) else self.unknown

    def await_progress(self):
        count = len(self.acknowledged)
        wait_until(lambda: len(self.acknowledged) > count + 100, 60, "writes go on")

    def stop(self):
        self.is_done = True
        self.join()


class FeedCase(CompareCase):
    def folder(self):
        folder = tempfile.mkdtemp(prefix="syntropy-e2e-")
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        return folder

    def check_tail(self, tail, writer, client):
        writer.stop()
        expected = stored(client, Writer.KEYS)
        wait_until(lambda: copy_of(list(tail.lines)) == expected, 60, "the copy equals the store")
        changes = [line for line in tail.lines if line.get("cause") != "snapshot"]
        numbers = collections.Counter(
            number for line in changes
            for number in ([line["value"]] if "value" in line
                           else line.get("written", {}).values()))
        self.assertEqual([number for number, count in numbers.items() if count != 1], [])
        self.assertEqual(writer.acknowledged - set(numbers), set())
        self.assertEqual(set(numbers) - writer.acknowledged - writer.unknown, set())
        last = {}
        for line in changes:
            if "key" in line:
                self.assertLess(last.get(line["key"], ""), line["version"], line)
                last[line["key"]] = line["version"]
        print(f"{len(writer.acknowledged)} acknowledged writes, {len(tail.lines)} lines",
              file=sys.stderr)


class OnANode(FeedCase):
    def setUp(self):
        super().setUp()
        self.server = self.start_server("--appendfsync", "always")
        self.client = client_of(self.server.port)
        self.ask = self.client.execute_command

    def test_a_waiting_reader_gets_each_command_of_a_pipeline(self):
        self.ask(*CREATE[:6], "MAXLEN", 100)
        self.client.xgroup_create("changes", "g")
        waiter = self.connect(self.server)
        waiter.send("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "changes", ">")
        wait_until(lambda: self.client.info()["blocked_clients"] == 1, 10, "the reader waits")
        pipeline = self.client.pipeline(transaction=False)
        for number in range(5):
            pipeline.rpush("kl", number)
        self.assertEqual(pipeline.xlen("changes").execute()[-1], 5)
        self.assertIn("kl", str(waiter.read()))
        self.client.pipeline().set("k1", 1).incr("k1").set("k2", 1).execute()
        self.client.eval("redis.call('DEL', KEYS[1]) redis.call('DEL', KEYS[2])", 2, "k1", "k2")
        self.server.kill()
        self.server.start()
        self.assertEqual([(entry["event"], entry.get("value"), entry.get("more"))
                          for entry in fed_entries(client_of(self.server.port))[5:]],
                         [("set", "2", "1"), ("set", "1", None),
                          ("del", None, "1"), ("del", None, None)])
        self.server.stop()
        self.assertEqual(cli("verify", self.server.directory)[0], 0)

    def test_only_the_feed_writes_its_stream(self):
        self.ask(*CREATE)
        self.client.xadd("other", {"a": 1})
        for command in ("XADD changes * a 1", "DEL changes", "SET changes 1", "EXPIRE changes 9",
                        "XSETID changes 9999999999999-0", "RENAME other changes",
                        "RENAME changes other", "COPY other changes REPLACE"):
            self.assert_error(self.connect(self.server), command.split(),
                              "ERR the key is the stream of a feed")
        self.assertEqual(self.ask("COPY", "changes", "copy"), 1)
        self.client.xtrim("changes", 0)
        with self.assertRaisesRegex(redis.ResponseError, "not allowed inside a transaction"):
            self.client.pipeline().execute_command("FEED", "DROP", "changes").execute()

    def test_creating_needs_the_right_to_read_all_keys_of_each_prefix(self):
        self.ask("ACL", "SETUSER", "app", "on", ">secret", "+@all", "~feed:*", "%R~shop:*",
                 "%W~log:*", "~user:?")
        app = client_of(self.server.port, username="app", password="secret").execute_command
        for name, prefix in (("feed:a", "sho"), ("feed:a", "log:"), ("feed:a", "user:1"),
                             ("feed:a", ""), ("other", "shop:")):
            with self.assertRaises(redis.exceptions.NoPermissionError):
                app("FEED", "CREATE", name, "PREFIX", "shop:", "PREFIX", prefix, "MAXLEN", 1)
        self.assertEqual(app("FEED", "CREATE", "feed:a", "PREFIX", "shop:1", "MAXLEN", 1), "OK")

    def test_long_writes_evictions_and_expiry_are_entries(self):
        self.ask(*CREATE)
        fields = {str(number): "v" for number in range(20_000)}
        self.client.hset("kh", mapping=fields)
        self.client.rename("kh", "kh2")
        self.client.set("ks", 1, px=20)
        self.assertEqual(self.client.hlen("kh2"), len(fields))
        # The steps of the long write may come after it.
        wait_until(lambda: "expired" in [entry["event"] for entry in fed_entries(self.client)], 10,
                   "the expiry")
        self.assertEqual(copy_of(tail_once(self.server.port)), {"kh2": fields})
        self.client.config_set("maxmemory-policy", "allkeys-random")
        self.client.config_set("max-stored-bytes", 1)
        wait_until(lambda: fed_entries(self.client)[-1]["event"] == "evicted", 10, "the eviction")

    def test_the_tail_resumes_and_shows_a_gap(self):
        self.ask("FEED", "CREATE", "changes", "PREFIX", "k", "MAXLEN", 3)
        port = self.server.port

        def keys_after(*keys):
            for key in keys:
                self.client.set(key, 1)
            return [line.get("key", line["event"]) for line in tail_once(port)]
        self.assertEqual(keys_after("k1", "k2", "k3"), ["k1", "k2", "k3"])
        self.assertEqual(keys_after("k4", "k5", "k6"), ["k4", "k5", "k6"])
        self.assertEqual(keys_after("k7", "k8", "k9", "k0"), ["gap", "k8", "k9", "k0"])
        self.assertEqual(tail_once(port, "--group", "new", "--from-end"), [])
        code, _, errors = cli("feed", "tail", "none", "-p", port)
        self.assertEqual(code, 2)
        self.assertIn("has no feed", errors)

    def test_a_backup_brings_the_feed_with_its_entries_and_groups(self):
        self.ask(*CREATE[:6], "MAXLEN", 100_000)
        for number in range(3000):
            self.client.set(f"k{number}", number)
            if number == 2990:
                tail_once(self.server.port)
        backups = self.folder() + "/backups"
        self.assertEqual(cli("backup", "create", backups, "-p", self.server.port)[0], 0)
        target = self.start_server()
        self.assertEqual(cli("restore", backups, "-p", target.port)[0], 0)
        restored = client_of(target.port)
        self.assertEqual(restored.xrange("changes"), self.client.xrange("changes"))
        self.assertEqual(restored.dbsize(), 3000)
        restored.set("k3000", 1)
        self.assertEqual([line["key"] for line in tail_once(target.port)],
                         [f"k{number}" for number in range(2991, 3001)])

    def test_the_example_keeps_a_table_equal_to_a_prefix(self):
        def table():
            subprocess.run([sys.executable, EXAMPLE, database, "users", "--once",
                            "-p", str(self.server.port)], check=True,
                           env={**os.environ, "PATH": TOOLS})
            rows = collections.defaultdict(dict)
            for key, field, value in sqlite3.connect(database).execute("SELECT * FROM users"):
                rows[key][field] = value
            return rows
        database = self.folder() + "/users.db"
        for number in range(300):
            self.client.hset(f"user:{number}", mapping={"name": number, "city": "x"})
        self.ask("FEED", "CREATE", "users", "PREFIX", "user:", "WITHVALUES", "SNAPSHOT",
                 "MAXLEN", 100)
        for change in ("HDEL user:1 city", "DEL user:2", "RENAME user:3 user:4", "FLUSHALL",
                       "HSET user:5 name Ann"):
            self.ask(*change.split())
            expected = stored(self.client, self.client.keys())
            wait_until(lambda: table() == expected, 30, f"the table is equal after {change}")


class OnSeveralNodes(FeedCase):
    def test_a_strict_set_has_each_change_once_across_failovers(self):
        members = self.new_set("--cluster-consistency", "strict").start()
        client_of(members.replicas()[0].port).execute_command(*CREATE)
        tail = Tail(self, "-p", members.replicas()[0].port)
        writer = Writer(self, [node.port for node in members.nodes])
        for is_killed in (True, False):
            writer.await_progress()
            members.kill_primary_and_return(is_killed)
        writer.await_progress()
        self.check_tail(tail, writer, client_of(members.replicas()[0].port))

    def test_each_shard_serves_its_own_stream_and_the_last_one_waits_for_its_reader(self):
        cluster = Cluster(self, 3).create(2)
        first, second, replica = cluster.nodes
        proxied = self.connect(first.server)
        proxied.call("CLIENT", "ROUTING", "PROXY")
        proxied.call(*CREATE[:6], "MAXLEN", 1000)
        self.assert_error(proxied, ["XLEN", "changes"], "ERR each shard has its own stream")
        self.assertEqual(tail_once(first.port), [])
        for number in range(50):
            proxied.call("SET", f"k{number}", number)
        self.assertEqual(sum(int(node.text("XLEN", "changes")) for node in (first, second)), 50)
        self.assert_error(self.connect(replica.server), ["XLEN", "changes"], "MOVED")
        second.text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 8192, 16383, "NODE", first.id())
        wait_until(lambda: "unread entries" in str(second.call("CLUSTER", "GETSLOTMIGRATIONS")),
                   30, "the move waits")
        tail = Tail(self, "-p", first.port)
        wait_until(lambda: first.keys() == 50 and len(tail.lines) >= 50
                   and cluster.owner_of_slot(16383) is first, 30, "the move ends")
        proxied.call("DEL", "k1")
        wait_until(lambda: len(tail.lines) == 51, 30, "the tail goes on")

    @heavy
    def test_a_copy_equals_a_strict_cluster_after_20_failovers_and_slot_moves(self):
        cluster = Cluster(self, 9, options=("--cluster-consistency", "strict")).create(3)
        for primary in cluster.nodes[:3]:
            wait_until(lambda: "OK" in str(primary.call(*CREATE)), 30, "the feed is made")
        ports = [node.port for node in cluster.nodes]
        tail, writer, chance = Tail(self, "-p", ports[0]), Writer(self, ports), random.Random(2)
        for turn in range(20):
            writer.await_progress()
            source, target = chance.sample([node for node in cluster.nodes if node.is_primary()], 2)
            owned = max((part.partition("-")[::2] for part in source.nodes()[source.id()]["slots"]),
                        key=lambda ends: int(ends[1] or ends[0]) - int(ends[0]))
            first, last = int(owned[0]), (int(owned[0]) + int(owned[1])) // 2
            source.text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, last, "NODE", target.id())
            if turn % 4 != 0:
                wait_until(lambda: cluster.owner_of_slot(first) is target, 60, "the slots move")
            victim = chance.choice((source, target))
            successors = cluster.replica_of(victim)
            victim.kill()
            wait_until(lambda: any(node.is_primary() for node in successors), 60, "the failover")
            victim.start()
            wait_until(victim.is_linked, 60, "the former primary follows")
            cluster.wait_ok()
            cluster.wait_members(next(node for node in successors if node.is_primary()))
        writer.await_progress()
        self.check_tail(tail, writer, ClusterClient("127.0.0.1", ports[0], decode_responses=True))

    @heavy
    def test_a_new_machine_gets_the_feed_before_its_slots(self):
        machines = Machines(self.new_server).start()
        machines.settle()
        front = machines.running()[0]
        client = redis.Redis(front.host, front.server.port, decode_responses=True)
        client.execute_command(*CREATE)
        self.assertEqual(client.execute_command("FEED", "LIST"), ["changes"])
        for block_ms in (None, 10):
            with self.assertRaisesRegex(redis.ResponseError, "each shard has its own stream"):
                client.xread({"changes": 0}, block=block_ms)
        tail = Tail(self, "-h", front.host, "-p", front.server.port)
        keys = [f"ks{number}" for number in range(500)]
        machines.add().start()
        for turn in range(2):
            for key in keys:
                client.set(key, turn)
            machines.settle()
        expected = stored(client, keys)
        wait_until(lambda: copy_of(list(tail.lines)) == expected, 60, "the copy equals the store")


class Sites(SitesCase):
    def test_a_feed_is_local_and_has_the_writes_of_other_sites(self):
        eu, us = self.pair()
        self.await_rules(eu, us)
        here, there = client_of(eu.port), client_of(us.port)
        wait_until(lambda: "OK" in str(eu.call(*CREATE)), 30, "the feed is made")
        here.incr("k")
        await_writes(eu, us)
        there.incrby("k", 5)
        await_writes(eu, us)
        changes = [entry for entry in fed_entries(here) if entry.get("cause") != "snapshot"]
        self.assertEqual([(entry["value"], entry.get("cause")) for entry in changes],
                         [("1", None), ("6", "site")])
        self.assertEqual((there.execute_command("FEED", "LIST"), there.exists("changes")), ([], 0))


if __name__ == "__main__":
    main()
