"""Requests of clients, by each way in which they reach a server. The peer always gets them at its
primary, and has two replicas where Syntropy has. A rate counts commands, and a transaction has
three."""

import contextlib
import functools
import hashlib
import itertools
import tempfile
from typing import Callable, Iterator, NamedTuple

from bench_support.machines import is_even, members, seconds_until
from bench_support.shared import load
from bench_support.shared.generator import Load, once_each
from bench_support.shared.servers import Server
from bench_support.throughput.contenders import OURS, Contender
from bench_support.throughput.teams import FORMS, Team
from bench_support.throughput.turns import Bench
from bench_support.wide.gaps import Gap, gap_in_turns
from harness.certificates import Certificate
from harness.server import free_port

SCRIPT = "return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))"
SCRIPT_SHA = hashlib.sha1(SCRIPT.encode()).hexdigest()
TLS_REQUESTS = {100: 200_000, 50_000: 4000}  # of a turn of one second, by the bytes of a value


class Work(NamedTuple):
    fill: str
    commands: tuple[str, ...]
    keys: int
    elements: int = 1
    value_bytes: int = 100


# A command's key is its second word. No two kinds of data share a key.
SHORT = Work("SET a:{k} {v}", (), 100_000)
LONG = Work("SET b:{k} {v}", (), 1000, value_bytes=50_000)
BOARDS = Work("ZADD z:{k} [ {n} m:{f}", (), 4, 25_000)
COMMON = {
    "GET 100 B": SHORT._replace(commands=("GET a:{k}",)),
    "SET 100 B": SHORT._replace(commands=(SHORT.fill,)),
    "GET 50 KB": LONG._replace(commands=("GET b:{k}",)),
    "SET 50 KB": LONG._replace(commands=(LONG.fill,)),
    "ZINCRBY in 25,000": BOARDS._replace(commands=("ZINCRBY z:{k} {i} m:{f}",)),
}
# What tools/bench has no row for. Only a node and a set's primary get these.
RARE = {
    "ZREVRANK in 25,000": BOARDS._replace(commands=("ZREVRANK z:{k} m:{f}",)),
    "APPEND 20 B": Work("SET c:{k} {v}", ("APPEND c:{k} {v}",), 10_000, value_bytes=20),
    "HINCRBY in 30": Work("HSET d:{k} [ f:{f} 0", ("HINCRBY d:{k} f:{f} 1",), 3000, 30),
    "LINDEX in 25,000": Work("RPUSH e:{k} [ {v}", ("LINDEX e:{k} {i}",), 4, 25_000),
    "LSET in 25,000": Work("RPUSH e:{k} [ {v}", ("LSET e:{k} {i} {v}",), 4, 25_000),
    "SRANDMEMBER in 25,000": Work("SADD g:{k} [ m:{f}", ("SRANDMEMBER g:{k}",), 4, 25_000),
    "SMEMBERS of 500": Work("SADD h:{k} [ m:{f}", ("SMEMBERS h:{k}",), 200, 500),
    "SET and DEL": Work("SET i:{k} {v}", ("SET i:{k} {v}", "DEL i:{k}"), 100_000),
}


def in_script(command: str) -> str:
    name, key, *rest = command.split()
    return " ".join(["EVALSHA", SCRIPT_SHA, "1", key, name, *rest])


def in_transaction(command: str) -> str:
    return f"MULTI ; {command} ; EXEC"


class Entries(NamedTuple):
    """Where the clients of each contender connect, and all servers that work for them."""
    doors: dict[str, Server]
    servers: list[Server]

    def fill(self, bench: Bench, works: dict[str, Work]) -> None:
        for door in self.doors.values():
            door.ask("SCRIPT", "LOAD", SCRIPT)
            for work in {one._replace(commands=()) for one in works.values()}:
                bench.generator.run(door, once_each(work.fill, bench.scaled(work.keys),
                                                    work.elements, work.value_bytes))

    def measure(self, bench: Bench, interface: str, works: dict[str, Work],
                wrap: Callable[[str], str] = str) -> Iterator[Gap]:
        seeds = itertools.count()  # with one seed, each turn would find its keys in the caches
        for title, work in works.items():
            requests = Load(tuple(map(wrap, work.commands)), bench.scaled(work.keys), work.elements,
                            work.value_bytes)

            def rate_at(door: Server, requests: Load = requests) -> float:
                for server in self.servers:
                    server.rest()
                return float(bench.generator.run(door, bench.turn_of(requests, next(seeds)))["rps"])

            yield gap_in_turns(interface, title, bench.options.repeats,
                               {name: functools.partial(rate_at, door)
                                for name, door in self.doors.items()})


def entries_of(teams: list[Team]) -> Entries:
    return Entries({team.name: team.primary for team in teams},
                   [node for team in teams for node in team.nodes])


def node(bench: Bench) -> Iterator[Gap]:
    with contextlib.ExitStack() as stack:
        entries = entries_of([Team(stack, one, FORMS["synced-node"], bench.folder)
                              for one in bench.contenders])
        entries.fill(bench, COMMON | RARE)
        yield from entries.measure(bench, "node", COMMON | RARE)


def replica_set(bench: Bench) -> Iterator[Gap]:
    with contextlib.ExitStack() as stack:
        teams = [Team(stack, one, FORMS["set"], bench.folder) for one in bench.contenders]
        entries = entries_of(teams)
        entries.fill(bench, COMMON | RARE)
        yield from entries.measure(bench, "primary", COMMON | RARE)
        yield from entries.measure(bench, "script", COMMON, in_script)
        yield from entries.measure(bench, "transaction", COMMON, in_transaction)
        entries.doors[OURS] = teams[0].nodes[1]
        yield from entries.measure(bench, "another member", COMMON)


def machines(bench: Bench) -> Iterator[Gap]:
    with contextlib.ExitStack() as stack:
        entries = entries_of([Team(stack, one, FORMS["set"], bench.folder)
                              for one in bench.contenders[1:]])
        fronts = stack.enter_context(members(bench.contenders[0].binary, 3, "--machine", "yes"))
        seconds_until(lambda: is_even(fronts[0], 3), "three machines form")
        entries.doors[OURS] = fronts[0]
        entries.fill(bench, COMMON)
        yield from entries.measure(bench, "a machine's front", COMMON)


def tls(bench: Bench) -> Iterator[Gap]:
    """By redis-benchmark, since the load generator has no TLS."""
    with contextlib.ExitStack() as stack:
        own = Certificate(stack.enter_context(tempfile.TemporaryDirectory()))

        def start(contender: Contender) -> int:
            port: int = free_port()
            stack.enter_context(contender.server(bench.folder, "--tls-port", port,
                                                 *own.server_options, policy="always"))
            return port

        ports = {one.name: start(one) for one in bench.contenders}
        for value_bytes, requests in TLS_REQUESTS.items():
            count = bench.options.requests or int(requests * bench.options.seconds)
            for test in ("set", "get"):
                flags = (*own.client_options, "-t", test, "-d", value_bytes, "-r", 1000)

                def rate_at(port: int, count: int = count,
                            flags: tuple[object, ...] = flags) -> float:
                    return float(load.run_at(port, count, 16, *flags)["rps"])

                yield gap_in_turns("TLS", f"{test.upper()} {value_bytes:,} B",
                                   bench.options.repeats,
                                   {name: functools.partial(rate_at, port)
                                    for name, port in ports.items()})
