"""Measures a replica set of Syntropy beside Valkey with two replicas, in interleaved turns.
A store that is larger than memory stands beside Kvrocks; those rows need root.

Prints Markdown tables, each row as soon as it is measured. See docs/internals/benchmarks.md.
A whole run takes up to half an hour. Words choose rows:

  tools/bench --filter 'sweep writes'
  tools/bench --filter hset-100,queue-4000,rename --previous ../before/build/bin

The peers are found in $SYNTROPY_PEERS, or in build-peers, where tools/test --peers installs them.
tools/bench reconcile (--help) measures how two nodes find the rows in which they differ.
"""

import sys
import textwrap

from bench_support import reconcile_nodes
from bench_support.shared import report
from bench_support.shared.generator import Generator
from bench_support.shared.program import (BenchError, Flags, Options, data_folder, execute,
                                          subset_of)
from bench_support.throughput import contenders, large_values, overview, rates, workloads
from bench_support.throughput.contenders import KVROCKS, PEERS, VALKEY
from bench_support.throughput.teams import FORMS
from bench_support.throughput.turns import NOMINAL_KEYS, Bench


def measure(bench: Bench) -> dict[str, object]:
    """Prints the tables. Returns all samples, by the row and the server."""
    rows = workloads.matching(bench.options.filter)
    commands = large_values.matching(bench.options.filter)
    if not rows and not commands:
        raise BenchError("no row has all words of --filter; --help lists the words")
    print(f"- form: {bench.form.text}")
    measured = rates.measure(bench, rows)
    if commands:
        measured |= large_values.measure(bench.without([KVROCKS]), commands)
    return {"rows": {row: {server: one.as_json() for server, one in measurements.items()}
                     for row, measurements in measured.items()}}


def run(options: Options) -> None:
    generator = Generator(options.binaries)
    usual_peers = PEERS if options.overview else (VALKEY, KVROCKS)
    found = contenders.find(options, options.peers or usual_peers)
    machine = report.print_machine(with_redis=False, versions=contenders.versions(found))
    with data_folder(options) as folder:
        bench = Bench(options, folder, FORMS[options.form], found, generator)
        result = overview.measure(bench) if options.overview else measure(bench)
    report.write_json(options.json, {"machine": machine, **result})


def words_of_filter() -> str:
    kinds = {one.data.kind for one in (workloads.WORKLOADS | workloads.SWEEPS).values()}
    lists = {
        "rows": [*workloads.WORKLOADS, *large_values.COMMANDS],
        "sweeps, whose rows have a size, as in hset-100; any size may be named": workloads.SWEEPS,
        "groups of rows": ["reads", "writes", "sweep", "large", *sorted(kinds),
                           *map(str, workloads.SIZES)]}
    return "\n\n".join(textwrap.fill(f"{title}: {', '.join(names)}", 100, break_on_hyphens=False)
                       for title, names in lists.items())


def main() -> None:
    if sys.argv[1:2] == ["reconcile"]:
        return reconcile_nodes.main(sys.argv[2:])
    flags = Flags(__doc__)
    flags.epilog = words_of_filter()
    flags.add_argument("--filter", default="",
                       help="words that a row must have, like 'lists writes'; 'get,set' is either")
    flags.add_argument("--form", choices=list(FORMS), default="set",
                       help=". ".join(f"{name}: {form.text}" for name, form in FORMS.items()))
    flags.add_argument("--overview", action="store_true",
                       help="instead the README's table: a failover, rates and the disk (as root)")
    flags.add_argument("--peers", type=subset_of((*PEERS, "none")),
                       help=f"to compare with: some of {','.join(PEERS)}, or none")
    flags.add_argument("--previous", metavar="DIR",
                       help="folder of an earlier build's syntropyd, to measure in the same run")
    flags.add("--repeats", 5, "rounds, in which each server has one turn; a fifth in large rows")
    flags.add("--seconds", 1.0, "of a turn; some rows take a multiple")
    flags.add("--requests", 0, "of a turn, instead of --seconds")
    flags.add("--pipeline", 16, "requests that a client sends at once")
    flags.add("--keys", NOMINAL_KEYS, "of get and set; all other data sets are scaled with it")
    flags.add("--elements", 1_000_000, "of the value in the large rows")
    flags.add("--memory-limit", 768, "of each node in the disk rows; 0 is none", metavar="MIB")
    flags.add_json()
    flags.add_folders("syntropyd and syntropy_bench_load")
    flags.add_argument("--redis-server", help="another Redis for --peers redis")
    flags.add_server_option()
    flags.add_argument("--peer-option", type=str.split, action="append", default=[],
                       metavar="'PEER --NAME VALUE'",
                       help="a further option for that peer; may be repeated")
    options = flags.parse_args()
    if min(options.repeats, options.seconds, options.pipeline, options.keys, options.elements) <= 0:
        flags.error("--repeats, --seconds, --pipeline, --keys and --elements must be above 0")
    if any(len(words) < 2 or words[0] not in PEERS for words in options.peer_option):
        flags.error(f"--peer-option begins with one of {', '.join(PEERS)}")
    execute(run, options)
