"""tools/bench --overview: the README's table, from one run."""

import statistics
from typing import Any

from bench_support.shared import report
from bench_support.shared.generator import Load, once_each
from bench_support.shared.program import BenchError
from bench_support.shared.repeats import in_turn
from bench_support.throughput import rates
from bench_support.throughput.contenders import BUILDS, IN_MEMORY, Contender, compact
from bench_support.throughput.teams import FORMS
from bench_support.throughput.trio import Failover, running_trio
from bench_support.throughput.turns import Bench
from bench_support.throughput.workloads import STRINGS, WORKLOADS, workload_named
from harness import netns

RATES = {"get": "GET", "set": "SET", "hset-100": "HSET in hashes of 100",
         "queue-200": "RPUSH and LPOP"}
TRIO_KEYS = 100_000
Rows = dict[str, dict[str, str]]  # the cells, by the row's title and the server's name


def measure_rates(bench: Bench) -> Rows:
    rows = {}
    for name, title in RATES.items():
        for _, measured in rates.measure_group(bench._replace(form=FORMS["node"]),
                                               {name: workload_named(name)}):
            rows[f"{title}, thousands a second"] = {
                server: f"{one.median('rps') / 1000:.0f}" for server, one in measured.items()}
    return rows


def disk_bytes(bench: Bench, contender: Contender) -> int:
    """Of all files, once they are as small as the server can make them."""
    with contender.server(bench.folder) as server:
        bench.generator.run(server, once_each(STRINGS.fill, bench.scaled(STRINGS.keys)))
        compact(server)
        return server.disk_bytes()


def measure_trios(bench: Bench) -> Rows:
    sentinels = {one.name: one.binary for one in bench.contenders if one.name in IN_MEMORY}
    set_rates: dict[str, list[float]] = {one.name: [] for one in bench.contenders}
    failovers: dict[str, list[Failover]] = {one.name: [] for one in bench.contenders}
    for repeat in range(bench.options.repeats):
        for one in in_turn(bench.contenders, repeat):
            report.progress(f"three nodes of {one.name}: round {repeat + 1}")
            if one.name not in BUILDS and not sentinels:
                raise BenchError(f"{one.name} needs the Sentinel of Redis or Valkey")
            sentinel = sentinels.get(one.name, min(sentinels.values(), default=""))
            with running_trio(one, bench.folder, sentinel) as trio:
                failovers[one.name].append(trio.cut_off_primary())
                primary = trio.primary()
                load = Load(WORKLOADS["set"].commands, bench.scaled(TRIO_KEYS))
                with primary.place.inside():
                    sample = bench.generator.run(primary.server, bench.turn_of(load, repeat + 1))
                set_rates[one.name].append(sample["rps"])
    return {
        "acknowledged writes lost when the primary is cut off": {
            name: f"{sum(one.lost for one in some):,} of {sum(one.acknowledged for one in some):,}"
            for name, some in failovers.items()},
        "seconds until another node takes writes": {
            name: f"{statistics.median(one.pause_s for one in some):.1f}"
            for name, some in failovers.items()},
        "SET with two replicas, thousands a second": {
            name: f"{statistics.median(some) / 1000:.0f}" for name, some in set_rates.items()}}


def measure(bench: Bench) -> dict[str, Any]:
    """Prints the table. Returns its cells."""
    if why := netns.missing():
        raise BenchError(why)
    rows = measure_trios(bench) | measure_rates(bench)
    rows[f"disk for {bench.scaled(STRINGS.keys):,} strings, MB"] = {
        one.name: f"{disk_bytes(bench, one) / 1e6:.0f}" for one in bench.contenders}
    names = [one.name for one in bench.contenders]
    report.print_table(["", *names], ([title, *(cells.get(name, "-") for name in names)]
                                      for title, cells in rows.items()))
    return {"rows": rows}
