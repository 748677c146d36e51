#!/usr/bin/env python3
"""Transfers, locks, registers, lists, queues, stream groups and BullMQ on nodes that are cut
off, stopped, killed and replaced. Needs root.

As a test it runs a few rounds. With --table it runs many, also on Redis, and prints a table:

    tests/e2e/anomalies_test.py --table [--rounds N] [--modes set,pairs,redis] [--only WORD]
"""

import argparse
import collections
import itertools
import math
import sys
import unittest

from anomalies import faults, rounds, workloads
from anomalies.bullmq import install_bullmq
from anomalies.linearizable import Operation, is_linearizable
from harness import netns
from harness.case import E2ETest, main
from harness.quick import heavy
from harness.server import find_redis_server, server_under_test

WHY_NOT = netns.missing()
FAULTS = {"set": faults.OF_SETS, "witness": faults.OF_SETS, "cluster": faults.ALL,
          "pairs": faults.OF_PAIRS, "redis": faults.ALL}


class Checker(unittest.TestCase):
    WRITES = (Operation("a", 0, 1), Operation("b", 2, 6))

    def test_reads_beside_a_write_may_see_either_value_in_their_order(self):
        self.assertTrue(is_linearizable(self.WRITES, [Operation("a", 3, 4), Operation("b", 4, 5)]))
        self.assertFalse(is_linearizable(self.WRITES, [Operation("b", 3, 4), Operation("a", 5, 5)]))

    def test_a_read_sees_no_overwritten_unwritten_or_future_value(self):
        for read in (("a", 7, 8), (None, 1.5, 2), ("c", 3, 4), ("b", 1, 1.5)):
            self.assertFalse(is_linearizable(self.WRITES, [Operation(*read)]), read)

    def test_a_write_without_a_reply_happens_once_or_never(self):
        writes = [*self.WRITES, Operation("c", 0, math.inf)]
        self.assertTrue(is_linearizable(writes, [Operation("b", 7, 8)]))
        self.assertTrue(is_linearizable(writes, [Operation("b", 7, 8), Operation("c", 9, 10)]))
        self.assertFalse(is_linearizable(writes, [Operation("c", 7, 8), Operation("b", 9, 10)]))


@unittest.skipIf(WHY_NOT, WHY_NOT)
class Rounds(E2ETest):
    def check(self, mode, *chosen):
        for fault, found in rounds.run(server_under_test(), mode, chosen):
            self.assertGreater(found[rounds.ACKNOWLEDGED], 0, fault.__name__)
            self.assertEqual([kind for kind in workloads.ALL if found[kind]], [], fault.__name__)

    @heavy
    def test_shards_of_three_show_no_anomaly(self):
        self.check("cluster", faults.cut_primary, faults.move_slot, faults.power_of_shard)

    def test_a_replica_set_shows_no_anomaly(self):
        self.check("set", faults.cut_primary)

    @heavy
    def test_six_nodes_on_three_hosts_show_no_anomaly(self):
        self.check("pairs", faults.cut_each_host, faults.power_of_each_host)


def table(options):
    """The exit code: 1 if Syntropy has shown an anomaly."""
    packages = install_bullmq()
    sums = {name: collections.Counter() for name in options.modes.split(",")}
    for name, total in sums.items():
        binary = find_redis_server() if name == "redis" else server_under_test()
        chosen = [fault for fault in FAULTS[name] if options.only in fault.__name__]
        in_turn = itertools.islice(itertools.cycle(chosen), options.rounds)
        for fault, found in rounds.run(binary, name, in_turn, packages):
            print(f"{name}, {fault.__name__}: {dict(+found)}", file=sys.stderr, flush=True)
            total.update(found)
    rows = [(f"in {options.rounds} rounds", *sums), ("---",) * (len(sums) + 1)]
    rows += [(kind, *(f"{total[kind]:,}" for total in sums.values()))
             for kind in (rounds.ACKNOWLEDGED, *workloads.ALL)]
    print("\n".join(f"| {' | '.join(row)} |" for row in rows))
    return int(any(total[kind] for name, total in sums.items() if name != "redis"
                   for kind in workloads.ALL))


def arguments():
    parser = argparse.ArgumentParser()
    parser.add_argument("--table", action="store_true")
    parser.add_argument("--rounds", type=int, default=50)
    parser.add_argument("--modes", default=",".join(rounds.MODES))
    parser.add_argument("--only", default="", help="what the names of the faults contain")
    return parser.parse_args()


if __name__ == "__main__":
    if "--table" in sys.argv:
        if WHY_NOT:
            sys.exit(f"anomalies_test: {WHY_NOT}")
        sys.exit(table(arguments()))
    main()
