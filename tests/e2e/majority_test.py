#!/usr/bin/env python3
"""What cluster-write-acks majority promises, on real processes (docs/internals/consistency.md)."""

import os
import signal

from harness.case import E2ETest, main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S, Cluster

OK = ("+", b"OK")
MAJORITY = ("--cluster-write-acks", "majority", "--cluster-write-acks-timeout", 300)


class MajorityTest(E2ETest):
    """The keys "b" and "f" are of the first primary's slots."""

    def form(self, primaries, nodes, options=MAJORITY, node_timeout_ms=1000):
        self.cluster = Cluster(self, nodes, node_timeout_ms, options).create(primaries)
        self.primary = self.cluster[0]
        self.replicas = self.cluster.replica_of(self.primary)

    def stop(self, node):
        pid = node.server.process.pid
        os.kill(pid, signal.SIGSTOP)
        self.addCleanup(self.resume, node)
        os.waitpid(pid, os.WUNTRACED)  # its threads run on for a moment after the signal

    @staticmethod
    def resume(node):
        if node.server.process is not None:
            os.kill(node.server.process.pid, signal.SIGCONT)

    def connect(self, node):
        connection = node.connect()
        self.addCleanup(connection.close)
        return connection

    def first_answer(self, nodes, *request):
        """The first reply of any of the nodes that is no error."""
        replies = []

        def is_answered():
            for node in nodes:
                replies.append(node.call(*request))
                if replies[-1][0] != "-":
                    return True
            return False
        wait_until(is_answered, SETTLE_TIMEOUT_S, f"{request} is answered")
        return replies[-1]

    def assert_no_replicas(self, reply, *missing):
        self.assertEqual(reply[0], "-", reply)
        self.assertTrue(reply[1].startswith(b"NOREPLICAS "), reply)
        for node in missing:
            self.assertIn(f":{node.port} ".encode(), reply[1])


class Failover(MajorityTest):
    def test_the_only_shard_elects_by_itself_and_keeps_what_it_acknowledged(self):
        self.form(1, 3)
        for number in range(1, 4):
            nodes = [node for node in self.cluster.nodes if node is not self.primary]
            self.assertEqual(self.primary.call("INCR", "b"), (":", b"%d" % number))
            self.primary.kill()
            self.assertEqual(self.first_answer(nodes, "GET", "b"), ("$", b"%d" % number))
            self.primary.start()
            wait_until(self.primary.is_linked, SETTLE_TIMEOUT_S, "the old primary follows")
            self.primary = next(node for node in nodes if node.is_primary())

    def test_the_last_survivor_acknowledges_no_majority(self):
        self.form(3, 7)
        down, survivor = self.replicas
        down.kill()
        self.assertEqual(self.primary.call("SET", "b", 1), OK)
        self.primary.kill()
        plain = self.connect(survivor)
        self.assertEqual(plain.call("CLIENT", "WRITE-ACKS", 1), OK)
        self.assertEqual(self.first_answer([plain], "GET", "b"), ("$", b"1"))
        self.assert_no_replicas(survivor.call("SET", "b", 2), self.primary, down)
        self.assertEqual(plain.call("GET", "b"), ("$", b"1"))
        self.assertIn("no-quorum", survivor.text("INFO", "everything"))
        down.start()
        self.assertEqual(self.first_answer([survivor], "SET", "b", 2), OK)

    def test_a_lock_is_not_given_again_while_its_only_copy_stands_still(self):
        self.form(3, 7)
        lacks, holds = self.replicas
        lacks.kill()
        self.assertEqual(self.primary.call("SET", "b", "first", "NX"), OK)
        self.stop(holds)
        self.primary.kill()
        lacks.start()
        wait_until(lambda: lacks.call("CLUSTER", "FAILOVER", "FORCE") and lacks.is_primary(),
                   SETTLE_TIMEOUT_S, "the replica without the lock is elected")
        wait_until(lacks.is_ok, SETTLE_TIMEOUT_S, "it serves")
        self.assert_no_replicas(lacks.call("SET", "b", "second", "NX"), holds)
        self.resume(holds)
        self.assertEqual(self.first_answer([lacks], "SET", "b", "second", "NX"), ("$", None))
        self.assertEqual(lacks.call("GET", "b"), ("$", b"first"))


