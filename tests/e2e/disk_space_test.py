#!/usr/bin/env python3
"""A quiet node gives back the space of what was deleted, in its log and in its table files."""

import glob
import os
import random

from harness.case import E2ETest, main, wait_until

KEYS = 300
VALUE_BYTES = 50_000


def stored_bytes(server):
    total = 0
    for pattern in ("*.sst", "*.log"):
        for path in glob.glob(os.path.join(server.directory, pattern)):
            try:
                total += os.path.getsize(path)
            except FileNotFoundError:
                pass  # a compaction has just removed it
    return total


class DiskSpace(E2ETest):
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

    def test_a_flush_frees_a_large_value_beside_the_keys_of_another_database(self):
        self.expect_a_flush_to_free(
            *(("SET", i, i) for i in range(1000)), ("SELECT", 1),
            ("HSET", "h", *(word for i in range(20_000) for word in (i, os.urandom(100)))))


if __name__ == "__main__":
    main()
