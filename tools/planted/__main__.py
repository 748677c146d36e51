"""Plants small faults in the test programs, one at a time, and shows which test notices each.

The faults are the entries of tests/planted/*.txt; the README.md there says how to add one. For
each, the programs that it names are linked with the fault, and their tests run until one fails.
What no test notices is shown to the simulation of whole clusters at the end. The tree and its build
get no fault; don't edit them during a run. Ctrl-C ends the run and prints the table so far.

Ends with 0 if every fault is found or says why not, 1 if one isn't, 2 if one can't be tried.
"""

import argparse
import os
import signal
import sys
import tempfile
import time
from typing import Optional

from planted import report
from planted.faults import Fault, FaultError, plant, read_faults, read_sources
from planted.programs import SIMULATED, SIMULATION, Programs, TestError
from planted.report import Result
from planted.workshop import BuildError, Workshop

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/test --planted", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("words", nargs="*", metavar="WORD",
                        help="only faults with all these words in area, title, promise or files")
    parser.add_argument("--list", action="store_true", help="print the faults and end")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1, metavar="N",
                        help="compilers and simulations at a time (one for each core)")
    parser.add_argument("--seeds", type=int, default=150, metavar="N",
                        help="of the simulation; 0: leave it out (150)")
    options = parser.parse_args()
    if options.jobs < 1 or options.seeds < 0:
        parser.error("--jobs takes a number from 1 on, --seeds one from 0 on")
    return options


class Trial:
    """Tries faults one after the other; `results` grow."""

    def __init__(self, options: argparse.Namespace, faults: list[Fault], scratch: str) -> None:
        self.faults = faults
        self.seeds: int = options.seeds
        self.workshop = Workshop(TOP, os.path.join(TOP, "build"), scratch, options.jobs)
        self.programs = Programs(self.workshop, options.seeds)
        self.results: dict[str, Result] = {}  # by the fault's origin

    def prepare(self, programs: list[str]) -> None:
        """Builds them without a fault and asks them."""
        began = time.monotonic()
        print(f"Without a fault: {' '.join(programs)}", end=" ", flush=True)
        self.workshop.build_sound(programs)
        built = time.monotonic()
        failed = []
        for program in programs:
            asked = [fault.tests[program] for fault in self.faults if program in fault.tests]
            failed += self.programs.learn(program, asked)
        print(f"(built in {built - began:.0f} s, tested in {time.monotonic() - built:.0f} s)")
        for name in failed:
            print(f"  {name} fails without a fault, so it isn't asked")

    def attempt(self, fault: Fault, programs: list[str]) -> None:
        """Plants the fault and asks the programs in turn."""
        result = self.results.get(fault.origin, Result(fault))
        try:
            self.workshop.plant(plant(fault, read_sources(fault, TOP)))
            for program in programs:
                began = time.monotonic()
                self.workshop.build_faulty(program)
                built = time.monotonic()
                result.build_s += built - began
                result.finding = self.programs.ask(program, fault.tests.get(program, []))
                result.test_s += time.monotonic() - built
                if result.finding:
                    break
        except (BuildError, TestError, FaultError) as error:
            result.error = str(error)
        finally:
            self.workshop.plant({})
        self.results[fault.origin] = result

    def round(self, faults: list[Fault], simulated: bool) -> None:
        for number, fault in enumerate(faults, 1):
            print(f"[{number}/{len(faults)}] {fault.area}: {fault.title}:", end=" ", flush=True)
            programs = [SIMULATION] if simulated else [p for p in fault.tests if p != SIMULATION]
            self.attempt(fault, programs)
            print(report.outcome(self.results[fault.origin]), flush=True)

    def run(self) -> None:
        programs = {program: None for fault in self.faults for program in fault.tests}
        programs.pop(SIMULATION, None)
        if programs:
            self.prepare(list(programs))
        self.round(self.faults, simulated=False)
        left = [fault for fault in self.faults if self.is_left(fault)]
        if left and self.seeds:
            print("The simulation is shown what no test noticed.")
            self.prepare([SIMULATION])
            self.round(left, simulated=True)

    def is_left(self, fault: Fault) -> bool:
        result = self.results[fault.origin]
        return not result.finding and not result.error and not fault.excuse and any(
            place.path.startswith(SIMULATED) for place in fault.places)


def stop(number: int, _frame: object) -> None:
    raise KeyboardInterrupt(number)


def main() -> int:
    options = arguments()
    signal.signal(signal.SIGTERM, stop)
    trial: Optional[Trial] = None
    status = 0
    try:
        faults = [fault for fault in read_faults(TOP) if fault.matches(options.words)]
        if not faults:
            raise FaultError("no fault has these words: tools/test --planted --list")
        if options.list:
            signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # for `| head`
            print(report.listing(faults))
            return 0
        with tempfile.TemporaryDirectory(prefix="planted-") as scratch:
            trial = Trial(options, faults, scratch)
            trial.run()
    except (FaultError, BuildError, TestError) as error:
        print(f"\ntools/test --planted: {error}", file=sys.stderr)
        status = 2
    except KeyboardInterrupt:
        print("\nEnded early.")
        status = 130
    if trial is None or not trial.results:
        return status
    results = list(trial.results.values())
    print(f"\n{report.table(results)}")
    return status or report.status(results)


if __name__ == "__main__":
    sys.exit(main())
