"""The goals, ratios and tables of tools/bench."""

import dataclasses
import statistics
from typing import Any, Callable, Iterable, NamedTuple, Optional, Sequence

from bench_support.shared import report
from bench_support.shared.load import Sample
from bench_support.shared.repeats import median_interval
from bench_support.throughput.contenders import IN_MEMORY, KVROCKS, OURS, PREVIOUS, VALKEY
from bench_support.throughput.turns import Measurement, Measurements

SERVING_THREAD = "io"


class Goal(NamedTuple):
    """For the ratio of this build's rate to another server's."""
    at_least: float
    goal: float


BEST = "best"  # stands for the faster of Redis and Valkey
Goals = dict[str, Goal]  # by the other server's name, or BEST
NO_GOALS: Goals = {}
STRING_GOALS = {BEST: Goal(1.0, 1.3), KVROCKS: Goal(2.0, 4.0)}  # also counters, and all reads
COLLECTION_GOALS = {BEST: Goal(0.8, 1.1), KVROCKS: Goal(2.0, 4.0)}
DISK_WRITE_GOALS = {KVROCKS: Goal(1.0, 1.5)}
DISK_READ_GOALS = {KVROCKS: Goal(1.3, 2.0)}
REPLICA_GOALS = {VALKEY: Goal(0.9, 1.1)}


def ratio_cell(measured: Measurements, other: str, goal: Optional[Goal]) -> str:
    """This build's median rate to that of `other`, and how that compares with the goal."""
    rates = [measured[name].median("rps") for name in (IN_MEMORY if other == BEST else [other])
             if name in measured]
    if not rates:
        return "-"
    ratio = measured[OURS].median("rps") / max(rates)
    if not goal:
        return f"**{ratio:.2f}**"
    verdict = "goal" if ratio >= goal.goal else "enough" if ratio >= goal.at_least else "MISSED"
    return f"**{ratio:.2f}** {verdict} ({goal.at_least}, {goal.goal})"


def cpu_us(samples: list[Sample], thread: Optional[str] = None) -> list[float]:
    """Each sample's processor time a request: of the threads with this name, or of all."""
    return [sum(spent for name, spent in sample["cpu"].items() if thread in (None, name))
            for sample in samples]


# The columns that have a figure for each server, with the figure's format.
FIGURES: dict[str, tuple[Callable[[Measurement], float], str]] = {
    "a second": (lambda one: one.median("rps"), ",.0f"),
    "worst second": (lambda one: min(one.each("worst_second")), ",.0f"),
    "seconds": (lambda one: one.median("seconds"), ".2f"),
    "p99 ms": (lambda one: one.median("p99"), ".2f"),
    "longest ms": (lambda one: max(one.each("longest")), ",.0f"),
    "us a request": (lambda one: one.per_request(one.cpu_s * 1e6), ".1f"),
    "bytes a request": (lambda one: one.per_request(one.written_bytes), ",.0f"),
}
USUAL_COLUMNS = ("a second", "p99 ms", "longest ms", "us a request", "bytes a request")


class RateTable:
    """Prints its head at once, and each row as it is added. Keeps the rows for the JSON file."""

    def __init__(self, names: Sequence[str], columns: Sequence[str] = USUAL_COLUMNS,
                 in_memory: str = BEST) -> None:
        """`names` are the servers. `in_memory` is the one of Redis and Valkey to compare with."""
        self.names, self.columns = names, columns
        present = {*names, *([BEST] if set(names) & set(IN_MEMORY) else [])}
        self.others = [name for name in (in_memory, KVROCKS, PREVIOUS) if name in present]
        self.rows: dict[str, Measurements] = {}
        print(f"\nFigures are of {' / '.join(names)}. "
              "Beside a ratio of rates: (at least, goal).\n")
        report.print_table(["workload", *(f"to {name}" for name in self.others), *columns])

    def add(self, label: str, measured: Measurements, goals: Goals) -> None:
        self.rows[label] = measured
        cells = [ratio_cell(measured, name, goals.get(name)) for name in self.others]
        for figure, form in (FIGURES[column] for column in self.columns):
            cells.append(side_by_side((figure(measured[name]) if name in measured else None
                                       for name in self.names), form))
        report.print_row([label, *cells])

    def finish(self, is_paired: bool) -> list[dict[str, Any]]:
        """Prints the paired ratios if they are wanted. Returns the rows for the JSON file."""
        if is_paired:
            print("\nThis build to the previous one, round by round: median (95% interval):\n")
            print_paired(self.rows)
        return [{"workload": label, **{name: dataclasses.asdict(one) for name, one in row.items()}}
                for label, row in self.rows.items()]


def side_by_side(figures: Iterable[Optional[float]], form: str) -> str:
    return " / ".join("-" if figure is None else format(figure, form) for figure in figures)


def print_threads(rows: dict[str, Measurements]) -> None:
    """This build's processor time within its turns, for the threads that have a share of it."""
    report.print_table(["workload", "us a request, by the name of the thread"])
    for label, measured in rows.items():
        samples = measured[OURS].samples
        names = {name for sample in samples for name in sample["cpu"]}
        parts = sorted(((statistics.mean(cpu_us(samples, name)), name) for name in names),
                       reverse=True)
        report.print_row([label, ", ".join(f"{name} {us:.2f}" for us, name in parts if us >= 0.01)])


def paired_cell(now: Sequence[float], before: Sequence[float]) -> str:
    """The median of the rounds' own ratios, and its interval. A slow moment of the machine hits
    both builds of a round, so it cancels out."""
    ratios = [a / b for a, b in zip(now, before)]
    interval = median_interval(ratios)
    bounds = f"{interval[0]:.3f} - {interval[1]:.3f}" if interval else "too few repeats"
    return f"{statistics.median(ratios):.3f} ({bounds})"


def print_paired(rows: dict[str, Measurements]) -> None:
    report.print_table(["workload", "rate", "processor time a request",
                        "that of the serving thread"])
    for label, measured in rows.items():
        now, before = measured[OURS].samples, measured[PREVIOUS].samples
        rates = ([sample["rps"] for sample in samples] for samples in (now, before))
        report.print_row([label, paired_cell(*rates),
                          *(paired_cell(cpu_us(now, thread), cpu_us(before, thread))
                            for thread in (None, SERVING_THREAD))])
