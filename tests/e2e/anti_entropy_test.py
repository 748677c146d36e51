#!/usr/bin/env python3
"""A primary and its replica compare their rows: to catch up where the log has run out, and to
prove that they are equal. What was deleted leaves no row, and doesn't come back."""

from harness.case import E2ETest, main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.table_files import outrun_the_log

ROWS = 2000
DELETED = range(0, ROWS, 2)


def merkle(node):
    return node.fields("INFO", "merkle")


def dead_rows(node):
    return int(merkle(node)["merkle_rows"]) - node.keys()


class AntiEntropy(E2ETest):
    def setUp(self):
        options = ["--anti-entropy-interval", "1", "--repl-backlog-size", "16kb",
                   "--write-buffer-size", "1mb"]
        self.cluster = Cluster(self, 3, options=options).create(1)
        self.primary, self.replica, _ = self.cluster.nodes  # the third is for a majority
        for begin in range(0, ROWS, 100):
            self.primary.text("MSET", *(word for number in range(begin, begin + 100)
                                        for word in (f"{{t}}k{number}", f"value {number}")))
        wait_until(lambda: self.replica.keys() == ROWS, SETTLE_TIMEOUT_S, "the replica has all rows")

    def delete(self):
        self.primary.text("DEL", *(f"{{t}}k{number}" for number in DELETED))

    def wait_for_proof(self):
        wait_until(lambda: "equal_seconds_ago=0" in merkle(self.primary).get("merkle_replica0", ""),
                   SETTLE_TIMEOUT_S, "the replica is found equal")

    def wait_no_dead_rows(self):
        for node in self.cluster.nodes:
            wait_until(lambda node=node: dead_rows(node) == 0, SETTLE_TIMEOUT_S,
                       "what was deleted is gone from the trees")

    def test_replicas_are_found_equal_while_rows_change(self):
        for number in range(50):
            self.primary.text("SET", "{t}k1", number)
        self.wait_for_proof()
        self.assertEqual(merkle(self.replica)["merkle_failed_checks"], "0")

    def test_deletions_leave_no_rows(self):
        self.delete()
        wait_until(lambda: self.replica.keys() == ROWS - len(DELETED), SETTLE_TIMEOUT_S,
                   "the replica has heard of the deletions")
        self.wait_no_dead_rows()
        self.wait_for_proof()

    def test_nothing_comes_back_with_a_replica_that_has_missed_the_deletions(self):
        self.replica.kill()
        self.delete()
        outrun_the_log(self.primary, "{t}busy")
        self.assertEqual(dead_rows(self.primary), 0)
        snapshots = int(self.primary.fields("INFO", "stats")["sync_full"])
        sent = int(self.primary.fields("INFO", "stats")["total_net_repl_output_bytes"])
        self.replica.start()
        wait_until(self.replica.is_linked, SETTLE_TIMEOUT_S, "the replica follows again")
        wait_until(lambda: self.replica.keys() == ROWS - len(DELETED), SETTLE_TIMEOUT_S,
                   "the replica has heard of the deletions")
        self.wait_no_dead_rows()
        self.cluster.wait_ok()
        for node in self.cluster.nodes:
            node.text("READONLY")
            found = sum(int(node.text("EXISTS", f"{{t}}k{number}")) for number in DELETED)
            self.assertEqual(found, 0)
        self.assertEqual(int(self.primary.fields("INFO", "stats")["sync_full"]), snapshots + 1)
        # It was told of what had changed; all rows would have been more.
        sent = int(self.primary.fields("INFO", "stats")["total_net_repl_output_bytes"]) - sent
        self.assertLess(sent, 120 * len(DELETED))

    def test_a_node_that_was_forgotten_brings_nothing_back(self):
        replica = self.replica.id()
        self.replica.kill()
        self.delete()
        wait_until(lambda: any("fail" in peer["flags"] for peer in self.primary.nodes().values()),
                   SETTLE_TIMEOUT_S, "the replica is FAIL")
        self.primary.text("CLUSTER", "FORGET", replica)
        self.replica.start()
        self.cluster.meet(self.replica, self.primary)
        wait_until(self.replica.is_linked, SETTLE_TIMEOUT_S, "the replica follows again")
        wait_until(lambda: self.replica.keys() == ROWS - len(DELETED), SETTLE_TIMEOUT_S,
                   "the replica has dropped what was deleted")
        self.assertEqual(self.primary.keys(), ROWS - len(DELETED))
        self.wait_no_dead_rows()
        self.wait_for_proof()


if __name__ == "__main__":
    main()
