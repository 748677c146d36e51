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
from bench_support.throughput import tables  # noqa: E402
from bench_support.throughput.turns import Measurement  # noqa: E402
from bench_support.throughput.workloads import ALL_CASES, QUICK_CASES, Case, matching  # noqa: E402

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
SET = Case("everysec", "set", 100, 16)


def printed(function, *arguments):
    with contextlib.redirect_stdout(io.StringIO()) as output:
        function(*arguments)
    return output.getvalue().splitlines()


def labels(words):
    return [case.label for case in matching(ALL_CASES, words)]


def sample(rps, serving_us=1.0, flushing_us=0.0):
    return {"rps": rps, "requests": rps, "p99": 2.0, "longest": rps / 100,
            "cpu": {"io": serving_us, "rocksdb:high": flushing_us}}


def launch(name, *arguments):
    return subprocess.run([sys.executable, "-B", os.path.join(TOOLS, name), *arguments],
                          capture_output=True, text=True, check=False)


class Launchers(unittest.TestCase):
    def test_each_has_a_help_of_its_own(self):
        names = [os.path.basename(path) for path in glob.glob(os.path.join(TOOLS, "bench*"))
                 if os.path.isfile(path)]
        self.assertIn("bench_purge", names)
        descriptions = set()
        for name, *mode in [[name] for name in names] + [["bench", "reconcile"]]:
            done = launch(name, *mode, "--help")
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertTrue(os.access(os.path.join(TOOLS, name), os.X_OK), name)
            descriptions.add(done.stdout.split("\n\n")[1])
        self.assertEqual(len(descriptions), len(names) + 1)

    def test_a_missing_server_is_one_line_of_error(self):
        for name, status in (("bench_streams", 1), ("bench_purge", 2)):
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
        for count, ranks in ((5, None), (6, (1, 6)), (9, (2, 8)), (21, (6, 16)), (100, (40, 61))):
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
    def test_get_has_one_policy_and_incr_one_size(self):
        self.assertEqual({case.policy for case in matching(ALL_CASES, "get", True)}, {"everysec"})
        self.assertEqual(len({case.value_bytes for case in matching(ALL_CASES, "incr", True)}), 1)
        self.assertLess(set(QUICK_CASES), set(ALL_CASES))

    def test_filter_needs_all_words_and_one_of_each_list(self):
        self.assertEqual(matching(ALL_CASES, "everysec SET p16 100B"), [SET])
        self.assertEqual(labels("p1 lpop,hset"), ["hset-10 p1", "hset-100 p1", "rpush-lpop p1"])

    def test_rare_settings_are_measured_only_if_they_are_named(self):
        self.assertEqual(labels("set p16"), ["set 100B p16", "set 1024B p16"])
        self.assertEqual(labels("set p64 always 16B"), ["set 16B p64 always"])

    def test_a_label_chooses_its_own_case(self):
        for case in ALL_CASES:
            self.assertEqual(matching(ALL_CASES, case.label), [case])

    def test_large_strings_have_fewer_keys(self):
        self.assertEqual([SET._replace(value_bytes=size).data.keys for size in (100, 1024, 10240)],
                         [1_000_000, 500_000, 209_715])


class Tables(unittest.TestCase):
    def test_spread(self):
        self.assertEqual(report.spread([3000, 1000, 1500], ",.0f"), "1,500 (1,000 - 3,000)")

    def test_a_row_compares_with_the_better_peer_and_counts_all_turns(self):
        measured = {"syntropy": Measurement([sample(900), sample(2100), sample(1000)], 0.02, 8000),
                    "redis": Measurement([sample(500)], 0.001, 500),
                    "valkey": Measurement([sample(1250)], 0.005, 5000)}

        def print_table():
            table = tables.RateTable([*measured, "kvrocks"])
            table.add("hset", measured, tables.COLLECTION_GOALS)

        self.assertEqual(printed(print_table)[-1],
                         "| hset | **0.80** enough (0.8, 1.1) | - | 1,000 / 500 / 1,250 / - "
                         "| 2.00 / 2.00 / 2.00 / - | 21 / 5 / 12 / - | 5.0 / 2.0 / 4.0 / - "
                         "| 2 / 1 / 4 / - |")

    def test_a_ratio_is_judged_by_its_goal(self):
        for rate, verdict in ((199, "MISSED"), (200, "enough"), (400, "goal")):
            measured = {"syntropy": Measurement([sample(rate)]),
                        "kvrocks": Measurement([sample(100)])}
            self.assertIn(verdict, tables.ratio_cell(measured, "kvrocks", tables.Goal(2, 4)))

    def test_paired_ratios_cancel_the_speed_of_the_machine(self):
        speeds = [1, 3, 2, 5, 1, 4]
        before = Measurement([sample(100 * s, 4 / s, 1 / s) for s in speeds])
        now = Measurement([sample(90 * s, 5 / s, 1 / s) for s in speeds])
        rows = {"set": {"previous": before, "syntropy": now}}
        self.assertEqual(printed(tables.print_paired, rows)[2],
                         "| set | 0.900 (0.900 - 0.900) "
                         "| 1.200 (1.200 - 1.200) | 1.250 (1.250 - 1.250) |")


if __name__ == "__main__":
    unittest.main()
