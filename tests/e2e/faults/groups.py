"""The layouts of Syntropy under test. etcd.py has a group with the same first functions.

`members` are the nodes that suffer a fault: a replica set, or one shard of a cluster.
"""

import collections
import glob
import http.client
import re
import subprocess

from anomalies.client import plain
from faults.writers import PREFIX, TAG
from harness.cli import CLI
from harness.cluster import SETTLE_TIMEOUT_S
from harness.partitions import BUS_PORT, PORT, PRIMARIES, PlacedNode
from harness.placed_pairs import PlacedPairs
from harness.placed_set import WITH_OWN_DNS, NamedServer, PlacedSet
from harness.resp import Connection, ConnectionClosed, is_error
from harness.server import ServerFailure, wait_until
from harness.workload import slot_of

PROBE_PORT_OFFSET = 80  # from the port for clients
ANSWER_TIMEOUT_S = 5
COMMAND_TIMEOUT_S = 180
NO_ANSWER = (OSError, ConnectionClosed, http.client.HTTPException, ServerFailure)

Problem = collections.namedtuple("Problem", "level kind")


def connect(node, timeout_s):
    with node.place.inside():
        return Connection(node.port, timeout_s, node.server.host)


def ask(node, *command, timeout_s=COMMAND_TIMEOUT_S, after=()):
    """The plain reply. An error reply is a ServerFailure. `after`: commands that are sent first."""
    with connect(node, timeout_s) as connection:
        reply = connection.pipeline([*after, command])[-1]
    if is_error(reply):
        raise ServerFailure(f"{node.server.name}: {command[0]} answered {reply[1].decode()}")
    return plain(reply)


def read_own_copy(node, *command):
    return ask(node, *command, after=[("READONLY",)])


def info(node, section):
    lines = ask(node, "INFO", section, timeout_s=ANSWER_TIMEOUT_S).splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def problems(node):
    fields = info(node, "problems")
    return [Problem(*re.match("level=(.*?),kind=(.*?),", fields[name]).groups())
            for name in fields if re.fullmatch(r"problem\d+", name)]


def get(node, path):
    """The status and the text of /livez or /readyz."""
    link = http.client.HTTPConnection(node.server.host, node.port + PROBE_PORT_OFFSET,
                                      timeout=ANSWER_TIMEOUT_S)
    try:
        with node.place.inside():
            link.request("GET", path)
        response = link.getresponse()
        return response.status, response.read().decode()
    finally:
        link.close()


def probe(node, path):
    return get(node, path)[0]


def run_tool(node, *words):
    """The exit code and the output of `syntropy words`, run on the node's machine."""
    wrapper = WITH_OWN_DNS if isinstance(node.server, NamedServer) else ()
    with node.place.inside():
        done = subprocess.run([*wrapper, CLI, *words, "-h", node.server.host, "-p", str(node.port)],
                              cwd=node.server.home, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=COMMAND_TIMEOUT_S, check=False)
    return done.returncode, done.stdout + done.stderr


class Client:
    def __init__(self, member, timeout_s):
        self.member, self.timeout_s = member, timeout_s
        self.connection = None

    def write(self, keys):
        """Whether the write is acknowledged. Each key is its own value."""
        try:
            self.connection = self.connection or connect(self.member, self.timeout_s)
            words = [word for key in keys for word in (key, key)]
            return self.connection.call("MSET", *words) == ("+", b"OK")
        except NO_ANSWER:
            self.close()
            return False

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection = None


class SyntropyGroup:
    """What the layouts share. The nodes of a group aren't started yet."""

    client = Client
    is_cluster = True
    witness = None  # the member that keeps no rows

    def form(self):
        self.start()
        self.members = list(self.nodes)
        if self.is_cluster:
            primary = self.owner_of_slot(slot_of(TAG.strip("{}")))
            self.members = [primary, *self.replica_of(primary)]

    @staticmethod
    def is_primary(member):
        return info(member, "replication")["role"] == "master"

    @staticmethod
    def term(member):
        return int(info(member, "replication")["shard_term"])

    @staticmethod
    def log_files(member):
        return glob.glob(f"{member.server.directory}/changes-*.log")

    @staticmethod
    def stored(member):
        """The writers' keys that have the right value in the member's own copy."""
        keys = read_own_copy(member, "KEYS", PREFIX + "*")
        values = read_own_copy(member, "MGET", *keys) if keys else []
        return {key for key, value in zip(keys, values) if key == value}

    @staticmethod
    def start_damaged(member):
        """Starts the member. If it refuses, this does what its error advises."""
        server = member.server
        try:
            server.start()
        except ServerFailure:
            if "--wal-recovery salvage" not in server.log_tail():
                raise
            server.args += ["--wal-recovery", "salvage"]
            server.start()
            del server.args[-2:]

    # --- what etcd has no part in

    def spread_primaries(self):
        """Undoes failovers that have gathered primaries on one host. Here each node has its own."""

    def hand_over(self, primary, successor):
        if self.is_cluster:
            return ask(successor, "CLUSTER", "FAILOVER")
        return ask(primary, "FAILOVER", "TO", successor.server.host, successor.port)


class SeededGroup(SyntropyGroup, PlacedSet):
    """Three members on hosts of their own. `mode`: set, witness or cluster."""

    def __init__(self, binary, mode):
        self.is_cluster = mode == "cluster"
        super().__init__(binary, ("--probe-port", PORT + PROBE_PORT_OFFSET),
                         PRIMARIES * self.is_cluster, has_witness=mode == "witness")
        self.witness = self.nodes[-1] if mode == "witness" else None

    def announce_names(self):
        for node in self.nodes:
            node.server.args += ["--cluster-announce-ip", node.server.name]

    def add_node(self):
        """A further node with the same options, which isn't started yet."""
        first, name = self.nodes[0].server, f"node{len(self.nodes)}.example"
        server = NamedServer(first.binary, self.network.add(name), first.args, self.dns, name)
        self.nodes.append(PlacedNode(server, BUS_PORT))
        return self.nodes[-1]


class PairsGroup(SyntropyGroup, PlacedPairs):
    """Two members. A node of another shard runs their witness."""

    def __init__(self, binary):
        super().__init__(binary)
        for node in self.nodes:
            node.server.args += ["--probe-port", str(node.port + PROBE_PORT_OFFSET)]
        self.first_primaries = []

    def form(self):
        super().form()
        self.first_primaries = list(filter(self.is_primary, self.nodes))

    def spread_primaries(self):
        for node in self.first_primaries:
            if not self.is_primary(node):
                ask(node, "CLUSTER", "FAILOVER")
                wait_until(node.is_primary, SETTLE_TIMEOUT_S, f"{node.server.name} leads again")
                self.wait_at_rest()
