#!/usr/bin/env python3
"""On replica-set-port, a replica set is exactly one Redis primary."""

import tempfile

from differential.steps import Runner
from differential_test import NO_REFERENCE, reference_server, run_seed
from harness.case import E2ETest, main, wait_until
from harness.certificates import Certificate
from harness.cli import cli, fill
from harness.resp import Connection, ConnectionClosed
from harness.server import free_port
from harness.set_port import SetPort
from replica_set_test import converse

OK = ("+", b"OK")
PONG = ("+", b"PONG")
COUNTS = ("connected_clients", "blocked_clients", "total_connections_received",
          "total_commands_processed", "total_error_replies", "keyspace_hits", "keyspace_misses",
          "pubsub_channels", "role", "redis_mode", "cluster_enabled")


def info(connection, *sections):
    lines = connection.text("INFO", *sections).split("\r\n")
    return dict(line.split(":", 1) for line in lines if ":" in line)


def counts(connection):
    """The counts of INFO that don't depend on time."""
    fields = info(connection, "everything")
    found = {name: fields[name] for name in COUNTS}
    for name, value in fields.items():
        if name.startswith(("cmdstat_", "errorstat_")):
            found[name] = [part for part in value.split(",") if not part.startswith("usec")]
    return found


class Formed(E2ETest):
    def setUp(self):
        self.members = self.new_set()
        self.ports = {node: SetPort(node.server) for node in self.members.nodes}
        self.members.start()
        self.primary = self.members.primary()
        self.replica, self.other = self.members.replicas()

    def at(self, node):
        return self.connect(self.ports[node])

    def start_redis(self):
        if reference_server() is None:
            self.skipTest(NO_REFERENCE)
        return self.start_server(binary=reference_server())

    def test_the_comparison_with_redis(self):
        redis = self.start_redis()
        self.assertEqual(converse([self.at(self.replica), self.at(self.other)]),
                         converse([self.connect(redis), self.connect(redis)]))
        runner = Runner(redis, self.ports[self.replica])
        self.addCleanup(runner.close)
        self.assertTrue(run_seed(runner, 1, 2500))

    def test_info_counts_clients_and_commands_as_redis_does(self):
        def work(servers):
            admin = self.connect(servers[0])
            wait_until(lambda: info(admin)["connected_clients"] == "1", 30, "the others have left")
            admin.text("CONFIG", "RESETSTAT")
            clients = [self.connect(server) for server in servers * 3]
            replies = [client.pipeline([("PING",), ("SET", "k", 1), ("GET", "k"), ("GET", "none"),
                                        ("LPOP", "k"), ("GET",), ("SELECT", 0), ("ECHO", "a"),
                                        ("SLOWLOG", "RESET"), ("CONFIG", "GET", "databases")])
                       for client in clients[:6]]  # the last three send nothing
            clients[0].call("SUBSCRIBE", "news")
            return admin, replies

        redis = self.start_redis()
        expected, expected_replies = work([redis] * 3)
        self.members.disconnect()
        nodes = (self.replica, self.other, self.primary)
        admin, replies = work([self.ports[node] for node in nodes])
        self.assertEqual(replies, expected_replies)

        def counts_if_all_are_there():
            both = counts(admin), counts(expected)  # so each server gets as many INFOs
            return {one["connected_clients"] for one in both} == {"10"} and both
        self.assertEqual(*wait_until(counts_if_all_are_there, 30, "the idle clients are counted"))

    def test_each_member_is_the_same_primary(self):
        run_id = self.primary.fields("INFO")["run_id"]
        self.primary.text("CONFIG", "SET", "slowlog-log-slower-than", 0)
        for node in self.members.nodes:
            client = self.at(node)
            fields = info(client)
            self.assertEqual([fields["role"], fields["run_id"], "master_host" in fields],
                             ["master", run_id, False])
            self.assertEqual(client.call("ROLE")[1][0], ("$", b"master"))
            self.assertIn(("$", b"master"), client.call("HELLO", 2)[1])
            self.assertEqual(client.call("CONFIG", "GET", "replicaof")[1][1], ("$", b""))
            # Clients take an answer to these for a Sentinel or a cluster.
            self.assert_error(client, ["SENTINEL", "MASTERS"], "ERR unknown command")
            for command in (["CLUSTER", "NODES"], ["CLUSTER", "INFO"], ["READONLY"]):
                self.assert_error(client, command, "ERR This instance has cluster support disabled")
            client.text("CLIENT", "CAPA", "redirect")
            client.text("SET", f"from-{node.port}", 1)
            self.assertIn(f"from-{node.port}", str(self.at(self.other).call("SLOWLOG", "GET", 10)))
        self.assertEqual(self.replica.fields("INFO")["role"], "slave")

    def test_a_failover_shows_no_other_role(self):
        clients = [self.at(node) for node in self.members.nodes]
        self.primary.text("FAILOVER", "TO", "127.0.0.1", self.other.port)
        rounds = 0
        while rounds < 100 or not self.other.is_primary():
            rounds += 1
            self.assertEqual(info(clients[rounds % 3], "replication")["role"], "master")
        self.members.start()
        client = self.at(self.replica)
        client.text("PING")
        self.other.server.suspend()
        client.send("ROLE")
        self.other.kill()
        self.assertEqual(client.read()[1][0], ("$", b"master"))

    def run_cli(self, *args):
        code, text, error = cli(*args, "-p", self.ports[self.replica].port)
        self.assertEqual(code, 0, text + error)

    def test_the_tools_take_it_for_one_server(self):
        client = self.at(self.replica)
        fill(client, 100)
        folder = self.enterContext(tempfile.TemporaryDirectory())
        wait_until(lambda: cli("status", "-p", self.ports[self.replica].port)[0] == 0, 30,
                   "all members count, and the status says so")
        self.run_cli("backup", "create", folder)
        client.text("FLUSHALL")
        self.run_cli("restore", folder)
        self.assertEqual(client.integer("DBSIZE"), 100)

    def test_a_follower_goes_on_at_the_next_primary(self):
        redis, client = self.connect(self.start_redis()), self.at(self.replica)
        client.text("SET", "first", 1)
        redis.text("REPLICAOF", "127.0.0.1", self.ports[self.replica].port)
        wait_until(lambda: redis.call("GET", "first") == ("$", b"1"), 60, "it has the copy")
        self.primary.text("FAILOVER", "TO", "127.0.0.1", self.other.port)
        wait_until(self.other.is_primary, 60, "it has handed over")
        client.text("SET", "later", 1)
        wait_until(lambda: redis.call("GET", "later") == ("$", b"1"), 50, "it follows the next one")

    def test_a_failover_closes_the_connection_of_a_backup(self):
        clients = [self.at(node) for node in self.members.nodes]
        for client in clients:
            self.assertEqual(client.call("BACKUP", "OPEN", "FORMAT", 8)[0], "*")
        self.members.demote(self.primary)
        self.assertEqual([client.expect_close() for client in clients], [[], [], []])


class Alone(E2ETest):
    def serves(self, port, context=None):
        try:
            with Connection(port, tls=context) as connection:
                return connection.call("PING") == PONG
        except (OSError, ConnectionClosed):
            return False

    def test_the_port_opens_and_closes_at_run_time(self):
        client, port = self.connect(self.start_server()), free_port()
        client.text("CONFIG", "SET", "replica-set-port", port)
        self.assertTrue(self.serves(port))
        client.text("CONFIG", "SET", "replica-set-port", 0)
        self.assertFalse(self.serves(port))

    def test_a_node_without_plain_ports_has_tls_on_it(self):
        own = Certificate(self.enterContext(tempfile.TemporaryDirectory()))
        for options in (("--tls-only", "yes"), ("--port", 0)):
            server = self.new_server("--tls-port", free_port(), *own.server_options, *options)
            port = SetPort(server).port
            server.answers = lambda port=port: self.serves(port, own.context(own))
            server.start()
            self.assertFalse(self.serves(port))


if __name__ == "__main__":
    main()
