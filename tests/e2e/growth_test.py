#!/usr/bin/env python3
"""Values that grow and shrink across the size limits give the same replies, events and data as on
Redis 7.4, under each condition that takes another path through the server.

SYNTROPY_SOAK=1 runs more seeds."""

import os
import unittest

from differential.growth import growth_steps
from differential.shrink import shrink
from differential.steps import TINY_CACHES, Mismatch, Runner, show
from differential_test import NO_REFERENCE, reference_server
from harness.case import E2ETest, main
from harness.quick import heavy

ROUNDS = 20 if os.environ.get("SYNTROPY_SOAK") else 1
COMMANDS = 1200
PIPELINE = 40


@unittest.skipUnless(reference_server(), NO_REFERENCE)
class Growth(E2ETest):
    def check(self, first_seed, options=(), before=(), between=(), pipeline=PIPELINE):
        runner = Runner(self.start_server("--appendonly", "no", binary=reference_server()),
                        self.start_server(*options), clients=1)
        self.addCleanup(runner.close)
        for seed in range(first_seed, first_seed + ROUNDS):
            steps = [*before, *growth_steps(seed, COMMANDS, between)]
            runner.reset()
            try:
                runner.run(steps, pipeline)
            except Mismatch as mismatch:
                short, _ = shrink(runner, steps[:mismatch.index + 1], attempts=60)
                last = "\n".join(show(step)[:200] for step in short[-30:])
                self.fail(f"seed {seed}: {mismatch!s:.3000}\nof {len(short)} steps:\n{last}")

    def test_one_by_one(self):
        self.check(100, pipeline=1)

    def test_pipelined(self):
        self.check(200)

    def test_in_database_1_after_swapdb(self):
        self.check(300, before=[("cmd", 0, [b"SWAPDB", b"1", b"2"]), ("cmd", 0, [b"SELECT", b"1"])],
                   between=[("cmd", 0, [b"SWAPDB", b"0", b"1"])])

    def test_with_rows_that_are_only_on_disk(self):
        self.check(400, options=["--block-cache-size", "1mb"], between=[("evict",)])

    @heavy
    def test_with_tiny_caches_and_restarts(self):
        self.check(600, options=TINY_CACHES, between=[("restart",)])

    def test_with_a_keyspace_listener(self):
        self.check(500, before=[("listen",)], between=[("events",)])


if __name__ == "__main__":
    main()
