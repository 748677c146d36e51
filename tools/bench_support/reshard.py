"""Measures what clients notice while slots move: their latency and their errors.

Makes six nodes on this machine, three primaries and a replica each, fills them, and lets clients of
ioredis and of python3-redis, two processes, write and read at a steady rate. Then slots of the
first two primaries go to the third, in one of two ways:

  migrateslots   CLUSTER MIGRATESLOTS, as `syntropy cluster rebalance` does it
  redis-cli      redis-cli --cluster reshard, slot by slot
  redis          the same of six redis-server, to measure it by: the clients share the machine

Prints the 99th percentile before and during the move, what failed in spite of what the clients try
by themselves, whether every key is there once, with its value, and what `syntropy compare` says of
each primary and its replica before and after.

  tools/bench_reshard                         all ways, about 4 minutes
  tools/bench_reshard --ways migrateslots --slots 4096 --keys 200000

Needs redis-cli, redis-server, python3-redis, node, and the tests built (they bring ioredis).
"""

import logging
import os
import statistics
import subprocess
import sys
import threading
import time

from redis.cluster import RedisCluster  # type: ignore[import]

from bench_support.shared.client import chunks, value_of
from bench_support.shared.cluster import HOST, LocalCluster, address, redis_cli_cluster, slots_of
from bench_support.shared.program import BUILD, BenchError, Flags, Options, execute
from bench_support.shared.repeats import percentile
from bench_support.shared.report import say

CLIENTS = {"ioredis": ("node", "reshard_client.js"),
           "redis-py": (sys.executable, "reshard_client.py")}
Span = tuple[float, float]  # from when and until when, as time.time() tells it


