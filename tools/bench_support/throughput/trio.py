"""A primary with two replicas that fails over by itself, each node in a network namespace.

Syntropy is a replica set with its defaults. A peer has a Sentinel beside each node, with the
same timeout. Needs root.
"""

import contextlib
import os
import subprocess
import threading
import time
from typing import Iterator, NamedTuple

from bench_support.shared.program import BenchError
from bench_support.shared.servers import Server
from bench_support.throughput.contenders import BUILDS, KVROCKS, Contender
from harness.netns import Network, Place, end_with_parent
from harness.resp import Connection, ConnectionClosed
from harness.server import wait_until

PORT, SENTINEL_PORT = 7000, 26379  # each namespace has its own
NODE_TIMEOUT_MS = 2000  # a set's default
CUT_S = 8
SETTLE_S = 120
WRITE_INTERVAL_S = 0.002
REQUEST_TIMEOUT_S = 0.5


class Member(NamedTuple):
    place: Place
    server: Server

    def replication(self) -> dict[str, str]:
        """Empty while the server doesn't answer."""
        with self.place.inside(), contextlib.suppress(BenchError, OSError, ConnectionClosed):
            return self.server.info("replication")
        return {}


class Failover(NamedTuple):
    acknowledged: int
    lost: int
    pause_s: float  # from the cut to the first write on the side of the majority


class Writer(threading.Thread):
    """Sets new keys, one at a time. After a failure it tries the next of its members."""

    def __init__(self, prefix: str, members: list[Member]) -> None:
        super().__init__(daemon=True)
        self.prefix, self.members = prefix, members
        self.acknowledged: dict[str, float] = {}  # the time, by key
        self.stopped = threading.Event()
        self.sent = 0

    def run(self) -> None:
        while not self.stopped.wait(WRITE_INTERVAL_S):
            self.members.append(self.members.pop(0))
            with self.members[0].place.inside(), contextlib.suppress(OSError, ConnectionClosed):
                self.write_until_failure()

    def write_until_failure(self) -> None:
        with Connection(PORT, REQUEST_TIMEOUT_S) as connection:
            while not self.stopped.wait(WRITE_INTERVAL_S):
                self.sent += 1
                key = f"{self.prefix}:{self.sent}"
                if connection.call("SET", key, 1)[0] != "+":
                    return
                self.acknowledged[key] = time.monotonic()


class Trio:
    def __init__(self, network: Network, members: list[Member]) -> None:
        self.network, self.members = network, members

    def primary(self) -> Member:
        """Waits until the two others follow one member."""
        def find() -> list[Member]:
            infos = [member.replication() for member in self.members]
            if sum(info.get("master_link_status") == "up" for info in infos) != 2:
                return []
            return [member for member, info in zip(self.members, infos)
                    if info.get("role") == "master" and info.get("connected_slaves") == "2"]
        found: list[Member] = wait_until(find, SETTLE_S, "two replicas follow one primary")
        return found[0]

    def cut_off_primary(self) -> Failover:
        """Cuts the primary off for CUT_S, while one client on each side writes."""
        old = self.primary()
        others = [member for member in self.members if member is not old]
        near, far = Writer("near", [old]), Writer("far", others)
        near.start()
        time.sleep(1)
        self.network.part([old.place], [member.place for member in others])
        cut_at = time.monotonic()
        far.start()
        time.sleep(CUT_S)
        near.stopped.set()
        wait_until(lambda: far.acknowledged, SETTLE_S, "a replica is promoted")
        far.stopped.set()
        near.join()
        far.join()
        self.network.heal()
        new = self.primary()
        keys = [*near.acknowledged, *far.acknowledged]
        with new.place.inside():
            found = new.server.ask("EXISTS", *keys)
        return Failover(len(keys), len(keys) - found, min(far.acknowledged.values()) - cut_at)


def start_sentinel(stack: contextlib.ExitStack, binary: str, member: Member, primary: str) -> None:
    path = os.path.join(member.server.home, "sentinel.conf")
    with open(path, "w", encoding="ascii") as file:
        file.write(f"port {SENTINEL_PORT}\nprotected-mode no\n"
                   f"sentinel monitor trio {primary} {PORT} 2\n"
                   f"sentinel down-after-milliseconds trio {NODE_TIMEOUT_MS}\n"
                   f"sentinel failover-timeout trio {5 * NODE_TIMEOUT_MS}\n")
    with member.place.inside():
        sentinel = stack.enter_context(subprocess.Popen(
            [binary, path, "--sentinel"], stdout=subprocess.DEVNULL, preexec_fn=end_with_parent))
    stack.callback(sentinel.kill)


def sentinel_knows_all(member: Member) -> bool:
    with member.place.inside(), contextlib.suppress(OSError):
        with Connection(SENTINEL_PORT) as connection:
            return "slaves=2,sentinels=3" in connection.text("INFO", "sentinel")
    return False


@contextlib.contextmanager
def running_trio(contender: Contender, folder: str, sentinel_binary: str) -> Iterator[Trio]:
    with contextlib.ExitStack() as stack:
        network = stack.enter_context(Network())
        places = [network.add(name) for name in "abc"]
        members = []
        for place in places:
            options = ["--bind", "0.0.0.0"]
            if contender.name in BUILDS:
                options += ["--replica-set", "trio", "--protected-mode", "no",
                            "--seeds", ",".join(one.address for one in places)]
            elif contender.name != KVROCKS:
                options += ["--protected-mode", "no"]
            server = contender.server(folder, *options)
            server.port = PORT
            stack.callback(server.close)
            with place.inside():
                server.launch()
            members.append(Member(place, server))
        if contender.name not in BUILDS:
            for member in members:
                wait_until(member.replication, SETTLE_S, f"{contender.name} starts")
            for member in members[1:]:
                with member.place.inside():
                    member.server.ask("SLAVEOF", places[0].address, PORT)
            Trio(network, members).primary()
            for member in members:
                start_sentinel(stack, sentinel_binary, member, places[0].address)
            wait_until(lambda: all(map(sentinel_knows_all, members)), SETTLE_S,
                       "the Sentinels know each other and the replicas")
        yield Trio(network, members)
