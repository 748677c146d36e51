"""The medians, ratios and tables of tools/bench."""

import statistics
from typing import Any, Optional, Sequence

from bench_support.shared import report
from bench_support.shared.load import CLIENTS, Sample
from bench_support.shared.repeats import median, median_interval
from bench_support.throughput.workloads import Case

Samples = dict[str, list[Sample]]  # by the server's name, one for each round
RawFigures = list[dict[str, Any]]  # "what", "batch", "threads", "operations_per_second"
LATENCIES = ("p50", "p99", "p99.9")
# What Syntropy's threads are called, by what they do.
THREADS = {"serving": "io", "syncing": "sync", "trees": "trees", "flushing": "rocksdb:high",
           "compacting": "rocksdb:low"}


def rates(samples: list[Sample]) -> list[float]:
    return [sample["rps"] for sample in samples]


def cpu_us(samples: list[Sample], thread: Optional[str] = None) -> list[float]:
    """Each sample's processor time a request: of the threads with this name, or of all."""
    return [sum(spent for name, spent in sample["cpu"].items() if thread in (None, name))
            for sample in samples]


def summarize(case: Case, samples: Samples) -> dict[str, Any]:
    """The case with the medians of Redis and Syntropy, and their ratios."""
    result: dict[str, Any] = case._asdict()
    for server in ("redis", "syntropy"):
        result[server] = {name: median(samples[server], name) for name in ("rps", *LATENCIES)}
        result[server]["cpu"] = {"all": statistics.median(cpu_us(samples[server]))}
    for part, thread in THREADS.items():
        result["syntropy"]["cpu"][part] = statistics.median(cpu_us(samples["syntropy"], thread))
    result["ratio"] = result["syntropy"]["rps"] / result["redis"]["rps"]
    result["p99_ratio"] = result["syntropy"]["p99"] / max(result["redis"]["p99"], 0.001)
    return result


def label(case: Case) -> list[object]:
    return [f"{case.test.upper()} {case.policy}", f"{case.value_bytes} B", case.pipeline]


def raw_cell(case: Case, figures: RawFigures, redis_rps: float) -> str:
    """RocksDB's own rates. GET: one thread and two. SET: batches of one pipeline and of all."""
    wanted = {"get": [{"what": "get", "threads": threads} for threads in (1, 2)],
              "set": [{"what": "put", "batch": case.pipeline * n} for n in (1, CLIENTS)]}
    found = ([figure for figure in figures if fields.items() <= figure.items()]
             for fields in wanted.get(case.test, []))
    medians = (median(some, "operations_per_second") for some in found if some)
    return ", ".join(f"{rate:,.0f} ({rate / redis_rps:.2f})" for rate in medians)


def print_rates(measured: dict[Case, Samples], raw: dict[tuple[str, int], RawFigures]) -> None:
    report.print_table(["fsync", "test", "value", "pipeline", "Redis/s", "Syntropy/s", "ratio",
                        "raw RocksDB/s (ratio)", "Redis p50, p99, p99.9 ms",
                        "Syntropy p50, p99, p99.9 ms", "p99 ratio"])
    for case, samples in measured.items():
        row = summarize(case, samples)
        both = row["redis"], row["syntropy"]
        report.print_row([
            case.policy, case.test.upper(), f"{case.value_bytes} B", case.pipeline,
            *(f"{server['rps']:,.0f}" for server in both), f"**{row['ratio']:.2f}**",
            raw_cell(case, raw[case.policy, case.value_bytes], row["redis"]["rps"]),
            *(", ".join(f"{server[name]:.2f}" for name in LATENCIES) for server in both),
            f"{row['p99_ratio']:.2f}" if case.pipeline == 1 else ""])


def print_cpu(measured: dict[Case, Samples]) -> None:
    report.print_table(["test", "value", "pipeline", "Redis", "Syntropy", *THREADS,
                        "most a second, by the thread that serves"])
    for case, samples in measured.items():
        row = summarize(case, samples)
        cpu = row["syntropy"]["cpu"]
        # There is one writer at a time, so a busy serving thread is the limit.
        limit = f"{1e6 / cpu['serving']:,.0f}" if cpu["serving"] > 0 else ""
        report.print_row([*label(case), f"{row['redis']['cpu']['all']:.2f}",
                          *(f"{cpu[part]:.2f}" for part in ("all", *THREADS)), limit])


def print_previous(measured: dict[Case, Samples]) -> None:
    report.print_table(["test", "value", "pipeline", "previous/s", "this build/s", "ratio",
                        "p99 ms, previous / this", "processor time, us a request: previous / this"])
    for case, samples in measured.items():
        both = before, now = samples["previous"], samples["syntropy"]
        report.print_row([*label(case), *(f"{median(build, 'rps'):,.0f}" for build in both),
                          report.ratio(rates(now), rates(before)),
                          " / ".join(f"{median(build, 'p99'):.2f}" for build in both),
                          " / ".join(f"{statistics.median(cpu_us(build)):.2f}" for build in both)])


def paired_cell(now: Sequence[float], before: Sequence[float]) -> str:
    """The median of the rounds' own ratios, and its interval. A slow moment of the machine hits
    both builds of a round, so it cancels out."""
    ratios = [a / b for a, b in zip(now, before)]
    interval = median_interval(ratios)
    bounds = f"{interval[0]:.3f} - {interval[1]:.3f}" if interval else "too few repeats"
    return f"{statistics.median(ratios):.3f} ({bounds})"


def print_paired(measured: dict[Case, Samples]) -> None:
    report.print_table(["test", "value", "pipeline", "rate", "processor time a request",
                        "that of the serving thread"])
    for case, samples in measured.items():
        now, before = samples["syntropy"], samples["previous"]
        report.print_row([*label(case), paired_cell(rates(now), rates(before)),
                          *(paired_cell(cpu_us(now, thread), cpu_us(before, thread))
                            for thread in (None, THREADS["serving"]))])
