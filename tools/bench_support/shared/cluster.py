"""A cluster of servers on this machine."""

import contextlib
import os
import random
import shutil
import signal
import socket
import subprocess
from typing import Iterable, Iterator, Optional

from bench_support.shared.program import BenchError
from bench_support.shared.servers import Server
from harness.cluster import Cluster, Node
from harness.replica_set import ReplicaSet
from harness.resp import Connection
from harness.server import wait_until
from harness.workload import slot_of

HOST = "127.0.0.1"
# Below what the kernel gives to outgoing connections, with room for the bus at port + 10000.
FIRST_PORT, LAST_PORT, BUS_OFFSET = 12000, 22000, 10000
SETTLE_S = 90
SlotRanges = list[tuple[int, int]]  # first and last


def free_port_pair() -> int:
    """A port that is free, and so is its bus port."""
    while True:
        port = random.randrange(FIRST_PORT, LAST_PORT)
        with contextlib.suppress(OSError), socket.socket() as client, socket.socket() as bus:
            client.bind((HOST, port))
            bus.bind((HOST, port + BUS_OFFSET))
            return port


def address(node: Node) -> str:
    return f"{HOST}:{node.port}"


def slots_of(node: Node) -> SlotRanges:
    """The slots that the node itself says it owns."""
    parts = (part.partition("-") for part in node.nodes()[node.id()]["slots"])
    return [(int(first), int(last or first)) for first, _, last in parts]


def lies_in(slots: SlotRanges, tag: str) -> bool:
    """`tag` is a hash tag, or a key without one."""
    return any(first <= slot_of(tag) <= last for first, last in slots)


def take_away(node: Node, way: str) -> None:
    """`way` is "kill" for kill -9, or "stop" for SIGSTOP."""
    node.disconnect()
    if way == "kill":
        node.kill()
    else:
        os.kill(node.server.pid(), signal.SIGSTOP)


def bring_back(node: Node, way: str) -> None:
    """Undoes take_away()."""
    if way == "kill":
        node.start()
    else:
        os.kill(node.server.pid(), signal.SIGCONT)


def redis_cli_cluster(*arguments: object, timeout_s: float) -> None:
    done = subprocess.run(["redis-cli", "--cluster", *map(str, arguments), "--cluster-yes"],
                          capture_output=True, text=True, timeout=timeout_s, check=False)
    if done.returncode != 0:
        raise BenchError(f"redis-cli --cluster {arguments[0]}: {done.stdout[-2000:]}{done.stderr}")


class LocalCluster(Cluster):
    """Nodes that keep their default bus port, which redis-cli expects. As a context it ends them
    and removes their data. `keep_logs` is a folder for copies of their logs. Not thread-safe."""

    def __init__(self, binary: str, count: int, node_timeout_ms: int, options: Iterable[str] = (),
                 name: str = "syntropy", keep_logs: Optional[str] = None) -> None:
        # The base's constructor would ask for a test case.
        self.keep_logs = keep_logs
        self.nodes: list[Node] = []
        arguments = ["--cluster-enabled", "yes", "--cluster-node-timeout", node_timeout_ms]
        arguments += options
        try:
            for _ in range(count):
                server = Server(binary, arguments, name)
                server.port = free_port_pair()
                self.adopt(server, server.port + BUS_OFFSET).start()
        except BaseException:
            self.__exit__()
            raise

    def __enter__(self) -> "LocalCluster":
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.nodes:
            node.disconnect()
            if self.keep_logs and os.path.exists(node.server.log_path):
                os.makedirs(self.keep_logs, exist_ok=True)
                shutil.copy(node.server.log_path, os.path.join(self.keep_logs, f"{node.port}.log"))
            node.server.close()

    def primaries(self) -> list[Node]:
        return [node for node in self.nodes if node.is_primary()]

    def create_by_redis_cli(self) -> None:
        """Gives each primary one replica. Returns when all nodes agree about all roles."""
        redis_cli_cluster("create", *map(address, self.nodes), "--cluster-replicas", 1,
                          timeout_s=SETTLE_S)
        replicas = len(self.nodes) // 2
        self.wait_known(len(self.nodes))
        wait_until(lambda: sum(node.is_linked() for node in self.nodes) == replicas,
                   SETTLE_S, "replicas follow their primaries")
        wait_until(lambda: all(sum("slave" in peer["flags"] for peer in node.nodes().values())
                               == replicas for node in self.nodes),
                   SETTLE_S, "all know who is a replica")
        self.wait_ok()
        for primary in self.primaries():
            self.wait_members(primary)


class OwnCopy(Node):
    """A member of a set whose reads aren't passed on to the primary."""

    def connect(self) -> Connection:
        connection = super().connect()
        connection.call("READONLY")
        return connection


@contextlib.contextmanager
def pair_with_witness(binary: str, options: Iterable[str]) -> Iterator[tuple[Node, Node]]:
    """The primary and the replica of a set. Its witness lets the primary take writes while the
    replica is away."""
    with contextlib.ExitStack() as stack:
        def new_server(*arguments: object) -> Server:
            server = Server(binary, [*arguments, "--cluster-node-timeout", 5000, *options],
                            "syntropy")
            stack.callback(server.close)
            return server

        members = ReplicaSet(new_server)
        stack.callback(members.disconnect)
        *copies, witness = members.nodes
        witness.server.args += ["--replica-set-witness", "yes"]
        primary = members.start().primary()
        (replica,) = (OwnCopy(node.server, node.bus_port) for node in copies if node is not primary)
        stack.callback(replica.disconnect)
        yield primary, replica
