#!/usr/bin/env python3
"""Feeds of changes on real nodes, and `syntropy feed tail` (docs/feed.md)."""

import collections
import concurrent.futures
import json
import os
import random
import shutil
import signal
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time

import redis

from harness.case import main, wait_until
from harness.cli import CLI, CompareCase, cli
from harness.cluster import Cluster
from harness.machines import ClusterClient, Machines
from harness.quick import heavy
from harness.resp import is_error
from harness.sites import await_writes
from harness.sites_case import SitesCase

TOOLS = os.environ["SYNTROPY_E2E_TOOLS"]
EXAMPLE = os.path.join(os.path.dirname(__file__), "../../docs/examples/feed_to_sqlite.py")
CREATE = ("FEED", "CREATE", "changes", "PREFIX", "k", "WITHVALUES", "SNAPSHOT", "MAXLEN", 1000000)
CALL = "return redis.call(unpack(ARGV))"


def client_of(port, **options):
    return redis.Redis(port=port, decode_responses=True, **options)


def fed_entries(client, name="changes"):
    return [fields for _, fields in client.xrange(name) if fields["event"] != "snapshot-end"]


def tail_once(port, *words):
    code, output, errors = cli("feed", "tail", "changes", "-p", port, "--once", *words)
    assert code == 0, errors
    return [json.loads(line) for line in output.splitlines()]


def fill(client, count, prefix="k"):
    for first in range(0, count, 1000):
        client.mset({f"{prefix}{number}": number
                     for number in range(first, min(first + 1000, count))})


