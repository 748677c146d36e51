"""Measures the rows of workloads.py. Each data set gets new servers, whose stores are aged."""

import contextlib
from typing import Iterator

from bench_support.shared import report
from bench_support.shared.generator import Load, once_each
from bench_support.shared.load import Sample
from bench_support.shared.program import BenchError
from bench_support.shared.servers import REST_TIMEOUT_S
from bench_support.throughput import bullmq, tables, workloads
from bench_support.throughput.contenders import IN_MEMORY, KVROCKS
from bench_support.throughput.teams import NoMemoryLimit, Team
from bench_support.throughput.turns import Bench, Measurements, on_all, take_turns
from bench_support.throughput.workloads import JOBS, ON_DISK, DataSet, Workload
from harness.server import wait_until

# The keys that pass through a store to age it, and the command that ends each of them.
PASSING = {DataSet("", "MSET [ expired:{k} {v}", 50_000): "PEXPIRE expired:{k} 100",
           DataSet("", "HSET deleted:{k} [ f:{f} {v}", 5000, 10): "DEL deleted:{k}"}
MAX_MISS_SHARE = 0.25  # ZRANGE by a random score finds nothing in one of eleven sets of ten


def scaled_data(bench: Bench, data: DataSet) -> DataSet:
    if data.keys == 1:
        return data._replace(elements=bench.scaled(data.elements))
    return data._replace(keys=bench.scaled(data.keys))


def fill(bench: Bench, team: Team, data: DataSet) -> None:
    """`data` is scaled already."""
    for command, elements in ((data.fill, data.elements), (data.finish, 1)):
        if command:
            bench.generator.run(team.primary,
                                once_each(command, data.keys, elements, data.value_bytes))


def age(bench: Bench, team: Team) -> None:
    """Leaves the store without keys, but with the traces of keys in its tables and its caches. A
    store that has never held a key takes short cuts that a store in use doesn't have."""
    for data in PASSING:
        fill(bench, team, scaled_data(bench, data))
    team.settle()
    for data, command in PASSING.items():
        bench.generator.run(team.primary, once_each(command, bench.scaled(data.keys)))
    wait_until(lambda: team.primary.ask("DBSIZE") == 0, REST_TIMEOUT_S, "the old keys expire")


@contextlib.contextmanager
def teams_with(bench: Bench, data: DataSet, limit_mib: int = 0) -> Iterator[list[Team]]:
    """A settled team for each contender, with the scaled `data` in an aged store."""
    def prepare(team: Team) -> None:
        age(bench, team)
        fill(bench, team, data)
        team.primary.ask("SCRIPT", "LOAD", workloads.SCRIPT)
        team.settle()

    with contextlib.ExitStack() as stack:
        teams = [Team(stack, one, bench.form, bench.folder, limit_mib) for one in bench.contenders]
        on_all(teams, prepare)
        yield teams


def measure_row(bench: Bench, teams: list[Team], name: str, workload: Workload,
                first_seed: int) -> Measurements:
    data = scaled_data(bench, workload.data)
    load = Load(tuple(one.replace("{size}", str(data.elements)) for one in workload.commands),
                data.keys, data.elements * workload.choices, data.value_bytes, workload.batch,
                workload.order, workload.clients, workload.pipeline or bench.options.pipeline,
                ack_group=workloads.GROUP if data.finish else "")

    def turn(team: Team, repeat: int) -> Sample:
        limited = bench.turn_of(load, first_seed + repeat, workload.length)
        if workload.data is JOBS:
            return bullmq.run(team.primary, limited)
        sample = bench.generator.run(team.primary, limited)
        if not workload.writes and sample["misses"] > sample["requests"] * MAX_MISS_SHARE:
            raise BenchError(f"{team.name} lacks data for {sample['misses']} requests of {name}")
        return sample

    return take_turns(name, teams, bench.options.repeats, turn, workload.writes)


def measure_group(bench: Bench, rows: dict[str, Workload]) -> Iterator[tuple[str, Measurements]]:
    """Measures rows of one data set on the same servers."""
    first_name, first = next(iter(rows.items()))
    report.progress(f"{first_name}: filling")
    limit_mib = bench.options.memory_limit if first.data is ON_DISK else 0
    with teams_with(bench, scaled_data(bench, first.data), limit_mib) as teams:
        for number, (name, workload) in enumerate(rows.items()):
            # With the seeds of an earlier row, the first keys would be in the caches.
            yield name, measure_row(bench, teams, name, workload,
                                    first_seed=1 + number * bench.options.repeats)


def measure(bench: Bench, rows: dict[str, Workload]) -> dict[str, Measurements]:
    """Prints each row as soon as it is measured, and then the summary of the sweeps."""
    groups: dict[DataSet, dict[str, Workload]] = {}
    for name, workload in rows.items():
        if workload.data is not JOBS or bullmq.install():
            groups.setdefault(workload.data, {})[name] = workload
    on_disk = groups.pop(ON_DISK, None)
    measured: dict[str, Measurements] = {}

    def print_rows(compared: Bench, some: list[dict[str, Workload]]) -> None:
        table = tables.RateTable([one.name for one in compared.contenders])
        for group in some:
            for name, measured[name] in measure_group(compared, group):
                table.add(name, measured[name])

    print_rows(bench if bench.options.peers else bench.without([KVROCKS]), list(groups.values()))
    tables.print_sweeps(measured)
    if on_disk:
        try:
            print_rows(bench.without(IN_MEMORY), [on_disk])
        except NoMemoryLimit as error:
            print(f"\nThe rows on disk are left out, because {error}.")
    return measured
