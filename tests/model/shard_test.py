"""Checks both models with spin: no setting has a counterexample, and each deliberate bug has one.

SYNTROPY_SOAK=1 adds larger settings and most of the bugs, which take some minutes.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
SKIPPED = 77
SOAK = bool(os.environ.get("SYNTROPY_SOAK"))

# Nodes, the first members as a bit set, terms, changes of the members, lost disks.
QUICK = ((3, 0b111, 2, 2, 0), (3, 0b111, 3, 0, 1))
LARGE = ((3, 0b111, 3, 1, 0), (3, 0b001, 2, 2, 0), (3, 0b011, 2, 1, 0), (3, 0b111, 2, 1, 1),
         (3, 0b111, 4, 0, 0), (4, 0b1111, 2, 0, 1), (4, 0b0111, 2, 1, 0), (4, 0b1111, 2, 1, 0))
BUGS = {
    2: ("an acknowledgement counts for any term", (3, 0b111, 2, 0, 0)),
    3: ("a candidate ignores its voters' configs", (3, 0b111, 2, 1, 0)),
    4: ("a change has no joint config", (3, 0b111, 2, 1, 0)),
    5: ("a change goes on before a majority has stored it", (3, 0b111, 2, 2, 0)),
    6: ("a change goes on before a majority has the log", (3, 0b111, 2, 1, 0)),
    7: ("a node with an empty disk counts", (3, 0b111, 2, 0, 1)),
    8: ("half of the members elect a node that is no member", (3, 0b111, 2, 1, 1)),
    9: ("half of the members vouch for a node with an empty disk", (4, 0b1111, 2, 0, 1)),
    10: ("a candidate vouches for a node with an empty disk", (3, 0b111, 2, 1, 1)),
    11: ("a vote doesn't compare logs", (3, 0b111, 2, 0, 0)),
    12: ("a follower counts before it has reached the leader's lineage", (3, 0b111, 4, 0, 0)),
}
QUICK_BUGS = (11,)  # it shows that a search can fail

# Terms, writes of clients, leaders that lose power, snapshots, whether those may be uncommitted.
LOG_QUICK = ((2, 1, 0, 1, 0),)
LOG_LARGE = ((2, 1, 1, 1, 0), (3, 0, 0, 1, 0), (2, 1, 0, 1, 1), (3, 0, 0, 1, 1), (3, 1, 0, 0, 0),
             (4, 0, 0, 0, 0))
LOG_BUGS = {
    1: ("a member that installs a snapshot votes for any log", (2, 1, 0, 1, 0)),
    2: ("a leader's own copy counts before it is synced", (2, 1, 1, 0, 0)),
    3: ("a log commits before the first commit of its lineage", (4, 0, 0, 0, 0)),
    4: ("a follower truncates on the word of a stale leader", (2, 1, 0, 0, 0)),
    5: ("an acknowledgement counts under a later promise", (2, 0, 0, 0, 0)),
    6: ("a snapshot doesn't wait for its commit", (2, 0, 0, 1, 0)),
    7: ("a snapshot is older than what its replica has acknowledged", (2, 0, 0, 1, 0)),
    8: ("a follower takes the commit point before it has truncated", (2, 1, 0, 0, 0)),
    9: ("a segment is written back before it is committed", (2, 0, 0, 0, 0)),
    10: ("an uncommitted snapshot counts as committed", (2, 0, 0, 1, 1)),
}
LOG_QUICK_BUGS = (9,)

PARAMETERS = {
    "shard.pml": ("NODES", "FIRST", "TERMS", "CHANGES", "LOSSES", "BUG"),
    "log.pml": ("TERMS", "WRITES", "CRASHES", "INSTALLS", "EARLY", "BUG"),
}


def search(model, setting, bug=0):
    """Returns the number of counterexamples and the number of states."""
    defines = [f"-D{name}={value}" for name, value in zip(PARAMETERS[model], (*setting, bug))]
    with tempfile.TemporaryDirectory() as folder:
        def run(*command):
            return subprocess.run(command, cwd=folder, check=True, capture_output=True, text=True)
        run("spin", *defines, "-a", os.path.join(HERE, model))
        run("cc", "-O0" if bug else "-O1", "-w", "-DSAFETY", "-DNOREDUCE", "-o", "pan", "pan.c")
        report = run("./pan", "-m10000", "-w24", "-n", "-E").stdout
    errors = int(re.search(r"errors: (\d+)", report)[1])
    if not errors and ("Search not completed" in report or "too small" in report):
        raise AssertionError(f"the search was not exhaustive:\n{report}")
    return errors, int(float(re.search(r"(\S+) states, stored", report)[1]))


class Shard(unittest.TestCase):
    def check_settings(self, model, settings):
        for setting in settings:
            with self.subTest(setting):
                errors, states = search(model, setting)
                print(f"{model} {setting}: {states:,} states", flush=True)
                self.assertEqual(errors, 0)

    def check_bugs(self, model, bugs, quick_bugs):
        for bug, (name, setting) in bugs.items():
            if not SOAK and bug not in quick_bugs:
                continue
            with self.subTest(name):
                self.assertEqual(search(model, setting, bug)[0], 1)

    def test_no_leader_lacks_a_committed_write(self):
        self.check_settings("shard.pml", QUICK + (LARGE if SOAK else ()))

    def test_each_deliberate_bug_is_found(self):
        self.check_bugs("shard.pml", BUGS, QUICK_BUGS)

    def test_logs_are_cut_and_written_back_without_loss(self):
        self.check_settings("log.pml", LOG_QUICK + (LOG_LARGE if SOAK else ()))

    def test_each_deliberate_bug_of_the_logs_is_found(self):
        self.check_bugs("log.pml", LOG_BUGS, LOG_QUICK_BUGS)


if __name__ == "__main__":
    if not shutil.which("spin"):
        print("skipped: spin isn't installed (tools/install-packages heavy)")
        sys.exit(SKIPPED)
    unittest.main()
