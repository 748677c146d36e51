#!/usr/bin/env python3
"""Second addresses, ports for outside, and a set that grows into a cluster."""

import re
import tempfile

from harness.case import E2ETest, main, wait_until
from harness.cli import cli, fill
from harness.cluster import SETTLE_TIMEOUT_S, Cluster, Node
from harness.quick import heavy
from harness.replica_set import wait_formed
from harness.server import free_port

LIBRARY = "#!lua name=shop\nredis.register_function('one', function() return 1 end)"
SET_DEFAULTS = {"cluster-node-timeout": "2000", "cluster-write-acks-timeout": "10000",
                "sentinel-master-name": "shop", "cluster-databases": "16"}


class FormingTest(E2ETest):
    def tool(self, *args):
        code, text, error = cli(*args)
        self.assertEqual(code, 0, text + error)
        return text

    def await_tool(self, *args):
        wait_until(lambda: cli(*args)[0] == 0, SETTLE_TIMEOUT_S, f"{args} succeeds")
        return self.tool(*args)


class SecondAddress(FormingTest):
    """Connections to any loopback address leave from 127.0.0.1."""

    def bound_nodes(self, count, *options):
        port, bus_port = free_port(), free_port()
        nodes = []
        for number in range(count):
            host = f"127.0.0.{number + 2}"
            server = self.new_server("--bind", host, "--cluster-port", bus_port, *options)
            server.host, server.port = host, port
            nodes.append(Node(server, bus_port))
            self.addCleanup(nodes[-1].disconnect)
        return nodes

    def assert_bound_hosts_announced(self, nodes):
        bound = {node.id(): f"{node.server.host}:{node.port}@{node.bus_port}" for node in nodes}
        for node in nodes:
            wait_until(lambda n=node: {i: m["address"] for i, m in n.nodes().items()} == bound,
                       SETTLE_TIMEOUT_S, "all announce the address that they are bound to")

    def test_create_fills_the_replica_of_the_first_node(self):
        nodes = self.bound_nodes(2, "--cluster-enabled", "yes")
        for node in nodes:
            node.start()
        self.tool("cluster", "create", "--replicas", 1, "--yes",
                  *(f"{node.server.host}:{node.port}" for node in nodes))
        self.assert_bound_hosts_announced(nodes)
        self.assertTrue(nodes[1].is_linked())

    def test_a_set_forms_and_takes_a_member_that_is_no_seed(self):
        nodes = self.bound_nodes(4, "--replica-set", "shop", "--seeds",
                                 "127.0.0.2,127.0.0.3,127.0.0.4")
        for node in nodes:
            node.server.launch()
        wait_formed(nodes)
        self.assert_bound_hosts_announced(nodes)

    def test_a_wrong_stored_address_is_corrected(self):
        first, second = nodes = self.bound_nodes(2, "--cluster-enabled", "yes")
        first.server.args += ["--cluster-announce-ip", "127.0.0.1"]
        for node in nodes:
            node.start()
        first.text("CLUSTER", "MEET", second.server.host, second.port, second.bus_port)
        wait_until(lambda: all([m["flags"] - {"myself"} for m in n.nodes().values()]
                               == [{"master"}] * 2 for n in nodes),
                   SETTLE_TIMEOUT_S, "they have met")
        del first.server.args[-2:]
        first.server.restart()
        self.assert_bound_hosts_announced(nodes)


class PortsForOutside(FormingTest):
    def assert_tools_work(self, members):
        for node in members.nodes:
            node.server.args += ["--cluster-announce-port", str(free_port())]
        entry = members.start().nodes[0]
        for number in range(20):
            entry.text("SET", f"key{number}", number)
        for node in members.nodes:
            self.assertNotIn("can't be asked", self.await_tool("status", "-p", node.port))
        self.await_tool("cluster", "status", "-p", entry.port)
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.tool("backup", "create", folder, "-p", entry.port)
        entry.text("FLUSHALL")
        self.tool("restore", folder, "-p", entry.port)
        self.assertEqual(entry.keys(), 20)

    def test_tools_reach_a_set_from_inside(self):
        members = self.new_set()
        self.assert_tools_work(members)
        heir, other = members.replicas()
        self.tool("cluster", "failover", heir.id(), "-p", other.port, "--yes")
        self.assertTrue(heir.is_primary())

    def test_tools_reach_a_cluster_from_inside(self):
        members = self.new_set("--cluster-replicas", 0, "--cluster-routing", "proxy",
                               count=2, shards=2)
        self.assert_tools_work(members)
        first, second = (f"redis://127.0.0.1:{node.port}" for node in members.nodes)
        self.tool("compare", first, second)


