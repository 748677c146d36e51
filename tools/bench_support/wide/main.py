"""Measures each interface beside its best peer, and ranks the gaps: the worst comes first.

It has few rows for each interface, with small and large inputs. tools/bench goes deeper into the
types and sizes at a set's primary, and into stores that are larger than memory.

  tools/bench_wide                        all parts
  tools/bench_wide --parts set,moves

Needs redis-benchmark and Valkey, which tools/test --peers installs. The parts native and python
need the build targets syntropy_bench_embedded and wheel.
"""

from typing import Callable, Iterator

from bench_support.shared import report
from bench_support.shared.generator import Generator
from bench_support.shared.program import (BenchError, Flags, Options, data_folder, execute,
                                          subset_of)
from bench_support.throughput import contenders
from bench_support.throughput.contenders import IN_MEMORY, VALKEY
from bench_support.throughput.teams import FORMS
from bench_support.throughput.turns import NOMINAL_KEYS, Bench
from bench_support.wide import embedded, requests, tool
from bench_support.wide.gaps import Gap, print_ranked

PARTS: dict[str, Callable[[Bench], Iterator[Gap]]] = {
    "node": requests.node, "set": requests.replica_set, "machines": requests.machines,
    "tls": requests.tls, "native": embedded.native, "python": embedded.python,
    "moves": tool.moves, "feed": tool.feed}


def run(options: Options) -> None:
    found = contenders.find(options, options.peers)
    if len(found) == 1:
        raise BenchError("there is no peer to compare with")
    report.print_machine(with_redis=False, versions=contenders.versions(found))
    with data_folder(options) as folder:
        bench = Bench(options, folder, FORMS["set"], found, Generator(options.binaries))
        gaps = [gap for part in options.parts for gap in PARTS[part](bench)]
    print()
    print_ranked(gaps)


def main() -> None:
    flags = Flags(__doc__)
    flags.add_subset("--parts", tuple(PARTS), "to measure")
    flags.add_argument("--peers", type=subset_of(IN_MEMORY), default=[VALKEY],
                       help=f"some of {','.join(IN_MEMORY)}; a row names the best ({VALKEY})")
    flags.add("--repeats", 3, "rounds, in which each server has one turn")
    flags.add("--seconds", 0.5, "of a turn")
    flags.add("--requests", 0, "of a turn at a server, instead of --seconds")
    flags.add("--keys", NOMINAL_KEYS, "all data sets are scaled with it, as in tools/bench")
    flags.add_folders("syntropyd, syntropy and the benchmarks' programs")
    flags.add_argument("--redis-server", help="another Redis for --peers redis")
    flags.add_server_option()
    flags.set_defaults(previous=None, peer_option=[])
    execute(run, flags.parse_args())
