#!/usr/bin/env python3
"""Clients that know no cluster, through the proxy port of any node of six."""

import random
import select
import socket
import threading

import redis

from harness.case import E2ETest, main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.daily_work import DailyWork
from harness.quick import heavy
from harness.resp import Connection, encode
from harness.server import free_port

KEYS = 2000


class SixNodes(E2ETest):
    def setUp(self):
        self.cluster = Cluster(self, 0)
        self.proxy_ports = []
        for _ in range(6):
            self.add_node()
        self.cluster.create(3)

    def add_node(self):
        proxy_port, bus_port = free_port(), free_port()
        server = self.start_server("--cluster-enabled", "yes", "--cluster-port", bus_port,
                                   "--cluster-node-timeout", 1000, "--proxy-port", proxy_port,
                                   "--proxy-split-requests", "yes")
        node = self.cluster.adopt(server, bus_port)
        self.addCleanup(node.disconnect)
        self.proxy_ports.append(proxy_port)

    def proxy_client(self, index=0, **options):
        client = redis.Redis(host="127.0.0.1", port=self.proxy_ports[index], socket_timeout=20,
                             **options)
        self.addCleanup(client.close)
        return client


class Defaults(E2ETest):
    def test_an_mset_of_several_slots_is_refused_and_writes_nothing(self):
        cluster = Cluster(self, 2, options=("--cluster-routing", "proxy"))
        cluster.create(2)
        client = self.connect(cluster[0].server)
        self.assertRegex(client.call("MSET", "a", "x", "b", "x")[1], b"^CROSSSLOT ")
        self.assertEqual(client.integer("DBSIZE"), 0)
        self.assertEqual(client.text("MSET", "{a}1", "x", "{a}2", "x"), "OK")
        client.text("CONFIG", "SET", "proxy-split-requests", "yes")
        self.assertEqual(client.text("MSET", "a", "x", "b", "x"), "OK")


