#!/usr/bin/env python3
"""Neither kill -9 nor a loss of power under load loses an acknowledged write, or tears one.

crash_load.cc writes (single keys, MSET, transactions, overwrites, counters, hashes, sets, deletions)
and judges.
SYNTROPY_SOAK=1 runs 50 rounds instead of 5. Between some rounds the server is killed again while it
recovers.
"""

import os
import random
import subprocess
import tempfile
import time

from harness.case import E2ETest, main
from harness.quick import heavy, quick_share
from harness.server import power_can_fail

ROUNDS = 50 if os.environ.get("SYNTROPY_SOAK") == "1" else quick_share(5)
CLIENTS = 32
EVERYSEC_MAY_LOSE_MS = 2000


class Crash(E2ETest):
    def setUp(self):
        self.tool = os.path.join(os.environ["SYNTROPY_E2E_TOOLS"], "syntropy_crash_load")
        journals = tempfile.TemporaryDirectory(prefix="syntropy-crash-")
        self.addCleanup(journals.cleanup)
        self.journals = journals.name
        seed = random.randrange(1 << 32)
        print(f"seed of the moments: {seed}", flush=True)
        self.random = random.Random(seed)

    def start_with_small_buffer(self, **settings):
        """Such a node is nearly always writing its log back."""
        server = self.new_server(appendfsync="always", **settings)
        if not server.is_redis:
            server.args += ["--write-buffer-size", "1mb"]
        return server.start()

    def load_and_end(self, server, end, round_number, most_operations, at_least_ms=0):
        """Calls `end` once a random number of operations is acknowledged; when (ms)."""
        announce = self.random.randint(100, most_operations)
        load = subprocess.Popen(
            [self.tool, "load", "--port", str(server.port), "--dir", self.journals, "--round",
             str(round_number), "--clients", str(CLIENTS), "--announce", str(announce),
             "--at-least-ms", str(at_least_ms)],
            stdout=subprocess.PIPE, text=True)
        self.addCleanup(load.stdout.close)
        self.assertEqual(load.stdout.readline(), "reached\n")
        ended_at_ms = time.monotonic_ns() // 1_000_000
        end()
        self.assertEqual(load.wait(60), 0)
        return ended_at_ms

    def verify(self, server, *arguments):
        finished = subprocess.run(
            [self.tool, "verify", "--port", str(server.port), "--dir", self.journals, *arguments],
            capture_output=True, text=True, timeout=300, check=False)
        self.assertEqual(finished.returncode, 0, finished.stdout + finished.stderr[:3000])
        return finished.stdout.strip()

    def test_always_loses_nothing(self):
        server = self.start_with_small_buffer()
        for round_number in range(ROUNDS):
            self.load_and_end(server, server.kill, round_number, most_operations=6000)
            if round_number % 3 == 1:
                server.launch()
                server.kill()
            server.start()
            print(f"round {round_number}:", self.verify(server, "--round", str(round_number)),
                  flush=True)
        print("all rounds:", self.verify(server), flush=True)

    def test_always_loses_nothing_without_power(self):
        server = self.start_with_small_buffer(environment=[power_can_fail()])
        for round_number in range(ROUNDS):
            self.load_and_end(server, server.cut_power, round_number, most_operations=6000)
            lost = server.bytes_not_synced()
            server.start()
            print(f"round {round_number}, {lost} bytes not synced:",
                  self.verify(server, "--round", str(round_number)), flush=True)
        print("all rounds:", self.verify(server), flush=True)

    def test_the_default_loses_nothing_without_power(self):
        server = self.start_server(appendfsync=None, environment=[power_can_fail()])
        client = self.connect(server)
        for number in range(20):
            client.text("SET", number, "v")
        server.cut_power()
        self.assertEqual(self.connect(server.start()).integer("DBSIZE"), 20)

    @heavy
    def test_everysec_loses_at_most_two_seconds(self):
        for round_number in range(max(2, ROUNDS // 5)):
            server = self.start_server(appendfsync="everysec")
            killed_at = self.load_and_end(server, server.kill, round_number, most_operations=100_000,
                                          at_least_ms=2 * EVERYSEC_MAY_LOSE_MS)
            server.start()
            print(f"round {round_number}:", self.verify(
                server, "--round", str(round_number),
                "--lost-after", str(killed_at - EVERYSEC_MAY_LOSE_MS)), flush=True)
            server.stop()


if __name__ == "__main__":
    main()
