"""The rows of tools/bench that time one command on a sorted set of --elements members.

While the command runs, and until its result takes a write, one other client writes and reads a key
of its own, up to a thousand times a second.
"""

import functools
import math
import time

from bench_support.shared import report
from bench_support.shared.generator import Load, sample_of
from bench_support.shared.load import Sample
from bench_support.shared.program import BenchError
from bench_support.shared.servers import START_TIMEOUT_S
from bench_support.throughput import rates, tables
from bench_support.throughput.teams import Team
from bench_support.throughput.turns import Bench, Measurements, take_turns
from bench_support.throughput.workloads import DataSet, matches
from harness.server import wait_until

REPEATS_PER_ROUND = 5  # of --repeats; a turn here may take half a minute
OTHER_CLIENT = Load(("SET other {n}", "GET other"), clients=1, pipeline=1, pause_ms=1)
MEMBER = f"m:{0:012}"
# Each makes the key TO of the key FROM. RENAME is the last, because it may leave no key "a".
COMMANDS = {
    "copy": "COPY FROM TO",
    "zunionstore": "ZUNIONSTORE TO 1 FROM",
    "restore": "RESTORE TO 0 PAYLOAD",
    "rename": "RENAME FROM TO",
}
FIGURES: tables.Figures = {
    "ms to the reply": (lambda one: one.median("reply_ms"), ",.1f"),
    "ms until the key takes a write": (lambda one: one.median("writable_ms"), ",.1f"),
    "longest wait of another client, ms": (lambda one: one.median("longest"), ",.0f"),
    "growth of the primary, MB": (lambda one: max(one.each("growth_bytes")) / 1e6, ",.0f"),
}


def matching(wanted: str) -> list[str]:
    return [name for name in COMMANDS if matches({name, "large"}, wanted)]


def time_command(bench: Bench, name: str, team: Team, repeat: int) -> Sample:
    server = team.primary
    source, target = ("b", "a") if name == "rename" and repeat % 2 else ("a", "b")
    words = {"FROM": source, "TO": target,
             "PAYLOAD": server.ask("DUMP", source) if name == "restore" else b""}
    with bench.generator.running(server, OTHER_CLIENT) as other:
        wait_until(lambda: server.ask("DEL", "other"), START_TIMEOUT_S, "the other client works")
        before = server.reset_peak_bytes()
        began = time.monotonic()
        server.ask(*(words.get(word, word) for word in COMMANDS[name].split()))
        replied = time.monotonic()
        server.ask("ZINCRBY", target, 1, MEMBER)
        writable = time.monotonic()
        other.terminate()
        sample = {**sample_of(server, other), "requests": 1,
                  "reply_ms": (replied - began) * 1000, "writable_ms": (writable - began) * 1000,
                  "growth_bytes": max(0, server.peak_bytes() - before)}
    if sample["errors"]:
        raise BenchError(f"during {name}, {team.name} refuses a client: {sample['first_error']}")
    if (found := server.ask("ZCARD", target)) != bench.options.elements:
        raise BenchError(f"{name} leaves {found} members in {team.name}")
    server.ask("DEL", "other", *([] if name == "rename" else [target]))
    team.settle()
    return sample


def measure(bench: Bench, names: list[str]) -> dict[str, Measurements]:
    """Prints each row as soon as it is measured."""
    measured = {}
    rounds = math.ceil(bench.options.repeats / REPEATS_PER_ROUND)
    report.progress(f"{names[0]}: filling")
    data = DataSet("", "ZADD a [ {n} m:{f}", elements=bench.options.elements)
    with rates.teams_with(bench, data) as teams:
        servers = [team.name for team in teams]
        print(f"\nA sorted set of {data.elements:,}. Figures are of {' / '.join(servers)}.\n")
        report.print_table(["row", *FIGURES])
        for name in names:
            measured[name] = take_turns(name, teams, rounds,
                                        functools.partial(time_command, bench, name), writes=False)
            report.print_row([name, *tables.figure_cells(servers, measured[name], FIGURES)])
    return measured