def feed_info(client):
    words = client.execute_command("FEED", "INFO", "changes")
    return dict(zip(words[::2], words[1::2]))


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

    def log_in(self, server, user="ann"):
        connection = self.connect(server)
        connection.text("AUTH", user, "pw")
        return connection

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
        self.client.config_set("evict-down-to", 1)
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

    def test_a_copy_of_another_server_is_a_flush_and_its_keys(self):
        source = self.start_server()
        client_of(source.port).set("k1", "theirs")
        self.ask(*CREATE[:6], "MAXLEN", 100)
        self.ask("REPLICAOF", "127.0.0.1", source.port)
        wait_until(lambda: self.client.info()["master_link_status"] == "up", 30, "the copy")
        entries = fed_entries(self.client)
        self.assertEqual([(entry["event"], entry.get("value")) for entry in entries],
                         [("flush", None), ("set", "theirs")])

    def test_long_commands_on_a_feed_stop_no_writer_of_its_keys(self):
        count = 40_000
        self.ask(*CREATE[:6], "MAXLEN", count)
        fill(self.client, count)
        self.client.xgroup_create("changes", "g", 0)
        other, written, beside_spools = client_of(self.server.port), 0, 0
        for command in ("XREADGROUP GROUP g c STREAMS changes >", "XGROUP DESTROY changes g",
                        f"XTRIM changes MAXLEN {count // 2}", "COPY changes copy"):
            with concurrent.futures.ThreadPoolExecutor() as pool:
                reply, is_pending = pool.submit(other.execute_command, *command.split()), True
                while not reply.done() or is_pending:
                    self.client.set("k", written := written + 1)
                    is_pending = self.client.info()["storage_pending_spools"] != 0
                    beside_spools += is_pending
                reply.result()
        self.assertGreater(beside_spools, 0)
        entries = self.client.xrange("changes")
        self.assertEqual([fields["prev"] for _, fields in entries[1:]],
                         [entry_id for entry_id, _ in entries[:-1]])
        self.assertEqual(entries[-1][1]["value"], str(written))
        self.assertEqual(feed_info(self.client)["entries-added"], count + written)
        self.assertLessEqual(len(entries), count // 2 + written)
        self.assertGreaterEqual(self.client.xlen("copy"), count // 2)
        self.server.stop()
        self.assertEqual(cli("verify", self.server.directory)[0], 0)


class Rights(FeedCase):
    READS = ("XRANGE changes - +", "XREVRANGE changes + -", "XREAD STREAMS other changes 0 0",
             "XREADGROUP GROUP g c STREAMS changes 0", "XCLAIM changes g c 0 0-1",
             "XAUTOCLAIM changes g c 0 0", "XINFO STREAM changes FULL", "XPENDING changes g",
             "DUMP changes", "COPY changes copy REPLACE", "FEED INFO changes")

    def prepare(self, admin, *servers):
        """Ann makes a feed of two prefixes."""
        admin.text("ACL", "SETUSER", "ann", "on", ">pw", "+@all", "~changes", "~copy", "~other",
                   "%R~card:*", "%R~k*")
        self.await_users(admin, *servers)
        ann = self.log_in(servers[0])
        ann.text("FEED", "CREATE", "changes", "PREFIX", "k", "PREFIX", "card:", "WITHVALUES",
                 "MAXLEN", 100)
        return ann

    def await_users(self, admin, *servers):
        connections = [self.connect(server) for server in servers]
        wait_until(lambda: all(one.call("ACL", "LIST") == admin.call("ACL", "LIST")
                               for one in connections), 30, "all have the same users")

    def take_cards(self, admin, *servers):
        admin.text("ACL", "SETUSER", "ann", "resetkeys", "~changes", "~copy", "~other", "%R~k*")
        self.await_users(admin, *servers)

    def check_reads(self, primary, entrance):
        admin = self.connect(primary)
        ann = self.prepare(admin, entrance)
        admin.text("XGROUP", "CREATE", "changes", "g", 0)
        admin.text("SET", "card:1", "first")
        for command in self.READS:
            self.assertFalse(is_error(ann.call(*command.split())), command)
        self.assertIn("first", str(ann.call("XREADGROUP", "GROUP", "g", "c", "STREAMS", "changes",
                                            ">")))
        queued, waiters = self.log_in(entrance), [self.log_in(entrance), self.log_in(entrance)]
        queued.pipeline([["MULTI"], ["XRANGE", "changes", "-", "+"]])
        waiters[0].send("XREAD", "BLOCK", 0, "STREAMS", "changes", "$")
        waiters[1].send("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "changes", ">")
        wait_until(lambda: client_of(primary.port).info()["blocked_clients"] == 2, 10, "both wait")
        self.take_cards(admin, entrance)
        admin.text("SET", "card:2", "second")
        for waiter in waiters:
            self.assertIn("NOPERM", str(waiter.read()))
        self.assertIn("NOPERM", str(queued.call("EXEC")))
        for command in (*self.READS, "RENAME changes copy", "MOVE changes 1",
                        "MIGRATE 127.0.0.1 1 changes 0 10 COPY"):
            self.assert_error(ann, command.split(), "NOPERM")
            self.assertTrue(is_error(ann.call("EVAL", CALL, 0, *command.split())), command)
        self.assertIn("No permissions", str(ann.call("EVAL", CALL, 0, *self.READS[0].split())))
        self.assertIn("no permissions", admin.text("ACL", "DRYRUN", "ann", "XLEN", "changes"))
        code, output, errors = cli("feed", "tail", "changes", "-p", entrance.port, "--once",
                                   "--user", "ann", SYNTROPY_PASSWORD="pw")
        self.assertEqual((code, output, "NOPERM" in errors), (2, "", True))
        # In another database the name is that of an ordinary key.
        self.assertEqual(ann.pipeline([["SELECT", 1], ["XLEN", "changes"]])[1], (":", b"0"))
        self.assertIn("NOPERM", str(ann.pipeline([["MULTI"], ["SELECT", 0], ["XLEN", "changes"],
                                                  ["DISCARD"]])[2]))
        admin.text("ACL", "SETUSER", "ann", "%R~card*")
        self.await_users(admin, entrance)
        self.assertIn("second", str(self.log_in(entrance).call(*self.READS[0].split())))

    def check_standing_commands(self, primary, entrance):
        admin = self.connect(primary)
        admin.text("ACL", "SETUSER", "ann", "on", ">pw", "+@all", "~*", "&*")
        self.await_users(admin, entrance)
        begun = {"-psubscribe": ["PSUBSCRIBE", "__key*"], "-subscribe": ["SUBSCRIBE", "news"],
                 "-client|tracking": ["CLIENT", "TRACKING", "ON", "BCAST"], "db=0": ["MONITOR"]}
        connections = {rule: self.log_in(entrance) for rule in begun}
        bystander = self.log_in(entrance)
        for rule, command in begun.items():
            self.assertFalse(is_error(connections[rule].call(*command)))
        for rule in begun:
            admin.text("ACL", "SETUSER", "ann", rule)
            connections.pop(rule).expect_close()
            for other in connections.values():
                self.assertFalse(is_error(other.call("PING")))
        self.assertEqual(bystander.text("PING"), "PONG")

    def test_each_read_needs_the_right_to_read_all_prefixes(self):
        server = self.start_server()
        self.check_reads(server, server)

    def test_a_member_is_no_way_around(self):
        members = self.new_set().start()
        self.check_reads(members.primary().server, members.replicas()[0].server)
        self.check_standing_commands(members.primary().server, members.replicas()[0].server)

    def test_what_a_command_has_begun_ends_with_the_right_to_that_command(self):
        server = self.start_server()
        self.check_standing_commands(server, server)
        admin, replica = self.connect(server), self.start_server("--masteruser", "copier",
                                                                 "--masterauth", "pw")
        admin.text("ACL", "SETUSER", "copier", "on", ">pw", "+psync", "+replconf", "+ping")
        follower = client_of(replica.port)
        follower.execute_command("REPLICAOF", "127.0.0.1", server.port)
        wait_until(lambda: follower.info()["master_link_status"] == "up", 30, "the copy")
        admin.text("ACL", "SETUSER", "copier", "-psync")
        wait_until(lambda: follower.info()["master_link_status"] == "down", 30, "the stream ends")

    def test_the_proxy_is_no_way_around(self):
        cluster = Cluster(self, 2, options=("--cluster-routing", "proxy"))
        servers = [node.server for node in cluster.nodes]
        self.assertEqual(cli("cluster", "create", *(f"127.0.0.1:{one.port}" for one in servers),
                             "--yes")[0], 0)
        admin = self.connect(servers[0])
        ann = self.prepare(admin, *servers)
        queue = "card:{a}"  # its slot is the second node's
        admin.text("ACL", "SETUSER", "ann", "~card:*", "~{a}*")
        self.await_users(admin, *servers)
        ann.send("BLPOP", queue, 0)
        wait_until(lambda: client_of(servers[1].port).info()["blocked_clients"] == 1, 10,
                   "it waits")
        self.take_cards(admin, *servers)
        admin.integer("RPUSH", queue, "secret")
        self.assertIn("NOPERM", str(ann.read()))
        self.assertEqual(admin.integer("LLEN", queue), 1)
        admin.text("ACL", "SETUSER", "ann", "~{a}*")
        for keys in ([0], [1, "{a}1"], [1, "changes"]):
            reply = ann.call("EVAL", CALL, *keys, "XRANGE", "changes", "-", "+")
            self.assertTrue(is_error(reply), reply)
        self.assertTrue(is_error(ann.call("XRANGE", "changes", "-", "+")))


class TheEndOfTheTail(FeedCase):
    def setUp(self):
        super().setUp()
        self.server = self.start_server()
        self.client = client_of(self.server.port)
        self.ask = self.client.execute_command

    def events(self, *words):
        return [line.get("key", line["event"]) for line in tail_once(self.server.port, *words)]

    def test_once_waits_for_the_end_of_a_snapshot(self):
        fill(self.client, 3000)
        self.ask(*CREATE[:-1], 1000)
        lines = tail_once(self.server.port)
        self.assertEqual((len(copy_of(lines)), lines[-1]["event"]), (3000, "snapshot-end"))
        client_of(self.server.port, db=1).set("k", "swapped")
        self.client.swapdb(0, 1)
        self.assertEqual(self.events(), ["flush", "k", "snapshot-end"])

    def test_once_waits_for_the_entries_of_a_long_write(self):
        fields = {str(number): "v" for number in range(20_000)}
        self.client.hset("other", mapping=fields)
        self.ask(*CREATE[:6], "MAXLEN", 1000)
        self.client.rename("other", "kh")
        self.assertTrue(copy_of(tail_once(self.server.port)) == {"kh": fields})

    def hold_up_snapshot(self):
        fill(self.client, 100)
        self.ask(*CREATE[:-1], 10)
        self.client.xgroup_create("changes", "idle", 0)

    @heavy
    def test_once_fails_if_another_group_holds_up_the_snapshot(self):
        self.hold_up_snapshot()
        code, _, errors = cli("feed", "tail", "changes", "-p", self.server.port, "--once")
        self.assertEqual(code, 2)
        self.assertRegex(errors, 'is not complete.*groups: "idle"')

    def test_once_fails_if_it_is_stopped(self):
        self.hold_up_snapshot()
        with subprocess.Popen([CLI, "feed", "tail", "changes", "-p", str(self.server.port),
                               "--once"], stdout=subprocess.PIPE) as tail:
            tail.stdout.readline()
            tail.terminate()
            self.assertEqual(tail.wait(), 2)

    def test_removed_last_entries_are_a_gap_at_once(self):
        self.ask(*CREATE[:6], "MAXLEN", 100)
        fill(self.client, 3)
        self.client.xtrim("changes", 0, approximate=False)
        self.assertEqual(self.events(), ["gap"])
        self.assertEqual(self.events(), [])
        self.client.set("k1", 1)
        self.client.set("k2", 1)
        self.client.xdel("changes", feed_info(self.client)["last-id"])
        self.assertEqual(self.events(), ["k1", "gap"])
        self.client.set("k3", 1)
        self.assertEqual(self.events(), ["k3"])

    def test_a_running_tail_outlives_its_group_and_tells_of_a_new_feed(self):
        self.ask(*CREATE[:6], "MAXLEN", 100)
        self.client.set("k0", 1)
        tail = Tail(self, "-p", self.server.port, "--from-end")

        def await_events(*events):
            wait_until(lambda: len(tail.lines) >= len(events), 30, f"{events} have come")
            self.assertEqual(tuple(line.get("key", line["event"]) for line in tail.lines), events)
        wait_until(lambda: self.client.xinfo_groups("changes"), 30, "the tail has begun")
        self.client.pipeline().set("k1", 1).xgroup_destroy("changes", "tail").execute()
        await_events("k1")
        self.client.set("k2", 1)
        await_events("k1", "k2")
        tail.process.send_signal(signal.SIGSTOP)
        self.ask("FEED", "DROP", "changes")
        self.client.set("kmissed", 1)
        self.ask(*CREATE[:6], "MAXLEN", 100)
        self.client.set("k3", 1)
        tail.process.send_signal(signal.SIGCONT)
        await_events("k1", "k2", "gap", "k3")

    def test_long_values_are_read_from_their_keys(self):
        self.ask(*CREATE[:6], "MAXLEN", 100)
        text = "x" * 70_000
        self.client.set("ks", text)
        self.client.hset("kh", mapping={"long": text, "gone": text})
        self.client.hdel("kh", "gone")
        self.client.xadd("kx", {"a": text}, id="1-1")
        self.ask("JSON.SET", "kj", "$", f'"{text}"')
        self.client.set("kchanged", text)
        self.client.pipeline().delete("kchanged").sadd("kchanged", "m").execute()
        lines = tail_once(self.server.port, "--long-values")
        self.assertTrue(copy_of(lines) == {"ks": text, "kh": {"long": text}, "kj": f'"{text}"',
                                           "kx": {"1-1": ["a", text]}, "kchanged": {"m": ""}})


class TheExample(FeedCase):
    def setUp(self):
        super().setUp()
        self.server = self.start_server()
        self.client = redis.Redis(port=self.server.port)
        self.ask = self.client.execute_command
        self.database = self.folder() + "/users.db"

    def create(self, length=100):
        self.ask("FEED", "CREATE", "users", "PREFIX", "user:", "WITHVALUES", "SNAPSHOT",
                 "MAXLEN", length)

    def run_example(self, server=None):
        return subprocess.run([sys.executable, EXAMPLE, self.database, "users", "--once", "-p",
                               str((server or self.server).port)], check=False, text=True,
                              stderr=subprocess.PIPE, env={**os.environ, "PATH": TOOLS})

    def check_table(self):
        def as_stored(data):
            try:
                return data.decode()
            except UnicodeDecodeError:
                return data
        done = self.run_example()
        self.assertEqual(done.returncode, 0, done.stderr)
        expected = {tuple(map(as_stored, (key, field, value)))
                    for key in self.client.keys() if self.client.type(key) == b"hash"
                    for field, value in self.client.hgetall(key).items()}
        database = sqlite3.connect(self.database)
        self.addCleanup(database.close)
        self.assertEqual(set(database.execute("SELECT * FROM users")) ^ expected, set())

    def test_it_keeps_a_table_equal_to_a_prefix(self):
        for number in range(300):
            self.client.hset(f"user:{number}", mapping={"name": number, "city": "x"})
        self.create()
        for change in ("HDEL user:1 city", "DEL user:2", "RENAME user:3 user:4", "SET user:6 text",
                       "SADD user:set a", "XADD user:stream * a b", "FLUSHALL",
                       "HSET user:5 name Ann"):
            self.ask(*change.split())
            self.check_table()
        os.remove(self.database)
        self.assertIn("has missed changes", self.run_example().stderr)

    def test_binary_and_long_texts_arrive_and_go(self):
        self.client.hset("user:old", mapping={"photo": b"\xff" * 70_000, "name": "Jörg"})
        self.create()
        for change in (("HSET", "user:1", "name", "Ann", "photo", b"\xff\x00", b"\xfe", "f"),
                       ("HSET", "user:1", "name", "Anna", "story", "ä" * 70_000),
                       ("HDEL", "user:1", b"\xfe", "name"), ("DEL", "user:1"),
                       ("HSET", b"user:\xff", "a", "\0"), ("HSET", "user:\0x", "a", "1"),
                       ("FLUSHDB",)):
            self.ask(*change)
            self.check_table()

    def test_it_fails_on_a_feed_that_was_made_anew_or_restored(self):
        self.create()
        self.client.hset("user:1", "name", "Ann")
        backups = self.folder() + "/backups"
        self.assertEqual(cli("backup", "create", backups, "-p", self.server.port)[0], 0)
        self.client.hset("user:2", "name", "Bob")
        self.check_table()
        restored = self.start_server()
        self.assertEqual(cli("restore", backups, "-p", restored.port)[0], 0)
        self.ask("FEED", "DROP", "users")
        self.client.delete("user:2")
        self.create()
        for server in (restored, self.server, self.server):
            done = self.run_example(server)
            self.assertEqual((done.returncode, "was replaced" in done.stderr), (1, True))
        os.remove(self.database)
        self.check_table()


class OnSeveralNodes(FeedCase):
    def test_a_set_has_each_change_once_across_failovers(self):
        members = self.new_set().start()
        client_of(members.replicas()[0].port).execute_command(*CREATE)
        tail = Tail(self, "-p", members.replicas()[0].port)
        writer = Writer(self, [node.port for node in members.nodes])
        for is_killed in (True, False):
            writer.await_progress()
            members.kill_primary_and_return(is_killed)
        writer.await_progress()
        self.check_tail(tail, writer, client_of(members.replicas()[0].port))

    def test_a_field_that_expires_during_a_failover_is_reported(self):
        members = self.new_set().start()
        client = client_of(members.replicas()[0].port)
        client.execute_command(*CREATE[:6], "MAXLEN", 1000)
        for key, count in (("ksmall", 2), ("klarge", 2000)):
            client.hset(key, mapping=dict.fromkeys(range(count), "v"))
        for key in ("ksmall", "klarge"):
            client.execute_command("HPEXPIRE", key, 500, "FIELDS", 1, 0)
        members.kill_primary_and_return()
        wait_until(lambda: {entry["key"] for entry in fed_entries(client) if "-0" in entry}
                   == {"ksmall", "klarge"}, 30, "both expiries are reported")
        # A replica drains the fields once they are reported, and then counts the hash no more.
        client.execute_command("HPEXPIRE", "klarge", 1, "FIELDS", 1999, *range(1, 2000))
        replica = members.replicas()[0]
        replica.text("READONLY")
        wait_until(lambda: replica.call("DBSIZE") == (":", b"1"), 30, "the replica has drained")

    def test_a_long_trim_of_a_feed_is_whole_after_a_failover(self):
        members = self.new_set().start()
        client = client_of(members.replicas()[0].port)
        client.execute_command(*CREATE[:6], "MAXLEN", 100_000)
        fill(client, 20_000)
        self.assertEqual(client.xtrim("changes", 10_000, approximate=False), 10_000)
        client.set("k", "during")
        members.kill_primary_and_return()
        client.set("k", "after")
        info = feed_info(client)
        self.assertEqual((info["length"], info["entries-added"]), (10_002, 20_002))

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
    def test_a_copy_equals_a_cluster_after_20_failovers_and_slot_moves(self):
        cluster = Cluster(self, 9).create(3)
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
