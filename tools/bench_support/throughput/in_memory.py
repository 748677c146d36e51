"""tools/bench without a mode: the workloads of workloads.py, whose data fit into memory."""

import contextlib
import json
import os
import shutil
import subprocess
from typing import Any, Iterator

from bench_support.shared import report
from bench_support.shared.generator import Load, once_each
from bench_support.shared.load import CLIENTS, Sample
from bench_support.shared.program import BenchError
from bench_support.shared.repeats import median
from bench_support.shared.servers import Server
from bench_support.throughput import bullmq, tables, workloads
from bench_support.throughput.contenders import IN_MEMORY, write_back
from bench_support.throughput.turns import Bench, Measurements, on_all, take_turns
from bench_support.throughput.workloads import BULLMQ, Case, DataSet


def scaled_data(bench: Bench, data: DataSet) -> DataSet:
    if data.keys == 1:
        return data._replace(elements=bench.scaled(data.elements))
    return data._replace(keys=bench.scaled(data.keys))


def send_to_each_key(bench: Bench, server: Server, data: DataSet, command: str) -> None:
    if command:
        bench.generator.run(server, once_each(command, data.keys))


def fill(bench: Bench, server: Server, data: DataSet) -> None:
    """`data` is scaled already."""
    if data.fill:
        bench.generator.run(server,
                            once_each(data.fill, data.keys, data.elements, data.value_bytes))
    send_to_each_key(bench, server, data, data.finish)
    server.ask("SCRIPT", "LOAD", workloads.SCRIPT)
    write_back(server)


def load_of(bench: Bench, case: Case) -> Load:
    """The case's load, without a limit."""
    workload, data = case.workload, scaled_data(bench, case.data)
    return Load(workload.commands, data.keys, workload.choices or data.elements, data.value_bytes,
                workload.batch, pipeline=case.pipeline,
                ack_group=workloads.GROUP if data.finish else "")


def measure_case(bench: Bench, servers: list[Server], case: Case) -> Measurements:
    def turn(server: Server, repeat: int) -> Sample:
        if case.test == BULLMQ:
            return bullmq.run(server, bench.turn_of(Load((), pipeline=1), repeat))
        send_to_each_key(bench, server, scaled_data(bench, case.data), case.workload.reset)
        sample = bench.generator.run(server, bench.turn_of(load_of(bench, case), repeat))
        # ZRANGE by a random score may find nothing; that is rare.
        if not case.workload.writes and sample["misses"] > sample["requests"] / 10:
            raise BenchError(f"{server.name} lacks data for {sample['misses']} of {case.label}")
        return sample

    return take_turns(case.label, [[server] for server in servers], bench.options.repeats, turn,
                      case.workload.writes)


def measure_group(bench: Bench, cases: list[Case]) -> Iterator[tuple[Case, Measurements]]:
    """Measures cases of one data set and policy on the same servers."""
    data = scaled_data(bench, cases[0].data)

    def warm(server: Server) -> None:
        if server.name not in IN_MEMORY:
            send_to_each_key(bench, server, data, data.warm)
        server.rest()
        server.sync_files()

    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(one.server(bench.folder, policy=cases[0].policy))
                   for one in bench.contenders]
        report.progress(f"{cases[0].label}: filling")
        on_all(servers, lambda server: fill(bench, server, data))
        is_cold = True  # a write-back empties caches
        for case in cases:
            if is_cold:
                on_all(servers, warm)
            yield case, measure_case(bench, servers, case)
            is_cold = case.workload.writes


def measure_raw(bench: Bench, cases: list[Case]) -> Iterator[report.Row]:
    """Measures RocksDB alone with the rows of a group of cases, if that has SET or GET."""
    if not any(case.test in ("set", "get") for case in cases):
        return
    options, first = bench.options, cases[0]
    batches = {case.pipeline * n for case in cases for n in (1, CLIENTS)}
    directory = os.path.join(bench.folder, "raw")
    command = [os.path.join(options.binaries, "syntropy_raw_rocksdb"), "--dir", directory,
               "--policy", first.policy, "--value-bytes", first.value_bytes,
               "--keys", bench.scaled(first.data.keys),
               "--batches", ",".join(map(str, sorted(batches))),
               "--repeats", options.repeats, "--seconds", options.raw_seconds]
    if not os.access(command[0], os.X_OK):
        raise BenchError(f"{command[0]} is missing: build it, or give --no-raw")
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False)
    shutil.rmtree(directory, ignore_errors=True)
    if done.returncode != 0:
        raise BenchError(f"{command[0]}: {done.stderr}")
    samples: dict[tuple[str, int, int], list[Sample]] = {}
    for sample in map(json.loads, done.stdout.splitlines()):
        samples.setdefault((sample["what"], sample["batch"], sample["threads"]), []).append(sample)
    for setting, some in samples.items():
        yield [first.policy, f"{first.value_bytes} B", *setting,
               f"{median(some, 'operations_per_second'):,.0f}"]


def measure(bench: Bench) -> dict[str, Any]:
    """Prints the tables. Returns what goes into the JSON file."""
    options = bench.options
    groups: dict[object, list[Case]] = {}
    for case in workloads.matching(workloads.QUICK_CASES if options.quick else workloads.ALL_CASES,
                                   options.filter, options.quick or options.all):
        if case.test != BULLMQ or bullmq.install():
            groups.setdefault((case.data, case.policy), []).append(case)
    if not groups:
        raise BenchError("no row is left by --filter")
    table = tables.RateTable([one.name for one in bench.contenders])
    for cases in groups.values():
        for case, measured in measure_group(bench, cases):
            table.add(case.label, measured, case.workload.goals)
    print("\nSyntropy's processor time until it is idle after a turn:\n")
    tables.print_threads(table.rows)
    result: dict[str, Any] = {"rows": table.finish(options.paired)}
    if options.raw or options.raw is None and not options.filter and not options.paired:
        result["raw"] = [row for cases in groups.values() for row in measure_raw(bench, cases)]
        print("\nRocksDB alone:\n")
        report.print_table(["fsync", "value", "call", "batch", "threads", "rows a second"],
                           result["raw"])
    return result