class Growing(FormingTest):
    def restart_with(self, members, *options):
        for node in members.nodes:
            node.server.args += options
            node.server.restart()
            members.start()

    def test_the_documented_steps_keep_the_settings(self):
        members = self.new_set().start()
        first = members.primary()
        first.text("FUNCTION", "LOAD", LIBRARY)
        first.text("SELECT", 7)
        fill(first.connection, 200)
        self.restart_with(members, "--cluster-shards", "2")
        added = [members.new_node("--seeds", members.seeds, "--cluster-shards", 2)
                 for _ in range(3)]

        added[0].start()
        status = ("cluster", "status", "-p", first.port)
        wait_until(lambda: "waits for a place" in cli(*status)[1], SETTLE_TIMEOUT_S, "it waits")
        self.assertIn("the cluster is ok", self.await_tool(*status))
        self.await_tool("status", "-p", added[0].port)
        self.assertIn("gets no slots", self.tool("cluster", "rebalance", "-p", first.port, "--yes"))

        members.nodes += added
        members.shards = 2
        members.start()
        self.tool("cluster", "add", f"localhost:{added[1].port}", "-p", first.port, "--yes")
        self.tool("cluster", "rebalance", "-p", first.port, "--yes")
        self.assertIn("the cluster is ok", self.await_tool(*status))
        for node in members.nodes:
            self.assertEqual({name: node.call("CONFIG", "GET", name)[1][1][1].decode()
                              for name in SET_DEFAULTS}, SET_DEFAULTS)
        primary = next(filter(Node.is_primary, added))
        self.assertEqual(int(primary.text("FCALL", "one", 0)), 1)
        primary.text("SELECT", 7)
        self.assertTrue(50 < primary.keys() < 150)

    @heavy
    def test_add_takes_nodes_that_have_seeds(self):
        members = self.new_set().start()
        first = members.primary()
        first.text("FUNCTION", "LOAD", LIBRARY)
        members.kind = ("--cluster-enabled", "yes", "--cluster-databases", "16")
        for node in members.nodes:
            node.server.args[:2] = members.kind
            node.server.restart()
            if node is members.nodes[0]:
                node.server.await_log("and this node for a cluster")
            members.start()
        owner = members.primary()
        added = [members.new_node("--seeds", members.seeds) for _ in range(3)]
        added[2].server.args += ["--cluster-node-timeout", "14000"]
        members.nodes += added
        role = ()
        for node in added:
            node.start()
            if node is not added[1]:  # that one is added while it joins
                wait_until(lambda n=node: n.id() in first.nodes(), SETTLE_TIMEOUT_S, "it joins")
            text = self.tool("cluster", "add", f"localhost:{node.port}", *role, "-p", first.port,
                             "--yes")
            self.assertEqual("has 'cluster-node-timeout 14000'" in text, node is added[2], text)
            role = ("--replica-of", added[0].id())
        code, _, error = cli("cluster", "add", f"localhost:{added[1].port}", "--replica-of",
                             owner.id(), "-p", first.port, "--yes")
        self.assertNotEqual(code, 0)
        self.assertIn("has joined by its seeds", error)
        self.tool("cluster", "rebalance", "-p", first.port, "--yes")
        self.assertEqual(int(added[0].text("FCALL", "one", 0)), 1)

    def test_a_running_node_does_not_become_a_cluster(self):
        client = self.connect(self.start_server())
        kind, text = client.call("CONFIG", "SET", "replica-set", "shop", "seeds", "localhost",
                                 "cluster-shards", 2)
        self.assertEqual(kind, "-")
        self.assertIn(b"can't become part of a cluster", text)


class Reports(FormingTest):
    def test_remove_names_a_node_without_an_address_by_its_id(self):
        primary, replica = Cluster(self, 2).create(1).nodes
        lost = replica.id()
        replica.kill()
        replica.server.renew()
        wait_until(lambda: "noaddr" in primary.nodes()[lost]["flags"], SETTLE_TIMEOUT_S,
                   "another node has its address")
        self.assertIn(f"{lost[:8]}  no address", cli("cluster", "status", "-p", primary.port)[1])
        text = self.tool("cluster", "remove", lost, "-p", primary.port, "--yes")
        self.assertIn(f"remove node {lost}\n", text)

    def test_the_log_names_the_offset_from_which_a_replica_follows(self):
        cluster = Cluster(self, 2)
        primary, replica = cluster.nodes
        primary.text("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        wait_until(lambda: primary.call("SET", "k", "v")[0] == "+", SETTLE_TIMEOUT_S, "it serves")
        offset = primary.fields("INFO", "replication")["master_repl_offset"]
        cluster.meet(primary, replica)
        cluster.wait_known(2)
        replica.text("CLUSTER", "REPLICATE", primary.id())
        primary.server.await_log("follows from offset")
        wait_until(replica.is_linked, SETTLE_TIMEOUT_S, "it follows")
        replica.server.restart()
        primary.server.await_log("continues from offset")
        last = primary.fields("INFO", "replication")["master_repl_offset"]
        with open(primary.server.log_path) as log:
            logged = re.findall(r"from offset (\d+)", log.read())
        self.assertTrue(all(0 < int(offset) <= int(at) <= int(last) for at in logged), logged)


if __name__ == "__main__":
    main()
