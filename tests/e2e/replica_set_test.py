#!/usr/bin/env python3
"""Clients see a replica set as one Redis server, at any member and across failovers."""

import os
import signal
import tempfile
import urllib.error
import urllib.request

from redis.sentinel import Sentinel

from anomalies.client import plain
from differential.steps import Runner
from differential_test import NO_REFERENCE, reference_server, run_seed
from harness.case import E2ETest, main, wait_until
from harness.cli import cli, fill
from harness.quick import heavy
from harness.replica_set import SET_NAME, wait_formed
from harness.server import SANITIZER, free_port

OK = ("+", b"OK")
# Who sends what. A number instead of a command reads so many pushes; "&" doesn't wait for a reply.
DIALOGUE = (
    (0, "& BLMOVE a b LEFT RIGHT 0"), (1, "RPUSH a x y"), (0, 1), (0, "BLPOP none 0.01"),
    (1, "XGROUP CREATE s g 0 MKSTREAM"), (0, "& XREADGROUP GROUP g c BLOCK 0 STREAMS s >"),
    (1, "XADD s 1-1 f v"), (0, 1),
    (0, "WATCH k"), (1, "SET k 1"), (0, "MULTI"), (0, "INCR k"), (0, "EXEC"),
    (0, "MULTI"), (0, "MOVE k 3"), (0, "SELECT 3"), (0, "MSET m 1 n 2"), (0, "EXEC"),
    (1, "SWAPDB 0 3"), (1, "MGET k m n"), (0, "SELECT 0"),
    (0, "SUBSCRIBE c"), (0, "PSUBSCRIBE __key*"), (1, "PUBLISH c m"), (0, 1), (0, "INFO"),
    (0, "PING"), (1, "PUBSUB NUMSUB c"), (1, "CONFIG SET notify-keyspace-events K$"),
    (1, "SET k 2"), (0, 1), (0, "RESET"),
    (0, "& HELLO 3"), (0, None), (0, "CLIENT TRACKING ON"), (0, "GET k"), (1, "SET k 3"), (0, 1),
    (0, "CLIENT SETNAME me"), (0, "CLIENT GETNAME"),
    (1, "ACL SETUSER ann on >pw ~a* +get"), (0, "AUTH ann pw"), (0, "GET ab"), (0, "GET k"),
    (1, "CLIENT KILL USER ann"),
)


def converse(connections):
    replies = []
    for who, what in DIALOGUE:
        connection = connections[who]
        if what is None:
            connection.read()
        elif isinstance(what, int):
            replies += [connection.read() for _ in range(what)]
        elif what.startswith("&"):
            connection.send(*what.split()[1:])
        else:
            replies.append((what, connection.call(*what.split())))
    return replies


