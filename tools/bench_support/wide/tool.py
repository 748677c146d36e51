"""The tool's commands that move or compare all data, beside what a user of the peer would do.

  import, restore   the peer starts from its dump
  follow            the peer becomes a replica. With --switch, the tool also compares all keys
  compare           DEBUG DIGEST at two peers
  feed tail         redis-cli reads a stream with the same number of entries

A rate counts keys, or the elements of large values.
"""

import contextlib
import functools
import os
import shutil
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Callable, Iterator

from bench_support.shared.cluster import HOST
from bench_support.shared.generator import once_each
from bench_support.shared.program import BenchError
from bench_support.shared.servers import REST_TIMEOUT_S, Server
from bench_support.throughput.turns import Bench
from bench_support.wide.gaps import Gap, gap_in_turns
from harness.server import wait_until

DATA = {"strings": ("MSET [ k:{k} {v}", 500_000, 1),  # a fill, its keys and the elements of each
        "large sorted sets": ("ZADD z:{k} [ {n} m:{f}", 5, 100_000)}
FEED_ENTRIES = 100_000


def seconds_of(work: Callable[..., object], *arguments: object) -> float:
    begin = time.monotonic()
    work(*arguments)
    return time.monotonic() - begin


def run(*command: object) -> None:
    done = subprocess.run(list(map(str, command)), stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        raise BenchError(f"{' '.join(map(str, command))}: {done.stderr[-500:]}")


class Moves:
    """One data set at a node and at a peer. Each move returns its seconds."""

    def __init__(self, stack: contextlib.ExitStack, bench: Bench) -> None:
        self.bench = bench
        self.tool = os.path.join(bench.options.binaries, "syntropy")
        self.backups = stack.enter_context(tempfile.TemporaryDirectory(dir=bench.folder))
        self.node = stack.enter_context(self._node())
        self.peer = stack.enter_context(self._peer())
        self.dump = os.path.join(self.peer.directory, "dump.rdb")

    def _node(self) -> Server:
        return self.bench.contenders[0].server(self.bench.folder, policy="always")

    def _peer(self) -> Server:
        return self.bench.contenders[1].server(self.bench.folder, "--appendonly", "no",
                                               "--enable-debug-command", "yes")

    def _peer_with_dump(self) -> Server:
        peer = self._peer()
        shutil.copy(self.dump, peer.directory)
        return peer

    def _check(self, target: Server) -> None:
        if target.ask("DBSIZE") != self.peer.ask("DBSIZE"):
            raise BenchError(f"{target.name} has not got all keys")

    def fill(self, command: str, keys: int, elements: int) -> None:
        for server in (self.node, self.peer):
            self.bench.generator.run(server, once_each(command, keys, elements))
        self.peer.ask("SAVE")
        run(self.tool, "backup", "create", self.backups, "-p", self.node.port)
        self.node.rest()

    def import_dump(self) -> float:
        return self._into_node("import", self.dump)

    def restore(self) -> float:
        return self._into_node("restore", self.backups)

    def _into_node(self, *command: object) -> float:
        with self._node() as target:
            seconds = seconds_of(run, self.tool, *command, "-p", target.port)
            self._check(target)
        return seconds

    def start_peer(self) -> float:
        with contextlib.closing(self._peer_with_dump()) as target:
            seconds = seconds_of(target.start)
            self._check(target)
        return seconds

    def follow(self) -> float:
        with self._node() as target:
            seconds = seconds_of(
                run, self.tool, "follow", f"redis://{HOST}:{self.peer.port}",
                f"{HOST}:{target.port}", "--switch", "--state", os.path.join(target.home, "follow"))
            self.peer.ask("CLIENT", "UNPAUSE")
            self._check(target)
        return seconds

    def replicate_peer(self) -> float:
        with self._peer() as target:
            def has_copied() -> bool:
                return target.info("replication")["master_link_status"] == "up"

            target.ask("REPLICAOF", HOST, self.peer.port)
            return seconds_of(wait_until, has_copied, REST_TIMEOUT_S, "the peer has copied")

    def compare(self) -> float:
        with contextlib.closing(self._node()) as twin:
            self.node.clone_into(twin)
            return seconds_of(run, self.tool, "compare", f"{HOST}:{self.node.port}",
                              f"{HOST}:{twin.port}")

    def compare_peers(self) -> float:
        def digest_both() -> None:
            for asked in [pool.submit(one.ask, "DEBUG", "DIGEST") for one in (self.peer, twin)]:
                asked.result()

        with self._peer_with_dump() as twin, ThreadPoolExecutor() as pool:
            return seconds_of(digest_both)


def gap_of(bench: Bench, interface: str, work: str, count: int,
           *timers: Callable[[], float]) -> Gap:
    """`timers`: ours and the peer's."""
    def rate_of(timer: Callable[[], float]) -> float:
        return count / timer()

    return gap_in_turns(interface, work, bench.options.repeats,
                        {one.name: functools.partial(rate_of, timer)
                         for one, timer in zip(bench.contenders, timers)})


def moves(bench: Bench) -> Iterator[Gap]:
    for title, (command, keys, elements) in DATA.items():
        if elements == 1:
            keys = bench.scaled(keys)
        else:
            elements = bench.scaled(elements)
        with contextlib.ExitStack() as stack:
            data = Moves(stack, bench)
            data.fill(command, keys, elements)
            for name, ours, theirs in (("import", data.import_dump, data.start_peer),
                                       ("restore", data.restore, data.start_peer),
                                       ("follow", data.follow, data.replicate_peer),
                                       ("compare", data.compare, data.compare_peers)):
                yield gap_of(bench, name, title, keys * elements, ours, theirs)


def feed(bench: Bench) -> Iterator[Gap]:
    entries = bench.scaled(FEED_ENTRIES)
    tool = os.path.join(bench.options.binaries, "syntropy")
    groups = iter(range(bench.options.repeats))
    with contextlib.ExitStack() as stack:
        node, peer = (stack.enter_context(one.server(bench.folder, policy="always"))
                      for one in bench.contenders[:2])
        node.ask("FEED", "CREATE", "changes", "PREFIX", "k:", "WITHVALUES", "MAXLEN", 2 * entries)
        bench.generator.run(node, once_each("SET k:{k} {v}", entries))
        bench.generator.run(peer, once_each("XADD changes * key k:{k} value {v}", entries))
        yield gap_of(
            bench, "feed tail", "values of 100 B", entries,
            lambda: seconds_of(run, tool, "feed", "tail", "changes", "-p", node.port, "--once",
                               "--group", f"reader{next(groups)}"),
            lambda: seconds_of(run, "redis-cli", "-p", peer.port, "--json", "XRANGE", "changes",
                               "-", "+"))
