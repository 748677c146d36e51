"""Interleaved repeats and their statistics. Does no I/O.

A machine's speed drifts. So the things that are compared take turns within each round.
"""

import math
import statistics
from typing import Any, Callable, Iterable, Mapping, Sequence, TypeVar

T = TypeVar("T")


def in_turn(subjects: Sequence[T], repeat: int) -> list[T]:
    """The order of round number `repeat`: each round begins with the next subject."""
    first = repeat % len(subjects)
    return [*subjects[first:], *subjects[:first]]


def medians(repeats: int, one_round: Callable[[], Sequence[float]]) -> list[float]:
    """Runs so many rounds. Returns the median of each of the figures that a round returns."""
    return [statistics.median(column) for column in zip(*(one_round() for _ in range(repeats)))]


def median(samples: Iterable[Mapping[str, Any]], figure: str) -> float:
    return float(statistics.median(sample[figure] for sample in samples))


def percentile(values: Sequence[float], share: float) -> float:
    return sorted(values)[min(len(values) - 1, int(len(values) * share))]


def median_interval(values: Sequence[float]) -> tuple[float, float]:
    """The interval that holds the true median with a confidence of 95%, whatever the distribution
    is (the sign test). Fewer than six values are too few for that, and give their range."""
    count, ordered, interval = len(values), sorted(values), (min(values), max(values))
    ways_below = 0  # in which at most `rank` values lie below the true median
    for rank in range(count):
        ways_below += math.comb(count, rank)
        if ways_below / 2**count > 0.025:
            break
        interval = ordered[rank], ordered[-1 - rank]
    return interval
