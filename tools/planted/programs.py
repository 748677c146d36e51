"""The test programs: what they say without a fault, and which test notices one."""

import contextlib
import dataclasses
import fnmatch
import hashlib
import json
import os
import re
import tempfile
import time
from typing import Optional

from planted import processes
from planted.workshop import Workshop

SIMULATION = "simulate_cluster"
SITE_SIMULATION = "simulate_sites"
SIMULATIONS = (SIMULATION, SITE_SIMULATION)
# What the simulation of clusters is made of.
SIMULATED = ("storage/", "merkle/", "membership/", "server/cluster/", "server/execution/")
# A test that takes so much longer than without the fault hangs.
LEAST_LIMIT_S = 20.0
LIMIT_FACTOR = 6
QUICK_S = 0.5  # such tests are asked before the others
FAILED_SECONDS = -1.0

ENDED = re.compile(r"^\[ +(OK|FAILED|SKIPPED) +\] ([\w/]+\.[\w/]+).*\((\d+) ms\)$", re.MULTILINE)
BEGUN = re.compile(r"^\[ RUN +\] (\S+)$", re.MULTILINE)
SEED = re.compile(r"^seed (\d+): (.*)$", re.MULTILINE)


class TestError(Exception):
    """The tests can't be asked."""


@dataclasses.dataclass
class Finding:
    """What noticed a fault."""
    test: str
    how: str  # "fails", "crashes" or "hangs"


def parse_tests(listing: str) -> list[str]:
    """Names of the tests in what --gtest_list_tests prints, without disabled ones."""
    names, suite = [], ""
    for line in listing.splitlines():
        name = line.split("#")[0].strip()
        if not line.startswith(" "):
            suite = name
        elif suite.endswith(".") and "DISABLED_" not in suite + name:
            names.append(suite + name)
    return names


def select(names: list[str], patterns: list[str]) -> list[str]:
    """Those that match one of the patterns. Each pattern must match something."""
    chosen: set[str] = set()
    for pattern in patterns or ["*"]:
        matching = [name for name in names if fnmatch.fnmatchcase(name, pattern)]
        if not matching:
            raise TestError(f"no test matches {pattern}")
        chosen.update(matching)
    return [name for name in names if name in chosen]


def culprit(output: str) -> str:
    """The test that was running when the program ended."""
    ended = {name for _, name, _ in ENDED.findall(output)}
    return next((name for name in reversed(BEGUN.findall(output)) if name not in ended), "")