class Replies(MajorityTest):
    """The replicas stand still, and aren't suspected yet."""

    def stop_replicas(self):
        for replica in self.replicas:
            self.stop(replica)

    def test_no_reply_shows_a_write_that_is_not_committed(self):
        self.form(1, 3, node_timeout_ms=30000)
        self.assertEqual(self.primary.call("SET", "f", "old"), OK)
        self.stop_replicas()
        for request in (("SADD", "b", "x"), ("SADD", "b", "x"), ("SMEMBERS", "b"), ("DEL", "b"),
                        ("DEL", "b"), ("EVAL_RO", "return redis.call('EXISTS', 'b')", 1, "b")):
            self.assert_no_replicas(self.primary.call(*request), *self.replicas)
        self.assertEqual(self.primary.call("GET", "f"), ("$", b"old"))
        self.assertEqual(self.primary.call("DBSIZE"), (":", b"1"))
        self.resume(self.replicas[0])
        self.assertEqual(self.first_answer([self.primary], "DEL", "b"), (":", b"0"))

    def test_a_level_holds_for_its_request_though_the_pipeline_changes_it(self):
        self.form(1, 3, options=MAJORITY[2:], node_timeout_ms=30000)
        self.stop_replicas()
        client = self.connect(self.primary)
        client.send_raw(b"CLIENT WRITE-ACKS MAJORITY\r\nSET b 1\r\nCLIENT WRITE-ACKS DEFAULT\r\n")
        self.assertEqual(client.read(), OK)
        self.assert_no_replicas(client.read())
        self.assertEqual(client.read(), OK)

    def test_only_a_committed_write_is_notified(self):
        self.form(1, 3, (*MAJORITY, "--notify-keyspace-events", "E$"), node_timeout_ms=30000)
        listener = self.connect(self.primary)
        listener.call("SUBSCRIBE", "__keyevent@0__:set")
        self.stop_replicas()
        self.assert_no_replicas(self.primary.call("SET", "b", 1))
        self.resume(self.replicas[0])
        self.assertEqual(self.first_answer([self.primary], "SET", "f", 1), OK)
        self.assertEqual(listener.read()[1][2], ("$", b"f"))

    def test_a_key_migrates_only_to_a_majority(self):
        self.form(2, 4, options=MAJORITY[2:], node_timeout_ms=30000)
        target = self.cluster[1]
        slot = self.primary.text("CLUSTER", "KEYSLOT", "b")
        self.primary.text("SET", "b", 1)
        target.text("CLUSTER", "SETSLOT", slot, "IMPORTING", self.primary.id())
        self.primary.text("CLUSTER", "SETSLOT", slot, "MIGRATING", target.id())
        self.stop(self.cluster[3])
        self.primary.text("CLIENT", "WRITE-ACKS", "MAJORITY")
        reply = self.primary.call("MIGRATE", "127.0.0.1", target.port, "b", 0, 5000)
        self.assertIn(b"NOREPLICAS", reply[1])
        self.assertEqual(self.primary.call("GET", "b"), ("$", b"1"))

    def test_no_slot_begins_to_migrate_while_a_member_is_away(self):
        self.form(2, 4, options=())
        away = self.replicas[0]
        away.kill()
        migrating = ("CLUSTER", "SETSLOT", 0, "MIGRATING", self.cluster[1].id())
        wait_until(lambda: f":{away.port} ".encode() in self.primary.call(*migrating)[1],
                   SETTLE_TIMEOUT_S, "the error names the member")
        away.start()
        self.assertEqual(self.first_answer([self.primary], *migrating), OK)


if __name__ == "__main__":
    main()
