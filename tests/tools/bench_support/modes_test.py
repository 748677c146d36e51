"""The load generator on a real server, the turns of tools/bench, and its rows at a tiny scale.

Judges no speed. Needs no peer but redis-server, and no root.
SYNTROPY_E2E_TOOLS names the folder of the programs.
"""

import contextlib
import json
import os
import subprocess
import sys
import tempfile
import types
import unittest
import zlib
from concurrent.futures import ThreadPoolExecutor

TOOLS = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", "..", "tools"))
sys.path.insert(0, TOOLS)

from bench_support.shared.generator import Generator, Load, Refused, once_each  # noqa: E402
from bench_support.shared.program import BenchError  # noqa: E402
from bench_support.shared.servers import Server  # noqa: E402
from bench_support.throughput import large_values, rates, workloads  # noqa: E402
from bench_support.throughput.contenders import BUILDS, Contender  # noqa: E402
from bench_support.throughput.teams import FORMS  # noqa: E402
from bench_support.throughput.turns import Bench, take_turns  # noqa: E402
from harness.server import wait_until  # noqa: E402

BINARIES = os.environ["SYNTROPY_E2E_TOOLS"]
TINY = ("--keys", "500", "--elements", "200", "--requests", "80", "--repeats", "2")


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

    def test_the_commands_of_a_template_are_sent_together(self):
        sample = self.send(Load(("MULTI ; INCR together ; EXEC",), requests=3, pipeline=1))
        self.assertEqual((sample["requests"], self.server.ask("GET", "together")), (3, b"1"))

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


class Turns(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        builds = [Contender(name, os.path.join(BINARIES, "syntropyd"), []) for name in BUILDS]
        setup = Bench(types.SimpleNamespace(keys=1000),
                      stack.enter_context(tempfile.TemporaryDirectory()), FORMS["set"], builds,
                      Generator(BINARIES))
        data = workloads.LISTS._replace(keys=3, elements=7)
        cls.teams = stack.enter_context(rates.teams_with(setup, data))

    def test_a_set_holds_only_the_data_after_other_keys_have_expired(self):
        primary = self.teams[0].primary
        info = primary.info("replication")
        self.assertEqual((info["role"], info["connected_slaves"], info["shard_members"]),
                         ("master", "2", "3"))
        self.assertEqual([primary.ask("LLEN", key) for key in primary.ask("KEYS", "*")], [7] * 3)
        self.assertEqual(primary.info("stats")["expired_keys"], "50")

    def test_a_team_runs_only_in_its_own_turns(self):
        def is_stopped(node):
            return node.proc_file("stat").rpartition(")")[2].split()[0] == "T"

        def turn(team, _):
            order.append(team.name)
            other, = (one for one in self.teams if one is not team)
            wait_until(lambda: all(map(is_stopped, other.nodes)), 60, "the other team is paused")
            return {"requests": team.primary.ask("EXISTS", f"l:{0:012}")}

        order = []
        take_turns("test", self.teams, 2, turn)
        self.assertEqual(order, ["syntropy", "previous", "previous", "syntropy"])
        self.assertFalse(any(is_stopped(node) for team in self.teams for node in team.nodes))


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


class Rows(unittest.TestCase):
    """The runs mostly wait for servers to be idle, so several of them run at once."""
    NAMES = [*(name for name in workloads.WORKLOADS if name != "bullmq"),  # it needs npm
             *(f"{sweep}-100" for sweep in workloads.SWEEPS)]

    @classmethod
    def setUpClass(cls):
        pool = ThreadPoolExecutor(6)
        cls.addClassCleanup(pool.shutdown)
        cls.all = [pool.submit(bench, "--memory-limit", "0", "--filter",
                               ",".join(cls.NAMES[at:at + 8]))
                   for at in range(0, len(cls.NAMES), 8)]
        cls.large = pool.submit(bench, "--filter", "large", "--repeats", "6")
        cls.builds = pool.submit(bench, "--previous", BINARIES, "--filter", "set-ex",
                                 "--requests", "0", "--seconds", "0.1")
        cls.peers = pool.submit(bench, "--peers", "redis,kvrocks", "--filter", "get", "--form",
                                "node")

    def test_each_row_is_measured_on_a_set(self):
        rows = {name: row["syntropy"] for run in self.all
                for name, row in run.result()["rows"].items()}
        self.assertEqual(set(rows), set(self.NAMES))
        for name, row in rows.items():
            self.assertEqual(len(row["samples"]), 2, name)
            for sample in row["samples"]:
                self.assertGreaterEqual(sample["requests"], 40, name)
                self.assertGreater(sample["cpu_us"], 0, name)

    def test_each_command_on_a_large_value_is_timed_in_each_round(self):
        rows = self.large.result()["rows"]
        self.assertEqual(list(rows), list(large_values.COMMANDS))
        for name, row in rows.items():
            self.assertEqual([0 < sample["reply_ms"] < sample["writable_ms"]
                              for sample in row["syntropy"]["samples"]], [True, True], name)

    def test_two_builds_take_turns_of_the_given_length(self):
        for build in BUILDS:
            for sample in self.builds.result()["rows"]["set-ex"][build]["samples"]:
                self.assertGreaterEqual(sample["seconds"], 0.1)
        self.assertIn("| rate to previous | processor time to previous |",
                      self.builds.result()["text"])

    def test_missing_peers_are_named(self):
        text = self.peers.result()["text"]
        self.assertRegex(text, "redis-8.8 is not in .*(redis-server instead|left out)")
        self.assertRegex(text, "kvrocks-2.14 is not in .*left out")


class Wide(unittest.TestCase):
    def test_the_worst_gap_comes_first(self):
        done = subprocess.run([sys.executable, "-B", os.path.join(TOOLS, "bench_wide"),
                               "--parts", "moves,feed", "--keys", "500", "--repeats", "1",
                               "--binaries", BINARIES, "--peers", "redis",
                               "--redis-server", "redis-server"],
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        rows = [line.split(" | ") for line in done.stdout.splitlines() if " | redis | " in line]
        self.assertEqual({row[0] for row in rows},
                         {"| import", "| restore", "| follow", "| compare", "| feed tail"})
        ratios = [float(row[2].split()[0]) for row in rows]
        self.assertEqual(ratios, sorted(ratios))


if __name__ == "__main__":
    unittest.main()
