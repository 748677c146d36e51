"""The parts of the benchmarks that need no server, and every launcher's --help."""

import contextlib
import glob
import io
import os
import subprocess
import sys
import unittest

TOOLS = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", "..", "tools"))
sys.path.insert(0, TOOLS)

from bench_support.shared import client, load, repeats, report  # noqa: E402
from bench_support.shared.program import BenchError, Flags  # noqa: E402
from bench_support.throughput import large_values, tables, workloads  # noqa: E402
from bench_support.throughput.turns import Measurement, Spent  # noqa: E402

BENCHMARK_OUTPUT = """
Latency by percentile distribution:
50.000% <= 0.303 milliseconds (cumulative count 500)
99.805% <= 1.503 milliseconds (cumulative count 998)
99.902% <= 2.007 milliseconds (cumulative count 999)
100.000% <= 3.103 milliseconds (cumulative count 1000)

Summary:
  throughput summary: 47619.05 requests per second
  latency summary (msec):
          avg       min       p50       p95       p99       max
        0.350     0.104     0.303     0.703     1.103     3.103
"""


def printed(function, *arguments):
    with contextlib.redirect_stdout(io.StringIO()) as output:
        function(*arguments)
    return output.getvalue().splitlines()


def names(words):
    return list(workloads.matching(words))


def measurement(*rates, spent=Spent()):
    return Measurement([{"rps": rps, "requests": rps, "p99": 2.0, "longest": rps / 100,
                         "cpu_us": 1e6 / rps, "resident_bytes": rps * 1e4} for rps in rates], spent)


def launch(name, *arguments):
    return subprocess.run([sys.executable, "-B", os.path.join(TOOLS, name), *arguments],
                          capture_output=True, text=True, check=False)


class Launchers(unittest.TestCase):
    def test_each_has_a_help_of_its_own(self):
        launchers = [os.path.basename(path) for path in glob.glob(os.path.join(TOOLS, "bench*"))
                     if os.path.isfile(path)]
        self.assertIn("bench_purge", launchers)
        descriptions = set()
        for name, *mode in [[name] for name in launchers] + [["bench", "reconcile"]]:
            done = launch(name, *mode, "--help")
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertTrue(os.access(os.path.join(TOOLS, name), os.X_OK), name)
            descriptions.add(done.stdout.split("\n\n")[1])
        self.assertEqual(len(descriptions), len(launchers) + 1)

    def test_a_missing_server_is_one_line_of_error(self):
        for name, status in (("bench_replica_set", 1), ("bench_purge", 2)):
            done = launch(name, "--syntropyd", "no-such-server")
            self.assertEqual(done.returncode, status)
            self.assertRegex(done.stderr, rf"\Atools/{name}: no-such-server can't be started.*\n\Z")


class CommandLines(unittest.TestCase):
    def test_a_flag_has_the_type_of_its_default(self):
        flags = Flags("")
        flags.add("--away", 30.0, "how long")
        self.assertEqual(flags.parse_args(["--away", "0.5"]).away, 0.5)
        self.assertIn("how long (30)", flags.format_help())

    def test_server_options_become_words(self):
        flags = Flags("")
        flags.add_server_option()
        options = flags.parse_args(["--server-option", "--a 1", "--server-option", "--b 2"])
        self.assertEqual(options.server_option, ["--a", "1", "--b", "2"])

    def test_a_subset_refuses_other_words(self):
        flags = Flags("")
        flags.add_subset("--ways", ("kill", "stop"))
        self.assertEqual(list(flags.parse_args([]).ways), ["kill", "stop"])
        self.assertEqual(flags.parse_args(["--ways", "stop"]).ways, ["stop"])
        with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()):
            flags.parse_args(["--ways", "stop,pause"])


class Repeats(unittest.TestCase):
    def test_each_round_begins_with_the_next_subject(self):
        self.assertEqual(["".join(repeats.in_turn("abc", repeat)) for repeat in range(4)],
                         ["abc", "bca", "cab", "abc"])

    def test_medians_are_taken_figure_by_figure(self):
        rounds = iter([[1, 30], [9, 10], [2, 20]])
        self.assertEqual(repeats.medians(3, lambda: next(rounds)), [2, 20])

    def test_percentiles(self):
        values = list(range(200, 0, -1))
        self.assertEqual([repeats.percentile(values, share) for share in (0.5, 0.99, 1)],
                         [101, 199, 200])

    def test_interval_of_a_median_has_the_ranks_of_the_sign_test(self):
        for count, ranks in ((1, (1, 1)), (5, (1, 5)), (6, (1, 6)), (9, (2, 8)), (21, (6, 16)),
                             (100, (40, 61))):
            self.assertEqual(repeats.median_interval(range(count, 0, -1)), ranks)


