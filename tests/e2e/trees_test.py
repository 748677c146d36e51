#!/usr/bin/env python3
"""The Merkle trees are ready and right as soon as a node has started, however it has ended.

SYNTROPY_SOAK=1 runs 50 rounds of each end.
"""

import contextlib
import os
import random
from concurrent.futures import ThreadPoolExecutor

from harness.case import E2ETest, main, wait_until
from harness.resp import ConnectionClosed
from harness.server import power_can_fail

ROUNDS = 50 if os.environ.get("SYNTROPY_SOAK") == "1" else 3
KEYS = 20_000
OPTIONS = ("--write-buffer-size", "1mb")
TIMEOUT_S = 60


def info(client, section):
    lines = client.text("INFO", section).split()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def any_write(draws):
    key, kind = f"key{draws.randrange(KEYS)}", draws.random()
    if kind < 0.6:
        return "SET", key, draws.randbytes(100).hex()
    if kind < 0.7:
        return "SET", key, "brief", "PX", draws.randint(1, 50)
    if kind < 0.8:
        return "DEL", key
    return "ZADD", f"ranking{draws.randrange(2)}", draws.random(), draws.randrange(3000)


def keep_writing(client, seed):
    draws = random.Random(seed)
    with contextlib.suppress(ConnectionClosed, ConnectionError):
        while True:
            client.pipeline([any_write(draws) for _ in range(200)])


class Trees(E2ETest):
    def load_and_end(self, server, end, seed):
        client = self.connect(server)
        goal = int(info(client, "storage")["storage_write_backs"]) + 2 + seed % 3
        with ThreadPoolExecutor(1) as pool:
            load = pool.submit(keep_writing, self.connect(server), seed)
            try:
                wait_until(lambda: int(info(client, "storage")["storage_write_backs"]) >= goal,
                           TIMEOUT_S, "segments are written back")
            finally:
                end()
                load.result()

    def run_rounds(self, server, end):
        for seed in range(ROUNDS):
            self.load_and_end(server, end, seed)
            client = self.connect(server.start())
            self.assertEqual(info(client, "merkle")["merkle_stale_slots"], "0")
            self.assertNotIn("rebuilding the Merkle trees", server.log_tail())
            rows, wrong_slots = client.call("RECONCILE", "VERIFY", 0, 16383)[1][:2]
            self.assertGreater(int(rows[1]), 1000)
            self.assertEqual(wrong_slots, ("*", []))

    def test_loss_of_power(self):
        server = self.start_server(*OPTIONS, environment=[power_can_fail()])
        self.run_rounds(server, server.cut_power)

    def test_kill(self):
        server = self.start_server(*OPTIONS)
        self.run_rounds(server, server.kill)

    def test_clean_stop(self):
        server = self.start_server(*OPTIONS)
        self.run_rounds(server, server.stop)

    def test_a_run_without_trees_has_them_rebuilt(self):
        server = self.start_server()
        self.connect(server).text("MSET", "stays", "v", "goes", "v")
        server.stop()
        server.args = ["--merkle-trees", "no"]
        self.connect(server.start()).integer("DEL", "goes")
        server.stop()
        server.args = []
        client = self.connect(server.start())
        wait_until(lambda: info(client, "merkle")["merkle_ready"] == "1", TIMEOUT_S, "a rebuild")
        self.assertEqual(info(client, "merkle")["merkle_rows"], "1")


if __name__ == "__main__":
    main()
