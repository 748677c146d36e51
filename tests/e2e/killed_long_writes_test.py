#!/usr/bin/env python3
"""A long write that kill -9 interrupts happens whole or not at all. If it was answered, whole.

SYNTROPY_ELEMENTS sets the size of the values. SYNTROPY_SOAK=1 makes it a million.
"""

import os
import select
import time

from harness.case import E2ETest, main

ELEMENTS = int(os.environ.get("SYNTROPY_ELEMENTS",
                              1_000_000 if os.environ.get("SYNTROPY_SOAK") else 20_000))
BATCH = 10_000
PATIENCE_S = 60 + ELEMENTS // 2000
EARLY_KILL_S = ELEMENTS / 10_000_000  # before the reply to most of these commands


class KilledLongWrites(E2ETest):
    def setUp(self):
        self.server = self.start_server(appendfsync="always")
        self.client = self.connect(self.server, timeout_s=PATIENCE_S)

    def fill(self, *command, words):
        for start in range(0, ELEMENTS, BATCH):
            self.client.text(*command, *(w for i in range(start, start + BATCH) for w in words(i)))

    def scored(self, key):
        """The size, how many members have the loaded scores, and the last member."""
        return [self.client.call(*request) for request in (
            ("ZCARD", key), ("ZCOUNT", key, 0, ELEMENTS), ("ZRANGE", key, -1, -1))]

    def interrupt(self, command, look, after):
        """Kills the server early in the command. If that has undone it, again after the reply."""
        before = look()
        self.assertNotEqual(before, after)
        for patience_s in (EARLY_KILL_S, PATIENCE_S):
            self.client.send(*command)
            is_answered = bool(select.select([self.client.socket], [], [], patience_s)[0])
            self.server.kill()
            began = time.monotonic()
            self.server.start()
            started_s = time.monotonic() - began
            self.client = self.connect(self.server, timeout_s=PATIENCE_S)
            found = look()
            print(f"{command[0]}: killed {'after' if is_answered else 'before'} the reply, up "
                  f"after {started_s:.1f} s, {'done' if found == after else 'undone'}", flush=True)
            if found == after:
                return
            self.assertFalse(is_answered)
            self.assertEqual(found, before)

    def test_sorted_sets(self):
        self.fill("ZADD", "a", words=lambda i: (i, f"m{i}"))
        self.client.text("ZADD", "b", -1, "old")
        whole, none = self.scored("a"), self.scored("absent")
        self.interrupt(("RENAME", "a", "b"), lambda: self.scored("a") + self.scored("b"),
                       none + whole)
        self.interrupt(("ZREMRANGEBYSCORE", "b", 0, ELEMENTS // 2 - 1),
                       lambda: self.scored("b"), [(":", b"%d" % (ELEMENTS // 2))] * 2 + whole[2:])

    def test_copies(self):
        self.fill("ZADD", "a", words=lambda i: (i, f"m{i}"))
        whole = self.scored("a")
        for command in (("COPY", "a", "b", "REPLACE"), ("ZUNIONSTORE", "b", 1, "a"),
                        ("RESTORE", "b", 0, self.client.call("DUMP", "a")[1], "REPLACE")):
            self.client.text("DEL", "b")
            self.client.text("ZADD", "b", -1, "old")
            self.interrupt(command, lambda: self.scored("b"), whole)

    def test_sets_and_lists(self):
        def sizes():
            return [self.client.integer("SCARD", "s"), self.client.integer("LLEN", "l"),
                    self.client.integer("LINDEX", "l", 0)]
        self.fill("SADD", "s", words=lambda i: (f"m{i}",))
        self.fill("RPUSH", "l", words=lambda i: (i,))
        self.interrupt(("SPOP", "s", ELEMENTS // 2), sizes, [ELEMENTS // 2, ELEMENTS, 0])
        self.interrupt(("LTRIM", "l", -10, -1), sizes, [ELEMENTS // 2, 10, ELEMENTS - 10])

    def test_streams(self):
        def sizes():
            return [self.client.integer("XLEN", "x"),
                    len(self.client.call("XINFO", "GROUPS", "x")[1])]
        self.client.text("XGROUP", "CREATE", "x", "g", 0, "MKSTREAM")
        for _ in range(0, ELEMENTS, BATCH):
            self.client.pipeline([("XADD", "x", "*", "f", 1)] * BATCH)
            self.client.call("XREADGROUP", "GROUP", "g", "c", "STREAMS", "x", ">")
        self.interrupt(("XGROUP", "DESTROY", "x", "g"), sizes, [ELEMENTS, 0])
        self.interrupt(("XTRIM", "x", "MAXLEN", 10), sizes, [10, 0])


if __name__ == "__main__":
    main()