class Load(unittest.TestCase):
    def test_output_of_redis_benchmark_is_read(self):
        self.assertEqual(load.parse(BENCHMARK_OUTPUT),
                         {"rps": 47619.05, "p50": 0.303, "p99": 1.103, "p99.9": 2.007})
        self.assertRaises(BenchError, load.parse, "Could not connect")

    def test_chunks_lose_nothing(self):
        self.assertEqual(list(client.chunks(range(5), 2)), [[0, 1], [2, 3], [4]])

    def test_replies_become_values_and_errors_raise(self):
        self.assertEqual(client.value_of(("*", [(":", b"7"), ("$", b"7"), ("$", None)])),
                         [7, b"7", None])
        self.assertRaises(BenchError, client.value_of, ("*", [("-", b"ERR no")]))


class Workloads(unittest.TestCase):
    def test_each_type_is_written_and_read_at_each_size(self):
        for kind in ("hashes", "sets", "zsets", "lists", "streams"):
            for way in ("reads", "writes"):
                rows = workloads.matching(f"{kind} {way}").values()
                self.assertEqual({row.data.elements for row in rows},
                                 {10, 100, 1000, 10_000, 1_000_000}, (kind, way))

    def test_filter_needs_all_words_and_one_of_each_list(self):
        self.assertEqual(names("WRITES 10 lists,hashes"), ["hset-10", "queue-10"])
        self.assertEqual(names("disk reads"), ["disk-get", "disk-get-skewed"])
        self.assertEqual(names("large"), [])
        self.assertEqual(large_values.matching("get,rename"), ["rename"])

    def test_a_name_chooses_its_own_row(self):
        for name in names(""):
            self.assertEqual(names(name), [name])

    def test_a_sweep_takes_any_size_that_is_named(self):
        rows = workloads.matching("queue-200,xadd-5000,hset-0,hset-x,get-5")
        self.assertEqual({name: (row.data.keys, row.data.elements) for name, row in rows.items()},
                         {"queue-200": (1000, 200), "xadd-5000": (40, 5000)})


class Tables(unittest.TestCase):
    def test_spread(self):
        self.assertEqual(report.spread([3000, 1000, 1500], ",.0f"), "1,500 (1,000 - 3,000)")

    def test_a_row_counts_all_turns_and_has_dashes_for_a_peer_that_refused(self):
        measured = {"syntropy": measurement(900, 2100, 1000, spent=Spent(0.02, 0.05, 8000)),
                    "valkey": measurement(1000, 3000, 1000, spent=Spent(0.005, 0.01, 5000))}
        table = tables.RateTable([*measured, "kvrocks"])
        self.assertEqual(printed(table.add, "hset-10", measured)[-1],
                         "| hset-10 | **0.90** (0.70 - 1.00) | - | 1,000 / 1,000 / - "
                         "| 5.0 / 1.0 / - | 12.5 / 2.0 / - | 2 / 1 / - | 2.0 / 2.0 / - "
                         "| 21 / 30 / - | 21 / 30 / - |")

    def test_ratios_of_rounds_cancel_the_speed_of_the_machine(self):
        speeds = [1, 3, 2, 5, 1, 4]
        measured = {"syntropy": measurement(*(80 * speed for speed in speeds)),
                    "previous": measurement(*(100 * speed for speed in speeds))}
        self.assertIn("| set | **0.80** (0.80 - 0.80) | **1.25** (1.25 - 1.25) |",
                      printed(tables.RateTable(list(measured)).add, "set", measured)[-1])

    def test_a_sweep_is_one_line_of_the_summary(self):
        rows = {name: {"syntropy": measurement(rate, spent=Spent(cpu_s=0.01)),
                       "valkey": measurement(1000)}
                for name, rate in (("get", 1), ("set", 1), ("sadd-srem-1000", 500),
                                   ("sadd-srem-10", 2000), ("hset-100", 1))}
        self.assertEqual(printed(tables.print_sweeps, rows)[-3:],
                         ["| sweep | 10 | 1,000 |", "|---|---|---|",
                          "| sadd-srem | **2.00**, 5.0 | **0.50**, 20.0 |"])


if __name__ == "__main__":
    unittest.main()
