"""The servers that tools/bench compares, and what only some of them understand."""

import os
import shutil
from typing import Container, Iterable, NamedTuple

from bench_support import ROOT
from bench_support.shared import report
from bench_support.shared.program import BenchError, Options
from bench_support.shared.servers import REST_TIMEOUT_S, Server
from harness.peers import peer_binary
from harness.server import wait_until

OURS, PREVIOUS, REDIS, VALKEY, KVROCKS = "syntropy", "previous", "redis", "valkey", "kvrocks"
BUILDS = (OURS, PREVIOUS)
IN_MEMORY = (REDIS, VALKEY)
PEERS = {REDIS: "redis-8.8", VALKEY: "valkey-9.1", KVROCKS: "kvrocks-2.14"}  # as in peers.txt
# Redis and Valkey rewrite their log, as they do by default. Their replicas are filled at once.
REDIS_OPTIONS = ("--bind", "127.0.0.1", "--auto-aof-rewrite-percentage", "100",
                 "--repl-diskless-sync-delay", "0")
OPTIONS = {OURS: (), PREVIOUS: (), REDIS: REDIS_OPTIONS, VALKEY: REDIS_OPTIONS,
           KVROCKS: ("--bind", "127.0.0.1", "--workers", "2")}


class Contender(NamedTuple):
    name: str
    binary: str
    options: list[str]  # from the user; they override all others

    def server(self, folder: str, *options: object, policy: str = "everysec") -> Server:
        """A server that is not started yet, with its data below `folder`."""
        return Server(self.binary, [*OPTIONS[self.name], *options, *self.options], self.name,
                      policy, folder)


def find_peer(name: str, options: Options) -> str:
    """The peer's program; empty if there is none. Says what is missing."""
    if name == REDIS and options.redis_server:
        return str(options.redis_server)
    folder = os.environ.setdefault("SYNTROPY_PEERS", os.path.join(ROOT, "build-peers"))
    binary: str = peer_binary(PEERS[name]) if folder else ""
    if os.access(binary, os.X_OK):
        return binary
    binary = (shutil.which("redis-server") or "") if name == REDIS else ""
    instead = f"Using {binary} instead." if binary else "It is left out."
    print(f"{PEERS[name]} is not in {folder}; tools/test --peers installs it. {instead}")
    return binary


def find(options: Options, wanted: Container[str]) -> list[Contender]:
    """This build, the previous one, and the peers that are wanted and installed."""
    found = [Contender(name, os.path.join(folder, "syntropyd"), options.server_option)
             for name, folder in zip(BUILDS, (options.binaries, options.previous)) if folder]
    for name in PEERS:
        if name in wanted and (binary := find_peer(name, options)):
            words = [word for peer, *rest in options.peer_option if peer == name for word in rest]
            found.append(Contender(name, binary, words))
    return found


def versions(contenders: Iterable[Contender]) -> dict[str, str]:
    return {one.name.capitalize(): report.first_line(one.binary, "--version")
            for one in contenders if one.name in PEERS}


def write_back(server: Server) -> None:
    """Makes the server write the changes that it holds in memory to its tables. It keeps its
    caches. Redis and Valkey have no tables."""
    if server.name in BUILDS:
        server.ask("SAVE")
    elif server.name == KVROCKS:
        server.ask("FLUSHMEMTABLE")


def compact(server: Server) -> None:
    """Makes the server's files as small as it can, and waits for the end."""
    server.rest()
    if server.name == KVROCKS:
        write_back(server)
        server.rest()
        server.ask("COMPACT")
        server.rest()
        wait_until(lambda: server.info("rocksdb")["is_compacting"] == "no", REST_TIMEOUT_S,
                   "the compaction ends")
    else:
        server.ask("BGREWRITEAOF")
        wait_until(lambda: server.info("persistence")["aof_rewrite_in_progress"] == "0",
                   REST_TIMEOUT_S, "the compaction ends")
        if server.info("persistence")["aof_last_bgrewrite_status"] != "ok":
            raise BenchError(f"{server.name} could not compact:\n{server.log_tail()}")
    server.rest()