class Proxy(SixNodes):
    def test_a_client_hears_of_changes_on_all_shards(self):
        keys = [b"a", b"b", b"c"]  # one on each shard
        writer = self.proxy_client(1)
        with Connection(self.proxy_ports[0]) as cache:
            cache.call("HELLO", 3)
            self.assertEqual(cache.text("CLIENT", "TRACKING", "ON"), "OK")
            cache.call("MGET", *keys)
            writer.set("unread", 1)
            for key in keys:
                writer.set(key, 1)
                self.assertEqual(cache.read(), (">", [("$", b"invalidate"), ("*", [("$", key)])]))
            # Changes may be missed while the connection to a primary is away.
            self.cluster[2].server.kill()
            self.assertEqual(cache.read(), (">", [("$", b"invalidate"), ("_", None)]))

    def test_clusterscan_walks_all_shards(self):
        keys = {f"k{number}".encode() for number in range(300)}
        self.proxy_client().mset(dict.fromkeys(keys, 1))
        found, cursor, port = [], b"0", self.cluster[0].port
        while True:
            with Connection(port) as node:
                kind, reply = node.call("CLUSTERSCAN", cursor, "COUNT", 40)
            if kind == "-":
                port = int(reply.rsplit(b":", 1)[1])
                continue
            cursor = reply[0][1]
            found += [key for _, key in reply[1][1]]
            if cursor == b"0":
                break
        self.assertCountEqual(found, keys)

    def test_any_node_serves_all_keys(self):
        writer, reader = self.proxy_client(0), self.proxy_client(4)
        for number in range(300):
            self.assertTrue(writer.set(f"k:{number}", number))
        for number in range(300):
            self.assertEqual(reader.get(f"k:{number}"), b"%d" % number)
        self.assertEqual(reader.incrby("counter", 5), 5)
        self.assertIsNone(writer.get("none"))
        with self.assertRaisesRegex(redis.ResponseError, "not an integer"):
            writer.incr("text:" + str(writer.set("text:True", "x")))
        # The other port is as ever.
        with Connection(self.cluster[0].port) as direct:
            replies = {direct.call("GET", f"k:{number}")[0] for number in range(300)}
        self.assertEqual(replies, {"$", "-"})

    def test_pipelines_keep_their_order(self):
        for protocol in (2, 3):
            with Connection(self.proxy_ports[1]) as client:
                client.call("HELLO", protocol)
                commands = []
                for number in range(1000):
                    commands.append(("SET", f"p:{number}", f"{protocol}:{number}"))
                    commands.append(("GET", f"p:{number}"))
                    if number % 7 == 0:
                        commands.append(("PING", str(number)))
                replies = iter(client.pipeline(commands))
                for number in range(1000):
                    self.assertEqual(next(replies), ("+", b"OK"))
                    self.assertEqual(next(replies), ("$", f"{protocol}:{number}".encode()))
                    if number % 7 == 0:
                        self.assertEqual(next(replies), ("$", str(number).encode()))

    def test_pipelines_of_all_sorts_are_as_one_after_the_other(self):
        chance = random.Random(1)
        kinds = (lambda key, n: ("SET", key, n), lambda key, n: ("GET", key),
                 lambda key, n: ("APPEND", key, n), lambda key, n: ("INCRBY", "i" + key, n),
                 lambda key, n: ("MSET", key, n, key + "x", n), lambda key, n: ("MGET", key, key + "x"),
                 lambda key, n: ("DEL", key, key + "x"), lambda key, n: ("PING",),
                 lambda key, n: ("COPY", "none", key), lambda key, n: ("NOSUCH",),
                 lambda key, n: ("WATCH", key), lambda key, n: ("UNWATCH",))
        rare = (("FLUSHALL",), ("DBSIZE",))
        alone = self.start_server()
        for policy in ("everysec", "always"):
            for node in self.cluster.nodes:
                node.call("CONFIG", "SET", "appendfsync", policy)
            with Connection(self.proxy_ports[0]) as proxy, Connection(alone.port) as direct:
                for _ in range(30):
                    commands = []
                    for _ in range(100):
                        commands.append(chance.choice(kinds)(f"k{chance.randrange(30)}",
                                                             str(chance.randrange(100))))
                        if chance.random() < 0.02:
                            commands.append(chance.choice(rare))
                    forwarded, executed = proxy.pipeline(commands), direct.pipeline(commands)
                    for command, there, here in zip(commands, forwarded, executed):
                        if command[0] == "COPY":  # of two slots
                            self.assertEqual(there[0], "-")
                            continue
                        self.assertEqual(there, here, command)

    def test_many_keys_at_once(self):
        client = self.proxy_client()
        values = {f"m:{number}": str(number) for number in range(200)}
        self.assertTrue(client.mset(values))
        self.assertEqual(client.mget([*values, "none"]),
                         [value.encode() for value in values.values()] + [None])
        self.assertEqual(client.exists(*values), 200)
        self.assertEqual(client.touch(*values), 200)
        self.assertEqual(client.dbsize(), 200)
        self.assertEqual(len(client.keys("m:*")), 200)
        self.assertEqual(client.delete("m:0", "m:1", "none"), 2)
        self.assertEqual(client.unlink("m:2", "m:3"), 2)
        self.assertEqual(client.dbsize(), 196)
        with self.assertRaisesRegex(redis.ResponseError, "CROSSSLOT|same slot"):
            client.rename("m:5", "m:6")
        self.assertTrue(client.flushall())
        self.assertEqual(client.dbsize(), 0)

    def test_a_scan_walks_the_whole_cluster(self):
        client = self.proxy_client(2)
        pipe = client.pipeline(transaction=False)
        for number in range(KEYS):
            pipe.set(f"scan:{number}", number)
        pipe.execute()
        found = list(client.scan_iter(count=100))
        self.assertEqual(len(found), KEYS)
        self.assertEqual(len(set(found)), KEYS)
        self.assertEqual(len(list(client.scan_iter(match="scan:1*"))),
                         sum(str(number).startswith("1") for number in range(KEYS)))

    def test_transactions_of_one_slot(self):
        client = self.proxy_client()
        for tag in ("a", "b", "c", "d"):
            pipe = client.pipeline(transaction=True)
            pipe.set(f"{{{tag}}}x", 1).incr(f"{{{tag}}}x").get(f"{{{tag}}}x")
            self.assertEqual(pipe.execute(), [True, 2, b"2"])
        with self.assertRaisesRegex(redis.ResponseError, "CROSSSLOT|same slot"):
            client.pipeline(transaction=True).set("a", 1).set("b", 1).execute()

    def test_watching_through_any_node(self):
        other = self.proxy_client()
        for index in range(6):
            with self.proxy_client(index).pipeline() as pipe:
                pipe.watch("w", "{w}2")
                pipe.multi()
                pipe.set("w", index)
                self.assertEqual(pipe.execute(), [True])
                pipe.watch("w", "{w}2")
                other.set("{w}2", index)
                pipe.multi()
                pipe.set("w", "lost")
                self.assertRaises(redis.WatchError, pipe.execute)
                pipe.watch("elsewhere")
                pipe.multi()
                pipe.set("w", "lost")
                elsewhere = self.cluster.owner_of_slot(
                    int(self.cluster[0].text("CLUSTER", "KEYSLOT", "elsewhere")))
                if elsewhere is not self.cluster.nodes[index]:
                    self.assertRaisesRegex(redis.ResponseError, "same slot", pipe.execute)
            self.assertEqual(other.get("w"), b"%d" % index)

    def test_errors_and_options_of_the_connection(self):
        with Connection(self.proxy_ports[0]) as client:
            self.assertEqual(client.call("CLIENT", "ROUTING"), ("$", b"proxy"))
            self.assertEqual(client.call("CLIENT", "WRITE-ACKS", "ALL"), ("+", b"OK"))
            for number in range(20):
                self.assertEqual(client.call("SET", f"w:{number}", 1), ("+", b"OK"))
            client.send("CLIENT", "REPLY", "SKIP")
            client.send("SET", "a", "silent")
            client.send("SET", "b", "silent")
            client.send("PING")
            self.assertEqual(client.read(), ("+", b"OK"))
            self.assertEqual(client.read(), ("+", b"PONG"))
            self.assertEqual(client.call("MGET", "a", "b"),
                             ("*", [("$", b"silent"), ("$", b"silent")]))
            self.assert_error(client, ["GET"], "ERR wrong number of arguments")
            self.assert_error(client, ["NOTHING", "a"], "ERR unknown command")
            self.assertEqual(client.call("CLIENT", "ROUTING", "REDIRECT"), ("+", b"OK"))
            kinds = {client.call("GET", f"w:{number}")[0] for number in range(20)}
            self.assertEqual(kinds, {"$", "-"})

    def test_a_slot_on_its_way_is_waited_for(self):
        slot = int(self.cluster[0].text("CLUSTER", "KEYSLOT", "{t}"))
        owner = self.cluster.owner_of_slot(slot)
        other = next(node for node in self.cluster.nodes[:3] if node is not owner)
        client = self.proxy_client(self.cluster.nodes.index(owner))
        count = 0
        for source, target in ((owner, other), (other, owner)):
            source.text("CLUSTER", "SETSLOT", slot, "MIGRATING", target.id())
            with source.connect() as waiting:
                waiting.send("CLUSTER", "GETKEYSINSLOT", slot, 10)
                while not select.select([waiting.socket], [], [], 0)[0]:
                    count += 1
                    self.assertEqual(client.incr("{t}a"), count)
            self.assertIs(self.cluster.owner_of_slot(slot), target)
        self.assertEqual(client.incr("{t}a"), count + 1)

    def test_a_failover_is_waited_for(self):
        client = self.proxy_client(5)
        errors, written, ending = [], [0], threading.Event()

        def write():
            draw = random.Random(1)
            while not ending.is_set():
                key = f"f:{draw.randrange(1000)}"
                try:
                    client.set(key, written[0])
                    written[0] += 1
                except redis.exceptions.RedisError as error:
                    errors.append(str(error))
        thread = threading.Thread(target=write)
        thread.start()
        wait_until(lambda: written[0] > 100, SETTLE_TIMEOUT_S, "it writes")
        self.cluster[1].kill()
        wait_until(self.cluster[4].is_primary, SETTLE_TIMEOUT_S, "the replica takes over")
        before = written[0]
        wait_until(lambda: written[0] > before + 100, SETTLE_TIMEOUT_S, "writes go on")
        ending.set()
        thread.join()
        # What was sent to the primary while it died, nobody knows of; all else was waited for.
        self.assertLessEqual(len(errors), 3, errors)
        for error in errors:
            self.assertIn("may or may not", error)


