"""The usual small cluster: six nodes with default options on three hosts, which are network
namespaces. `redis-cli --cluster create --cluster-replicas 1` makes three shards of two."""

import contextlib
import subprocess

from harness.cluster import SETTLE_TIMEOUT_S
from harness.netns import Network
from harness.partitions import (BUS_PORT, NODES, PORT, PRIMARIES, PlacedCluster, PlacedNode,
                                PlacedServer)
from harness.replica_set import wait_formed
from harness.resp import ConnectionClosed
from harness.server import ServerFailure, wait_until
from harness.workload import tags_of

HOSTS = 3


class PlacedPairs(PlacedCluster):
    """Its nodes aren't started yet. `hosts` are their places."""

    def __init__(self, binary):
        self.nodes = []
        self.network = Network()
        self.near, self.far = map(self.network.add, ("near", "far"))
        self.hosts = [self.network.add(f"host{number}") for number in range(HOSTS)]
        for index in range(NODES):
            host, offset = self.hosts[index % HOSTS], index // HOSTS
            server = PlacedServer(binary, host, ["--bind", host.address, "--protected-mode", "no",
                                                 "--cluster-enabled", "yes"])
            server.port, server.appendfsync, server.name = PORT + offset, None, f"node{index}"
            self.nodes.append(PlacedNode(server, BUS_PORT + offset))

    def start(self):
        for node in self.nodes:
            node.start()
        with self.near.inside():
            done = subprocess.run(
                ["redis-cli", "--cluster", "create", *(f"{h}:{p}" for h, p in self.addresses()),
                 "--cluster-replicas", "1", "--cluster-yes"],
                capture_output=True, text=True, timeout=SETTLE_TIMEOUT_S, check=False)
        if done.returncode != 0:
            raise ServerFailure(f"redis-cli made no cluster: {done.stdout}{done.stderr}")
        self.wait_at_rest()

    def nodes_on(self, host):
        return [node for node in self.nodes if node.place is host]

    def wait_at_rest(self):
        """Until each shard has its two nodes and its witness on three hosts."""
        def is_spread(primary):
            members = [primary, *self.replicas(primary), self.witness_host(primary)]
            return len({node.place for node in members if node}) == HOSTS
        wait_formed(self.nodes, PRIMARIES)
        wait_until(lambda: all(is_spread(node) for node in self.nodes if node.is_primary()),
                   SETTLE_TIMEOUT_S, "each witness is on the third host")

    def await_writes_without(self, host):
        """Until each shard has acknowledged a write at a node of another host."""
        def takes(node, key):
            with contextlib.suppress(OSError, ConnectionClosed):
                return node.call("SET", key, 1) == ("+", b"OK")
            return False
        nodes = [node for node in self.nodes if node.place is not host]
        for shard in range(PRIMARIES):
            key = f"{{{tags_of(shard, PRIMARIES)[-1]}}}:probe"
            wait_until(lambda key=key: any(takes(node, key) for node in nodes), SETTLE_TIMEOUT_S,
                       f"shard {shard} takes writes without the host {host.address}")
