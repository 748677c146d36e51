#!/usr/bin/env python3
"""Disks, links, names and hosts fail under a replica set, a set with a witness, a cluster of nine
nodes and one of six, while clients write. No acknowledged write is lost, writes go on, and probes
tell the truth. Needs root.

As a test it plays a few rows of faults/rows.py. With --table it plays all, also on etcd:

    tests/e2e/faults_test.py --table [--modes set,witness,cluster,pairs,etcd] [--only WORD]
                             [--logs FOLDER]
"""

import argparse
import os
import pathlib
import re
import sys
import tempfile
import time
import unittest

from faults import disks, rows
from faults.etcd import EtcdGroup
from faults.groups import PairsGroup, SeededGroup
from faults.scene import play
from harness import netns
from harness.case import E2ETest, main, wait_until
from harness.cli import CLI
from harness.resp import Connection
from harness.server import LOG_TAIL_BYTES, server_under_test

WHY_NOT = (netns.missing() or disks.why_syncs_cannot_be_delayed()
           or (not os.access(CLI, os.X_OK) and "no command line tool: set SYNTROPY_E2E_TOOLS"))
ETCD = os.environ.get("SYNTROPY_E2E_ETCD")
HEADINGS = {"set": "set", "witness": "set with a witness", "cluster": "shard of three",
            "pairs": "shard of two", "etcd": "etcd"}


def new_group(mode):
    if mode == "pairs":
        return PairsGroup(server_under_test())
    return EtcdGroup(ETCD) if mode == "etcd" else SeededGroup(server_under_test(), mode)


@unittest.skipIf(WHY_NOT, WHY_NOT)
class Faults(unittest.TestCase):
    def check(self, name, mode):
        (row,) = (row for row in rows.ROWS if row.name == name)
        with tempfile.TemporaryDirectory() as logs:
            outcome = play(row, new_group(mode), logs)
            for log in sorted(pathlib.Path(logs).iterdir()) if outcome.failures else ():
                tail = log.read_text(errors="replace")[-LOG_TAIL_BYTES:]
                print(f"--- {log.name}\n{tail}---", file=sys.stderr)
        self.assertEqual(outcome.failures, [])

    def test_a_primary_whose_fsync_hangs_is_replaced(self):
        self.check("the primary's fsync hangs", "set")

    def test_primary_and_witness_go_on_while_the_fsync_of_the_replica_hangs(self):
        self.check("a replica's fsync hangs", "witness")

    def test_six_nodes_on_three_hosts_go_on_without_one_host(self):
        self.check("the primary's host loses power", "pairs")

    def test_a_member_whose_last_write_is_damaged_elects_nobody(self):
        self.check("a flipped bit in the last write of a log", "set")


@unittest.skipIf(WHY_NOT, WHY_NOT)
class HungPrimary(E2ETest):
    def test_a_write_that_waits_for_its_disk_gets_a_reply(self):
        # The sync is overdue long before the primary is replaced.
        members = self.new_set("--cluster-node-timeout", 4000, "--cluster-write-acks", 1)
        primary = members.start().primary()
        self.addCleanup(disks.delay_syncs(primary.server, 120))
        with Connection(primary.port, timeout_s=30) as client:
            reply = client.call("SET", "key", "before")
            while reply[0] != "-":
                reply = client.call("SET", "key", "before")
            self.assertIn(b"disk has not finished a sync", reply[1])
            wait_until(lambda: client.call("SET", "key", "after")[0] == "+", 30, "writes go on")


def cell(outcome):
    parts = [] if outcome.pause_s is None else [f"{outcome.pause_s:.2f}"]
    parts += outcome.notes
    parts += [f"**{failure.splitlines()[0][:80]}**" for failure in outcome.failures[:1]]
    return "; ".join(parts)


def table(options):
    """The exit code: 1 if a check of Syntropy has failed. What etcd does is only shown."""
    lines = [("seconds without a write", *(HEADINGS[mode] for mode in options.modes)),
             ("---",) * (1 + len(options.modes))]
    failed = 0
    for row in options.rows:
        cells = dict.fromkeys(options.modes, "n/a")
        for mode in (mode for mode in options.modes if mode in row.modes):
            began = time.monotonic()
            folder = re.sub(r"\W+", "_", f"{row.name} {mode}")
            logs = options.logs and os.path.join(options.logs, folder)
            outcome = play(row, new_group(mode), logs)
            cells[mode] = cell(outcome)
            failed += mode != "etcd" and bool(outcome.failures)
            print(f"{mode}, {row.name}: {cells[mode]} (it took {time.monotonic() - began:.0f} s)",
                  *outcome.failures, sep="\n  failed: ", file=sys.stderr, flush=True)
        lines.append((row.name, *cells.values()))
    print("\n".join(f"| {' | '.join(line)} |" for line in lines))
    print(f"\nRuns of Syntropy with a failed check: {failed}. --logs FOLDER keeps the nodes' logs."
          if failed else "\nAll checks of Syntropy hold.")
    return int(failed > 0)


def arguments():
    parser = argparse.ArgumentParser()
    parser.add_argument("--table", action="store_true")
    parser.add_argument("--modes", type=lambda text: text.split(","),
                        default=rows.MODES if ETCD else rows.SYNTROPY, help=",".join(rows.MODES))
    parser.add_argument("--only", action="append", help="a part of a row's name; may be repeated")
    parser.add_argument("--logs", help="a folder for the nodes' logs")
    options = parser.parse_args()
    words = options.only or [""]
    options.rows = [row for row in rows.ROWS if any(word in row.name for word in words)]
    for mode in set(options.modes) - set(rows.MODES):
        parser.error(f"--modes takes {', '.join(rows.MODES)}, not '{mode}'")
    if "etcd" in options.modes and not ETCD:
        parser.error("there is no etcd: SYNTROPY_E2E_ETCD names the program")
    if not options.rows:
        parser.error(f"no row has {options.only} in its name. The rows are:\n"
                     + "\n".join(row.name for row in rows.ROWS))
    return options


if __name__ == "__main__":
    if "--table" in sys.argv:
        if WHY_NOT:
            sys.exit(f"faults_test: {WHY_NOT}")
        sys.exit(table(arguments()))
    main()