class ChangingPasswords(E2ETest):
    """Each node has another password for clients, as while it is changed node by node."""

    def test_nodes_let_each_other_in_by_their_secret(self):
        cluster = Cluster(self, 3, options=("--cluster-routing", "proxy",
                                            "--cluster-secret", "of the nodes")).create(3)
        for number, node in enumerate(cluster.nodes):
            node.text("CONFIG", "SET", "requirepass", f"password {number}")
        for number, node in enumerate(cluster.nodes):
            with Connection(node.port) as client:
                client.text("AUTH", f"password {number}")
                for key in range(20):
                    client.text("SET", f"k:{key}", number)
                    self.assertEqual(client.text("GET", f"k:{key}"), str(number))
        with Connection(cluster[0].port) as stranger:
            for command in (["GET", "k:1"], ["CLIENT", "NODE-LOGIN", "password 0"], ["GET", "k:1"]):
                self.assertEqual(stranger.call(*command)[0], "-", command)


class SharedLinks(E2ETest):
    """The key "b" is the first node's, and "a" the second's."""

    def start(self, *options):
        self.cluster = Cluster(self, 2, options=options).create(2)
        return self.proxied()

    def proxied(self):
        client = self.connect(self.cluster[0].server)
        client.text("CLIENT", "ROUTING", "PROXY")
        return client

    def test_a_transaction_cannot_change_a_shared_connection(self):
        client, other = self.start(), self.proxied()
        other.text("SET", "a", "other's")
        for command in ("CLIENT REPLY SKIP", "CLIENT REPLY OFF", "SUBSCRIBE c", "PSUBSCRIBE *",
                        "SSUBSCRIBE a", "UNSUBSCRIBE c d", "CLIENT TRACKING ON", "HELLO 3"):
            replies = client.pipeline([["MULTI"], ["INCR", "{a}n"], command.split(), ["EXEC"]])
            self.assertIn(b"can't be part of a transaction", replies[-1][1], command)
            self.assertEqual(other.text("GET", "a"), "other's")
        replies = client.pipeline([["MULTI"], ["INCR", "{a}n"], ["PUBLISH", "c", "m"], ["EXEC"]])
        self.assertEqual(replies[-1], ("*", [(":", b"1"), (":", b"0")]))

    def test_a_scripts_error_is_only_text(self):
        client = self.start()
        trap = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        trap.setblocking(False)
        address = f"127.0.0.1:{trap.getsockname()[1]}"
        body = "redis.call('INCR', KEYS[1]) return {err=ARGV[1]}"
        client.text("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('fail', "
                    f"function(KEYS, ARGV) {body} end)")
        texts = [f"MOVED 1 {address}", f"ASK 1 {address}", "TRYAGAIN now", "CLUSTERDOWN now",
                 f"MOVED 1 127.0.0.1:{self.cluster[1].port}", "ERR " + "x" * 200_000]
        for text in texts:
            for call in (["EVAL", body], ["FCALL", "fail"]):
                self.assertTrue(client.call(*call, 1, "a", text) == ("-", text.encode()), text[:40])
        self.assertEqual(client.integer("GET", "a"), 2 * len(texts))
        self.assertRaises(BlockingIOError, trap.accept)

    def use_all_shards(self, client):
        client.pipeline([("SET", "a", 1), ("SET", "b", 2)])
        self.assertEqual(client.pipeline([("GET", "a"), ("GET", "b")]), [("$", b"1"), ("$", b"2")])
        self.assertEqual(len(client.call("KEYS", "*")[1]), 2)
        client.text("FLUSHALL")
        self.assertEqual(client.integer("DBSIZE"), 0)

    def turn_default_user_off(self):
        self.cluster[0].text("ACL", "SETUSER", "admin", *"on >pw ~* &* +@all".split())
        self.cluster[0].text("ACL", "SETUSER", "default", "off")
        for node in self.cluster.nodes:
            def is_off():
                with Connection(node.port) as fresh:
                    return fresh.call("PING")[0] == "-"
            wait_until(is_off, SETTLE_TIMEOUT_S, "the default user is off")

    def test_without_the_default_user(self):
        client = self.start("--cluster-secret", "of the nodes")
        self.turn_default_user_off()
        client.text("AUTH", "admin", "pw")
        self.use_all_shards(client)

    def test_a_cluster_of_one_node(self):
        self.cluster = Cluster(self, 1).create(1)
        client = self.proxied()
        self.turn_default_user_off()
        client.text("AUTH", "admin", "pw")
        self.use_all_shards(client)

    def test_flushall_empties_nothing_if_a_node_refuses_the_login(self):
        client = self.start()
        client.text("SET", "b", "kept")
        self.cluster[1].text("CONFIG", "SET", "requirepass", "another")
        self.assertIn(b"cluster-secret", client.call("FLUSHALL")[1])
        self.assertEqual(client.text("GET", "b"), "kept")

    def test_unread_replies_stop_the_forwarding(self):
        client, other, value = self.start(), self.proxied(), b"v" * 1_000_000
        client.text("SET", "a", value)
        client.send_raw(encode("GET", "a") * 100 + encode("EXISTS", "k" * 20_000_000))
        for _ in range(100):
            other.text("STRLEN", "a")
        calls = self.cluster[1].fields("INFO", "commandstats")["cmdstat_get"]
        self.assertLess(int(calls.split(",")[0].removeprefix("calls=")), 60)
        self.assertTrue([client.read() for _ in range(101)] == [("$", value)] * 100 + [(":", b"0")])


class PythonRedisThroughAProxy(SixNodes):
    """All that python3-redis does with a node alone, it does through a port of a primary."""

    def setUp(self):
        super().setUp()
        self.server = self.cluster[0].server
        self.client = self.new_client()

    def new_client(self, **options):
        return self.proxy_client(0, **options)

    def own_key(self, name):
        """A key with that name in it that the node itself holds."""
        here = self.cluster[0]
        if here.call("ROLE")[1][0][1] != b"master":  # since it was restarted
            wait_until(lambda: here.call("CLUSTER", "FAILOVER") == ("+", b"OK"), 20,
                       "the node may take its place again")
            wait_until(lambda: here.call("ROLE")[1][0][1] == b"master", 20, "it has taken it")
        for number in range(1000):
            slot = int(here.text("CLUSTER", "KEYSLOT", f"{name}:{number}"))
            if self.cluster.owner_of_slot(slot) is here:
                return f"{name}:{number}"
        raise AssertionError("it holds no key")

    @heavy
    def test_daily_work(self):
        for name in sorted(vars(DailyWork)):
            if not name.startswith("test_"):
                continue
            with self.subTest(name):
                self.client.flushall()
                vars(DailyWork)[name](self)


if __name__ == "__main__":
    main()
