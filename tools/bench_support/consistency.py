"""Measures what the consistency modes cost in a shard of three nodes on this machine.

Each mode gets a new shard in each round. 50 connections of redis-benchmark set and get rows at
random. Then the primary gets kill -9, and a probe waits until a replica takes a write.

Prints medians of the rounds (least - greatest), and the ratios to the mode that has the same
appendfsync and waits for no replica.

  tools/bench_consistency                  about 4 minutes
  tools/bench_consistency --pipeline 1 --requests 100000

Needs redis-benchmark.
"""

import collections
import time

from bench_support.shared import load, report
from bench_support.shared.cluster import SETTLE_S, LocalCluster
from bench_support.shared.program import Flags, Options, execute
from bench_support.shared.repeats import in_turn
from harness.server import wait_until

NODES = 3
# The options of each mode, and the mode that it is compared with.
MODES = {
    "write-acks 1": ((), "write-acks 1"),
    "majority": (("--cluster-write-acks", "majority"), "write-acks 1"),
    "write-acks 1, always": (("--appendfsync", "always"), "write-acks 1, always"),
    "strict": (("--cluster-consistency", "strict"), "write-acks 1, always"),
}
FORMATS = {"SET/s": ",.0f", "GET/s": ",.0f", "failover, s": ".2f"}


def measure(options: Options, mode: str) -> list[float]:
    """The figures of FORMATS."""
    with LocalCluster(options.syntropyd, NODES, options.node_timeout, MODES[mode][0]) as cluster:
        primary, *replicas = cluster.create(1).nodes
        wait_until(lambda: primary.call("DEL", "probe")[0] == ":", SETTLE_S, "the shard serves")
        load.fill_strings(primary.server, options.keys, options.value_bytes)
        rates = []
        for test in ("set", "get"):
            primary.call("WAIT", len(replicas), 0)
            rates.append(load.run(primary.server, options.requests, options.pipeline, "-t", test,
                                  "-d", options.value_bytes, "-r", options.keys)["rps"])
        died = time.monotonic()
        primary.kill()
        wait_until(lambda: any(node.call("SET", "probe", 1)[0] == "+" for node in replicas),
                   SETTLE_S, "a replica takes writes")
        return [*rates, time.monotonic() - died]


def run(options: Options) -> None:
    report.print_machine()
    samples: dict[tuple[str, str], list[float]] = collections.defaultdict(list)
    for repeat in range(options.repeats):
        for mode in in_turn(list(MODES), repeat):
            report.say(f"round {repeat + 1} of {options.repeats}, {mode}")
            for name, figure in zip(FORMATS, measure(options, mode)):
                samples[mode, name].append(figure)
    report.print_table(["mode", *(word for name in FORMATS for word in (name, "ratio"))])
    for mode, (_, base) in MODES.items():
        row = [mode]
        for name, form in FORMATS.items():
            row += [report.spread(samples[mode, name], form),
                    report.ratio(samples[mode, name], samples[base, name])]
        report.print_row(row)


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--pipeline", 16, "requests that a connection sends at once")
    flags.add("--repeats", 5, "rounds of measurements")
    flags.add("--requests", 1_000_000, "of each measurement")
    flags.add("--keys", 100_000, "drawn from")
    flags.add("--value-bytes", 100, "size of a value")
    flags.add("--node-timeout", 2000, "cluster-node-timeout, in milliseconds")
    flags.add_syntropyd()
    execute(run, flags.parse_args())
