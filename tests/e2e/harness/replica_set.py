"""Nodes that form a replica set or a cluster by their seeds."""

import contextlib

from harness.cluster import SETTLE_TIMEOUT_S, Node, lacks_witness
from harness.resp import ConnectionClosed
from harness.server import Server, ServerFailure, free_port, wait_until

SET_NAME = "shop"


def seeds_of(nodes):
    return ",".join(f"localhost:{node.port}@{node.bus_port}" for node in nodes)


def knows_that_it_counts(node):
    """A replica learns that it counts, and that its shard is formed, later than its primary."""
    problems = str(node.fields("INFO", "problems"))
    return "kind=not-formed" not in problems and "kind=not-counted" not in problems


def wait_formed(nodes, shards=1):
    """Until all nodes know just each other, and each counts in its shard."""
    def is_formed():
        with contextlib.suppress(OSError, ConnectionClosed, ServerFailure):
            infos = [node.fields("INFO", "replication") for node in nodes]
            primaries = [info for info in infos if info["role"] == "master"]
            return (len(primaries) == shards
                    and not any(lacks_witness(info, shards) for info in primaries)
                    and sum(str(info).count("state=online") + ("replica_set_witness" in info)
                            for info in infos) == len(nodes) - shards
                    and sum(int(info.get("shard_members", 0)) for info in primaries) == len(nodes)
                    and all(info.get("master_link_status", "up") == "up" for info in infos)
                    and all(node.is_ok() and len(node.nodes()) == len(nodes) for node in nodes)
                    and all(map(knows_that_it_counts, nodes)))
        return False
    wait_until(is_formed, SETTLE_TIMEOUT_S, "the nodes have formed")


class ReplicaSet:
    """`new_server(*options)` makes a server that isn't started, and that the caller ends. With
    `shards`, the nodes form a cluster instead."""

    def __init__(self, new_server, *options, count=3, shards=0):
        self.new_server = new_server
        self.shards = shards
        self.kind = ("--cluster-shards", shards) if shards else ("--replica-set", SET_NAME)
        self.nodes = [self.new_node(*options) for _ in range(count)]
        self.seeds = seeds_of(self.nodes)
        for node in self.nodes:
            node.server.args += ["--seeds", self.seeds]

    def new_node(self, *options):
        bus_port = free_port()
        server = self.new_server(*self.kind, "--cluster-port", bus_port, *options)
        server.port = free_port()
        return Node(server, bus_port)

    def start(self):
        for node in self.nodes:
            if node.server.process is None:
                node.server.launch()
        wait_formed(self.nodes, self.shards or 1)
        return self

    def disconnect(self):
        for node in self.nodes:
            node.disconnect()

    def primary(self):
        running = [node for node in self.nodes if node.server.process]
        return wait_until(lambda: next(filter(Node.is_primary, running), None), SETTLE_TIMEOUT_S,
                          "a member is the primary")

    def replicas(self):
        primary = self.primary()
        return [node for node in self.nodes if node is not primary]

    def demote(self, node):
        """Starts the members that are down, and makes another member the primary."""
        self.start()  # the node may win an election that is under way
        wait_until(lambda: not node.is_primary() or node.call("FAILOVER") is None,
                   SETTLE_TIMEOUT_S, "it hands over")
        self.start()

    def kill_primary_and_return(self, is_killed=True):
        """Unless `is_killed`, the primary gets SIGTERM."""
        primary = self.primary()
        primary.disconnect()
        (primary.server.kill if is_killed else primary.server.stop)()
        self.primary()
        self.start()


@contextlib.contextmanager
def running_set(binary, server_class=Server, options=()):
    """A formed ReplicaSet for a program that is no E2ETest."""
    members = ReplicaSet(lambda *args: server_class(binary, (*options, *args)))
    try:
        yield members.start()
    finally:
        members.disconnect()
        for node in members.nodes:
            node.server.close()
