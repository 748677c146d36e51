"""Measures the processor time of a write on one node, with and without a feed.

50 clients with pipelines of 16 write 100 bytes to 100,000 keys. The feed is full, so each entry
trims one. Needs redis-benchmark.
"""

import contextlib
import statistics
import subprocess

from bench_support.shared import load
from bench_support.shared.program import Flags, Options, execute
from bench_support.shared.repeats import in_turn
from bench_support.shared.report import print_row, print_table
from bench_support.shared.servers import Server

KEYS = 100_000
FEEDS: dict[str, tuple[str, ...]] = {
    "no feed": (),
    "a feed of other keys": ("PREFIX", "other:"),
    "a feed": ("PREFIX", "key:"),
    "a feed with values": ("PREFIX", "key:", "WITHVALUES"),
}


def cost_us(server: Server, requests: int) -> float:
    server.rest()
    before = server.process_cpu_seconds()
    subprocess.run(load.command_line(server.port, requests, 16, "-r", KEYS, "SET",
                                     "key:__rand_int__", "v" * 100),
                   capture_output=True, check=True)
    return (server.process_cpu_seconds() - before) / requests * 1e6


def measure(options: Options) -> None:
    with contextlib.ExitStack() as stack:
        servers = {name: stack.enter_context(Server(options.syntropyd)) for name in FEEDS}
        for name, words in FEEDS.items():
            if words:
                servers[name].ask("FEED", "CREATE", "changes", *words, "MAXLEN", options.maxlen)
        if options.other:
            servers["the other build"] = stack.enter_context(Server(options.other))
        for server in servers.values():
            cost_us(server, options.maxlen + KEYS)
        costs: dict[str, list[float]] = {name: [] for name in servers}
        for repeat in range(options.repeats):
            for name in in_turn(list(servers), repeat):
                costs[name].append(cost_us(servers[name], options.requests))
        medians = {name: statistics.median(own) for name, own in costs.items()}
        print_table(("SET with", "µs for each request", "ratio"))
        for name, median in medians.items():
            print_row((name, f"{median:.2f}", f"{median / medians['no feed']:.2f}"))


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--maxlen", 100_000, "of the feeds")
    flags.add("--requests", 1_000_000, "in each turn")
    flags.add("--repeats", 5, "turns of each row")
    flags.add("--other", "", "another syntropyd, which is measured without a feed")
    flags.add_syntropyd()
    execute(measure, flags.parse_args())
