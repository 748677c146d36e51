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


if __name__ == "__main__":
    main()
