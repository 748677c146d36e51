#!/usr/bin/env python3
"""What a shard of three promises, on real processes (docs/internals/consistency.md)."""

from harness.case import main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S
from harness.shard_case import OK, SHORT_ACKS_TIMEOUT, ShardCase

EARLY_REPLIES = ("--cluster-write-acks", 1)
PATIENT_MS = 30_000  # no node is suspected, and no lease ends, during a test


class Failover(ShardCase):
    def replace_primary(self):
        """The replicas stand still. They restart without what they haven't read, and elect one of
        them. The former primary then follows. Returns the new primary."""
        for node in self.cluster.nodes:
            if node.server.process:
                node.kill()
        for node in self.replicas:
            node.start()
        self.assertEqual(self.first_answer(self.replicas, "GET", "b"), ("$", b"before"))
        self.primary.start()
        wait_until(self.primary.is_linked, SETTLE_TIMEOUT_S, "the former primary follows")
        self.cluster.wait_ok()
        return next(node for node in self.replicas if node.is_primary())

    def assert_all_copies_hold(self, *requests_and_replies):
        for node in self.cluster.nodes:
            self.assertEqual(node.call("READONLY"), OK)
            for request, reply in requests_and_replies:
                self.assertEqual(node.text(*request.split()), reply)

    def test_the_only_shard_elects_by_itself_and_keeps_what_it_acknowledged(self):
        self.form(1, 3, ())
        for number in range(1, 4):
            nodes = [node for node in self.cluster.nodes if node is not self.primary]
            self.assertEqual(self.primary.call("INCR", "f"), (":", b"%d" % number))
            self.primary.kill()
            self.assertEqual(self.first_answer(nodes, "GET", "f"), ("$", b"%d" % number))
            self.primary.start()
            wait_until(self.primary.is_linked, SETTLE_TIMEOUT_S, "the former primary follows")
            self.primary = next(node for node in nodes if node.is_primary())

    def test_what_no_majority_had_never_appears(self):
        self.form(1, 3, node_timeout_ms=2000)
        self.first_answer([self.primary], "HSET", "{b}large", *range(2000))
        client = self.connect(self.primary.server)
        client.pipeline([("MULTI",), ("SET", "b", "tail"), ("DEL", "{b}large"), ("SET", "{b}c", 1)])
        self.stop(*self.replicas)
        reply = client.call("EXEC")
        for node in self.replicas:
            node.kill()
        self.assert_no_replicas(reply, *self.replicas)
        self.assertIn(b"may or may not", reply[1])
        for request in (("GET", "b"), ("DBSIZE",)):
            self.assert_no_replicas(self.primary.call(*request), *self.replicas)
        successor = self.replace_primary()
        self.assert_all_copies_hold(("GET b", "before"), ("HLEN {b}large", "1000"), ("DBSIZE", "2"))
        self.assertEqual(successor.call("CLUSTER", "LISTSETASIDE"), ("*", []))

    def test_a_former_primary_sets_aside_its_early_replies(self):
        self.form(1, 3, EARLY_REPLIES, node_timeout_ms=3000)
        self.assertEqual(self.primary.text("WAIT", 2, 0), "2")
        self.stop(*self.replicas)
        self.assertEqual(self.primary.call("MSET", "b", "changed early", "{b}c", "made early"), OK)
        successor = self.replace_primary()
        self.assert_all_copies_hold(("GET b", "before"), ("DBSIZE", "1"))
        entries = repr([successor.call("CLUSTER", "GETSETASIDE", fields[0][1])
                        for _, fields in successor.text("CLUSTER", "LISTSETASIDE")])
        self.assertIn("changed early", entries)
        self.assertIn("made early", entries)
        wait_until(lambda: "set-aside" in successor.text("INFO", "problems"), SETTLE_TIMEOUT_S,
                   "the new primary reports the entries")

    def test_a_lock_is_not_given_again_while_its_only_copy_stands_still(self):
        self.form(1, 3)
        lacks, holds = self.replicas
        lacks.kill()
        self.assertEqual(self.first_answer([self.primary], "SET", "f", "first"), OK)
        self.stop(holds)
        self.primary.kill()
        lacks.start()
        lacks.await_suspicion(2)
        lacks.call("CLUSTER", "FAILOVER", "FORCE")
        self.assert_refused(lacks, "SET", "f", "second", "NX")
        self.resume(holds)
        self.assertEqual(self.first_answer(self.replicas, "SET", "f", "second", "NX"), ("$", None))
        self.assertEqual(self.first_answer(self.replicas, "GET", "f"), ("$", b"first"))

    def test_a_manual_failover_waits_for_no_lease(self):
        self.form(1, 3, (), node_timeout_ms=60_000)
        self.replicas[1].kill()
        self.assertEqual(self.replicas[0].call("CLUSTER", "FAILOVER"), OK)
        wait_until(self.replicas[0].is_primary, 10, "the replica has taken over")
        self.assertEqual(self.first_answer(self.replicas[:1], "GET", "b"), ("$", b"before"))

    def test_takeover_revives_a_shard_without_a_majority(self):
        self.form(1, 3)
        survivor, down = self.replicas
        self.assertEqual(self.primary.text("WAIT", 2, 0), "2")
        self.primary.kill()
        down.kill()
        survivor.take_over(silent=2)
        self.assertEqual(self.first_answer([survivor], "GET", "b"), ("$", b"before"))
        survivor.server.await_log("without a majority")


