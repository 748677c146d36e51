"""Runs a check of what the release promised: check.py <name> [options of the check].

The checks, and stores that the release wrote, are not part of the project. They lie in the folder
that SYNTROPY_RELEASE names, or in shared/release beside the project. Exits with 77 (skipped, for
ctest) if there is no such folder.

allowed.txt excuses changed defaults and removed names, by lines of
`beginning of the message # reason`.
"""

import fcntl
import os
import subprocess
import sys
import tempfile

OWN = os.path.dirname(os.path.abspath(__file__))
TOP = os.path.dirname(os.path.dirname(OWN))
BESIDE = os.path.join(os.path.dirname(TOP), "shared", "release")
SKIPPED = 77


def main():
    name, *options = sys.argv[1:]
    folder = os.environ.get("SYNTROPY_RELEASE") or BESIDE
    check = os.path.join(folder, name)
    if not os.path.isdir(folder):
        print(f"skipped: there is no {folder}; SYNTROPY_RELEASE names the folder of these checks")
        sys.exit(SKIPPED)
    # They use fixed addresses, so one runs at a time, from whatever checkout.
    with open(os.path.join(tempfile.gettempdir(), "syntropy-release-check.lock"), "w",
              encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        done = subprocess.run([check, *options], cwd=TOP, check=False)
    sys.exit(done.returncode)


if __name__ == "__main__":
    main()
