"""What each part of tools/bench_wide yields, and the table that ranks it."""

import statistics
from typing import Callable, Iterable, Mapping, NamedTuple

from bench_support.shared import report
from bench_support.shared.repeats import in_turn
from bench_support.throughput.contenders import OURS


class Gap(NamedTuple):
    """One kind of work through one interface. The rates are for each second, one of each round."""
    interface: str
    work: str
    ours: list[float]
    peer: str
    theirs: list[float]

    def ratios(self) -> list[float]:
        return [ours / theirs for ours, theirs in zip(self.ours, self.theirs)]


def gap_in_turns(interface: str, work: str, repeats: int,
                 turns: Mapping[str, Callable[[], float]]) -> Gap:
    """Each of `turns` does the work once, and returns its rate. It has ours, and a peer's."""
    rates: dict[str, list[float]] = {name: [] for name in turns}
    for repeat in range(repeats):
        for name in in_turn(list(turns), repeat):
            rates[name].append(turns[name]())
    best = max((name for name in rates if name != OURS),
               key=lambda name: statistics.median(rates[name]))
    gap = Gap(interface, work, rates[OURS], best, rates[best])
    report.progress(f"{interface}, {work}: {statistics.median(gap.ratios()):.2f} of {best}")
    return gap


def print_ranked(gaps: Iterable[Gap]) -> None:
    """The worst comes first."""
    report.print_table(
        ["interface", "work", "to the peer", "peer", "ours, a second", "the peer's"],
        ([gap.interface, gap.work, report.spread(gap.ratios(), ".2f"), gap.peer,
          *(f"{statistics.median(rates):,.0f}" for rates in (gap.ours, gap.theirs))]
         for gap in sorted(gaps, key=lambda gap: statistics.median(gap.ratios()))))