class Programs:
    """Runs test programs of the workshop. What they do without a fault is kept for the next run,
    by the program's hash."""

    def __init__(self, workshop: Workshop, seeds: int) -> None:
        self.workshop = workshop
        self.seeds = seeds
        self.path = os.path.join(workshop.build_folder, "without_fault.json")
        self.known: dict[str, dict[str, float]] = {}  # program and its hash -> test -> seconds
        self.sound: dict[str, dict[str, float]] = {}  # program -> the same, of this run
        if os.path.exists(self.path):
            with open(self.path, encoding="utf-8") as file:
                self.known = json.load(file)

    def run(self, commands: list[list[str]],
            limit_s: Optional[float]) -> tuple[Optional[int], str]:
        with tempfile.TemporaryDirectory(prefix="planted-") as scratch:
            return processes.run(commands, scratch, {"TMPDIR": scratch}, limit_s)

    def run_tests(self, program: str, names: list[str], limit_s: Optional[float],
                  *options: str) -> tuple[Optional[int], str]:
        # The names may be too long for an argument.
        with tempfile.NamedTemporaryFile("w", prefix="planted-") as flags:
            flags.write(f"--gtest_filter={':'.join(names)}\n")
            flags.flush()
            return self.run([[self.workshop.program(program), f"--gtest_flagfile={flags.name}",
                              "--gtest_color=no", *options]], limit_s)

    def names(self, program: str) -> list[str]:
        status, listing = self.run([[self.workshop.program(program), "--gtest_list_tests"]], None)
        if status != 0:
            raise TestError(f"{program} can't list its tests: {listing[-200:]}")
        return parse_tests(listing)

    def learn(self, program: str, patterns: list[list[str]]) -> list[str]:
        """Runs the tests without a fault unless that was done before. Returns those that fail: they
        are not asked. `patterns`: of each fault."""
        with open(self.workshop.program(program), "rb") as file:
            key = f"{program} {hashlib.sha256(file.read()).hexdigest()}"
        for old in [old for old in self.known if old.split()[0] == program and old != key]:
            del self.known[old]
        results = self.sound[program] = self.known.setdefault(key, {})
        if program in SIMULATIONS:
            self.learn_seeds(program, results)
        else:
            names = self.names(program)
            wanted: set[str] = set()
            for each in patterns:
                with contextlib.suppress(TestError):  # that is told where the fault is tried
                    wanted.update(select(names, each))
            while missing := [name for name in names if name in wanted and name not in results]:
                _, output = self.run_tests(program, missing, None)
                for word, name, milliseconds in ENDED.findall(output):
                    results[name] = FAILED_SECONDS if word == "FAILED" else int(milliseconds) / 1000
                if crashed := culprit(output):
                    results[crashed] = FAILED_SECONDS
                elif not set(missing) & set(results):
                    raise TestError(f"{program} runs no test: {output[-200:]}")
        with open(self.path, "w", encoding="utf-8") as file:
            json.dump(self.known, file, indent=1)
        return [name for name, seconds in results.items() if seconds == FAILED_SECONDS]

    def learn_seeds(self, program: str, results: dict[str, float]) -> None:
        name = f"seeds 1 to {self.seeds}"
        if name not in results:
            began = time.monotonic()
            status, _ = self.run(self.simulations(program), None)
            results[name] = time.monotonic() - began if status == 0 else FAILED_SECONDS

    def simulations(self, program: str) -> list[list[str]]:
        """A share of the seeds for each core."""
        jobs = min(self.workshop.jobs, self.seeds)
        bounds = [1 + self.seeds * i // jobs for i in range(jobs + 1)]
        return [[self.workshop.program(program), "--from", str(begin),
                 "--seeds", str(end - begin)] for begin, end in zip(bounds, bounds[1:])]

    def ask(self, program: str, patterns: list[str]) -> Optional[Finding]:
        """The first test that notices the fault that the program was built with."""
        sound = self.sound[program]
        if program in SIMULATIONS:
            if FAILED_SECONDS in sound.values():
                raise TestError(f"the seeds of {program} fail without the fault")
            return self.ask_seeds(program, sum(sound.values()))
        names = [name for name in select(list(sound), patterns) if sound[name] != FAILED_SECONDS]
        if not names:
            raise TestError(f"the tests of {program} that should notice fail without the fault")
        quick = [name for name in names if sound[name] <= QUICK_S]
        for some in quick, [name for name in names if name not in quick]:
            finding = self.ask_tests(program, some) if some else None
            if finding:
                return finding
        return None

    def ask_tests(self, program: str, names: list[str]) -> Optional[Finding]:
        limit_s = LEAST_LIMIT_S + LIMIT_FACTOR * sum(self.sound[program][name] for name in names)
        status, output = self.run_tests(program, names, limit_s, "--gtest_fail_fast")
        failed = [name for word, name, _ in ENDED.findall(output) if word == "FAILED"]
        return finding_of(status, failed[0] if failed else culprit(output) or program)

    def ask_seeds(self, program: str, seconds: float) -> Optional[Finding]:
        """`seconds`: that the seeds take without a fault."""
        status, output = self.run(self.simulations(program), LEAST_LIMIT_S + LIMIT_FACTOR * seconds)
        seed = SEED.search(output)
        return finding_of(status, f"seed {seed.group(1)}: {seed.group(2)}" if seed else program)


def finding_of(status: Optional[int], test: str) -> Optional[Finding]:
    """`status`: of the program, None if its time was up."""
    if status == 0:
        return None
    return Finding(test, "hangs" if status is None else "crashes" if status < 0 else "fails")
