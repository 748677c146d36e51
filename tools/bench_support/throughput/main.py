"""Measures Syntropy against redis-server, interleaved in one run, and RocksDB alone.

Both servers keep a log with the same fsync policy (Redis: appendonly yes, save ""), hold the same
keys, and are measured in turn by redis-benchmark with 50 clients. Prints medians and ratios as a
Markdown table. The raw column is RocksDB alone with the same rows: for SET one thread with batches
of one pipeline and of all clients' pipelines; for GET one thread and two.

tools/bench reconcile (--help) measures how two nodes find the rows in which they differ.
"""

import contextlib
import json
import os
import shutil
import subprocess
import sys
from typing import Any, Iterator

from bench_support import larger_than_memory, memory, reconcile_nodes
from bench_support.shared import load, report
from bench_support.shared.program import BenchError, Flags, Options, data_folder, execute
from bench_support.shared.repeats import in_turn
from bench_support.shared.servers import Server
from bench_support.throughput import tables, workloads
from bench_support.throughput.workloads import Case


def peers(options: Options) -> Iterator[tuple[str, str, list[str]]]:
    """The name, the program and the further options of each server that is measured."""
    if not options.paired:
        yield "redis", options.redis_server, []
    yield "syntropy", os.path.join(options.binaries, "syntropyd"), options.server_option
    if options.previous:
        yield "previous", os.path.join(options.previous, "syntropyd"), options.server_option


def measure_case(options: Options, server: Server, case: Case) -> load.Sample:
    sample = load.run_and_rest(
        server, case.requests(options.requests), case.pipeline, "-d", case.value_bytes,
        "-r", case.workload.keys or case.keys(options.keys), *case.workload.command.split())
    if case.workload.reset:
        case.workload.reset(server)
        server.rest()
    return sample


def measure_group(options: Options, folder: str, cases: list[Case]) -> dict[Case, tables.Samples]:
    """Measures cases of one data set, policy and value size on the same servers, in turn."""
    policy, _, value_bytes, _ = cases[0]
    with contextlib.ExitStack() as stack:
        servers = []
        for name, binary, extra in peers(options):
            server = stack.enter_context(Server(binary, extra, name, policy, folder))
            cases[0].workload.data.fill(server, cases[0].keys(options.keys), value_bytes)
            server.rest()
            servers.append(server)
        measured: dict[Case, tables.Samples] = {
            case: {server.name: [] for server in servers} for case in cases}
        for repeat in range(options.repeats):
            for case in cases:
                for server in in_turn(servers, repeat):
                    measured[case][server.name].append(measure_case(options, server, case))
            print(f"  {policy}, {value_bytes} B: repeat {repeat + 1} of {options.repeats}",
                  file=sys.stderr, flush=True)
    return measured


def measure_raw(options: Options, folder: str, cases: list[Case]) -> tables.RawFigures:
    """Measures RocksDB alone with the rows of a group of cases."""
    if options.no_raw or options.paired or cases[0].workload.data is not workloads.STRINGS:
        return []
    batches = {case.pipeline * n for case in cases if case.test == "set" for n in (1, load.CLIENTS)}
    directory = os.path.join(folder, "raw")
    command = [os.path.join(options.binaries, "syntropy_raw_rocksdb"), "--dir", directory,
               "--policy", cases[0].policy, "--value-bytes", cases[0].value_bytes,
               "--keys", cases[0].keys(options.keys),
               "--batches", ",".join(map(str, sorted(batches))),
               "--repeats", options.repeats, "--seconds", options.raw_seconds]
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False)
    shutil.rmtree(directory, ignore_errors=True)
    if done.returncode != 0:
        raise BenchError(f"{command[0]}: {done.stderr}")
    return [json.loads(line) for line in done.stdout.splitlines()]


def measure(options: Options, folder: str) -> dict[str, Any]:
    """Prints the tables. Returns what goes into the JSON file."""
    groups: dict[object, list[Case]] = {}
    for case in workloads.matching(workloads.QUICK_CASES if options.quick else workloads.ALL_CASES,
                                   options.filter):
        groups.setdefault((case.workload.data, case.policy, case.value_bytes), []).append(case)
    if not groups:
        raise BenchError("no row is left by --filter")
    measured: dict[Case, tables.Samples] = {}
    raw: dict[tuple[str, int], tables.RawFigures] = {}
    for cases in groups.values():
        measured |= measure_group(options, folder, cases)
        figures = measure_raw(options, folder, cases)
        raw.setdefault((cases[0].policy, cases[0].value_bytes), []).extend(figures)
    result: dict[str, list[dict[str, Any]]] = {
        "rows": [{**case._asdict(), "samples": samples} for case, samples in measured.items()]}
    print(f"\nMedians of {options.repeats} interleaved repeats, {load.CLIENTS} clients, "
          f"{options.keys:,} random keys.")
    if not options.paired:
        print()
        tables.print_rates(measured, raw)
        print("\nProcessor time, in microseconds a request:\n")
        tables.print_cpu(measured)
        result["summaries"] = [tables.summarize(*row) for row in measured.items()]
        result["raw"] = [{"policy": policy, "value_bytes": value_bytes, "figures": figures}
                         for (policy, value_bytes), figures in raw.items()]
    if options.previous:
        print(f"\nBeside the build in {options.previous}:\n")
        tables.print_previous(measured)
    if options.paired:
        print("\nThis build to the previous one, round by round: median (95% interval):\n")
        tables.print_paired(measured)
    return result


def run(options: Options) -> None:
    machine = report.print_machine()
    benchmark = (memory.measure if options.memory else
                 larger_than_memory.measure if options.larger_than_memory else measure)
    with data_folder(options) as folder:
        result = benchmark(options, folder)
    report.write_json(options.json, {"machine": machine, "repeats": options.repeats, **result})


def main() -> None:
    if sys.argv[1:2] == ["reconcile"]:
        return reconcile_nodes.main(sys.argv[2:])
    flags = Flags(__doc__)
    flags.add_argument("--quick", action="store_true",
                       help="only SET everysec, GET, SET always with 100 B")
    flags.add("--repeats", 5, "rounds of measurements")
    flags.add("--requests", 100_000, "of a measurement at pipeline 1; more with longer pipelines")
    flags.add("--keys", 1_000_000, "keys in both servers")
    flags.add_argument("--filter", default="",
                       help="words that a row must contain, like 'always set p16 100B'; "
                            "'rpush,lpop' is either")
    flags.add_argument("--memory", action="store_true",
                       help="instead: resident memory of a million keys, restart with five million")
    flags.add_argument("--larger-than-memory", action="store_true",
                       help="instead: GETs from a store ten times as large as the memory that the "
                            "server and its files may use (as root)")
    flags.add_argument("--no-raw", action="store_true", help="leave RocksDB alone out")
    flags.add("--raw-seconds", 2.0, "length of a raw measurement")
    flags.add_json()
    flags.add_folders("syntropyd and syntropy_raw_rocksdb")
    flags.add_argument("--previous", metavar="DIR",
                       help="folder of an earlier build's syntropyd, to measure in the same run")
    flags.add_argument("--paired", action="store_true",
                       help="with --previous: measure only the two builds, and compare them round "
                            "by round, with confidence intervals")
    flags.add("--redis-server", "redis-server", "the Redis to compare with")
    flags.add_server_option()
    options = flags.parse_args()
    if options.previous and (options.memory or options.larger_than_memory):
        flags.error("--previous goes with neither --memory nor --larger-than-memory")
    if options.paired and not options.previous:
        flags.error("--paired needs --previous")
    execute(run, options)
