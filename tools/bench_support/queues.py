"""Measures queues whose clients wait.

  latency   from a push to the reply of a waiting BLPOP, beside redis-server
  steady    1,000 clients wait while elements pass: speed, disk use and memory for each tenth
  idle      processor time and memory of clients that only wait

  tools/bench_queue                            all, with ten million elements: ten minutes
  tools/bench_queue --elements 1000000 steady
"""

import contextlib
import resource
import socket
import statistics
import subprocess
import time

from bench_support.shared import load
from bench_support.shared.client import Client
from bench_support.shared.program import Flags, Options, execute_parts
from bench_support.shared.repeats import medians
from bench_support.shared.servers import Server
from harness.server import wait_until

MAX_FILES = resource.getrlimit(resource.RLIMIT_NOFILE)[1]


def connect(server: Server, number: int = 0) -> socket.socket:
    """One source address has too few ports for all."""
    return socket.create_connection(("127.0.0.1", server.port),
                                    source_address=(f"127.0.0.{1 + number // 4000}", 0))


def await_waiters(server: Server, count: int) -> None:
    with Client(server.port) as client:
        wait_until(lambda: int(client.info("clients")["blocked_clients"]) == count, 60, "all wait")


def median_latency_us(server: Server) -> float:
    waits = []
    with connect(server) as waiter, connect(server) as pusher:
        for _ in range(3000):
            waiter.sendall(b"PING\r\nBLPOP q 0\r\n")
            waiter.recv(100)
            began = time.perf_counter()
            pusher.sendall(b"RPUSH q 0123456789\r\n")
            waiter.recv(100)
            waits.append(time.perf_counter() - began)
            pusher.recv(100)
    return 1e6 * statistics.median(waits)


def latency(options: Options) -> None:
    with Server(options.syntropyd) as ours, Server("redis-server", name="redis") as theirs:
        here, there = medians(11, lambda: [median_latency_us(ours), median_latency_us(theirs)])
    print(f"push to reply: {here:.1f} us, redis-server {there:.1f} us: {here / there:.2f}")


def steady(options: Options) -> None:
    elements = options.elements
    with Server(options.syntropyd) as server:
        pops = load.command_line(server.port, elements // 10, 10, "BLPOP", "q", 0, clients=1000)
        for tenth in range(1, 11):
            with subprocess.Popen(pops, stdout=subprocess.DEVNULL) as waiters:
                try:
                    await_waiters(server, 1000)
                    began = time.monotonic()
                    load.run(server, elements // 10, 10, "RPUSH", "q", "x" * 100)
                except BaseException:
                    waiters.kill()  # or they would wait for ever
                    raise
            rate = elements // 10 / (time.monotonic() - began)
            print(f"{tenth * elements // 10:,} elements: {rate:,.0f} a second, "
                  f"{server.disk_text()}, {server.memory_text()}", flush=True)


def idle(options: Options) -> None:
    def report(count: int) -> None:
        await_waiters(server, count)
        time.sleep(1)
        before = server.cpu_seconds()
        time.sleep(10)
        print(f"{count:,} clients wait: {(server.cpu_seconds() - before) * 10:.1f}% of a core, "
              f"{server.memory_text()}")

    clients = min(options.clients, MAX_FILES * 2 // 3)
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(Server(options.syntropyd, ["--maxclients", clients + 10]))
        report(0)
        for number in range(clients):
            stack.enter_context(connect(server, number)).sendall(b"BLPOP q%d 999\r\n" % number)
        report(clients)


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--elements", 10_000_000)
    flags.add("--clients", 100_000, "of idle, as far as the limit of open files allows")
    flags.add_syntropyd()
    resource.setrlimit(resource.RLIMIT_NOFILE, (MAX_FILES, MAX_FILES))
    execute_parts(flags, {"latency": latency, "steady": steady, "idle": idle})