class Load:
    """A process of clients, and what it says. reshard_client.js describes its lines."""

    def __init__(self, options: Options, port: int, program: str, script: str) -> None:
        arguments = [port, options.clients // 2, options.rate, options.share]
        self.process = subprocess.Popen(
            [program, os.path.join(os.path.dirname(__file__), script), *map(str, arguments)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            env={**os.environ, "NODE_PATH": options.node_modules})
        self.samples: list[tuple[float, float]] = []  # when, and the milliseconds that it took
        self.failures: list[tuple[float, str]] = []  # when, and the error
        self.values: dict[str, str] = {}  # what each key must hold in the end
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self) -> None:
        assert self.process.stdout
        for line in self.process.stdout:
            words = line.split()
            if words[0] == "!":
                self.failures.append((time.time(), line[2:].strip()))
            elif words[0] == "=":
                self.values[words[1]] = words[2]
            else:
                self.samples.append((int(words[0]) / 1000, float(words[1])))

    def stop(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()
        self.reader.join()
        self.process.wait()

    def latencies_ms(self, span: Span) -> list[float]:
        return [took for at, took in self.samples if span[0] <= at < span[1]]


def move_by_migrateslots(cluster: LocalCluster, slots: int) -> None:
    target = cluster[2].id()
    for source in cluster[:2]:
        first, last = slots_of(source)[0]
        source.text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", max(first, last - slots // 2 + 1),
                    last, "NODE", target)
    for source in cluster[:2]:
        while True:
            words = value_of(source.call("CLUSTER", "GETSLOTMIGRATIONS"))[0]
            move = dict(zip(words[::2], words[1::2]))
            if move[b"state"] == b"success":
                break
            if move[b"state"] in (b"failed", b"canceled"):
                raise BenchError(f"the move failed: {move[b'message'].decode()}")
            time.sleep(0.05)


def move_by_redis_cli(cluster: LocalCluster, slots: int) -> None:
    redis_cli_cluster("reshard", address(cluster[0]), "--cluster-from",
                      f"{cluster[0].id()},{cluster[1].id()}", "--cluster-to", cluster[2].id(),
                      "--cluster-slots", slots, timeout_s=600)


WAYS = {"migrateslots": move_by_migrateslots, "redis-cli": move_by_redis_cli,
        "redis": move_by_redis_cli}


def compared(options: Options, cluster: LocalCluster) -> str:
    """The verdict of `syntropy compare` on each primary and its replica."""
    tool = os.path.join(os.path.dirname(options.syntropyd), "syntropy")
    verdicts = []
    by_id = {node.id(): node for node in cluster.nodes}
    for node in cluster.nodes:
        primary = by_id.get(node.nodes()[node.id()]["primary"])
        if primary is None:
            continue
        for _ in range(50):  # what was written last may be on its way
            done = subprocess.run([tool, "compare", address(primary), address(node)],
                                  capture_output=True, text=True, check=False)
            if done.returncode == 0:
                break
            time.sleep(0.2)
        verdicts.append({0: "equal", 1: "different"}.get(done.returncode, done.stderr.strip()))
    return ", ".join(verdicts)


def count_keys(cluster: LocalCluster, expected: int) -> int:
    """The keys of all primaries. Waits a minute for the sources to drop the keys that moved."""
    deadline = time.time() + 60
    while True:
        keys: int = sum(node.keys() for node in cluster.primaries())
        if keys == expected or time.time() >= deadline:
            return keys
        time.sleep(0.2)


def print_latencies(loads: dict[str, Load], spans: dict[str, Span]) -> None:
    before, during = ([took for load in loads.values() for took in load.latencies_ms(span)]
                      for span in spans.values())
    say(f"{len(before)} operations before, {len(during)} during")
    for name, share in (("p50", 0.5), ("p99", 0.99), ("p99.9", 0.999)):
        then, now = percentile(before, share), percentile(during, share)
        say(f"{name}: {then:.2f} ms before, {now:.2f} ms during, ratio {now / then:.2f}")
    for kind, load in loads.items():
        say(f"p99 of {kind} alone: " + ", ".join(
            f"{percentile(load.latencies_ms(spans[name]), 0.99):.2f} ms {name}" for name in spans))
    say(f"longest: {max(before):.1f} ms before, {max(during):.1f} ms during; "
        f"mean {statistics.mean(before):.2f} and {statistics.mean(during):.2f} ms")


def measure(options: Options, way: str, cluster: LocalCluster) -> None:
    client = RedisCluster(host=HOST, port=cluster[0].port)
    for numbers in chunks(range(options.keys), 2000):
        pipe = client.pipeline()
        for number in numbers:
            pipe.set(f"fill:{number}", "x" * 100)
        pipe.execute()
    equal_before = "" if way == "redis" else compared(options, cluster)
    loads = {kind: Load(options, cluster[0].port, *command) for kind, command in CLIENTS.items()}
    time.sleep(5)  # they have connected
    began = time.time()
    time.sleep(options.before)
    moving = time.time()
    WAYS[way](cluster, options.slots)
    ended = time.time()
    time.sleep(2)
    for load in loads.values():
        load.stop()
    cluster.wait_ok()
    expected = {key: value for load in loads.values() for key, value in load.values.items()}
    wrong = [key for key, value in expected.items() if client.get(key) != value.encode()]
    keys = count_keys(cluster, options.keys + len(expected))
    failures = [text for load in loads.values() for at, text in load.failures if at >= began]
    print(f"{way}: {options.slots} slots in {ended - moving:.1f} s; the primaries own "
          + ", ".join(str(sum(last - first + 1 for first, last in slots_of(node)))
                      for node in cluster.primaries()))
    print_latencies(loads, {"before": (began, moving), "during": (moving, ended)})
    say(f"operations that failed: {len(failures)} {sorted(set(failures))[:5]}")
    say(f"keys with a wrong value: {len(wrong)} of {len(expected)}; keys on all primaries: "
        f"{keys}, should be {options.keys + len(expected)}")
    if way != "redis":
        say(f"primaries and replicas before: {equal_before}; after: {compared(options, cluster)}")


def run(options: Options) -> None:
    # It would print a traceback for each MOVED that it follows.
    logging.getLogger("redis").setLevel(logging.CRITICAL + 1)
    for way in options.ways:
        binary, name = ("redis-server", way) if way == "redis" else (options.syntropyd, "syntropy")
        with LocalCluster(binary, 6, 2000, name=name) as cluster:
            if way == "redis":
                cluster.create_by_redis_cli()
            else:
                cluster.create(3)
            if way != "redis" and options.percent is not None:
                for node in cluster.nodes:
                    node.text("CONFIG", "SET", "cluster-slot-migration-percent", options.percent)
            measure(options, way, cluster)


def main() -> None:
    flags = Flags(__doc__)
    flags.add_subset("--ways", tuple(WAYS))
    flags.add("--slots", 4096, "that move")
    flags.add("--keys", 200_000, "of 100 bytes, beforehand")
    flags.add("--clients", 50, "half of each kind")
    flags.add("--share", 25, "so many clients of a process use one object of its library, as the "
              "threads of a program do; 1: each has its own, and learns alone where the slots are",
              metavar="N")
    flags.add("--rate", 20.0, "operations a second of each")
    flags.add_argument("--percent", type=int, metavar="N",
                       help="cluster-slot-migration-percent of all nodes (as it is by default)")
    flags.add("--before", 15.0, "seconds of load before")
    flags.add_syntropyd()
    flags.add_argument("--node-modules", help="where ioredis is",
                       default=os.path.join(BUILD, "tests", "e2e", "node", "node_modules"))
    execute(run, flags.parse_args())
