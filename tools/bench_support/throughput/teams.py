"""Team: the nodes of one contender on this machine, which are measured as one."""

import contextlib
import os
from typing import NamedTuple

from bench_support.shared.cluster import HOST
from bench_support.shared.program import BenchError
from bench_support.shared.servers import REST_TIMEOUT_S, Server
from bench_support.throughput.contenders import BUILDS, KVROCKS, Contender, write_back
from harness.replica_set import ReplicaSet
from harness.server import wait_until

MAX_PAUSE_S = 3600  # nodes that were paused for less don't take each other for dead
CGROUP_LIMITS = {"/sys/fs/cgroup/memory": "memory.limit_in_bytes",  # version 1
                 "/sys/fs/cgroup": "memory.max"}


class Form(NamedTuple):
    """How a contender is deployed."""
    text: str
    nodes: int  # 1 is a standalone node
    policy: str  # appendfsync, of each side


FORMS = {
    "set": Form("a replica set; peers have two replicas; all have appendfsync always", 3, "always"),
    "node": Form("one standalone node of each; all have appendfsync everysec", 1, "everysec"),
    "synced-node": Form("one standalone node of each; all have appendfsync always", 1, "always"),
}


class NoMemoryLimit(BenchError):
    """This process may not make a control group."""


def limited_launcher(stack: contextlib.ExitStack, name: str, limit_mib: int) -> list[str]:
    """What to put before a command, so that the process and the page cache of its files share this
    much memory. `stack` removes the control group."""
    for root, limit_file in CGROUP_LIMITS.items():
        path = os.path.join(root, f"syntropy-bench-{os.getpid()}-{name}")
        with contextlib.suppress(OSError):
            os.mkdir(path)
            stack.callback(os.rmdir, path)
            with open(os.path.join(path, limit_file), "r+", encoding="ascii") as file:
                file.write(str(limit_mib << 20))
            return ["sh", "-c", 'echo $$ > "$0"/cgroup.procs && exec "$@"', path]
    raise NoMemoryLimit("a limit of memory needs a control group: run this as root")


class Team:
    """A primary and its replicas, if the form has any. Not thread-safe."""

    def __init__(self, stack: contextlib.ExitStack, contender: Contender, form: Form, folder: str,
                 limit_mib: int = 0) -> None:
        """Starts the nodes, and `stack` ends them. `limit_mib` is each node's memory; 0 is no
        limit. Raises NoMemoryLimit."""
        self.name = contender.name
        self.nodes: list[Server] = []  # the primary is the first

        def new_node(*options: object) -> Server:
            if limit_mib and self.name == KVROCKS:  # it ignores the limit, and would take 4 GiB
                options += ("--rocksdb.block_cache_size", limit_mib // 3)
            group = f"{self.name}-{len(self.nodes)}"
            launcher = limited_launcher(stack, group, limit_mib) if limit_mib else []
            node = contender.server(folder, *options, policy=form.policy)
            stack.callback(node.close)
            node.launcher = launcher
            self.nodes.append(node)
            return node

        if self.name in BUILDS and form.nodes > 1:
            members = ReplicaSet(new_node, "--repl-timeout", MAX_PAUSE_S, count=form.nodes)
            with contextlib.ExitStack() as connections:
                connections.callback(members.disconnect)
                primary = members.start().primary().server
            self.nodes.sort(key=lambda node: node is not primary)
            # Only now, because the first election would wait for a share of this time.
            primary.ask("CONFIG", "SET", "cluster-node-timeout", MAX_PAUSE_S * 1000)
        else:
            # A read-only replica of Kvrocks would refuse write_back().
            options = (("--slave-read-only", "no") if self.name == KVROCKS
                       else ("--repl-timeout", MAX_PAUSE_S))
            for _ in range(form.nodes):
                new_node(*options).start()
            for replica in self.nodes[1:]:
                replica.ask("SLAVEOF", HOST, self.primary.port)
        self.catch_up()

    @property
    def primary(self) -> Server:
        return self.nodes[0]

    def catch_up(self) -> None:
        """Waits until the replicas have all that the primary has now."""
        offset = self.primary.offset()

        def has_all(replica: Server) -> bool:
            try:
                info = replica.info("replication")
            except (BenchError, OSError):  # Kvrocks refuses while it opens files that it has got
                if replica.process.poll() is not None:
                    raise BenchError(f"{self.name} has ended:\n{replica.log_tail()}") from None
                return False
            if info["role"] == "master":
                raise BenchError(f"{self.name} has failed over:\n{replica.log_tail()}")
            return info["master_link_status"] == "up" and int(info["slave_repl_offset"]) >= offset

        wait_until(lambda: all(map(has_all, self.nodes[1:])), REST_TIMEOUT_S,
                   f"the replicas of {self.name} have all writes")

    def settle(self) -> None:
        """Makes all nodes do the work that they have put off, and waits until they are idle."""
        self.catch_up()
        for node in self.nodes:
            write_back(node)
        for node in self.nodes:
            node.rest()

    def pause(self) -> None:
        """Stops all nodes where they are, and leaves the kernel nothing to write for them."""
        for node in self.nodes:
            node.pause()
        for node in self.nodes:
            node.sync_files()

    def resume(self) -> None:
        for node in self.nodes:
            node.resume()
