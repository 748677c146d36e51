"""The load generator on a real server, and each mode of tools/bench at a tiny scale.

Judges no speed. Needs no peer and no root. SYNTROPY_E2E_TOOLS names the folder of the programs.
"""

import json
import os
import subprocess
import sys
import tempfile
import unittest
import zlib
from concurrent.futures import ThreadPoolExecutor

TOOLS = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", "..", "tools"))
sys.path.insert(0, TOOLS)

from bench_support.shared.generator import Generator, Load, Refused, once_each  # noqa: E402
from bench_support.shared.program import BenchError  # noqa: E402
from bench_support.shared.servers import Server  # noqa: E402
from bench_support.throughput import large_values, workloads  # noqa: E402

BINARIES = os.environ["SYNTROPY_E2E_TOOLS"]
TINY = ("--keys", "500", "--elements", "200", "--requests", "10", "--repeats", "1")


class LoadGenerator(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.generator = Generator(BINARIES)
        cls.server = Server(os.path.join(BINARIES, "syntropyd"))
        cls.addClassCleanup(cls.server.close)
        cls.server.start()

    def send(self, load):
        return self.generator.run(self.server, load)

    def test_a_fill_names_each_element_of_each_key_once(self):
        self.send(once_each("HINCRBY h:{k} f:{f} 1", 3, 7))
        self.send(once_each("SADD s:{k} [ {i}", 3, 150))
        self.send(once_each("MSET [ m:{k} {n}", 202))
        for key in range(3):
            self.assertEqual(self.server.ask("HVALS", f"h:{key:012}"), [b"1"] * 7)
            self.assertEqual(sorted(map(int, self.server.ask("SMEMBERS", f"s:{key:012}"))),
                             list(range(150)))
        self.assertEqual(len(self.server.ask("KEYS", "m:*")), 202)

    def test_requests_misses_and_waits_are_counted(self):
        sample = self.send(Load(("INCR counted", "GET absent"), requests=1001))
        self.assertEqual(sample["requests"], 1001)
        self.assertEqual(sample["misses"] + int(self.server.ask("GET", "counted")), 1001)
        sample = self.send(Load(("BLPOP absent 0.05",), requests=1))
        self.assertGreater(sample["p50"], 45)
        self.assertEqual(sample["p99"], sample["longest"])

    def test_a_value_larger_than_the_socket_arrives_whole_and_compresses_to_half(self):
        self.send(Load(("SET long {v}",), value_bytes=6 << 20, requests=1))
        self.assertEqual(self.send(Load(("GET long",), requests=2))["requests"], 2)
        self.assertEqual(self.server.ask("STRLEN", "long"), 6 << 20)
        start = self.server.ask("GETRANGE", "long", 0, 9999)
        self.assertAlmostEqual(len(zlib.compress(start)) / len(start), 0.5, delta=0.1)

    def test_skewed_keys_have_a_favorite(self):
        self.send(Load(("ZINCRBY drawn 1 {k}",), keys=1000, order="skewed", requests=1000))
        self.assertGreater(int(self.server.ask("ZRANGE", "drawn", -1, -1, "WITHSCORES")[1]), 50)

    def test_each_delivered_entry_is_acknowledged(self):
        self.send(once_each("XADD x * f {v}", 1, 100))
        self.server.ask("XGROUP", "CREATE", "x", "g", 0)
        self.send(Load(("XREADGROUP GROUP g c COUNT 3 STREAMS x >",), requests=40, ack_group="g"))
        self.assertEqual(self.server.ask("XPENDING", "x", "g")[0], 0)
        self.assertIsNone(self.server.ask("XREADGROUP", "GROUP", "g", "c", "STREAMS", "x", ">"))

    def test_errors_are_never_measured_as_work(self):
        with self.assertRaisesRegex(Refused, "unknown command"):
            self.send(Load(('NO"SUCH',), requests=1))
        with self.assertRaisesRegex(BenchError, "{z} is no placeholder"):
            self.send(Load(("GET {z}",), requests=1))


def bench(*arguments):
    """Runs tools/bench where no peer is installed. Returns its JSON, and its output as "text"."""
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "result.json")
        done = subprocess.run([sys.executable, "-B", os.path.join(TOOLS, "bench"), *TINY,
                               "--binaries", BINARIES, "--dir", folder, "--json", path,
                               "--peers", "none", *arguments],
                              env={**os.environ, "SYNTROPY_PEERS": folder},
                              capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        assert os.listdir(folder) == ["result.json"], "the servers' data are removed"
        with open(path, encoding="utf-8") as file:
            return {**json.load(file), "text": done.stdout}


class Modes(unittest.TestCase):
    """The runs mostly wait for servers to be idle, so all of them run at once."""
    WORKLOADS = [name for name in workloads.WORKLOADS if name != workloads.BULLMQ]  # it needs npm
    CASES = [name for name in large_values.CASES if name != "reclaim"]  # it may take a minute

    @classmethod
    def setUpClass(cls):
        pool = ThreadPoolExecutor(16)
        cls.addClassCleanup(pool.shutdown)
        cls.in_memory = [pool.submit(bench, "--filter", "p16 " + ",".join(cls.WORKLOADS[at:at + 8]))
                         for at in range(0, len(cls.WORKLOADS), 8)]
        cls.large = [pool.submit(bench, "--large-values", "--filter", ",".join(cls.CASES[at::2]))
                     for at in range(2)]
        cls.runs = {name: pool.submit(bench, *arguments) for name, arguments in {
            "replica": ("--replica", "--filter", "p16,hset-10,fill"),
            "disk": ("--larger-than-memory", "--memory-limit", "0"),
            "sizes": ("--sizes", "--filter", "hash"),
            "recovery": ("--recovery", "--filter", "hset-100", "--seconds", "0.2"),
            "memory": ("--memory",),
            "archive": ("--archive", "--filter", "hset-100,rename"),
            "paired": ("--previous", BINARIES, "--paired", "--filter", "incr p1", "--requests", "0",
                       "--seconds", "0.1"),
            "peers": ("--peers", "redis,kvrocks", "--filter", "get p1"),
        }.items()}

    def rows(self, name):
        return {row["workload"]: row for row in self.runs[name].result()["rows"]}

    def test_each_workload_in_memory_is_answered(self):
        rows = [row for run in self.in_memory for row in run.result()["rows"]]
        self.assertEqual({row["workload"].split()[0] for row in rows}, set(self.WORKLOADS))
        for row in rows:
            self.assertGreaterEqual(row["syntropy"]["samples"][0]["requests"], 80)

    def test_each_large_value_is_timed(self):
        rows = {name: row for run in self.large
                for name, row in run.result()["large_values"].items()}
        self.assertEqual(set(rows), set(self.CASES))
        for row in rows.values():
            self.assertGreater(row["syntropy"][0]["longest"], 0)

    def test_a_replica_follows_and_is_filled(self):
        self.assertEqual(list(self.rows("replica")), ["set p16", "hset-10 p16", "fill"])

    def test_a_store_is_loaded_overwritten_and_read(self):
        rows = self.rows("disk")
        self.assertEqual(len(rows), 5)
        self.assertEqual(rows["load p16"]["syntropy"]["samples"][0]["requests"], 2000)

    def test_an_element_takes_at_least_half_of_its_value_on_disk(self):
        self.assertGreater(self.runs["sizes"].result()["sizes"]["hash"]["syntropy"]["tables"], 10)

    def test_a_killed_server_serves_again(self):
        times = self.runs["recovery"].result()["recovery_s"]
        self.assertGreater(times["hset-100 p16"]["syntropy"][0], 0)
        self.assertEqual(self.runs["memory"].result()["restart"]["syntropy"]["keys"], 2500)

    def test_writes_are_archived(self):
        rows = self.runs["archive"].result()["archive"]
        sample = rows["hset-100 p16"]["syntropy"][0]
        self.assertGreater(sample["bytes"], 5)  # the few values repeat, so they compress well
        self.assertEqual(sample["gaps"], 0)
        self.assertGreater(rows["rename"]["syntropy"][0]["archived"], 1000)

    def test_two_builds_take_turns_of_the_given_length(self):
        for build in ("syntropy", "previous"):
            self.assertGreaterEqual(self.rows("paired")["incr p1"][build]["samples"][0]["seconds"],
                                    0.1)
        self.assertIn("too few repeats", self.runs["paired"].result()["text"])

    def test_missing_peers_are_named(self):
        text = self.runs["peers"].result()["text"]
        self.assertRegex(text, "redis-8.8 is not in .*(redis-server instead|left out)")
        self.assertRegex(text, "kvrocks-2.14 is not in .*left out")


if __name__ == "__main__":
    unittest.main()
