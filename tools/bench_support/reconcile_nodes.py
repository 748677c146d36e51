"""Two nodes hold the same rows but for some: a third missing on one, a third on the other, a third
different. Measures a reconcile session between them that only finds the differences: bytes to
identify them (messages both ways; keys and rows apart), round trips until all are known, and until
their keys are; processor time of both nodes and rows that they read. This program carries what
the nodes say to each other; its own time is in the elapsed time alone.

The first session after a change finds nothing of it in the caches: its processor time stands in
brackets behind the median of all.

How many bytes it takes depends on where the differences lie, so several sets of them are measured,
one after the other: each is mended before the next one is made.

Beside it: what a tree of 16-byte hashes with 16 children a node would send for as many differences
at random places, and the bound that no method beats, d * (64 - log2 d + 1.44) bits.
"""

import contextlib
import math
import os
import random
import time
from typing import Any

from bench_support.shared import load, report
from bench_support.shared.client import Client, key, value_of
from bench_support.shared.program import BenchError, Flags, Options, data_folder, execute
from bench_support.shared.repeats import median
from bench_support.shared.servers import Server

SETTLE_S = 120
EQUAL = b"\x01\x01"  # the reply that ends a session of nodes in sync (merkle/reconcile_message.h)
REPEATS_IN_A_SAMPLE = {0: 50, 1: 20, 100: 5}  # processor time is measured over so many sessions
Figures = dict[str, Any]


def figures_of(step: list[Any]) -> Figures:
    return {name.decode(): figure for name, figure in zip(step[4][::2], step[4][1::2])}


class Pair:
    """Two nodes, and a connection to each. The node `mine` asks, and `theirs` answers."""

    def __init__(self, *servers: Server) -> None:
        self.servers = servers
        self.clients = self.mine, self.theirs = [Client(server.port) for server in servers]

    def session(self, direction: str = "NONE") -> Figures:
        """Carries a session to its end."""
        step = self.mine.ask("RECONCILE", "BEGIN", direction)
        while step[0] != b"done":
            for request in step[2]:
                self.theirs.send("RECONCILE", "ANSWER", request)
            replies = [value_of(self.theirs.read()) for _ in step[2]]
            if replies == [EQUAL]:
                figures = figures_of(step)
                return {**figures, "proven": 1, "identify-round-trips": figures["round-trips"],
                        "identify-bytes": figures["identify-bytes"] + len(EQUAL)}
            step = self.mine.ask("RECONCILE", "NEXT", *replies)
        return figures_of(step)

    def cpu_us(self) -> list[float]:
        return [1e6 * server.process_cpu_seconds() for server in self.servers]

    def rows_read(self) -> int:
        return sum(int(one.info("merkle")["merkle_session_rows_read"]) for one in self.clients)

    def await_rest(self) -> None:
        """Waits until no node has anything to do with its trees, and neither compacts."""
        at_rest = {"merkle_ready": "1", "merkle_noted_changes": "0",
                   "storage_rocksdb_running_compactions": "0",
                   "storage_rocksdb_running_flushes": "0"}
        deadline = time.monotonic() + SETTLE_S
        while time.monotonic() < deadline:
            if all(at_rest.items() <= one.info("everything").items() for one in self.clients):
                before = self.cpu_us()
                time.sleep(1)
                if all(now - then < 50_000 for now, then in zip(self.cpu_us(), before)):
                    return
            time.sleep(0.5)
        raise BenchError("the nodes don't come to rest")

    def make_differences(self, numbers: range) -> None:
        """Changes these keys. They lie at random places, as all keys do."""
        for number in numbers:
            if number % 3 == 2:
                self.mine.ask("SET", key(number), b"another value")
            else:
                self.clients[number % 3].ask("DEL", key(number))


def plain_tree_bytes(differences: int, rows: int) -> int:
    """Of a tree of 16-byte hashes, 16 children a node, leaves of some 16 rows."""
    if differences == 0:
        return 16
    places = [random.random() for _ in range(differences)]
    depth = 0
    while 16.0 * 16.0 ** depth < rows:
        depth += 1
    total = 16
    for level in range(depth + 1):
        nodes = len({int(place * 16 ** level) for place in places})
        total += nodes * 16 * 16 if level < depth else int(nodes * rows / 16 ** depth * 16)
    return total


def bound_bytes(differences: int) -> float:
    return 0 if differences == 0 else differences * (64 - math.log2(differences) + 1.44) / 8


def measure(pair: Pair, differences: int, is_first: bool) -> Figures:
    """One sample. `is_first`: no session has run since the last change."""
    sessions = REPEATS_IN_A_SAMPLE.get(differences, 1)
    read, cpu_us, begin = pair.rows_read(), sum(pair.cpu_us()), time.monotonic()
    for _ in range(sessions):
        figures = pair.session()
    figures["elapsed-ms"] = (time.monotonic() - begin) * 1000 / sessions
    figures["cpu-us"] = (sum(pair.cpu_us()) - cpu_us) / sessions
    figures["rows-read"] = (pair.rows_read() - read) / sessions
    found = sum(figures[kind] for kind in ("missing-here", "missing-there", "different"))
    if not figures["proven"] or found != differences:
        raise BenchError(f"{found} differences found instead of {differences}")
    return {**figures, "first": is_first}


def table_row(rows: int, differences: int, samples: list[Figures]) -> report.Row:
    first_us = median((sample for sample in samples if sample["first"]), "cpu-us")
    return [f"{rows:,}", f"{differences:,}",
            report.spread([sample["identify-bytes"] for sample in samples], ",.0f"),
            *(f"{median(samples, name):.0f}" for name in ("identify-round-trips", "round-trips")),
            f"{median(samples, 'cpu-us'):,.0f} ({first_us:,.0f})",
            f"{median(samples, 'elapsed-ms'):,.2f}", f"{median(samples, 'rows-read'):,.0f}",
            f"{plain_tree_bytes(differences, rows):,}", f"{bound_bytes(differences):,.0f}"]


def run(options: Options) -> None:
    binary = os.path.join(options.binaries, "syntropyd")
    samples: dict[int, list[Figures]] = {differences: [] for differences in options.differences}
    with data_folder(options) as folder, Server(binary, parent=folder) as server, \
            contextlib.closing(Server(binary, parent=folder)) as other:
        load.fill_strings(server, options.rows, 100)
        server.clone_into(other)
        pair = Pair(server, other)
        for number in range(options.sets):
            first, made = number * options.differences[-1], 0
            for differences in options.differences:
                pair.make_differences(range(first + made, first + differences))
                made = differences
                pair.await_rest()
                samples[differences] += [measure(pair, differences, repeat == 0)
                                         for repeat in range(options.repeats)]
            if not pair.session("BOTH")["proven"]:
                raise BenchError("the differences weren't mended")
    report.print_table(["rows", "differences", "bytes to identify", "round trips", "with the keys",
                        "CPU of both nodes, us (first)", "elapsed, ms", "rows read",
                        "plain tree, bytes", "bound, bytes"],
                       (table_row(options.rows, *row) for row in samples.items()))


def main(arguments: list[str]) -> None:
    flags = Flags(__doc__, "tools/bench reconcile")
    flags.add("--rows", 1_000_000, "rows of 100 B")
    flags.add_argument("--differences", type=lambda text: sorted(map(int, text.split(","))),
                       default=[0, 1, 100, 10_000], help="how many, ascending (0,1,100,10000)")
    flags.add("--sets", 5, "of differences; medians are told")
    flags.add("--repeats", 9, "sessions for each of a set")
    flags.add_folders("syntropyd")
    execute(run, flags.parse_args(arguments))
