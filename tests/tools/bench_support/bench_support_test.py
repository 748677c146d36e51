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


def sample(rps, serving_us, flushing_us=0.0):
    return {"rps": rps, "p50": 1.0, "p99": 2.0, "p99.9": 3.0,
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
        self.assertEqual({case.policy for case in matching(ALL_CASES, "get")}, {"everysec"})
        self.assertEqual({case.value_bytes for case in matching(ALL_CASES, "incr")}, {100})
        self.assertLess(set(QUICK_CASES), set(ALL_CASES))

    def test_filter_needs_all_words_and_one_of_each_list(self):
        self.assertEqual(matching(ALL_CASES, "everysec SET p16 100B"), [SET])
        self.assertEqual([case.test for case in matching(ALL_CASES, "p1 lpop,rpush")],
                         ["rpush", "lpop"])

    def test_slow_cases_get_fewer_requests_and_large_values_fewer_keys(self):
        slow = Case("always", "mset", 10240, 16)
        self.assertEqual([SET.requests(100_000), slow.requests(100_000), slow.requests(1)],
                         [800_000, 16_000, 1000])
        hget = Case("everysec", "hget", 10, 1)
        self.assertEqual([case.keys(10**6) for case in (SET, slow, hget)],
                         [10**6, 209_715, 100_000])


class Tables(unittest.TestCase):
    def test_spread(self):
        self.assertEqual(report.spread([3000, 1000, 1500], ",.0f"), "1,500 (1,000 - 3,000)")

    def test_rates_and_processor_time_beside_redis(self):
        measured = {SET: {"redis": [sample(1000, 5)], "syntropy": [sample(1500, 4, 2)]}}
        raw = [{"what": "put", "batch": batch, "threads": 1, "operations_per_second": rate}
               for batch, rate in ((1, 9), (16, 2000), (800, 4000))]
        self.assertEqual(printed(tables.print_rates, measured, {("everysec", 100): raw})[1:], [
            "|---" * 11 + "|",
            "| everysec | SET | 100 B | 16 | 1,000 | 1,500 | **1.50** | 2,000 (2.00), 4,000 (4.00) "
            "| 1.00, 2.00, 3.00 | 1.00, 2.00, 3.00 |  |"])
        self.assertEqual(printed(tables.print_cpu, measured)[2],
                         "| SET everysec | 100 B | 16 | 5.00 | 6.00 | 4.00 | 0.00 | 0.00 | 2.00 "
                         "| 0.00 | 250,000 |")

    def test_paired_ratios_cancel_the_speed_of_the_machine(self):
        speeds = [1, 3, 2, 5, 1, 4]
        measured = {SET: {"previous": [sample(100 * s, 4 / s, 1 / s) for s in speeds],
                          "syntropy": [sample(90 * s, 5 / s, 1 / s) for s in speeds]}}
        self.assertEqual(printed(tables.print_paired, measured)[2],
                         "| SET everysec | 100 B | 16 | 0.900 (0.900 - 0.900) "
                         "| 1.200 (1.200 - 1.200) | 1.250 (1.250 - 1.250) |")


if __name__ == "__main__":
    unittest.main()
