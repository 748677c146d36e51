"""tools/bench --archive: what `syntropy backup archive` costs a standalone node.

In each round, a build has one turn alone and one with its own archiver, which shares the machine.
"""

import contextlib
import datetime
import glob
import os
import re
import subprocess
import tempfile
import time
from typing import Any, Iterator

from bench_support.shared import report
from bench_support.shared.load import Sample
from bench_support.shared.program import BenchError
from bench_support.shared.repeats import in_turn, median
from bench_support.shared.servers import Server
from bench_support.throughput import in_memory, large_values, workloads
from bench_support.throughput.contenders import Contender
from bench_support.throughput.tables import side_by_side
from bench_support.throughput.turns import Bench
from bench_support.throughput.workloads import BULLMQ, Case, matches

DEFAULT_FILTER = "hset,rpush,xadd,expire,pfadd,incr,rename,zunionstore"


def ends_of_archives(output: str) -> list[float]:
    """The moments that an archiver has printed, in Unix time."""
    return [datetime.datetime.fromisoformat(text + "+00:00").timestamp()
            for text in re.findall(r" ends at (\S+ \S+) UTC", output)]


@contextlib.contextmanager
def archiving(server: Server, parent: str) -> Iterator[Sample]:
    """Archives the server until the context ends. Then the result gets the "archived" bytes of the
    changes, and the "gaps": how often an archive has ended before that."""
    tool = os.path.join(os.path.dirname(server.binary), "syntropy")
    figures: Sample = {}
    with (tempfile.TemporaryDirectory(dir=parent) as folder,
          subprocess.Popen([tool, "backup", "archive", folder, "-p", str(server.port)],
                           stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                           text=True) as archiver):
        try:
            while not glob.glob(os.path.join(folder, "*.manifest")) and archiver.poll() is None:
                time.sleep(0.05)
            yield figures
        finally:
            stopped = time.time()
            archiver.terminate()
            output = archiver.communicate()[0]
        if archiver.returncode != 0:
            raise BenchError(f"{tool}: {output}")
        changes = glob.glob(os.path.join(folder, "*.changes"))
        figures["archived"] = sum(map(os.path.getsize, changes))
        figures["gaps"] = sum(end < stopped - 0.1 for end in ends_of_archives(output))


def take_turns(bench: Bench, server: Server, case: Case, repeat: int) -> Sample:
    """The turn with the archiver, and the "ratio" of its rate to that of the turn alone."""
    def turn() -> Sample:
        in_memory.send_to_each_key(bench, server, in_memory.scaled_data(bench, case.data),
                                   case.workload.reset)
        return bench.generator.run(server, bench.turn_of(in_memory.load_of(bench, case), repeat))

    def archived_turn() -> Sample:
        with archiving(server, bench.folder) as figures:
            sample = turn()
        return {**sample, "gaps": figures["gaps"],
                "bytes": figures["archived"] / sample["requests"]}

    taken = {}
    for take in in_turn([turn, archived_turn], repeat):
        taken[take] = take()
        server.rest()
    return {**taken[archived_turn], "ratio": taken[archived_turn]["rps"] / taken[turn]["rps"]}


def measure_case(bench: Bench, case: Case) -> dict[str, list[Sample]]:
    samples: dict[str, list[Sample]] = {one.name: [] for one in bench.contenders}
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(one.server(bench.folder)) for one in bench.contenders]
        data = in_memory.scaled_data(bench, case.data)
        for server in servers:
            in_memory.fill(bench, server, data)
            in_memory.send_to_each_key(bench, server, data, data.warm)
        for repeat in range(bench.options.repeats):
            report.progress(f"{case.label}: round {repeat + 1} of {bench.options.repeats}")
            for server in in_turn(servers, repeat):
                samples[server.name].append(take_turns(bench, server, case, repeat))
    return samples


def take_long_turn(bench: Bench, contender: Contender, name: str) -> Sample:
    figures: Sample = {}

    def begin_archive(server: Server, stack: contextlib.ExitStack) -> None:
        nonlocal figures
        figures = stack.enter_context(archiving(server, bench.folder))

    return {**large_values.take_turn(bench, contender, name, begin_archive), **figures}


def cells_of(samples: dict[str, list[Sample]], forms: dict[str, str]) -> list[str]:
    """The medians of these figures in their formats, and all gaps."""
    cells = [side_by_side((median(some, figure) for some in samples.values()), form)
             for figure, form in forms.items()]
    return [*cells, side_by_side((sum(one["gaps"] for one in some) for some in samples.values()),
                                 ".0f")]


def measure(bench: Bench) -> dict[str, Any]:
    """Prints the tables. Returns all samples."""
    wanted = bench.options.filter or DEFAULT_FILTER
    cases = [case for case in workloads.matching(workloads.ALL_CASES, wanted)
             if case.workload.writes and case.pipeline == 16 and case.test != BULLMQ]
    names = [name for name in large_values.CASES if matches({name}, wanted)]
    if not cases and not names:
        raise BenchError("no row is left by --filter")
    print(f"\nWith an archiver. Figures are of "
          f"{' / '.join(one.name for one in bench.contenders)}.\n")
    rows: dict[str, dict[str, list[Sample]]] = {}
    if cases:
        report.print_table(["workload", "to the rate alone", "requests a second",
                            "archived bytes a request", "gaps"])
    for case in cases:
        rows[case.label] = measure_case(bench, case)
        report.print_row([case.label, *cells_of(rows[case.label],
                                                {"ratio": ".2f", "rps": ",.0f", "bytes": ",.0f"})])
    if names:
        print()
        report.print_table([f"command on {bench.options.elements:,} elements", "seconds",
                            "longest wait of another client, ms", "growth of the process, MiB",
                            "gaps"])
    for name in names:
        rows[name] = {one.name: [] for one in bench.contenders}
        for repeat in range(bench.options.repeats):
            report.progress(f"{name}: round {repeat + 1} of {bench.options.repeats}")
            for one in in_turn(bench.contenders, repeat):
                rows[name][one.name].append(take_long_turn(bench, one, name))
        report.print_row([name, *cells_of(rows[name], {"seconds": ".2f", "longest": ",.0f",
                                                       "growth": ",.0f"})])
    return {"archive": rows}
