#!/usr/bin/env python3
"""The replicas of a set take their primary's write-ahead log, so a failover doesn't depend on
how much was written before it.

SYNTROPY_MEGABYTES sets how far a replica is behind, and SYNTROPY_ELEMENTS the size of a script's
write. The tests print how long writes have stopped.
"""

import os
import time

from harness.case import E2ETest, main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S
from harness.quick import heavy
from harness.resp import encode
from harness.server import SANITIZER

MEGABYTES = int(os.environ.get("SYNTROPY_MEGABYTES", 100))
ELEMENTS = int(os.environ.get("SYNTROPY_ELEMENTS", 30_000 if SANITIZER else 200_000))
MB = 1_000_000
KEYS = 1000
MAX_PAUSE_S = 60 if SANITIZER else 15
OK = ("+", b"OK")


def offset(node):
    return int(node.fields("INFO", "replication")["master_repl_offset"])


def syncs(node):
    stats = node.fields("INFO", "stats")
    return int(stats["sync_full"]), int(stats["sync_partial_ok"])


def processor_s(node):
    used = node.fields("INFO", "cpu")
    return float(used["used_cpu_user"]) + float(used["used_cpu_sys"])


class OneLog(E2ETest):
    def form(self, *options):
        self.members = self.new_set(*options).start()
        self.primary = self.members.primary()
        self.first, self.second = self.members.replicas()
        self.client = self.connect(self.primary.server, timeout_s=300)
        replies = self.client.pipeline(("SET", f"k{i}", i) for i in range(KEYS))
        self.assertEqual(set(replies), {OK})

    def write_megabytes(self, count):
        for number in range(count):
            self.client.text("MSET", *(word for i in range(100)
                                       for word in (f"big{number}:{i}", os.urandom(MB // 100))))

    def kill_primary(self):
        """Returns after how many seconds another member has taken a write."""
        self.members.primary().kill()
        began = time.monotonic()
        wait_until(lambda: self.members.primary().call("SET", "after", 1) == OK, SETTLE_TIMEOUT_S,
                   "the set takes writes")
        return time.monotonic() - began

    def assert_has_first_keys(self, node):
        self.assertEqual(node.call("MGET", *(f"k{i}" for i in range(KEYS)))[1],
                         [("$", b"%d" % i) for i in range(KEYS)])

    def test_a_read_at_a_replica_sees_a_write_after_wait(self):
        self.form()
        readers = [self.connect(replica.server) for replica in (self.first, self.second)]
        for reader in readers:
            reader.text("READONLY")
        for number in range(200):
            # The other writes give the replicas something to replay first.
            others = [("SET", f"k{i}", number) for i in range(50)]
            replies = self.client.pipeline([*others, ("SET", "last", number), ("WAIT", 2, 0)])
            self.assertEqual(replies[-1], (":", b"2"))
            for reader in readers:
                self.assertEqual(reader.call("GET", "last"), ("$", b"%d" % number))

    def test_a_long_uncommitted_tail_keeps_nobody_from_being_elected(self):
        self.form()
        before = offset(self.primary)
        tail = encode("MSET", *(word for i in range(400)
                                for word in (f"t{i}", os.urandom(MB // 10))))
        # The write begins while the primary still has its lease.
        self.client.send_raw(tail[:-1])
        for replica in (self.first, self.second):
            replica.server.suspend()
        self.client.send_raw(tail[-1:])
        wait_until(lambda: offset(self.primary) > before + 40 * MB, SETTLE_TIMEOUT_S,
                   "the primary has the tail")
        for node in self.members.nodes:
            node.kill()
        for node in self.members.nodes:
            node.start()
        # Whoever is elected dies while it sends its log, or while the former primary cuts its own.
        print(f"no write for {self.kill_primary():.2f} s", flush=True)
        survivor = self.members.primary()
        self.assert_has_first_keys(survivor)
        self.assertIn(int(survivor.text("EXISTS", *(f"t{i}" for i in range(400)))), (0, 400))

    def test_a_replica_goes_on_with_the_log_after_all_have_restarted(self):
        self.form()
        self.first.kill()
        self.write_megabytes(5)
        for node in (self.primary, self.second):
            node.kill()
        for node in (self.primary, self.second):
            node.start()
        primary = self.members.primary()
        self.members.start()
        self.assertEqual(syncs(primary)[0], 0)
        wait_until(lambda: offset(self.first) == offset(primary), SETTLE_TIMEOUT_S,
                   "it has caught up")

    @heavy
    def test_the_primary_dies_while_a_replica_that_is_far_behind_catches_up(self):
        self.form("--repl-backlog-size", f"{2 * MEGABYTES}mb")
        self.first.kill()
        self.write_megabytes(MEGABYTES)
        self.first.start()
        pause_s = self.kill_primary()
        print(f"{MEGABYTES} MB behind: no write for {pause_s:.2f} s", flush=True)
        self.assertLess(pause_s, MAX_PAUSE_S)
        self.assertEqual(syncs(self.members.primary())[0], 0)
        self.assertEqual(self.members.primary().keys(), KEYS + 100 * MEGABYTES + 1)

    @heavy
    def test_a_long_script_costs_a_replica_far_less_than_its_primary(self):
        """Other writes wait until a replica has the script's commit. This compares processor time,
        because the time on the clock follows the load of the machine."""
        self.form("--busy-reply-threshold", 300_000)
        nodes = (self.primary, self.first, self.second)
        before_s, before_syncs = list(map(processor_s, nodes)), syncs(self.primary)
        began = time.monotonic()
        script = "for i = 1, ARGV[1] do redis.call('ZADD', KEYS[1], i, i) end return 1"
        self.client.text("EVAL", script, 1, "board", ELEMENTS)
        took_s = time.monotonic() - began
        self.assertEqual(self.client.integer("WAIT", 2, 0), 2)
        primary_s, *replicas_s = (processor_s(node) - s for node, s in zip(nodes, before_s))
        print(f"{ELEMENTS} elements: no write for {took_s:.2f} s; processor time {primary_s:.2f} s "
              f"at the primary, {max(replicas_s):.2f} s at a replica", flush=True)
        self.assertLess(max(replicas_s), primary_s * 2 / 3)
        self.assertEqual(syncs(self.primary), before_syncs)


if __name__ == "__main__":
    main()
