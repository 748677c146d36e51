"""Measures streams.

  speed    XADD, and XREADGROUP of ten entries with their XACK, beside redis-server: everysec,
           50 clients, medians of five interleaved repeats
  steady   XADD with MAXLEN: speed, disk use and memory for each tenth

  tools/bench_streams                          both, with ten million entries: five minutes
  tools/bench_streams --entries 1000000 steady
"""

import contextlib
import re
import socket
import sys
import time
from typing import Callable

from bench_support.shared import load
from bench_support.shared.load import CLIENTS
from bench_support.shared.program import Flags, Options, execute_parts
from bench_support.shared.repeats import medians
from bench_support.shared.servers import Server
from harness.resp import encode

ENTRIES = 160_000  # of a repeat
VALUE = "0123456789a;"
ID = re.compile(rb"\$\d+\r\n\d+-\d+\r\n")
Workload = Callable[[Server, int], float]  # takes the pipeline, and returns entries a second


def add(server: Server, pipeline: int, entries: int = ENTRIES, trim: str = "") -> float:
    command = ["XADD", "s", *trim.split(), "*", "field", VALUE]
    return float(load.run(server, entries, pipeline, *command)["rps"])


def receive(client: socket.socket, ending: bytes, count: int) -> bytes:
    data = b""
    while data.count(ending) < count:
        data += client.recv(1 << 16) or sys.exit("the server has closed the connection")
    return data


def consume(server: Server, pipeline: int) -> float:
    """Each client sends its next request when it has its reply."""
    with contextlib.ExitStack() as stack:
        clients = {stack.enter_context(socket.create_connection(("127.0.0.1", server.port))):
                   encode(*f"XREADGROUP GROUP g c{n} COUNT 10 STREAMS s >".split()) * pipeline
                   for n in range(CLIENTS)}
        ack = b"*13\r\n$4\r\nXACK\r\n$1\r\ns\r\n$1\r\ng\r\n"
        began = time.perf_counter()
        for client, read in clients.items():
            client.sendall(read)
        for left in reversed(range(ENTRIES // (10 * pipeline * CLIENTS))):
            for client in clients:
                ids = ID.findall(receive(client, b";\r\n", 10 * pipeline))
                client.sendall(b"".join(ack + b"".join(ids[i:i + 10])
                                        for i in range(0, len(ids), 10)))
            for client, read in clients.items():
                receive(client, b":10\r\n", pipeline)
                if left:
                    client.sendall(read)
    return ENTRIES / (time.perf_counter() - began)


def measure(server: Server, workload: Workload, pipeline: int) -> list[float]:
    """Entries a second, and microseconds of the server's processor time for each."""
    before = server.cpu_seconds()
    rate = workload(server, pipeline)
    time.sleep(0.5)  # for what it does in the background
    return [rate, (server.cpu_seconds() - before) * 1e6 / ENTRIES]


def speed(options: Options) -> None:
    workloads: dict[str, Workload] = {"XADD": add, "XREADGROUP and XACK": consume}
    with Server(options.syntropyd) as ours, Server("redis-server", name="redis") as theirs:
        for server in (ours, theirs):
            server.ask("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
        for pipeline in (1, 16):
            for name, workload in workloads.items():
                rate, cpu, their_rate, their_cpu = medians(5, lambda: [
                    *measure(ours, workload, pipeline), *measure(theirs, workload, pipeline)])
                print(f"{name}, pipeline {pipeline}: {rate:,.0f} entries a second at {cpu:.1f} us, "
                      f"redis-server {their_rate:,.0f} at {their_cpu:.1f} us: "
                      f"{rate / their_rate:.2f}", flush=True)


def steady(options: Options) -> None:
    with Server(options.syntropyd) as server:
        for tenth in range(1, 11):
            rate = add(server, 16, options.entries // 10, "MAXLEN ~ 10000")
            print(f"{tenth * options.entries // 10:,} entries: {rate:,.0f} a second, "
                  f"{server.disk_text()}, {server.memory_text()}", flush=True)


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--entries", 10_000_000, "of steady")
    flags.add_syntropyd()
    execute_parts(flags, {"speed": speed, "steady": steady})
