"""Measures a replica set of three nodes on this machine, with default settings.

50 connections of redis-benchmark set and get rows at random: at the primary, and through another
member. Then one client writes through that member while the primary gets SIGTERM, and kill -9.
The figure is the longest time between two of its acknowledged writes. It is taken in an idle set,
and while redis-benchmark writes through that member as fast as it can.

Prints medians of the rounds (least - greatest).

Needs redis-benchmark.
"""

import collections
import contextlib
import signal
import subprocess
import time
from typing import Iterator

from bench_support.shared import load, report
from bench_support.shared.program import BenchError, Flags, Options, execute
from bench_support.shared.repeats import in_turn
from bench_support.shared.servers import Server
from harness.cluster import Node
from harness.replica_set import ReplicaSet, running_set

SIGNALS = (signal.SIGTERM, signal.SIGKILL)
TESTS = ("set", "get")
WRITES_AFTER_EXIT = 100
STATES = ("idle", "under load")
ENDLESS_REQUESTS = 2_000_000_000


@contextlib.contextmanager
def full_load(port: int, options: Options) -> Iterator[None]:
    command = load.command_line(port, ENDLESS_REQUESTS, options.pipeline, "-q", "-t", "set",
                                "-d", options.value_bytes, "-r", options.keys)
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        try:
            yield
            if process.poll() is not None:
                raise BenchError("the load has ended, because it got an error")
        finally:
            process.kill()


def longest_pause_s(primary: Node, entry: Node, number: signal.Signals) -> float:
    entry.text("SET", "probe", 1)
    written_at, longest, left = time.monotonic(), 0.0, WRITES_AFTER_EXIT
    primary.server.process.send_signal(number)
    while left:
        if entry.call("SET", "probe", 1)[0] != "+":
            continue
        now = time.monotonic()
        written_at, longest = now, max(longest, now - written_at)
        left -= primary.server.process.poll() is not None
    return longest


def end_primary(members: ReplicaSet, number: signal.Signals, state: str, options: Options) -> float:
    """Returns the longest pause, once the set is whole again."""
    primary, entry = members.primary(), members.replicas()[0]
    with contextlib.nullcontext() if state == "idle" else full_load(entry.port, options):
        time.sleep(options.calm)
        longest = longest_pause_s(primary, entry, number)
    primary.server.wait_exit()
    members.start()
    return longest


def run(options: Options) -> None:
    report.print_machine()
    samples: dict[str, list[float]] = collections.defaultdict(list)
    with running_set(options.syntropyd, Server) as members:
        load.fill_strings(members.primary().server, options.keys, options.value_bytes)
        entries = {"direct": members.primary(), "forwarded": members.replicas()[0]}
        for repeat in range(options.repeats):
            report.say(f"round {repeat + 1} of {options.repeats}")
            for test in TESTS:
                for way in in_turn(list(entries), repeat):
                    samples[test + way].append(load.run(
                        entries[way].server, options.requests, options.pipeline, "-t", test,
                        "-d", options.value_bytes, "-r", options.keys)["rps"])
        for number in SIGNALS * options.repeats:
            for state in STATES:
                samples[number.name + state].append(end_primary(members, number, state, options))
    report.print_table(["requests/s", "direct", "forwarded", "ratio"])
    for test in TESTS:
        direct, forwarded = (samples[test + way] for way in entries)
        report.print_row([test.upper(), report.spread(direct, ",.0f"),
                          report.spread(forwarded, ",.0f"), report.ratio(forwarded, direct)])
    report.print_table(["the primary gets", *(f"longest pause {state}, s" for state in STATES)])
    for number in SIGNALS:
        report.print_row([number.name,
                          *(report.spread(samples[number.name + one], ".3f") for one in STATES)])


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--pipeline", 16, "requests that a connection sends at once")
    flags.add("--repeats", 5, "rounds of measurements")
    flags.add("--requests", 1_000_000, "of each measurement")
    flags.add("--keys", 100_000, "drawn from")
    flags.add("--value-bytes", 100, "size of a value")
    flags.add("--calm", 2, "seconds between a member's return and the next signal")
    flags.add_syntropyd()
    execute(run, flags.parse_args())
