"""How tools/bench measures a workload: teams take turns, and all their work is counted.

1. Each team has settled: it is idle, and has written back what it held in memory.
2. In each round, each team has one turn. It runs only during its turns, and is paused between them.
   So its clients never rest, and work that it puts off in one turn slows the next.
3. After the last round of writes, each team settles again. That work counts too.
"""

import dataclasses
import math
from concurrent.futures import ThreadPoolExecutor
from typing import Callable, Iterable, NamedTuple, Sequence

from bench_support.shared import report
from bench_support.shared.generator import Generator, Load, Refused
from bench_support.shared.load import Sample
from bench_support.shared.program import Options
from bench_support.shared.repeats import in_turn, median
from bench_support.throughput.contenders import BUILDS, Contender
from bench_support.throughput.teams import Form, Team

NOMINAL_KEYS = 1_000_000  # the --keys for which the workloads state their sizes


class Bench(NamedTuple):
    """What each part of a run is given."""
    options: Options
    folder: str  # for the servers' data
    form: Form
    contenders: list[Contender]
    generator: Generator

    def scaled(self, count: int) -> int:
        """A workload's number of keys, as --keys changes it."""
        return max(1, count * int(self.options.keys) // NOMINAL_KEYS)

    def turn_of(self, load: Load, seed: int, length: float = 1) -> Load:
        """The load, limited to `length` times a usual turn."""
        if self.options.requests:
            return load._replace(requests=math.ceil(self.options.requests * length), seed=seed)
        return load._replace(seconds=self.options.seconds * length, seed=seed)

    def without(self, names: Sequence[str]) -> "Bench":
        return self._replace(contenders=[one for one in self.contenders if one.name not in names])


class Spent(NamedTuple):
    """What a team's processes have used, as the kernel counts it."""
    primary_cpu_s: float = 0
    cpu_s: float = 0  # of all nodes
    primary_written_bytes: float = 0

    @classmethod
    def by(cls, team: Team) -> "Spent":
        each = [node.spent() for node in team.nodes]
        return cls(each[0][0], sum(cpu_s for cpu_s, _ in each), each[0][1])

    def since(self, before: "Spent") -> "Spent":
        return Spent(*(now - then for now, then in zip(self, before)))


@dataclasses.dataclass
class Measurement:
    """One team under one workload."""
    samples: list[Sample] = dataclasses.field(default_factory=list)  # one for each turn
    spent: Spent = Spent()  # in all turns, and while it settled after them

    def each(self, figure: str) -> list[float]:
        return [sample[figure] for sample in self.samples]

    def median(self, figure: str) -> float:
        return median(self.samples, figure)

    def per_request(self, total: float) -> float:
        return total / sum(self.each("requests"))

    def as_json(self) -> dict[str, object]:
        return {"samples": self.samples, **self.spent._asdict()}


Measurements = dict[str, Measurement]  # by the team's name
Turn = Callable[[Team, int], Sample]  # takes the number of the round; the sample has "requests"


def on_all(teams: Iterable[Team], work: Callable[[Team], object]) -> None:
    """Does work that is not timed on all teams at once."""
    pool = ThreadPoolExecutor()
    try:
        list(pool.map(work, teams))
    finally:
        pool.shutdown(wait=False)  # after an error, the other threads end with their servers


def take_turn(team: Team, turn: Turn, repeat: int) -> Sample:
    """Lets a paused team run for one turn. Adds to the sample: "resident_bytes" of the primary, and
    microseconds a request, as "cpu_us" of all nodes and as "threads_us" of the primary by name."""
    def cpu_seconds() -> float:
        return sum(node.process_cpu_seconds() for node in team.nodes)

    before_s, threads_before = cpu_seconds(), team.primary.thread_cpu_seconds()
    team.resume()
    try:
        sample = turn(team, repeat)
    finally:
        team.pause()
    us_per_request = 1e6 / sample["requests"]
    # Threads may share a name. When one of them ends, the time of that name falls.
    threads_us = {name: max(0.0, seconds - threads_before.get(name, 0.0)) * us_per_request
                  for name, seconds in team.primary.thread_cpu_seconds().items()}
    return {**sample, "cpu_us": (cpu_seconds() - before_s) * us_per_request,
            "threads_us": threads_us, "resident_bytes": team.primary.resident_bytes()}


def take_turns(title: str, teams: Sequence[Team], repeats: int, turn: Turn,
               writes: bool = True) -> Measurements:
    """Measures settled teams, as this file's head says. A peer that refuses is left out."""
    measured = {team.name: Measurement() for team in teams}
    for team in teams:
        team.pause()
    before = {team.name: Spent.by(team) for team in teams}
    for repeat in range(repeats):
        report.progress(f"{title}: round {repeat + 1} of {repeats}")
        for team in in_turn(teams, repeat):
            try:
                if team.name in measured:
                    measured[team.name].samples.append(take_turn(team, turn, repeat))
            except Refused as refusal:
                if team.name in BUILDS:
                    raise
                report.progress(str(refusal))
                del measured[team.name]

    def finish(team: Team) -> None:
        team.resume()
        if writes:
            team.settle()
        if team.name in measured:
            measured[team.name].spent = Spent.by(team).since(before[team.name])

    on_all(teams, finish)
    return measured
