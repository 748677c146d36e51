"""Measures Syntropy beside Redis, Valkey and Kvrocks, in interleaved turns of one run.

Prints Markdown tables, each row as soon as it is measured; docs/performance.md explains them.
Without a mode it measures data in memory, with 50 clients at pipelines of 1 and 16. That takes
hours, so choose with --filter, --peers, --seconds and --repeats:

  tools/bench --filter 'hset-100,pfadd p16' --peers redis --seconds 1 --repeats 3

The peers are found in $SYNTROPY_PEERS, or in build-peers, where tools/test --peers installs them.
tools/bench reconcile (--help) measures how two nodes find the rows in which they differ.
"""

import sys
import textwrap
from typing import Any, Callable, NamedTuple

from bench_support import reconcile_nodes
from bench_support.shared import report
from bench_support.shared.generator import Generator
from bench_support.shared.program import Flags, Options, data_folder, execute
from bench_support.throughput import (archive, contenders, in_memory, large_values,
                                      larger_than_memory, memory, overview, recovery, replica,
                                      sizes, workloads)
from bench_support.throughput.contenders import IN_MEMORY, KVROCKS, PEERS, REDIS, VALKEY
from bench_support.throughput.turns import NOMINAL_KEYS, Bench


class Mode(NamedTuple):
    measure: Callable[[Bench], dict[str, Any]]  # prints, and returns what goes into the JSON file
    peers: tuple[str, ...]  # that it can be compared with
    help: str = ""


DEFAULT_MODE = Mode(in_memory.measure, tuple(PEERS))
MODES = {
    "--overview": Mode(overview.measure, tuple(PEERS),
                       "the README's table: a failover, four rates and the disk (as root)"),
    "--larger-than-memory": Mode(larger_than_memory.measure, (KVROCKS,),
                                 "load, overwrite and get four million values of 1 KiB (as root)"),
    "--sizes": Mode(sizes.measure, (VALKEY, KVROCKS), "an element's bytes on disk and in memory"),
    "--replica": Mode(replica.measure, (VALKEY, KVROCKS), "write with a replica; fill a new one"),
    "--large-values": Mode(large_values.measure, (REDIS,),
                           "single commands on a large value, and how long other clients wait"),
    "--archive": Mode(archive.measure, (), "writes and large values beside a backup's archiver"),
    "--recovery": Mode(recovery.measure, tuple(PEERS),
                       "the time until a server serves after kill -9 under full load"),
    "--memory": Mode(memory.measure, IN_MEMORY,
                     "resident memory of a million keys, restart with five million"),
}


def run(options: Options) -> None:
    generator = Generator(options.binaries)
    found = contenders.find(options, options.mode.peers)
    machine = report.print_machine(with_redis=False, versions=contenders.versions(found))
    with data_folder(options) as folder:
        result = options.mode.measure(Bench(options, folder, found, generator))
    report.write_json(options.json, {"machine": machine, "repeats": options.repeats, **result})


def add_choices(flags: Flags) -> None:
    """The flags that say what is measured."""
    modes = flags.add_argument_group("modes").add_mutually_exclusive_group()
    for flag, mode in MODES.items():
        modes.add_argument(flag, dest="mode", action="store_const", const=mode, help=mode.help)
    modes.add_argument("--quick", action="store_true",
                       help="only GET, SET and SET always with 100 B, at pipelines 1, 16 and 64")
    modes.add_argument("--all", action="store_true",
                       help="also strings of 16 B to 10 KiB, pipelines of 64, every fsync policy")
    flags.set_defaults(mode=DEFAULT_MODE)
    flags.add_argument("--filter", default="",
                       help="words that a row must have, like 'set 100B p16 always' or 'reads p1'; "
                            "'hset,zadd' is either")
    flags.add_subset("--peers", (*PEERS, "none"), "the servers to compare with")
    flags.add_argument("--previous", metavar="DIR",
                       help="folder of an earlier build's syntropyd, to measure in the same run")
    flags.add_argument("--paired", action="store_true",
                       help="with --previous: measure only the two builds, and compare them round "
                            "by round, with confidence intervals")
    flags.add_argument("--raw", action="store_const", const=True,
                       help="measure RocksDB alone for SET and GET, even with --filter")
    flags.add_argument("--no-raw", dest="raw", action="store_const", const=False,
                       help="leave RocksDB alone out")
    flags.epilog = "\n\n".join(
        textwrap.fill(f"{title}: {', '.join(names)}", 100, break_on_hyphens=False)
        for title, names in (("workloads", list(workloads.WORKLOADS)),
                             ("cases of --large-values", list(large_values.CASES))))


def main() -> None:
    if sys.argv[1:2] == ["reconcile"]:
        return reconcile_nodes.main(sys.argv[2:])
    flags = Flags(__doc__)
    add_choices(flags)
    flags.add("--repeats", 5, "rounds, in which each server has one turn")
    flags.add("--seconds", 10.0, "of a turn")
    flags.add("--requests", 0, "of a turn at pipeline 1, instead of --seconds; more with pipelines")
    flags.add("--keys", NOMINAL_KEYS, "of GET and SET; all other data sets are scaled with it")
    flags.add("--elements", 1_000_000, "of a value, with --large-values or --archive")
    flags.add("--memory-limit", 768, "with --larger-than-memory; 0 is none", metavar="MIB")
    flags.add("--raw-seconds", 2.0, "length of a raw measurement")
    flags.add_json()
    flags.add_folders("syntropyd, syntropy_bench_load and syntropy_raw_rocksdb")
    flags.add_argument("--redis-server", help="another Redis to compare with")
    flags.add_server_option()
    flags.add_argument("--peer-option", type=str.split, action="append", default=[],
                       metavar="'PEER --NAME VALUE'",
                       help="a further option for that peer; may be repeated")
    options = flags.parse_args()
    if options.paired and not options.previous:
        flags.error("--paired needs --previous")
    if min(options.repeats, options.seconds, options.keys) <= 0 or options.elements < 20:
        flags.error("--repeats, --seconds and --keys must be above 0, and --elements at least 20")
    if any(len(words) < 2 or words[0] not in PEERS for words in options.peer_option):
        flags.error(f"--peer-option begins with one of {', '.join(PEERS)}")
    execute(run, options)
