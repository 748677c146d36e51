#!/usr/bin/env python3
"""Random command sequences give the same replies and leave the same data as Redis.

Without arguments: a fixed list of seeds for ctest. By hand:
  differential_test.py --seed 7 --count 5000       one sequence
  differential_test.py --minutes 10 --keep-going   new seeds, all mismatches
  differential_test.py --steps 1000000 --restarts  so many, with tiny caches and restarts
  differential_test.py --replica-set --restarts    through a replica set, with failovers
  differential_test.py --reference redis-8.8       with the commands of 8.0 to 8.8 (tools/test --peers)
SYNTROPY_E2E_SERVER names the server. The reference is the Redis 7.4 that 'tools/install-packages test'
installs, or the one that SYNTROPY_E2E_REFERENCE names.
"""

import argparse
import contextlib
import functools
import itertools
import os
import random
import subprocess
import sys
import time

from differential import rules
from differential.current import compare_with_current, current_steps
from differential.generator import Generator
from differential.growth import growth_steps
from differential.shrink import shrink
from differential.steps import TINY_CACHES, Mismatch, Runner, show
from harness.case import SKIP_EXIT_CODE
from harness.peers import Peer
from harness.quick import quick_share
from harness.replica_set import running_set
from harness.server import Server, find_redis_server, server_under_test
from harness.set_port import server_with_set_port

FIXED_SEEDS = range(1, quick_share(30) + 1)
STEPS_PER_SEED = 2500
PIPELINE = 40
INSTALLED_REFERENCE = os.path.normpath(os.path.join(
    os.path.abspath(__file__), "../../../build-peers/redis-7.4/bin/redis-server"))
NO_REFERENCE = "needs redis-server 7.4 to compare with (tools/install-packages test)"


@functools.cache
def reference_server():
    """redis-server 7.4, or None: another version answers some commands otherwise."""
    for path in (os.environ.get("SYNTROPY_E2E_REFERENCE"), INSTALLED_REFERENCE, find_redis_server()):
        if path and os.access(path, os.X_OK) and "v=7.4." in subprocess.run(
                [path, "--version"], capture_output=True, text=True, check=True).stdout:
            return path
    return None


def steps_with_restarts(seed, count, every):
    """The server restarts before one in `every` comparisons of all keys. An odd seed has values of all
    types, which grow and shrink across the size limits."""
    given = growth_steps(seed, count) if seed % 2 else Generator(seed).steps(count)
    steps, draw = [], random.Random(seed)
    for step in given:
        restarts = step == ("state",) and draw.randrange(every) == 0
        steps += [("restart",), step] if restarts else [step]
    return steps


def run_seed(runner, seed, count, restarts=0, reference=None):
    """True when the sequence of `seed` shows no difference; otherwise prints how to see it."""
    if reference:
        steps = current_steps(seed, count)
    else:
        steps = (steps_with_restarts(seed, count, restarts) if restarts
                 else Generator(seed).steps(count))
    runner.reset()
    try:
        runner.run(steps, PIPELINE)
        return True
    except Mismatch as mismatch:
        print(f"MISMATCH seed {seed} count {count}\n{mismatch}")
        short, again = shrink(runner, steps[:mismatch.index + 1])
        if again is None:
            print("(not seen again in a replay without pipelining)")
        else:
            print("shortest sequence found:")
            for step in short:
                print("  " + show(step))
            print(again)
        print(f"replay: {os.path.basename(__file__)} --seed {seed} --count {count}"
              + (f" --restarts {restarts}" if restarts else "")
              + (f" --reference {reference}" if reference else ""), flush=True)
        return False


def seeds_of(options, runner):
    if options.steps:
        yield from itertools.takewhile(lambda _: runner.executed < options.steps,
                                       itertools.count(options.seed or 1))
    elif options.seed is not None:
        yield options.seed
    elif options.minutes:
        deadline = time.monotonic() + options.minutes * 60
        while time.monotonic() < deadline:
            yield random.randrange(1 << 32)
    else:
        yield from FIXED_SEEDS


@contextlib.contextmanager
def running_subject(options):
    """The server that the clients talk to, and its ReplicaSet or None."""
    args = TINY_CACHES if options.restarts else ()
    if options.set_port:
        with running_set(server_under_test(), server_with_set_port, args) as members:
            yield members.replicas()[0].server.set_port, members
    elif options.replica_set:
        with running_set(server_under_test(), options=args) as members:
            yield members.replicas()[0].server, members
    else:
        with Server(server_under_test(), args) as server:
            yield server, None


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seed", type=int)
    parser.add_argument("--count", type=int, default=STEPS_PER_SEED)
    parser.add_argument("--minutes", type=float, help="run new seeds for so long")
    parser.add_argument("--steps", type=int,
                        help="run seeds from 1 or --seed on, until so many steps are done")
    parser.add_argument("--restarts", type=int, nargs="?", const=1, default=0, metavar="N",
                        help="give the server tiny caches, and kill or stop it before one in N "
                             "comparisons of all keys; in a replica set, the primary")
    parser.add_argument("--replica-set", action="store_true",
                        help="talk to a member of a replica set that isn't the primary")
    parser.add_argument("--set-port", action="store_true",
                        help="talk to such a member on its replica-set-port")
    parser.add_argument("--reference", metavar="PEER",
                        help="compare with this server of peers.txt, and use the newer commands too")
    parser.add_argument("--keep-going", action="store_true", help="go on after a mismatch")
    options = parser.parse_args()
    redis = reference_server()
    if redis is None and not options.reference:
        print(f"SKIPPED: {NO_REFERENCE}")
        return SKIP_EXIT_CODE
    begin, failed = time.monotonic(), 0
    with Peer(options.reference) if options.reference else Server(redis) as reference, \
            running_subject(options) as (subject, members):
        runner = Runner(reference, subject, members=members,
                        rule=compare_with_current if options.reference else rules.compare)
        for seed in seeds_of(options, runner):
            if not run_seed(runner, seed, options.count, options.restarts, options.reference):
                failed += 1
                if subject.process.poll() is not None:
                    print(f"the server has ended:\n{subject.log_tail()}")
                    break
                if not options.keep_going:
                    break
        runner.close()
    print(f"{runner.executed} steps and {runner.restarts} restarts in "
          f"{time.monotonic() - begin:.1f} s, {failed} sequences differ")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
