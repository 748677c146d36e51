"""Measures the processor time of JSON commands on one node, beside Kvrocks.

In the first table, each row is one command on one key, from 50 clients with pipelines of 16. A
document has records with strings, integers and fractions. The second table compares small changes
and reads at 100 and at 100,000 items, from one client with an endless pipeline.
Needs redis-benchmark, and Kvrocks from tools/test --peers.
"""

import contextlib
import json
import random
import statistics
import subprocess
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from bench_support.shared import load
from bench_support.shared.program import Flags, Options, execute
from bench_support.shared.repeats import in_turn
from bench_support.shared.report import print_row, print_table
from bench_support.shared.servers import Server
from bench_support.throughput.contenders import KVROCKS, OPTIONS, find_peer
from harness.resp import encode

Command = tuple[object, ...]
SIZES = (100, 100_000)
MIN_CPU_S = 0.2  # of one turn, so that it has its share of the work in the background


class Row(NamedTuple):
    name: str
    setup: list[Command]
    command: Command
    requests: int


def compact(value: object) -> str:
    return json.dumps(value, separators=(",", ":"))


def record(number: int) -> object:
    return {"id": 100_000 + number, "name": f"customer {number:06}", "active": number % 3 == 0,
            "score": round(number * 0.37 % 100, 2), "tags": ["new", "web"]}


def document(size: int) -> str:
    return compact({"visits": 0, "records": [record(number) for number in range(size // 84)]})


def rows() -> list[Row]:
    found = []
    for name, size, requests in (("1 KB", 1000, 40_000), ("100 KB", 100_000, 800)):
        for prefix, path in (("", ()), ("JSON.", ("$",))):
            put = (f"{prefix}SET", "key", *path, document(size))
            found += [Row(f"{prefix}SET of {name}", [], put, requests),
                      Row(f"{prefix}GET of {name}", [put], (f"{prefix}GET", "key"), requests)]
    increment = ("JSON.NUMINCRBY", "key", "$.visits", 1)
    found.append(Row("JSON.NUMINCRBY in 100 KB", [put], increment, 800))
    return found


def cost_us(server: Server, row: Row) -> float:
    for command in (("DEL", "key"), *row.setup):
        server.ask(*command)
    server.rest()
    before = server.process_cpu_seconds()
    subprocess.run(load.command_line(server.port, row.requests, 16, *row.command),
                   capture_output=True, check=True)
    return (server.process_cpu_seconds() - before) / row.requests * 1e6


def measure_whole_documents(options: Options, servers: list[Server]) -> None:
    print_table(("µs for each request", *(server.name for server in servers)))
    for row in rows():
        costs: dict[str, list[float]] = {server.name: [] for server in servers}
        for repeat in range(options.repeats):
            for server in in_turn(servers, repeat):
                costs[server.name].append(cost_us(server, row))
        print_row((row.name, *(f"{statistics.median(own):.1f}" for own in costs.values())))


class Subject(NamedTuple):
    """A document whose member "a" has many items or members."""
    name: str
    child: Callable[[int], object]
    is_array: bool
    is_set_whole: bool

    def setup(self, size: int) -> Iterator[Command]:
        children = {f"m{number}": self.child(number) for number in range(size)}
        first = children if self.is_set_whole else {}
        yield "JSON.SET", "key", "$", compact({"a": [*first.values()] if self.is_array else first})
        for name, child in ({} if self.is_set_whole else children).items():
            yield (("JSON.ARRAPPEND", "key", "$.a", compact(child)) if self.is_array
                   else ("JSON.SET", "key", f"$.a.{name}", compact(child)))

    def requests(self, number: int) -> dict[str, list[Command]]:
        """For the child with that number. Each list leaves the size as it was."""
        path = f"$.a[{number}]" if self.is_array else f"$.a.m{number}"
        text = compact(self.child(number))
        counter = path + ".id" * (self.child is record)
        common: dict[str, list[Command]] = {
            "GET of any": [("JSON.GET", "key", path)],
            "NUMINCRBY of any": [("JSON.NUMINCRBY", "key", counter, 1)],
            "SET of any": [("JSON.SET", "key", path, text)],
            "MERGE of one member": [("JSON.MERGE", "key", "$", compact({"b": number}))],
            "TYPE": [("JSON.TYPE", "key", "$.a")]}
        if not self.is_array:
            return {**common, "OBJLEN": [("JSON.OBJLEN", "key", "$.a")],
                    "DEL, SET of any": [("JSON.DEL", "key", path), ("JSON.SET", "key", path, text)]}
        return {**common, "GET of the last": [("JSON.GET", "key", "$.a[-1]")],
                "ARRLEN": [("JSON.ARRLEN", "key", "$.a")],
                "OBJLEN of the root": [("JSON.OBJLEN", "key", "$")],
                "ARRAPPEND, ARRPOP of the first": [("JSON.ARRAPPEND", "key", "$.a", text),
                                                   ("JSON.ARRPOP", "key", "$.a", 0)],
                "ARRINSERT, ARRPOP of any": [("JSON.ARRINSERT", "key", "$.a", number, text),
                                             ("JSON.ARRPOP", "key", "$.a", number // 2)]}


SUBJECTS = (Subject("records, set whole", record, True, True),
            Subject("records, appended", record, True, False),
            Subject("integers, set whole", int, True, True),
            Subject("members, set whole", int, False, True),
            Subject("members, set one by one", int, False, False))


def send(server: Server, commands: Iterable[Command]) -> None:
    load.pipe(server, (encode(*command) for command in commands))


def small_cost_us(server: Server, subject: Subject, size: int, name: str) -> float:
    """Sends batches until MIN_CPU_S is spent, to the document at "key"."""
    chance = random.Random(size)
    count, batch, before = 0, 10, server.process_cpu_seconds()
    while (spent := server.process_cpu_seconds() - before) < MIN_CPU_S:
        commands = [command for _ in range(batch)
                    for command in subject.requests(chance.randrange(size))[name]]
        send(server, commands)
        count, batch = count + len(commands), min(10 * batch, 2000)
    return spent / count * 1e6


def measure_small_requests(options: Options, stack: contextlib.ExitStack) -> None:
    servers = [stack.enter_context(Server(options.syntropyd, name=f"{size:,}")) for size in SIZES]
    print_table(("document", "request", *(f"µs at {server.name}" for server in servers), "ratio"))
    for subject in SUBJECTS:
        for size, server in zip(SIZES, servers):
            send(server, [("DEL", "key"), *subject.setup(size)])
            server.rest()
        for name in subject.requests(0):
            costs: dict[Server, list[float]] = {server: [] for server in servers}
            for repeat in range(options.repeats):
                for server in in_turn(servers, repeat):
                    size = SIZES[servers.index(server)]
                    costs[server].append(small_cost_us(server, subject, size, name))
            small, large = (statistics.median(own) for own in costs.values())
            print_row((subject.name, name, f"{small:.1f}", f"{large:.1f}", f"{large / small:.1f}"))


def measure(options: Options) -> None:
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(Server(options.syntropyd))]
        if peer := find_peer(KVROCKS, options):
            servers.append(stack.enter_context(Server(peer, OPTIONS[KVROCKS], KVROCKS)))
        measure_whole_documents(options, servers)
    with contextlib.ExitStack() as stack:
        measure_small_requests(options, stack)


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--repeats", 3, "turns of each row")
    flags.add_syntropyd()
    execute(measure, flags.parse_args())
