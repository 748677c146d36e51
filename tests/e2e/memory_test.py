#!/usr/bin/env python3
"""Dead keys give their memory back, maxmemory covers the trees, and stalls are logged."""

import os
import signal
import time

from harness.case import E2ETest, main, wait_until

MIB = 1 << 20
KEYS = 24_000
VALUE = "v" * 1000
WAIT_S = 60
OK = ("+", b"OK")


def held_bytes(client, *names):
    lines = client.text("INFO", "memory").splitlines()
    fields = dict(line.split(":", 1) for line in lines if ":" in line)
    return sum(int(fields["mem_" + name]) for name in names)


def row_bytes(client):
    return held_bytes(client, "row_cache", "memtables")


def log_offset(node):
    return node.fields("INFO", "replication")["master_repl_offset"]


class Memory(E2ETest):
    def fill(self, client, count, *options):
        for first in range(0, count, 1000):
            keys = (f"k{i}" for i in range(first, first + 1000))
            replies = client.pipeline(("SET", key, VALUE, *options) for key in keys)
            self.assertEqual(set(replies), {OK})

    def test_expired_keys_leave_the_memory_of_each_member_under_a_trickle_of_writes(self):
        members = self.new_set("--maxmemory", "2gb").start()
        primary = self.connect(members.primary().server)
        self.fill(primary, KEYS, "PX", 1000)
        for node in members.nodes:
            client = self.connect(node.server)

            def is_freed(client=client):
                self.assertEqual(primary.call("SET", "busy", os.urandom(1000)), OK)
                return row_bytes(client) < KEYS * len(VALUE) / 4
            wait_until(is_freed, WAIT_S, "the rows have left the memory")

    def test_memory_purge_frees_flushed_keys_at_once(self):
        client = self.connect(self.start_server("--maxmemory", "2gb"))
        self.fill(client, KEYS)
        self.assertGreater(row_bytes(client), KEYS * len(VALUE))
        client.call("FLUSHALL")
        self.assertEqual(client.call("MEMORY", "PURGE"), OK)
        self.assertLess(row_bytes(client), MIB)

    def test_the_caches_leave_room_for_the_trees(self):
        members = self.new_set("--maxmemory", "32mb").start()
        primary = self.connect(members.primary().server)
        self.fill(primary, KEYS)
        primary.pipeline(("STRLEN", f"k{i}") for i in range(KEYS))
        self.assertEqual(held_bytes(primary, "replication_backlog"), 0)  # the log is on disk
        self.assertGreater(held_bytes(primary, "merkle_trees"), MIB - 1)
        parts = ("row_cache", "block_cache", "replication_backlog", "merkle_trees", "key_uses")
        # Three write buffers take 12 MiB. The caches follow the others in steps of 1 MiB.
        wait_until(lambda: held_bytes(primary, *parts) <= (32 - 12 + 1) * MIB, WAIT_S,
                   "all fit into maxmemory")

    def test_a_wait_for_stopped_replicas_is_logged_on_both_sides(self):
        members = self.new_set("--cluster-node-timeout", 30_000).start()
        primary, replicas = members.primary(), members.replicas()
        writer = self.connect(primary.server)
        self.assertEqual(writer.call("SET", "k", 0), OK)
        offset = log_offset(primary)
        try:
            for replica in replicas:
                replica.server.suspend()
            writer.send("SET", "k", 1)
            wait_until(lambda: log_offset(primary) != offset, WAIT_S, "the write is in the log")
            time.sleep(1.5)  # the stall itself
        finally:
            for replica in replicas:
                os.kill(replica.server.pid(), signal.SIGCONT)
        self.assertEqual(writer.read(), OK)
        primary.server.await_log("ms (replicas): ")
        for replica in replicas:
            replica.server.await_log("ms (timer): ")


if __name__ == "__main__":
    main()
