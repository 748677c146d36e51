"""How tools/bench measures a workload: servers take turns, and all their work is counted.

1. Each server is idle, and has written back what it held in memory. Its counters are read.
2. In each round, each server has one turn, and then finishes its background work. The others are
   paused, so that no timer of theirs starts work in that time.
3. After its last turn, a server that has written is made to write back. Its counters are read.
"""

import contextlib
import dataclasses
from concurrent.futures import ThreadPoolExecutor
from typing import Callable, Iterable, Iterator, NamedTuple, Sequence

from bench_support.shared import report
from bench_support.shared.generator import Generator, Load, Refused
from bench_support.shared.load import Sample
from bench_support.shared.program import Options
from bench_support.shared.repeats import in_turn, median
from bench_support.shared.servers import Server
from bench_support.throughput.contenders import BUILDS, Contender, write_back

NOMINAL_KEYS = 1_000_000  # the --keys for which the workloads state their sizes
PIPELINE_FACTOR = {1: 1, 16: 8, 64: 16}  # of --requests


class Bench(NamedTuple):
    """What each mode is given."""
    options: Options
    folder: str  # for the servers' data
    contenders: list[Contender]
    generator: Generator

    def scaled(self, count: int) -> int:
        """A workload's number of keys, as --keys changes it."""
        return max(1, count * int(self.options.keys) // NOMINAL_KEYS)

    def turn_of(self, load: Load, repeat: int) -> Load:
        """The load with a turn's limit. In one round, all servers get the same requests."""
        if self.options.requests:
            return load._replace(requests=self.options.requests * PIPELINE_FACTOR[load.pipeline],
                                 seed=repeat + 1)
        return load._replace(seconds=self.options.seconds, seed=repeat + 1)


@dataclasses.dataclass
class Measurement:
    """One server under one workload."""
    samples: list[Sample] = dataclasses.field(default_factory=list)  # one for each turn
    cpu_s: float = 0  # of all turns, with the background work and the last write-back
    written_bytes: int = 0  # in the same time

    def each(self, figure: str) -> list[float]:
        return [sample[figure] for sample in self.samples]

    def median(self, figure: str) -> float:
        return median(self.samples, figure)

    def per_request(self, total: float) -> float:
        return total / sum(self.each("requests"))

    @contextlib.contextmanager
    def counting(self, servers: Sequence[Server]) -> Iterator[None]:
        """Adds what the servers spend until the context ends."""
        before = [server.spent() for server in servers]
        yield
        for server, (cpu_s, written_bytes) in zip(servers, before):
            cpu_s_now, written_bytes_now = server.spent()
            self.cpu_s += cpu_s_now - cpu_s
            self.written_bytes += written_bytes_now - written_bytes


Measurements = dict[str, Measurement]  # by the server's name
Turn = Callable[[Server, int], Sample]  # takes the number of the round


def on_all(servers: Iterable[Server], work: Callable[[Server], object]) -> None:
    """Does work that is not measured on all servers at once."""
    pool = ThreadPoolExecutor()
    try:
        list(pool.map(work, servers))
    finally:
        pool.shutdown(wait=False)  # after an error, the other threads end with their servers


def take_turn(server: Server, turn: Turn, repeat: int, replicas: Sequence[Server] = ()) -> Sample:
    """Adds "cpu" to the turn's sample: microseconds a request until the server is idle, by the
    name of the thread."""
    before = server.thread_cpu_seconds()
    sample = turn(server, repeat)
    for node in (server, *replicas):
        node.rest()
        node.sync_files()
    sample["cpu"] = {name: (seconds - before.get(name, 0.0)) * 1e6 / sample["requests"]
                     for name, seconds in server.thread_cpu_seconds().items()}
    return sample


def take_turns(title: str, teams: Sequence[Sequence[Server]], repeats: int, turn: Turn,
               writes: bool = True) -> Measurements:
    """Measures as this file's head says. A team is a server, followed by its replicas. Teams with
    replicas are not paused, since their nodes would take each other for dead. A peer that refuses
    the workload is left out."""
    measured = {team[0].name: Measurement() for team in teams}
    lone = [team[0] for team in teams if len(team) == 1]
    with contextlib.ExitStack() as stack:
        for team in teams:
            stack.enter_context(measured[team[0].name].counting(team))
        for server in lone:
            server.pause()
            stack.callback(server.resume)
        for repeat in range(repeats):
            report.progress(f"{title}: round {repeat + 1} of {repeats}")
            for server, *replicas in in_turn(teams, repeat):
                if server.name not in measured:
                    continue
                server.resume()
                server.rest()  # a timer may have run out during the pause
                try:
                    measured[server.name].samples.append(take_turn(server, turn, repeat, replicas))
                except Refused as refusal:
                    if server.name in BUILDS:
                        raise
                    report.progress(str(refusal))
                    del measured[server.name]
                if writes and repeat == repeats - 1:
                    for node in (server, *replicas):
                        write_back(node)
                if not replicas:
                    server.pause()
    return measured
