"""For tests of what a shard promises while some of its nodes are down or stand still."""

import itertools
import os
import signal

from harness.case import E2ETest, wait_until
from harness.cluster import SETTLE_TIMEOUT_S, Cluster

OK = ("+", b"OK")
SHORT_ACKS_TIMEOUT = ("--cluster-write-acks-timeout", 500)
# Of two or three shards, the first has the keys "b" and "f", and the last has the key "a".


class ShardCase(E2ETest):
    def form(self, shards, nodes, options=SHORT_ACKS_TIMEOUT, node_timeout_ms=1000):
        """`primary` and `replicas` are the nodes of the first shard, whose key "b" is "before"."""
        self.cluster = Cluster(self, nodes, node_timeout_ms, options).create(shards)
        self.primary = self.cluster[0]
        self.replicas = self.cluster.replica_of(self.primary)
        self.assertEqual(self.first_answer([self.primary], "SET", "b", "before"), OK)

    def stop(self, *nodes):
        """The nodes stand still until resume(), and their connections stay open."""
        for node in nodes:
            self.addCleanup(self.resume, node)
            node.server.suspend()

    @staticmethod
    def resume(node):
        if node.server.process is not None:
            os.kill(node.server.process.pid, signal.SIGCONT)

    @staticmethod
    def first_answer(nodes, *request):
        """The first reply of any of the nodes that is no error."""
        replies = (node.call(*request) for node in itertools.cycle(nodes))
        return wait_until(lambda: (reply := next(replies))[0] != "-" and reply, SETTLE_TIMEOUT_S,
                          f"{request} is answered")

    def assert_refused(self, node, *request):
        reply = node.call(*request)
        self.assertEqual(reply[0], "-", reply)

    def assert_no_replicas(self, reply, *missing):
        self.assertEqual(reply[0], "-", reply)
        self.assertTrue(reply[1].startswith(b"NOREPLICAS "), reply)
        for node in missing:
            self.assertIn(f":{node.port} ".encode(), reply[1])