class Replies(ShardCase):
    """The replicas stand still, and aren't suspected yet."""

    def test_no_reply_shows_a_write_that_is_not_committed(self):
        self.form(1, 3, ("--cluster-write-acks-timeout", 200), PATIENT_MS)
        self.stop(*self.replicas)
        for request in (("SADD", "f", "x"), ("SADD", "f", "x"), ("SMEMBERS", "f"), ("DBSIZE",),
                        ("DEL", "f"), ("DEL", "f"),
                        ("EVAL_RO", "return redis.call('EXISTS', 'f')", 1, "f")):
            self.assert_no_replicas(self.primary.call(*request), *self.replicas)
        self.assertEqual(self.primary.call("GET", "b"), ("$", b"before"))
        self.resume(self.replicas[0])
        self.assertEqual(self.first_answer([self.primary], "DEL", "f"), (":", b"0"))

    def test_a_level_holds_for_its_request_though_the_pipeline_changes_it(self):
        self.form(1, 3, (*EARLY_REPLIES, *SHORT_ACKS_TIMEOUT), PATIENT_MS)
        self.stop(*self.replicas)
        client = self.connect(self.primary.server)
        client.send_raw(b"CLIENT WRITE-ACKS MAJORITY\r\nSET b 1\r\nCLIENT WRITE-ACKS DEFAULT\r\n")
        self.assertEqual(client.read(), OK)
        self.assert_no_replicas(client.read())
        self.assertEqual(client.read(), OK)
        self.assertEqual(client.call("SET", "f", 1), OK)

    def test_only_a_committed_write_is_notified(self):
        self.form(1, 3, (*SHORT_ACKS_TIMEOUT, "--notify-keyspace-events", "E$"), PATIENT_MS)
        listener = self.connect(self.primary.server)
        listener.call("SUBSCRIBE", "__keyevent@0__:set")
        self.stop(*self.replicas)
        self.assert_no_replicas(self.primary.call("SET", "b", 1))
        self.resume(self.replicas[0])
        self.assertEqual(self.first_answer([self.primary], "SET", "f", 1), OK)
        self.assertEqual(listener.read()[1][2], ("$", b"f"))

    def test_a_key_migrates_only_to_a_majority(self):
        self.form(1, 3, node_timeout_ms=PATIENT_MS)
        source = self.connect(self.start_server())
        source.text("SET", "f", 1)
        self.stop(*self.replicas)
        reply = source.call("MIGRATE", "127.0.0.1", self.primary.port, "f", 0, 5000)
        self.assertIn(b"NOREPLICAS", reply[1])
        self.assertEqual(source.call("GET", "f"), ("$", b"1"))


if __name__ == "__main__":
    main()
