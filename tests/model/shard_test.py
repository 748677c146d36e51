"""Checks shard.pml with spin: no setting has a counterexample, and each deliberate bug has one.

SYNTROPY_SOAK=1 adds larger settings and most of the bugs, which take some minutes.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

MODEL = os.path.join(os.path.dirname(os.path.abspath(__file__)), "shard.pml")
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


def search(setting, bug=0):
    """Returns the number of counterexamples and the number of states."""
    names = ("NODES", "FIRST", "TERMS", "CHANGES", "LOSSES", "BUG")
    defines = [f"-D{name}={value}" for name, value in zip(names, (*setting, bug))]
    with tempfile.TemporaryDirectory() as folder:
        def run(*command):
            return subprocess.run(command, cwd=folder, check=True, capture_output=True, text=True)
        run("spin", *defines, "-a", MODEL)
        run("cc", "-O0" if bug else "-O1", "-w", "-DSAFETY", "-DNOREDUCE", "-o", "pan", "pan.c")
        report = run("./pan", "-m10000", "-w24", "-n", "-E").stdout
    errors = int(re.search(r"errors: (\d+)", report)[1])
    if not errors and ("Search not completed" in report or "too small" in report):
        raise AssertionError(f"the search was not exhaustive:\n{report}")
    return errors, int(float(re.search(r"(\S+) states, stored", report)[1]))


class Shard(unittest.TestCase):
    def test_no_leader_lacks_a_committed_write(self):
        for setting in QUICK + (LARGE if SOAK else ()):
            with self.subTest(setting):
                errors, states = search(setting)
                print(f"{setting}: {states:,} states", flush=True)
                self.assertEqual(errors, 0)

    def test_each_deliberate_bug_is_found(self):
        for bug, (name, setting) in BUGS.items():
            if not SOAK and bug not in QUICK_BUGS:
                continue
            with self.subTest(name):
                self.assertEqual(search(setting, bug)[0], 1)


if __name__ == "__main__":
    if not shutil.which("spin"):
        print("skipped: spin isn't installed (tools/install-packages heavy)")
        sys.exit(SKIPPED)
    unittest.main()