class Formed(E2ETest):
    def setUp(self):
        self.members = self.new_set().start()
        self.primary = self.members.primary()
        self.replica, self.other = self.members.replicas()
        self.client = self.connect(self.replica.server)

    def test_a_member_answers_as_redis_does(self):
        if reference_server() is None:
            self.skipTest(NO_REFERENCE)
        redis = self.start_server(binary=reference_server())
        self.assertEqual(converse([self.client, self.connect(self.other.server)]),
                         converse([self.connect(redis), self.connect(redis)]))
        runner = Runner(redis, self.replica.server)
        self.addCleanup(runner.close)
        self.assertTrue(run_seed(runner, 1, 2500))
        info = self.replica.fields("INFO")
        self.assertEqual([info[name] for name in ("cluster_enabled", "redis_mode", "role")],
                         ["0", "standalone", "slave"])
        large = os.urandom((2 if SANITIZER else 20) << 20)
        self.assertEqual(self.replica.call("SET", "large", large), OK)
        self.assertTrue(self.replica.call("GET", "large")[1] == large)

    def test_an_idle_client_outlives_the_primary_and_a_bound_one_is_closed(self):
        self.client.pipeline([("SELECT", 2), ("SET", "k", 1), ("SWAPDB", 2, 5), ("SELECT", 5)])
        bound = [self.connect(self.replica.server) for _ in range(2)]
        bound[0].call("CLIENT", "TRACKING", "ON")
        bound[1].call("PSUBSCRIBE", "__keyspace*")
        sentinel = Sentinel([("127.0.0.1", node.port) for node in self.members.nodes])
        self.assertEqual(sentinel.discover_master(SET_NAME)[1], self.primary.port)
        self.primary.kill()
        self.assertEqual([connection.expect_close() for connection in bound], [[], []])
        self.assertEqual(self.client.integer("INCR", "k"), 2)
        self.members.start()
        self.assertEqual(sentinel.discover_master(SET_NAME)[1], self.members.primary().port)

    def test_a_request_with_an_unknown_outcome_is_not_repeated(self):
        reader = self.connect(self.other.server)
        reader.text("READONLY")
        self.client.text("SET", "k", 1)
        wait_until(lambda: reader.text("GET", "k") == "1", 30, "the copy has it")
        self.primary.server.suspend()
        self.client.send_raw(b"INCR k\r\nPUBLISH c m\r\n")
        self.assertEqual(reader.text("GET", "k"), "1")
        self.assertEqual(self.client.expect_close(), [])
        self.assertEqual(self.replica.text("INCRBY", "k", 10), "11")
        os.kill(self.primary.server.pid(), signal.SIGCONT)
        self.members.start()
        self.assertEqual(self.primary.text("GET", "k"), "11")

    def test_a_hand_over_fails_no_request(self):
        clients = [self.connect(node.server) for node in self.members.nodes]
        self.primary.text("FAILOVER", "TO", "127.0.0.1", self.other.port)
        count = 0
        while count < 300 or not self.other.is_primary():
            count += 1
            self.assertEqual(clients[count % 3].integer("INCR", "k"), count)
        self.members.start()
        self.other.server.process.terminate()
        while self.other.server.process.poll() is None:
            count += 1
            self.assertEqual(self.client.integer("INCR", "k"), count)
        self.assertEqual(self.other.server.wait_exit(), 0)
        self.assertTrue(self.primary.is_primary() or self.replica.is_primary())

    def test_redirects_and_tools(self):
        self.client.text("SELECT", 4)
        fill(self.client, 1000)
        self.client.text("CLIENT", "CAPA", "redirect")
        self.assert_error(self.client, ["GET", "k"], f"REDIRECT 127.0.0.1:{self.primary.port}")
        folder = self.enterContext(tempfile.TemporaryDirectory())
        here = ("-p", self.replica.port)
        self.primary.text("WAIT", 2, 0)
        self.run_cli("status", *here)
        self.run_cli("compare", f"localhost:{self.replica.port}", f"localhost:{self.primary.port}")
        self.run_cli("backup", "create", folder, *here)
        self.replica.text("FLUSHALL")
        self.run_cli("restore", folder, *here)
        self.other.text("SELECT", 4)
        self.assertEqual(self.other.keys(), 1000)

    def run_cli(self, *args):
        code, text, error = cli(*args)
        self.assertEqual(code, 0, f"{args}: {text}{error}")

    def test_it_follows_redis_and_is_followed(self):
        if reference_server() is None:
            self.skipTest(NO_REFERENCE)
        source, follower = (self.start_server("--repl-diskless-sync-delay", 0,
                                              binary=reference_server()) for _ in range(2))
        self.connect(source).pipeline([("SELECT", 1), ("SET", "k", 1)])
        self.primary.text("REPLICAOF", "127.0.0.1", source.port)
        self.client.text("SELECT", 1)
        wait_until(lambda: self.client.call("GET", "k")[1] == b"1", 30, "the set has the key")
        self.primary.text("REPLICAOF", "NO", "ONE")
        reader = self.connect(follower)
        reader.pipeline([("SELECT", 1), ("REPLICAOF", "127.0.0.1", self.primary.port)])
        for count in (b"2", b"3"):
            self.client.text("INCR", "k")
            wait_until(lambda c=count: reader.call("GET", "k")[1] == c, 30, "Redis has the key")


def probe(port, path):
    try:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{port}{path}") as response:
            return response.status
    except urllib.error.HTTPError as error:
        return error.code


class Changing(E2ETest):
    def test_a_witness_votes_and_passes_clients_on(self):
        members = self.new_set()
        witness, port = members.nodes[2], free_port()
        witness.server.args += ["--replica-set-witness", "yes", "--probe-port", str(port)]
        witness.start()
        self.assertEqual([probe(port, "/livez"), probe(port, "/readyz")], [200, 503])
        members.start()
        self.assertEqual(witness.text("INCR", "k"), "1")
        wait_until(lambda: probe(port, "/readyz") == 200, 30, "it is ready")
        members.primary().kill()
        self.assertIsNot(members.primary(), witness)
        self.assertEqual(witness.text("INCR", "k"), "2")
        self.assertNotIn("db0", witness.fields("INFO", "keyspace"))

    @heavy
    def test_one_node_grows_into_a_set_and_then_into_a_cluster(self):
        members = self.new_set()
        first = members.nodes[1]
        declared, first.server.args = first.server.args, []
        first.start()
        first.text("SELECT", 7)
        fill(first.connection, 500)
        first.server.stop()
        first.server.args = declared
        self.assertIs(members.start().primary(), first)

        members.nodes.append(members.new_node("--seeds", members.seeds))
        leaving = members.start().nodes.pop()
        code, text, error = cli("cluster", "remove", leaving.id(), "-p", first.port, "--yes")
        self.assertEqual(code, 0, text + error)
        wait_formed(members.nodes)

        members.kind = ("--cluster-enabled", "yes", "--cluster-databases", "16")
        for node in members.nodes:
            node.server.args[:2] = members.kind
            node.server.restart()
            members.start()
        added = members.new_node()
        added.start()
        for command in (("add", f"localhost:{added.port}"), ("rebalance",)):
            code, text, error = cli("cluster", *command, "-p", first.port, "--yes")
            self.assertEqual(code, 0, text + error)
        client = self.connect(added.server)
        client.text("SELECT", 7)
        self.assertTrue(200 < client.integer("DBSIZE") < 300)
        client.text("CLIENT", "ROUTING", "PROXY")
        self.assertEqual(len(set(plain(client.call("KEYS", "*")))), 500)
        client.text("SELECT", 0)
        self.assertEqual(client.integer("DBSIZE"), 0)


if __name__ == "__main__":
    main()
