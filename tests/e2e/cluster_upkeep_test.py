#!/usr/bin/env python3
"""What operators do with a cluster, and what becomes of its nodes over the years: idle shards that
are failed over, a last survivor, nodes that come back elsewhere, copied folders, lost disks."""

import os
import shutil

from harness.case import E2ETest, main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S, Cluster, Node
from harness.resp import Connection
from harness.server import free_port

NODE_TIMEOUT_MS = 1000
PATIENT_MS = 20_000  # nobody is replaced because it is slow to start again


class Upkeep(E2ETest):
    def cluster(self, primaries, nodes, node_timeout_ms=NODE_TIMEOUT_MS):
        return Cluster(self, nodes, node_timeout_ms).create(primaries)

    def move(self, node, host):
        """The node's address is another one from its next start on."""
        arguments = node.server.args
        if "--bind" in arguments:
            arguments[arguments.index("--bind") + 1] = host
        else:
            arguments += ["--bind", host]
        node.server.host = host

    def test_a_shard_that_nobody_writes_to_is_failed_over(self):
        cluster = self.cluster(3, 4, PATIENT_MS)
        primary, replica = cluster[0], cluster[3]
        primary.server.shut_down()
        primary.disconnect()
        primary.start()
        cluster.wait_ok()
        wait_until(replica.is_linked, SETTLE_TIMEOUT_S, "it follows")
        for new, old in ((replica, primary), (primary, replica)):
            with old.connect() as waiting:
                waiting.send("WAIT", 5, 0)
                wait_until(lambda at=old: "cmd=wait" in at.text("CLIENT", "LIST"),
                           SETTLE_TIMEOUT_S, "it waits")
                self.assertEqual(new.text("CLUSTER", "FAILOVER"), "OK")
                wait_until(new.is_primary, SETTLE_TIMEOUT_S, "it takes the place of its primary")
                kind, text = waiting.read()
                self.assertEqual((kind, text.split()[0]), ("-", b"UNBLOCKED"))
                waiting.expect_close()
            wait_until(old.is_linked, SETTLE_TIMEOUT_S, "the former primary follows")

    def test_the_last_survivor_serves_when_it_is_told_to(self):
        cluster = self.cluster(1, 2)
        primary, replica = cluster.nodes
        primary.text("SET", "key", "1")
        self.assertEqual(primary.call("WAIT", 1, 20000), (":", b"1"))
        primary.kill()
        replica.take_over()
        cluster.wait_ok([replica])
        # It redirects until its log has begun.
        wait_until(lambda: replica.call("GET", "key")[0] != "-", SETTLE_TIMEOUT_S, "it serves")
        self.assertEqual(replica.text("GET", "key"), "1")
        replica.text("SET", "key", "2")
        replica.kill()
        replica.start()
        cluster.wait_ok([replica])
        primary.start()
        wait_until(primary.is_linked, SETTLE_TIMEOUT_S, "the former primary follows")
        self.assertEqual(replica.text("GET", "key"), "2")

    def test_a_node_that_comes_back_elsewhere_is_announced_there(self):
        cluster = self.cluster(3, 3)
        moved = cluster[2]
        name = moved.id()
        for host in ("127.0.0.8", "127.0.0.9"):
            moved.kill()
            self.move(moved, host)
            moved.start()
            wait_until(lambda at=host + ":": all(node.nodes()[name]["address"].startswith(at)
                                                 for node in cluster.nodes),
                       SETTLE_TIMEOUT_S, f"it is seen at {host}")
        cluster.wait_ok()
        self.assertEqual(cluster[0].call("GET", "a"),  # slot 15495
                         ("-", f"MOVED 15495 127.0.0.9:{moved.port}".encode()))

    def test_of_two_processes_with_one_id_the_later_one_does_not_serve(self):
        cluster = self.cluster(1, 2)
        primary = cluster[0]
        primary.text("SET", "key", "1")
        replica = cluster[1]
        replica.server.stop()
        replica.disconnect()
        folder = replica.server.directory
        copied = os.path.join(replica.server.home, "copy")
        shutil.copytree(folder, copied)
        replica.start()
        wait_until(replica.is_linked, SETTLE_TIMEOUT_S, "it follows")
        bus_port = free_port()
        server = self.new_server("--cluster-enabled", "yes", "--cluster-port", bus_port,
                                 "--cluster-node-timeout", NODE_TIMEOUT_MS, directory=copied)
        server.start()
        copy = Node(server, bus_port)
        self.addCleanup(copy.disconnect)
        self.assertEqual(copy.id(), replica.id())
        wait_until(lambda: copy.fields("CLUSTER", "INFO").get("cluster_fail_reason")
                   == "duplicate-node-id", SETTLE_TIMEOUT_S, "the copy yields")
        server.await_log("The folder is a copy")
        cluster.wait_ok()
        wait_until(replica.is_linked, SETTLE_TIMEOUT_S, "the first one goes on")
        copy.text("CLUSTER", "RESET", "HARD")
        self.assertNotEqual(copy.id(), replica.id())
        cluster.meet(primary, copy)
        cluster.wait_known(3, [primary, replica, copy])
        copy.text("CLUSTER", "REPLICATE", primary.id())
        wait_until(copy.is_linked, SETTLE_TIMEOUT_S, "the copy is a node of its own")

    def test_a_forgotten_replica_says_why_it_does_not_follow(self):
        cluster = self.cluster(1, 2)
        primary, replica = cluster.nodes
        wait_until(replica.is_linked, SETTLE_TIMEOUT_S, "it follows")
        self.assertEqual(primary.text("CLUSTER", "FORGET", replica.id()), "OK")

        def refusal():
            return replica.fields("INFO", "replication").get("master_link_error", "")

        wait_until(lambda: "use CLUSTER MEET to add it again" in refusal(), SETTLE_TIMEOUT_S,
                   "INFO says why")
        self.assertFalse(replica.is_linked())
        replica.server.await_log(refusal())
        cluster.meet(primary, replica)
        wait_until(replica.is_linked, SETTLE_TIMEOUT_S, "it follows again")
        self.assertEqual(refusal(), "")

    def test_a_node_whose_address_is_another_ones_has_none(self):
        cluster = self.cluster(3, 4)
        gone = cluster[3]
        name = gone.id()
        gone.kill()
        shutil.rmtree(gone.server.directory)
        os.makedirs(gone.server.directory)
        gone.start()
        wait_until(lambda: "noaddr" in cluster[0].nodes()[name]["flags"], SETTLE_TIMEOUT_S,
                   "the former node has no address")
        self.assertEqual(cluster[0].nodes()[name]["address"], ":0@0")
        with Connection(gone.port) as client:
            self.assertEqual(client.call("PING"), ("+", b"PONG"))


if __name__ == "__main__":
    main()
