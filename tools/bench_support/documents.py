"""Measures the processor time of JSON commands on one node, beside Kvrocks.

Each row is one command on one key, from 50 clients with pipelines of 16. A document has records
with strings, integers and fractions. Needs redis-benchmark, and Kvrocks from tools/test --peers.
"""

import contextlib
import json
import statistics
import subprocess
from typing import NamedTuple

from bench_support.shared import load
from bench_support.shared.program import Flags, Options, execute
from bench_support.shared.repeats import in_turn
from bench_support.shared.report import print_row, print_table
from bench_support.shared.servers import Server
from bench_support.throughput.contenders import KVROCKS, OPTIONS, find_peer

Command = tuple[object, ...]


class Row(NamedTuple):
    name: str
    setup: list[Command]
    command: Command
    requests: int


def document(size: int) -> str:
    records = [{"id": 100_000 + number, "name": f"customer {number:06}", "active": number % 3 == 0,
                "score": round(number * 0.37 % 100, 2), "tags": ["new", "web"]}
               for number in range(size // 84)]
    return json.dumps({"visits": 0, "records": records}, separators=(",", ":"))


def rows() -> list[Row]:
    found = []
    for name, size, requests in (("1 KB", 1000, 40_000), ("100 KB", 100_000, 800)):
        for prefix, path in (("", ()), ("JSON.", ("$",))):
            put = (f"{prefix}SET", "key", *path, document(size))
            found += [Row(f"{prefix}SET of {name}", [], put, requests),
                      Row(f"{prefix}GET of {name}", [put], (f"{prefix}GET", "key"), requests)]
    increment = ("JSON.NUMINCRBY", "key", "$.visits", 1)
    found.append(Row("JSON.NUMINCRBY in 100 KB", [put], increment, 800))
    append = ("JSON.ARRAPPEND", "key", "$.log")
    for count in (100, 100_000):
        empty = ("JSON.SET", "key", "$", '{"log":[]}')
        found.append(Row(f"JSON.ARRAPPEND to {count:,} appended items",
                         [empty, (*append, *range(count))], (*append, 1), 800))
    whole = ("JSON.SET", "key", "$", json.dumps({"log": list(range(100_000))}))
    return [*found, Row("JSON.ARRAPPEND to 100,000 items of one text", [whole], (*append, 1), 800)]


def cost_us(server: Server, row: Row) -> float:
    for command in (("DEL", "key"), *row.setup):
        server.ask(*command)
    server.rest()
    before = server.process_cpu_seconds()
    subprocess.run(load.command_line(server.port, row.requests, 16, *row.command),
                   capture_output=True, check=True)
    return (server.process_cpu_seconds() - before) / row.requests * 1e6


def measure(options: Options) -> None:
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(Server(options.syntropyd))]
        if peer := find_peer(KVROCKS, options):
            servers.append(stack.enter_context(Server(peer, OPTIONS[KVROCKS], KVROCKS)))
        print_table(("µs for each request", *(server.name for server in servers)))
        for row in rows():
            costs: dict[str, list[float]] = {server.name: [] for server in servers}
            for repeat in range(options.repeats):
                for server in in_turn(servers, repeat):
                    costs[server.name].append(cost_us(server, row))
            print_row((row.name, *(f"{statistics.median(own):.1f}" for own in costs.values())))


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--repeats", 3, "turns of each row")
    flags.add_syntropyd()
    execute(measure, flags.parse_args())
