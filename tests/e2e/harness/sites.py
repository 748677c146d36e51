"""Sites: each is one node, a replica set or a cluster, and is linked by the command line tool."""

import contextlib
import os
import subprocess

from harness.cluster import SETTLE_TIMEOUT_S, Node
from harness.replica_set import ReplicaSet
from harness.resp import ConnectionClosed
from harness.server import ServerFailure, free_port, wait_until

SITE_OPTIONS = ("--anti-entropy-interval", 1)


def tool():
    return os.path.join(os.environ.get("SYNTROPY_E2E_TOOLS", ""), "syntropy")


class Site:
    """`new_server(*options)` makes a server that isn't started, and that the caller ends. With
    `shards` the site is a cluster that forwards requests, and else with several `nodes` a replica
    set. `place`: the namespace of all its nodes (netns.py)."""

    def __init__(self, new_server, name, *options, shards=0, nodes=1, place=None, program=None):
        def server_with_port(*more):
            return new_server(*SITE_OPTIONS, "--site-port", free_port(), *options, *more)
        self.name = name
        self.inside = place.inside if place else contextlib.nullcontext
        self.program = program or tool()
        self.members = None
        if nodes == 1:
            self.nodes = [Node(server_with_port(), None)]
            return
        kind = (("--cluster-routing", "proxy", "--proxy-split-requests", "yes",
                 "--cluster-replicas", nodes // shards - 1)
                if shards else ())
        self.members = ReplicaSet(server_with_port, *kind, count=nodes, shards=shards)
        self.nodes = self.members.nodes

    def start(self):
        """Starts the nodes that don't run."""
        with self.inside():
            if self.members:
                self.members.start()
            elif self.nodes[0].server.process is None:
                self.nodes[0].start()
        return self

    def disconnect(self):
        for node in self.nodes:
            node.disconnect()

    def restart_as(self, binary):
        for node in self.nodes:
            node.disconnect()
            node.server.binary = binary
            node.server.restart()
        return self

    def running(self):
        return [node for node in self.nodes if node.server.process]

    def primaries(self):
        with self.inside():
            return [node for node in self.running() if node.is_primary()]

    @property
    def port(self):
        return self.running()[0].port

    def call(self, *command):
        with self.inside():
            return self.running()[0].call(*command)

    def text(self, *command):
        with self.inside():
            return self.running()[0].text(*command)

    def cli(self, *words, given=None):
        """(exit code, output, error output) of `syntropy words` at this site."""
        with self.inside():
            done = subprocess.run([self.program, *map(str, words), "-p",
                                   str(self.port)], input=given, capture_output=True, text=True,
                                  timeout=600, check=False)
        return done.returncode, done.stdout, done.stderr

    def do(self, *words, given=None):
        """The output of `syntropy site words`, which must succeed."""
        code, output, error = self.cli("site", *words, given=given)
        if code != 0:
            raise ServerFailure(
                f"site {words[0]} at {self.name}: exit code {code}: {output}{error}")
        return output

    def create(self):
        self.do("create", self.name)
        return self

    def join(self, inviter, *scope):
        self.do("join", "-", given=inviter.do("invite", self.name, *scope))
        return self

    def move_slots(self, source, target, count):
        """Moves the first slots of a primary to another one."""
        with self.inside():
            def slots():
                return source.nodes()[source.id()]["slots"]
            before = slots()
            first = int(before[0].split("-")[0])
            source.text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, first + count - 1, "NODE",
                        target.id())
            wait_until(lambda: slots() != before, 10 * SETTLE_TIMEOUT_S, "the slots have moved")

    def peer(self, name):
        """The parts of that peer's line in INFO sites, for each primary that lists it."""
        with self.inside():
            infos = [node.fields("INFO", "sites") for node in self.primaries()]
        return [dict(part.split("=") for part in line.split(","))
                for info in infos for line in info.values() if line.startswith(f"name={name},")]

    def is_purged(self):
        """Whether its first node has no rows of keys, dead or alive."""
        with self.inside():
            trees = self.nodes[0].fields("INFO", "merkle")
        # The list of sites and the marks stay.
        return trees["merkle_ready"] == "1" and int(trees["merkle_rows"]) <= 2

    def total(self, name, count):
        return sum(int(parts[count]) for parts in self.peer(name))

    def states(self, name):
        with contextlib.suppress(OSError, ConnectionClosed):
            return {parts["state"] for parts in self.peer(name)} - {"unshared"}
        return set()

    def await_state(self, name, state, timeout_s=SETTLE_TIMEOUT_S):
        wait_until(lambda: self.states(name) == {state}, timeout_s,
                   f"at {self.name}, {name} is {state}")


def await_links(*sites, timeout_s=SETTLE_TIMEOUT_S):
    """Until each of these core sites follows all others."""
    for site in sites:
        for other in sites:
            if other is not site:
                site.await_state(other.name, "following", timeout_s)


def await_writes(*sites):
    """Until all other core sites hold what these have written so far."""
    for site in sites:
        for node in site.primaries():
            with site.inside(), node.connect() as connection:
                if site.members and site.members.shards:
                    connection.text("CLIENT", "ROUTING", "REDIRECT")
                wait_until(
                    lambda c=connection: c.integer("SITE", "WAIT",
                                                   len(sites) - 1, 1000) == len(sites) - 1,
                    SETTLE_TIMEOUT_S, f"the writes of {site.name} are held")
