"""Measures how long a shard takes no writes when its primary dies: Syntropy against redis-server.

Each measurement makes a new cluster on this machine, three primaries and a replica each, by
redis-cli --cluster create. Clients of python3-redis (RedisCluster with its default options) write
without a pause, each in a process of its own. At a random moment one primary gets kill -9. From
then on two clocks run until the first write to its slots succeeds:

  server   a raw connection tries a write at the replica every 2 ms
  client   what a RedisCluster client that writes to these slots sees. It tries a dead address five
           times, 250 ms apart, before it asks for the new one: its figures come in steps of 1 s

With --by stop the primary gets SIGSTOP instead: it doesn't refuse connections, it is silent, as a
machine without power is. Only the clock of the server runs then, for the clients wait.

Syntropy and Redis take turns, with the same victim and moment in each round. Prints the progress
and, at the end, a Markdown table of medians (with the least and the greatest) and ratios.

  tools/bench_failover                              about 6 minutes
  tools/bench_failover --timeouts 2000 --repeats 3  one node timeout, fewer rounds
  tools/bench_failover --only syntropy --keep-logs  to look into a slow one

Needs redis-server, redis-cli and python3-redis.
"""

import ctypes
import dataclasses
import importlib
import logging
import multiprocessing
import multiprocessing.connection
import multiprocessing.synchronize
import os
import random
import signal
import time
from typing import Any, Iterator, Optional

from bench_support.shared import report
from bench_support.shared.cluster import (HOST, LocalCluster, SlotRanges, lies_in, slots_of,
                                          take_away)
from bench_support.shared.program import BenchError, Flags, Options, execute
from bench_support.shared.repeats import in_turn
from harness.resp import Connection, ConnectionClosed
from harness.server import wait_until

NAMES = ("redis", "syntropy")
CLOCKS = ("server", "client")
PRIMARIES = 3
PROBE_INTERVAL_S = 0.002
WARM_UP_S = 2.0  # of load, before the random delay
SLOWEST_S = 90
KEYS = 20_000
VALUE = b"x" * 100
IN_FLIGHT_S = 0.1  # no failover is this fast: a shorter write was answered by the old primary
Writes = list[tuple[float, float]]  # the begin and the end of each write that succeeded


@dataclasses.dataclass
class Plan:
    """What the measurements of one round have in common."""
    node_timeout_ms: int
    victim: int  # which of the primaries dies
    delay_s: float  # after the warm-up


def write_until(stop: multiprocessing.synchronize.Event, ports: list[int],
                slots: Optional[SlotRanges], latest: ctypes.c_double,
                pipe: multiprocessing.connection.Connection) -> None:
    """A client's process. Writes to `slots`, or everywhere, and sends its Writes through `pipe`.
    `latest` tells when its latest write began."""
    from redis.cluster import ClusterNode, RedisCluster  # type: ignore[import]
    from redis.exceptions import RedisClusterException, RedisError  # type: ignore[import]
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C is for the program, which ends this
    logging.disable(logging.CRITICAL)  # the client's, which has tracebacks for each redirection
    # Left to itself, redis-py 4.3 asks the owner of slot 0 first where the slots are, and when that
    # node is dead it never gets further (it can't copy its own options): so it asks `ports`.
    client = RedisCluster(startup_nodes=[ClusterNode(HOST, port) for port in ports],
                          dynamic_startup_nodes=False)
    keys = [key for key in (f"key:{number}" for number in range(KEYS))
            if slots is None or lies_in(slots, key)]
    done = []
    while not stop.is_set():
        begin = time.monotonic()
        try:
            client.set(random.choice(keys), VALUE)
            done.append((begin, time.monotonic()))
            latest.value = begin
        except (RedisError, RedisClusterException, OSError):
            time.sleep(0.001)
    pipe.send(done)
    pipe.close()


class Load:
    """Processes that write, until the context ends. The first writes to `slots` alone."""

    def __init__(self, clients: int, ports: list[int], slots: SlotRanges) -> None:
        self.stop_event = multiprocessing.Event()
        self.latest = [multiprocessing.RawValue(ctypes.c_double) for _ in range(clients)]
        self.pipes, self.processes = [], []
        for index, latest in enumerate(self.latest):
            reader, writer = multiprocessing.Pipe(duplex=False)
            process = multiprocessing.Process(
                target=write_until, daemon=True,
                args=(self.stop_event, ports, slots if index == 0 else None, latest, writer))
            process.start()
            writer.close()
            self.pipes.append(reader)
            self.processes.append(process)

    def wait_writing(self, since: float) -> None:
        """Waits until every client has written something that it began after `since`."""
        wait_until(lambda: all(latest.value > since for latest in self.latest), SLOWEST_S,
                   "all clients write")

    def stop(self) -> list[Writes]:
        self.stop_event.set()
        if not all(pipe.poll(SLOWEST_S) for pipe in self.pipes):
            raise BenchError("a client doesn't end")
        return [pipe.recv() for pipe in self.pipes]

    def __enter__(self) -> "Load":
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.processes:
            process.kill()
            process.join()


