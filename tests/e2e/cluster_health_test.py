#!/usr/bin/env python3
"""The tools say "ok" and "done" only if it is so on all nodes."""

import os
import signal
import subprocess
import tempfile

from disk_full_test import mount_small_disk
from harness.case import E2ETest, main, wait_until
from harness.cli import cli, fill, node
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.server import free_port

PATIENT_MS = 60000  # no node is taken for dead during a test


class ClusterHealth(E2ETest):
    def status(self, entry, code, *args):
        got, text, error = cli("cluster", "status", "-p", entry.port, *args)
        self.assertEqual(got, code, text + error)
        self.assertEqual("the cluster is ok" in text, code == 0, text)
        return text

    def create(self, nodes, *args):
        code, text, error = cli("cluster", "create", *map(node, nodes), "--yes", *args)
        self.assertEqual((code, text.splitlines()[-1]), (0, "done"), text + error)

    def test_a_full_disk_of_another_node(self):
        disk = self.enterContext(tempfile.TemporaryDirectory())
        if not mount_small_disk(disk):
            self.skipTest("needs the permission to mount a tmpfs (root)")
        self.addCleanup(subprocess.run, ["umount", "-l", disk], check=True)
        cluster, bus_port = Cluster(self, 1, PATIENT_MS), free_port()
        server = self.start_server("--cluster-enabled", "yes", "--cluster-port", bus_port,
                                   "--disk-reserve", 0, directory=os.path.join(disk, "data"))
        full = cluster.adopt(server, bus_port)
        self.addCleanup(full.disconnect)
        cluster.create(2)
        with self.assertRaises(OSError), open(os.path.join(disk, "ballast"), "wb") as ballast:
            while True:
                ballast.write(bytes(1 << 20))
        wait_until(lambda: full.call("SET", "a", os.urandom(200_000))[0] == "-", SETTLE_TIMEOUT_S,
                   "writes are refused")
        self.assertIn(f"PROBLEM  {node(full)} has a failed disk", self.status(cluster[0], 1))
        code, text, _ = cli("status", "-p", cluster[0].port)
        self.assertEqual(code, 0)
        self.assertIn(f"WARNING  {node(full)} has a failed disk", text)

    def test_a_node_that_cannot_be_asked(self):
        first, second = Cluster(self, 2, PATIENT_MS).nodes
        self.create([first, second], "--replicas", 1)
        self.assertTrue(second.is_linked())
        self.status(first, 0)
        second.text("CONFIG", "SET", "requirepass", "other")
        self.assertIn(f"{node(second)} can't be asked", self.status(first, 1))
        second.text("CONFIG", "SET", "requirepass", "")
        second.server.suspend()
        self.addCleanup(second.server.process.send_signal, signal.SIGCONT)
        self.assertIn(f"{node(second)} can't be asked", self.status(first, 1, "--timeout", 2))

    def test_add_is_done_when_the_copy_is(self):
        primary, added = Cluster(self, 2, PATIENT_MS, ["--repl-backlog-size", "16kb"]).nodes
        self.create([primary])
        fill(self.connect(primary), 20000)
        code, text, error = cli("cluster", "add", node(added), "--replica-of", node(primary),
                                "-p", primary.port, "--yes")
        self.assertEqual((code, text.splitlines()[-1]), (0, "done"), text + error)
        self.assertIn("keys=20000,", added.text("INFO", "keyspace"))
        self.status(added, 0)

    def test_a_replica_without_its_copy(self):
        cluster = Cluster(self, 3, PATIENT_MS)
        first, second, added = cluster.nodes
        self.create([first, second])
        self.assertEqual(cli("cluster", "add", node(added), "-p", first.port, "--yes")[0], 0)
        primary = second.id()
        second.server.suspend()
        added.text("CLUSTER", "REPLICATE", primary)
        wait_until(lambda: "incomplete-copy" in added.text("INFO", "problems"), SETTLE_TIMEOUT_S,
                   "it knows that it has no copy")
        self.assertIn(f"PROBLEM  {node(added)} has not finished copying",
                      self.status(first, 1, "--timeout", 2))
        self.assertEqual(cli("status", "-p", added.port)[0], 1)
        second.server.process.send_signal(signal.SIGCONT)
        wait_until(lambda: cli("cluster", "status", "-p", first.port)[0] == 0, SETTLE_TIMEOUT_S,
                   "the cluster is ok")


if __name__ == "__main__":
    main()
