#!/usr/bin/env python3
"""A quiet node gives back the space of what was deleted or has expired, in its log and in its table
files. A small database costs no reading of a large one."""

import glob
import os
import random

from harness.case import E2ETest, main, wait_until
from harness.quick import heavy

KEYS = 300
VALUE_BYTES = 50_000


def used_bytes(path):
    """The newest file of the write-ahead log may end with preallocated zeros."""
    if not path.endswith(".log"):
        return os.path.getsize(path)
    with open(path, "rb") as file:
        return len(file.read().rstrip(b"\0"))


def stored_bytes(server):
    total = 0
    for pattern in ("*.sst", "*.log"):
        for path in glob.glob(os.path.join(server.directory, pattern)):
            try:
                total += used_bytes(path)
            except FileNotFoundError:
                pass  # a compaction has just removed it
    return total


class DiskSpace(E2ETest):
    @heavy
    def test_deleted_data_leaves_within_a_minute(self):
        server = self.start_server()
        if server.is_redis:
            self.skipTest("names files of Syntropy")
        connection = self.connect(server)
        values = random.Random(1)
        for i in range(KEYS):
            if i == KEYS // 2:
                connection.call("DEBUG", "RELOAD")  # the first half is in a table file
            connection.call("SET", f"k{i}", values.randbytes(VALUE_BYTES))
        self.assertGreater(stored_bytes(server), KEYS * VALUE_BYTES)
        self.assertEqual(connection.integer("DEL", *(f"k{i}" for i in range(1, KEYS))), KEYS - 1)
        wait_until(lambda: stored_bytes(server) < 3 * VALUE_BYTES, 60, "the space is free")
        self.assertEqual(connection.integer("STRLEN", "k0"), VALUE_BYTES)

    def test_few_large_keys_that_expire_leave_beside_many_small_ones(self):
        server = self.start_server()
        if server.is_redis:
            self.skipTest("names files of Syntropy")
        connection = self.connect(server)
        connection.call("MSET", *(word for i in range(5000) for word in (i, i)))
        connection.pipeline(("SET", f"k{i}", os.urandom(VALUE_BYTES)) for i in range(100))
        connection.call("DEBUG", "RELOAD")
        full = stored_bytes(server)
        connection.pipeline(("PEXPIRE", f"k{i}", 100) for i in range(100))
        wait_until(lambda: stored_bytes(server) < full / 4, 60, "the space is free")

    def test_no_member_reads_its_store_for_a_flush_of_a_small_database(self):
        members = self.new_set().start()
        primary = members.primary()
        primary.call("MSET", *(word for i in range(1000) for word in (i, os.urandom(100))))
        primary.call("SELECT", 1)

        def rows_read():
            """Once all members have everything, and their trees are ready."""
            wait_until(lambda: primary.text("WAIT", 2, 1000) == "2", 30, "the replicas follow")

            def ready():
                infos = [node.fields("INFO", "merkle") for node in members.nodes]
                return all(info["merkle_stale_slots"] == "0" for info in infos) and infos
            return [int(info["merkle_rebuild_rows_read"])
                    for info in wait_until(ready, 30, "the trees are ready")]

        primary.call("SET", "one", 1)
        before = rows_read()
        primary.call("FLUSHDB")
        for node in members.nodes:
            wait_until(lambda n=node: n.fields("INFO", "merkle")["merkle_rows"] == "1000"
                       and "db1" not in n.fields("INFO", "keyspace"), 30, "it has flushed")
        self.assertEqual(rows_read(), before)

    def expect_a_flush_to_free(self, *commands):
        server = self.start_server()
        if server.is_redis:
            self.skipTest("names files of Syntropy")
        connection = self.connect(server)
        connection.pipeline([*commands, ("DEBUG", "RELOAD")])
        full = stored_bytes(server)
        self.assertEqual(connection.text("FLUSHDB"), "OK")
        wait_until(lambda: stored_bytes(server) < full / 4, 30, "the space is free")

    def test_a_flush_frees_few_long_values(self):
        self.expect_a_flush_to_free(*(("SET", i, os.urandom(5000)) for i in range(200)))

    def test_a_flush_frees_few_long_values_beside_the_keys_of_another_database(self):
        self.expect_a_flush_to_free(
            *(("SET", i, i) for i in range(1000)), ("SELECT", 1),
            *(("SET", i, os.urandom(5000)) for i in range(200)))

    def test_a_flush_frees_a_large_value_beside_the_keys_of_another_database(self):
        self.expect_a_flush_to_free(
            *(("SET", i, i) for i in range(1000)), ("SELECT", 1),
            ("HSET", "h", *(word for i in range(20_000) for word in (i, os.urandom(100)))))


if __name__ == "__main__":
    main()