def first_write(port: int, slots: SlotRanges, deadline: float) -> float:
    """Tries to write to one of `slots` until it succeeds. Returns that moment."""
    key = next(key for key in (f"probe:{number}" for number in range(10**6)) if lies_in(slots, key))
    connection = None
    while time.monotonic() < deadline:
        try:
            connection = connection or Connection(port)
            if connection.call("SET", key, VALUE)[0] == "+":
                return time.monotonic()
        except (OSError, ConnectionClosed):
            connection = None
        time.sleep(PROBE_INTERVAL_S)
    raise BenchError(f"port {port} takes no writes after {SLOWEST_S} s")


def first_after(writes: Writes, gone: float) -> float:
    """When the first write succeeded that the dead primary can't have answered."""
    return next(end for begin, end in writes
                if end > gone and (begin > gone or end - begin > IN_FLIGHT_S))


def measure(options: Options, name: str, plan: Plan) -> dict[str, Any]:
    """One failover in a new cluster. Returns the seconds from the death to the first write, by
    the name of the clock. There is no "client" if the primary was only stopped."""
    binary = options.redis_server if name == "redis" else options.syntropyd
    logs = options.keep_logs and os.path.join(
        options.keep_logs, f"{name}-{plan.node_timeout_ms}-{plan.victim}-{plan.delay_s:.3f}")
    with LocalCluster(binary, 2 * PRIMARIES, plan.node_timeout_ms, (), name, logs) as cluster:
        cluster.create_by_redis_cli()
        victim = cluster.primaries()[plan.victim]
        replica = cluster.replica_of(victim)[0]
        slots = slots_of(victim)
        survivors = [node.port for node in cluster.nodes if node is not victim]
        with Load(options.clients, survivors, slots) as load:
            load.wait_writing(0)
            time.sleep(WARM_UP_S + plan.delay_s)
            died = time.monotonic()
            take_away(victim, options.by)
            gone = time.monotonic()
            served = first_write(replica.port, slots, gone + SLOWEST_S)
            sample = {"node_timeout_ms": plan.node_timeout_ms, "server": served - died}
            if options.by == "kill":
                load.wait_writing(served)
                writes = load.stop()
                sample["client"] = first_after(writes[0], gone) - died
                sample["writes_per_s"] = sum(died - 1 < end < died
                                             for each in writes for _, end in each)
            return sample


def table_rows(samples: list[dict[str, Any]], timeout_ms: int) -> Iterator[report.Row]:
    for clock in CLOCKS:
        both = redis, syntropy = [
            [sample[clock] for sample in samples if sample["server_name"] == name
             and sample["node_timeout_ms"] == timeout_ms and clock in sample] for name in NAMES]
        if any(both):
            yield [timeout_ms, clock, *(report.spread(one, ".2f") if one else "-" for one in both),
                   report.ratio(syntropy, redis) if all(both) else "-"]


def run(options: Options) -> None:
    timeouts = [int(word) for word in options.timeouts.split(",")]
    seed = options.seed if options.seed is not None else random.SystemRandom().randrange(10**6)
    machine = report.print_machine(remark=f" (seed {seed})")
    importlib.import_module("redis")  # if it is missing, fail here and not in the clients
    chance = random.Random(seed)
    samples = []
    for timeout_ms in timeouts:
        for repeat in range(options.repeats):
            plan = Plan(timeout_ms, victim=chance.randrange(PRIMARIES),
                        delay_s=chance.uniform(0, max(1.0, timeout_ms / 1000)))
            for name in in_turn([options.only] if options.only else NAMES, repeat):
                sample = measure(options, name, plan)
                samples.append({"server_name": name, "repeat": repeat, **sample})
                clocks = (f"{clock} {sample[clock]:.2f} s" for clock in CLOCKS if clock in sample)
                report.say(f"node timeout {timeout_ms} ms, round {repeat + 1} of "
                           f"{options.repeats}, {name}: {', '.join(clocks)}")
    print(f"\nSeconds without writes: median of {options.repeats} (least - greatest).\n")
    report.print_table(["node timeout, ms", "clock", "Redis, s", "Syntropy, s", "ratio"],
                       (row for timeout_ms in timeouts for row in table_rows(samples, timeout_ms)))
    report.write_json(options.json, {"machine": machine, "seed": seed, "runs": samples})


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--timeouts", "500,2000,5000", "values of cluster-node-timeout", metavar="MS,...")
    flags.add("--repeats", 5, "rounds for each of them")
    flags.add("--clients", 3, "writing clients; the first is the one that is timed")
    flags.add("--by", "kill", "how the primary dies", choices=("kill", "stop"))
    flags.add_argument("--only", choices=NAMES, help="measure one of the two")
    flags.add_argument("--seed", type=int, help="of victims and moments (a new one each time)")
    flags.add_json()
    flags.add_argument("--keep-logs", metavar="FOLDER", help="copy the servers' logs there")
    flags.add_syntropyd()
    flags.add("--redis-server", "redis-server", "the Redis to compare with")
    execute(run, flags.parse_args())
