"""Measures what millions of keys cost the members of a replica set, beside Valkey's replicas.

Fills a standalone node, a set and a Valkey with two replicas, and prints by how much each key has
grown their processes. Then the set and Valkey take turns: a replica is killed, and starts again
with an empty folder. The figure is the time from that start until it has all keys, and follows.

  tools/bench_members                    5 million keys
  tools/bench_members --keys 500000

Valkey is found in $SYNTROPY_PEERS, or in build-peers, where tools/test --peers installs it.
"""

import contextlib
import os
import shutil
import time

from bench_support.shared import report
from bench_support.shared.cluster import HOST
from bench_support.shared.generator import Generator, once_each
from bench_support.shared.program import BenchError, Flags, Options, data_folder, execute
from bench_support.shared.repeats import in_turn
from bench_support.shared.servers import REST_TIMEOUT_S
from bench_support.throughput import contenders
from bench_support.throughput.contenders import OURS, VALKEY
from bench_support.throughput.teams import FORMS, Team
from harness.server import wait_until


def fill(team: Team, options: Options) -> report.Row:
    """Returns the bytes of memory that a key takes at the primary and at the largest replica."""
    before = [node.resident_bytes() for node in team.nodes]
    Generator(options.binaries).run(
        team.primary, once_each("MSET [ k:{k} {v}", options.keys, value_bytes=options.value_bytes))
    team.settle()
    each = [(node.resident_bytes() - empty) // options.keys
            for node, empty in zip(team.nodes, before)]
    return [each[0], max(each[1:], default="")]


def copy_s(team: Team, keys: int) -> float:
    """Empties a replica, and returns how long it needs to copy all keys."""
    replica = team.nodes[-1]
    replica.kill()
    shutil.rmtree(replica.directory)
    os.mkdir(replica.directory)
    begin = time.monotonic()
    replica.start()
    if team.name != OURS:  # a member finds its set by its seeds
        replica.ask("REPLICAOF", HOST, team.primary.port)

    def has_copied() -> bool:
        with contextlib.suppress(BenchError, OSError):  # it refuses while it loads
            return (replica.info("replication").get("master_link_status") == "up"
                    and replica.ask("DBSIZE") == keys)
        return False

    wait_until(has_copied, REST_TIMEOUT_S, f"the replica of {team.name} has all keys")
    return time.monotonic() - begin


def measure_copies(teams: list[Team], options: Options) -> None:
    seconds: dict[str, list[float]] = {team.name: [] for team in teams}
    for repeat in range(options.repeats):
        report.progress(f"copies: round {repeat + 1} of {options.repeats}")
        for team in in_turn(teams, repeat):
            seconds[team.name].append(copy_s(team, options.keys))
            team.settle()
    print()
    report.print_table(["an empty replica of", "copies in, s", "ours to that"],
                       ([name, report.spread(each, ".1f"), report.ratio(seconds[OURS], each)]
                        for name, each in seconds.items()))


def run(options: Options) -> None:
    found = contenders.find(options, [VALKEY])
    report.print_machine(with_redis=False, versions=contenders.versions(found))
    with data_folder(options) as folder, contextlib.ExitStack() as stack:
        report.print_table(["bytes of memory for a key", "primary", "replica"])
        with contextlib.ExitStack() as alone:
            node = Team(alone, found[0], FORMS["synced-node"], folder)
            report.print_row([f"{OURS}, standalone", *fill(node, options)])
        teams = [Team(stack, one, FORMS["set"], folder) for one in found]
        for team in teams:
            report.print_row([team.name, *fill(team, options)])
        measure_copies(teams, options)


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--keys", 5_000_000, "strings")
    flags.add("--value-bytes", 100, "size of a value")
    flags.add("--repeats", 3, "copies by each server")
    flags.add_folders("syntropyd and syntropy_bench_load")
    flags.add_server_option()
    flags.set_defaults(previous=None, peer_option=[])
    execute(run, flags.parse_args())
