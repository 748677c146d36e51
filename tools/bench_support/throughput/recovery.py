"""tools/bench --recovery: the time until a server serves again after kill -9 under full load."""

import statistics
import time
from typing import Any

from bench_support.shared import report
from bench_support.shared.generator import sample_of
from bench_support.shared.program import BenchError
from bench_support.shared.repeats import in_turn
from bench_support.throughput import in_memory, workloads
from bench_support.throughput.contenders import OURS, Contender
from bench_support.throughput.tables import side_by_side
from bench_support.throughput.turns import Bench
from bench_support.throughput.workloads import BULLMQ, Case

DEFAULT_FILTER = "set,incr,hset-100,zadd-million,rpush"
MAX_S = 5


def recover(bench: Bench, contender: Contender, case: Case, repeat: int) -> float:
    """Seconds from the start of the new process until it has taken a write."""
    data = in_memory.scaled_data(bench, case.data)
    with contender.server(bench.folder, policy=case.policy) as server:
        in_memory.fill(bench, server, data)
        server.ask("SET", "witness", "before")
        with bench.generator.running(server, in_memory.load_of(bench, case)) as load:
            # Each round kills later, and so at another distance from the last checkpoint.
            time.sleep(bench.options.seconds * (1 + repeat / bench.options.repeats))
            if load.poll() is not None:
                sample_of(server, load)  # raises its error
            server.kill()
        began = time.monotonic()
        server.start()
        if server.ask("GETSET", "witness", "after") != b"before":
            raise BenchError(f"{server.name} has lost an acknowledged write")
        return time.monotonic() - began


def measure(bench: Bench) -> dict[str, Any]:
    """Prints the table. Returns all times."""
    options = bench.options
    cases = [case for case in workloads.matching(workloads.ALL_CASES,
                                                 options.filter or DEFAULT_FILTER)
             if case.workload.writes and case.pipeline == 16 and case.test != BULLMQ]
    if not cases:
        raise BenchError("no row is left by --filter")
    print(f"\nSeconds until a write is taken after kill -9. Figures are of "
          f"{' / '.join(one.name for one in bench.contenders)}.\n")
    report.print_table(["load", "median", "longest", f"within {MAX_S} s"])
    rows = {}
    for case in cases:
        times: dict[str, list[float]] = {one.name: [] for one in bench.contenders}
        for repeat in range(options.repeats):
            report.progress(f"{case.label}: round {repeat + 1} of {options.repeats}")
            for contender in in_turn(bench.contenders, repeat):
                times[contender.name].append(recover(bench, contender, case, repeat))
        report.print_row([case.label, side_by_side(map(statistics.median, times.values()), ".2f"),
                          side_by_side(map(max, times.values()), ".2f"),
                          "yes" if max(times[OURS]) <= MAX_S else "MISSED"])
        rows[case.label] = times
    return {"recovery_s": rows}
