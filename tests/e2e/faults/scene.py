"""One fault on one new group: the steps that rows share, and the checks that end every row."""

import collections
import contextlib
import os
import shutil
import time

from faults.disks import Volume
from faults.groups import NO_ANSWER, SyntropyGroup, probe, problems, run_tool
from faults.writers import Writers
from harness.server import ServerFailure, power_can_fail, wait_until

TIMEOUT_S = 60  # for what must happen at all; no check asks how soon
POLL_PAUSE_S = 0.02
STEADY_WRITES = 50
VOLUME_BYTES = 1 << 30

# `pause_s`: the longest time without a write, or None. `failures`: texts; empty if all holds.
Outcome = collections.namedtuple("Outcome", "pause_s notes failures")


def eventually(condition, what):
    """The first true value of the condition. A node that doesn't answer makes it false."""
    errors = []

    def value():
        errors.clear()
        try:
            if found := condition():
                return found
        except NO_ANSWER as error:
            errors.append(error)
        time.sleep(POLL_PAUSE_S)
        return None
    try:
        return wait_until(value, TIMEOUT_S, what)
    except ServerFailure as failure:
        raise ServerFailure(f"{failure}{''.join(f' ({error})' for error in errors)}") from None


class Scene:
    """At the start `primary` leads, and `replica` has all rows. `third` is the other replica, or
    the witness, or the node of another shard that runs the witness."""

    def __init__(self, group):
        self.group = group
        self.is_syntropy = isinstance(group, SyntropyGroup)
        self.writers = Writers(group)
        self.volumes = {}
        self.mends = contextlib.ExitStack()  # what ends the faults, the last fault first
        self.primary = self.replica = self.third = None
        self.pause_s, self.notes, self.failures = None, [], []
        self.excused = set()  # acknowledged writes that the data may lack

    def begin(self):
        self.group.form()
        self.primary = self.find_primary()
        self.replica, *rest = self.others(self.primary)
        self.third = rest[0] if rest else self.group.witness_host(self.primary)
        self.expect_ready(*self.group.members)
        self.writers.start()
        self.await_writes()

    # --- members

    def others(self, *members):
        return [member for member in self.group.members if member not in members]

    def running(self):
        return [member for member in self.group.members
                if member.server.process and member.server.process.poll() is None]

    def copies(self):
        """The running members that keep rows."""
        return [member for member in self.running() if member is not self.group.witness]

    def find_primary(self, among=None):
        asked = among or self.running()
        return eventually(lambda: next(filter(self.group.is_primary, asked), None),
                          "a member is the primary")

    @staticmethod
    def start_empty(member):
        shutil.rmtree(member.server.directory)
        os.mkdir(member.server.directory)
        member.server.launch()

    # --- writes

    def await_writes(self, count=STEADY_WRITES):
        wanted = len(self.writers.acknowledged) + count
        eventually(lambda: len(self.writers.acknowledged) >= wanted, "writes go on")

    @contextlib.contextmanager
    def timed(self):
        """Notes the longest pause of the writes, from now until they go on after the block."""
        began = time.monotonic()
        yield
        self.await_writes()
        self.pause_s = self.writers.longest_pause_s(began)

    # --- checks; a row goes on after one has failed

    def check(self, holds, failure):
        if not holds:
            self.failures.append(failure)

    def expect(self, condition, what):
        """What Syntropy must say or do, sooner or later."""
        try:
            if self.is_syntropy:
                eventually(condition, what)
        except ServerFailure as failure:
            self.failures.append(str(failure))

    def expect_ready(self, *members):
        for member in members:
            self.expect(lambda m=member: probe(m, "/readyz") == 200,
                        f"{member.server.name} is ready")

    def expect_not_ready(self, *members):
        for member in members:
            self.expect(lambda m=member: (probe(m, "/livez"), probe(m, "/readyz")) == (200, 503),
                        f"{member.server.name} is alive and not ready")

    def expect_problem(self, member, level, kind=None):
        self.expect(lambda: any(problem.level == level and kind in (None, problem.kind)
                                for problem in problems(member)),
                    f"{member.server.name} reports a {level} problem {kind or ''}".strip())

    def expect_status(self, member, exit_code, text=""):
        """Of `syntropy cluster status`."""
        def says_so():
            code, output = run_tool(member, "cluster", "status")
            if code != exit_code or text not in output:
                raise ServerFailure(f"it exits with {code}: {output}")
            return True
        self.expect(says_so, f"status exits with {exit_code}" + (text and f" and says '{text}'"))

    def heal(self):
        """Ends all faults, starts all nodes, and waits until the members are in sync."""
        self.mends.close()
        self.group.network.heal()
        for node in self.group.nodes:
            if node.server.process is None:
                node.server.launch()
            elif self.is_syntropy and node.server.process.poll() is not None:
                raise ServerFailure(f"{node.server.name} has ended by itself")
        self.group.wait_at_rest()

    def end(self):
        self.heal()
        if self.is_syntropy:
            self.group.spread_primaries()
        self.await_writes()
        self.writers.stop()
        stored = eventually(lambda: self.group.stored(self.find_primary()), "the keys are read")
        lost = set(self.writers.lost(stored)) - self.excused
        self.check(not lost, f"{len(lost)} of {len(self.writers.acknowledged)} writes are lost")
        self.check(not self.writers.torn(stored), "a write is torn")
        self.expect(lambda: all(self.group.stored(member) == stored for member in self.copies()),
                    "all copies are equal")
        self.expect_ready(*self.group.members)
        self.expect_status(self.primary, 0)


def _equip(scene, row, cleanup):
    for node in scene.group.nodes:
        if row.has_volumes:
            scene.volumes[node] = cleanup.enter_context(Volume(VOLUME_BYTES))
            node.server.directory = os.path.join(scene.volumes[node].path, "data")
            os.mkdir(node.server.directory)
        if row.has_power_switch:
            node.server.environment.append(power_can_fail())
    if row.has_names:
        scene.group.announce_names()


def play(row, group, logs=None):
    """The Outcome of the row on the group, which is closed afterwards. `logs`: a folder that gets
    the logs of its nodes."""
    scene = Scene(group)
    with contextlib.ExitStack() as volumes, group, scene.mends:
        try:
            _equip(scene, row, volumes)
            scene.begin()
            row.play(scene)
            scene.end()
        except NO_ANSWER as failure:
            scene.failures.append(str(failure) or repr(failure))
        finally:
            scene.writers.stop()
            for node in group.nodes if logs else ():
                os.makedirs(logs, exist_ok=True)
                with contextlib.suppress(FileNotFoundError):  # it was never started
                    shutil.copy(node.server.log_path, os.path.join(logs, f"{node.server.name}.log"))
    return Outcome(scene.pause_s, scene.notes, scene.failures)
