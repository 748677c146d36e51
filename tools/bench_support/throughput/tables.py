"""The ratios and tables of tools/bench."""

import statistics
from typing import Callable, Iterable, Optional, Sequence

from bench_support.shared import report
from bench_support.shared.repeats import median_interval
from bench_support.throughput.contenders import OURS, PREVIOUS
from bench_support.throughput.turns import Measurement, Measurements
from bench_support.throughput.workloads import sweep_and_size

Figures = dict[str, tuple[Callable[[Measurement], float], str]]  # by column, with the format
RATE_FIGURES: Figures = {
    "a second": (lambda one: one.median("rps"), ",.0f"),
    "us, primary": (lambda one: one.per_request(one.spent.primary_cpu_s * 1e6), ".1f"),
    "us, all nodes": (lambda one: one.per_request(one.spent.cpu_s * 1e6), ".1f"),
    "bytes written": (lambda one: one.per_request(one.spent.primary_written_bytes), ",.0f"),
    "p99 ms": (lambda one: one.median("p99"), ".1f"),
    "longest ms": (lambda one: max(one.each("longest")), ",.0f"),
    "memory MB": (lambda one: max(one.each("resident_bytes")) / 1e6, ",.0f"),
}


def ratios(measured: Measurements, other: str, figure: str) -> list[float]:
    """This build's figure to that of `other`, round by round. A slow minute of the machine hits
    both turns of a round, so it cancels out."""
    return [a / b for a, b in zip(measured[OURS].each(figure), measured[other].each(figure))]


def ratio_cell(measured: Measurements, other: str, figure: str) -> str:
    if other not in measured:
        return "-"
    each = ratios(measured, other, figure)
    least, greatest = median_interval(each)
    return f"**{statistics.median(each):.2f}** ({least:.2f} - {greatest:.2f})"


def side_by_side(figures: Iterable[Optional[float]], form: str) -> str:
    return " / ".join("-" if figure is None else format(figure, form) for figure in figures)


def figure_cells(names: Sequence[str], measured: Measurements, figures: Figures) -> list[str]:
    return [side_by_side((figure(measured[name]) if name in measured else None for name in names),
                         form) for figure, form in figures.values()]


class RateTable:
    """Prints each row as it is added, and its head before the first."""

    def __init__(self, names: Sequence[str]) -> None:
        self.names, self.has_head = names, False
        self.ratios = {f"rate to {name}": (name, "rps") for name in names if name != OURS}
        if PREVIOUS in names:
            self.ratios[f"processor time to {PREVIOUS}"] = (PREVIOUS, "cpu_us")

    def add(self, name: str, measured: Measurements) -> None:
        if not self.has_head:
            self.has_head = True
            print(f"\nFigures are of {' / '.join(self.names)}. Times and bytes are for a request. "
                  "Bytes and memory are the primary's.\n")
            report.print_table(["row", *self.ratios, *RATE_FIGURES])
        report.print_row([name, *(ratio_cell(measured, *ratio) for ratio in self.ratios.values()),
                          *figure_cells(self.names, measured, RATE_FIGURES)])


def print_sweeps(rows: dict[str, Measurements]) -> None:
    """Shows how the cost follows the size, for each sweep that has several rows."""
    sweeps: dict[str, dict[int, str]] = {}
    for name, measured in rows.items():
        sweep, size = sweep_and_size(name)
        to_others = [statistics.median(ratios(measured, other, "rps"))
                     for other in measured if other != OURS]
        cpu_us, form = RATE_FIGURES["us, all nodes"]
        cells = [*(f"**{ratio:.2f}**" for ratio in to_others), f"{cpu_us(measured[OURS]):{form}}"]
        sweeps.setdefault(sweep, {})[size] = ", ".join(cells)
    sweeps = {sweep: cells for sweep, cells in sweeps.items() if len(cells) > 1}
    if sweeps:
        sizes = sorted({size for cells in sweeps.values() for size in cells})
        print("\nBy the elements of a value: the ratios of rates, and us a request on all nodes.\n")
        report.print_table(["sweep", *(f"{size:,}" for size in sizes)],
                           ([sweep, *(cells.get(size, "") for size in sizes)]
                            for sweep, cells in sweeps.items()))
