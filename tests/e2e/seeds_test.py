#!/usr/bin/env python3
"""Clusters that form by seeds, names and zones, and seeds that lead to the wrong nodes."""

import tempfile

from harness.case import E2ETest, main, wait_until
from harness.certificates import Certificate
from harness.cli import cli
from harness.cluster import Cluster
from harness.quick import heavy
from harness.replica_set import seeds_of
from harness.resp import Connection
from harness.server import free_port


class Declared(E2ETest):
    def assert_spread(self, nodes):
        zones = {node.id(): node.fields("INFO", "server")["availability_zone"] for node in nodes}
        pairs = [(zones[node.id()], zones[node.nodes()[node.id()]["primary"]])
                 for node in nodes if not node.is_primary()]
        self.assertEqual([own != other for own, other in pairs], [True] * (len(nodes) // 2), pairs)

    def test_a_cluster_forms_over_its_zones_and_redirects_to_names(self):
        cluster = self.new_set("--cluster-replicas", 1, "--cluster-announce-hostname", "localhost",
                               "--cluster-preferred-endpoint-type", "hostname",
                               "--cluster-write-acks", "zones", count=4, shards=2)
        for node, zone in zip(cluster.nodes, "abab"):
            node.server.args += ["--availability-zone", zone]
        self.assert_spread(cluster.start().nodes)
        replies = {node: node.call("SET", "k", 1)[1].decode() for node in cluster.nodes}
        owner = next(node for node, reply in replies.items() if reply == "OK")
        self.assertEqual(set(replies.values()), {"OK", f"MOVED 7629 localhost:{owner.port}"})

        def reads_elsewhere(node):
            owner.text("CONFIG", "RESETSTAT")
            self.assertEqual(node.text("GET", "k"), "1")
            return "cmdstat_get" not in owner.fields("INFO", "commandstats")
        for node in cluster.nodes[1 - cluster.nodes.index(owner) % 2::2]:
            node.text("CLIENT", "ROUTING", "PROXY")
            self.assertFalse(reads_elsewhere(node))
            node.text("READONLY")
            wait_until(lambda n=node: reads_elsewhere(n), 30, "it reads in its own zone")

    def test_create_takes_names_and_zones_and_can_be_repeated(self):
        nodes = [Cluster(self, 1, options=("--availability-zone", zone,
                                           "--cluster-announce-ip", "localhost"))[0]
                 for zone in "abcabc"]
        nodes[0].text("CLUSTER", "ADDSLOTSRANGE", 0, 5460)  # as an interrupted attempt leaves it
        for said in ("done", "nothing was changed"):
            code, text, error = cli("cluster", "create", "--replicas", 1, "--yes",
                                    *(f"localhost:{node.port}" for node in nodes))
            self.assertEqual(code, 0, text + error)
            self.assertIn(said, text)
        self.assert_spread(nodes)

    def test_add_chooses_by_zone_where_announced_ports_lead_nowhere(self):
        cluster = self.new_set("--cluster-replicas", 0, count=2, shards=2)
        for node, zone in zip(cluster.nodes, "ab"):
            node.server.args += ["--availability-zone", zone]
        first, second = cluster.start().nodes
        for zone in "ab":
            added = Cluster(self, 1, options=("--availability-zone", zone))[0]
            code, text, error = cli("cluster", "add", f"localhost:{added.port}", "--replica-of",
                                    "auto", "-p", first.port, "--yes")
            self.assertEqual(code, 0, text + error)
            cluster.nodes.append(added)
        self.assert_spread(cluster.nodes)

        owner, other = (first, second) if first.call("GET", "k")[0] != "-" else (second, first)
        outside = free_port()
        owner.text("CONFIG", "SET", "cluster-announce-port", outside)
        wait_until(lambda: other.call("GET", "k")[1].endswith(b":%d" % outside), 30, "it is told")
        other.text("CLIENT", "ROUTING", "PROXY")
        self.assertEqual(other.text("INCR", "k"), "1")

    @heavy
    def test_tls_is_turned_on_node_by_node_and_certificates_reload(self):
        own = Certificate(self.enterContext(tempfile.TemporaryDirectory()))
        members = self.new_set().start()
        ports = {node: str(free_port()) for node in members.nodes}
        for optional in ("yes", "no"):
            for node in members.nodes:
                node.server.args += [*own.server_options, "--tls-port", ports[node],
                                     "--tls-cluster", "yes", "--cluster-tls-optional", optional]
                node.server.restart()
                members.start()
                node.text("INCR", "k")
        # With TLS, a member's clients take the bus instead of a direct link.
        large = bytes(range(256)) * 20_000
        members.replicas()[0].text("SET", "large", large)
        self.assertTrue(members.replicas()[1].call("GET", "large")[1] == large)
        own.renew()

        def count():
            try:
                with Connection(int(ports[node]), tls=own.context(own)) as connection:
                    return connection.text("GET", "k")
            except OSError:
                return None
        self.assertEqual(wait_until(count, 30, "it shows the new certificate"), "6")


class BadInput(E2ETest):
    def assert_reported(self, node, words):
        node.server.await_log(words)
        wait_until(lambda: words in cli("status", "-p", node.port)[1], 30, f"status says: {words}")

    def test_strangers_are_reported_and_no_data_is_merged_or_dropped(self):
        secret = ("--cluster-secret", "s" * 32, "--bind", "127.0.0.1")
        ours, theirs = (self.new_set(*secret, count=1) for _ in range(2))
        ours.nodes[0].start()
        theirs.start().primary().text("SET", "k", "theirs")
        ours.start().primary().text("SET", "k", "ours")
        for options, words in ((("--replica-set", "other"), "for the replica set 'shop'"),
                               (("--cluster-secret", "x" * 32), "secret"),
                               (("--databases", 4), "has 16 databases")):
            stranger = ours.new_node(*secret, "--seeds", ours.seeds, *options)
            stranger.start()
            self.assert_reported(stranger, words)
            stranger.kill()

        foreign = ours.new_node(*secret, "--seeds", ours.seeds)
        declared, foreign.server.args = foreign.server.args, []
        foreign.start()
        foreign.text("SET", "k", "foreign")
        foreign.server.args = declared
        foreign.server.restart()
        self.assert_reported(foreign, "keys of its own")
        foreign.server.args = []
        foreign.server.restart()
        self.assertEqual(foreign.text("GET", "k"), "foreign")
        foreign.kill()

        theirs.nodes[0].server.args += ["--seeds", seeds_of(ours.nodes + theirs.nodes)]
        theirs.nodes[0].server.restart()
        for members, value in ((ours, "ours"), (theirs, "theirs")):
            self.assert_reported(members.nodes[0], "another replica set")
            self.assertEqual(members.start().primary().text("GET", "k"), value)


if __name__ == "__main__":
    main()
