#!/usr/bin/env python3
"""In a set, a long write stays whole over a failover, and holds up only the clients of its key.

SYNTROPY_ELEMENTS sets the size of the values. The tests print how long writes have stopped.
faults_test.py has more cases, with removals and slow commits.
"""

import os
import signal
import time

from harness.case import E2ETest, main, wait_until
from harness.quick import heavy
from harness.server import SANITIZER
from harness.table_files import outrun_the_log

ELEMENTS = int(os.environ.get("SYNTROPY_ELEMENTS", 30_000 if SANITIZER else 100_000))
BATCH = 10_000
PATIENCE_S = 120 + ELEMENTS // 2000
OK = ("+", b"OK")


def pending_spools(node):
    return int(node.fields("INFO", "storage")["storage_pending_spools"])


class LongWriteFailover(E2ETest):
    def form(self, *options):
        self.members = self.new_set(*options).start()
        self.primary = self.members.primary()
        self.first, self.second = self.members.replicas()
        self.client = self.connect(self.primary.server, timeout_s=PATIENCE_S)

    def fill(self):
        self.client.text("CLIENT", "WRITE-ACKS", "ALL")
        for start in range(0, ELEMENTS, BATCH):
            self.client.text("ZADD", "a", *(w for i in range(start, start + BATCH) for w in (i, i)))
        self.client.text("CLIENT", "WRITE-ACKS", "MAJORITY")

    def copy_during(self, *command):
        """The first replica misses the command, and gets a copy while its spool is pending."""
        self.form("--repl-backlog-size", "16kb")
        self.fill()
        self.first.kill()
        outrun_the_log(self.primary, "filler")
        self.client.text(*command)
        self.first.start()
        wait_until(self.first.is_linked, PATIENCE_S, "the replica has its copy")
        print(f"spools after the copy: {pending_spools(self.primary)}", flush=True)

    def assert_sizes(self, nodes, **sizes):
        for node in nodes:
            reader = self.connect(node.server, timeout_s=PATIENCE_S)
            reader.text("READONLY")
            wait_until(lambda: node.is_primary() or node.is_linked(), PATIENCE_S, "it follows")
            wait_until(lambda: pending_spools(node) == 0, PATIENCE_S, "the spool has ended")
            self.assertEqual({key: reader.integer("ZCARD", key) for key in sizes}, sizes)

    def test_a_copied_member_finishes_a_rename_after_a_hand_over(self):
        self.copy_during("RENAME", "a", "b")
        target = ("TO", self.first.server.host, self.first.port)
        wait_until(lambda: self.primary.call("FAILOVER", *target) == OK, PATIENCE_S, "it may lead")
        wait_until(self.first.is_primary, PATIENCE_S, "it takes over")
        self.assert_sizes([self.first, self.second, self.primary], a=0, b=ELEMENTS)

    def write_after(self, signal_number):
        self.form()
        self.fill()
        other = self.connect(self.first.server, timeout_s=PATIENCE_S)
        self.assertEqual(other.call("SET", "other", 0), OK)
        self.client.text("RENAME", "a", "b")
        began = time.monotonic()
        self.primary.server.process.send_signal(signal_number)
        longest_s = 0
        is_over = False
        while not is_over:
            is_over = self.primary.server.process.poll() is not None
            self.assertEqual(other.call("INCR", "other")[0], ":")
            longest_s = max(longest_s, time.monotonic() - began)
            began = time.monotonic()
        pending = [pending_spools(node) for node in (self.first, self.second)]
        print(f"{signal_number.name}: no write for {longest_s:.2f} s, spools {pending}", flush=True)
        self.primary.server.wait_exit()
        self.assert_sizes([self.first, self.second], a=0, b=ELEMENTS)
        # A replica that had finished the spool by itself would have needed a copy.
        self.assertEqual(int(self.members.primary().fields("INFO", "stats")["sync_full"]), 0)

    def test_other_keys_are_written_after_sigterm(self):
        self.write_after(signal.SIGTERM)

    @heavy
    def test_other_keys_are_written_after_a_kill(self):
        self.write_after(signal.SIGKILL)

    @heavy
    def test_a_long_script_outwaits_the_timeouts(self):
        self.form()
        # Under this sanitizer, a replica stores more slowly than its primary expects of any node.
        timeout_ms = 60_000 if SANITIZER == "thread" else 500
        for node in self.members.nodes:
            node.text("CONFIG", "SET", "cluster-write-acks-timeout", timeout_ms, "repl-timeout", 5,
                      "repl-ping-replica-period", 2, "busy-reply-threshold", PATIENCE_S * 1000)
        before = self.primary.fields("INFO", "stats")
        script = "for i = 1, ARGV[1] do redis.call('ZADD', KEYS[1], i, i) end return 1"
        began = time.monotonic()
        self.assertEqual(self.client.call("EVAL", script, 1, "a", ELEMENTS), (":", b"1"))
        print(f"the script was committed after {time.monotonic() - began:.1f} s", flush=True)
        after = self.primary.fields("INFO", "stats")
        for sessions in ("sync_full", "sync_partial_ok"):
            self.assertEqual(after[sessions], before[sessions])


if __name__ == "__main__":
    main()
