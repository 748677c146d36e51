"""Measures a cluster of machines on this host.

  grow     Three machines get a fourth, while 50 clients of ioredis write and read at a steady
           rate. Then one machine restarts, and then one is lost. Valkey has nine nodes, gets a
           shard of three by its atomic slot moves, and then three empty replicas.
  writes   The processor time of a SET on three machines, beside that on a replica set.

Needs redis-cli, node, the tests built (they bring ioredis), and Valkey from tools/test --peers.
"""

import contextlib
import os
import statistics
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Callable, Iterable, Iterator, Sequence

from bench_support.reshard import CLIENTS, Load
from bench_support.shared import load
from bench_support.shared.cluster import HOST, LocalCluster, free_port_pair, slots_of
from bench_support.shared.program import BUILD, Flags, Options, execute_parts
from bench_support.shared.repeats import in_turn, percentile
from bench_support.shared.report import print_machine, print_row, print_table, say
from bench_support.shared.servers import Server
from bench_support.throughput.contenders import REDIS_OPTIONS, VALKEY, find_peer
from harness.cluster import Node
from harness.server import wait_until
from harness.workload import SLOTS, slot_of

TIMEOUT_S = 1800
LOST_AFTER_S = 10
PORTS_APART = 10
VALUE_BYTES = 100
FILLERS = 16  # a front forwards only a few hundred requests of one client at a time


def seconds_until(condition: Callable[[], bool], what: str) -> float:
    began = time.monotonic()

    def after_a_pause() -> bool:
        time.sleep(0.1)  # a question costs the servers time
        return condition()
    wait_until(after_a_pause, TIMEOUT_S, what)
    return time.monotonic() - began


@contextlib.contextmanager
def members(syntropyd: str, count: int, *kind: object) -> Iterator[list[Server]]:
    """The first three are the seeds, and are started."""
    first = free_port_pair()
    ports = range(first, first + count * PORTS_APART, PORTS_APART)
    seeds = ",".join(f"{HOST}:{port}" for port in ports[:3])
    with contextlib.ExitStack() as stack:
        servers = []
        for port in ports:
            servers.append(Server(syntropyd, [*kind, "--seeds", seeds, "--maxmemory", "2gb"]))
            servers[-1].port = port
            stack.callback(servers[-1].close)
        for server in servers[:3]:
            server.start()
        yield servers


def plan_of(front: Server) -> str:
    return str(front.ask("CLUSTER", "MACHINES").decode())


def is_even(front: Server, machines: int) -> bool:
    plan = plan_of(front)
    return plan.count("members=3,primaries=1") == machines == plan.count("primaries=") \
        and "step:" not in plan and "obstacle:\r" in plan


def print_growth(name: str, options: Options, port: int, grow: Callable[[], object]) -> None:
    clients = Load(options, port, *CLIENTS["ioredis"])
    time.sleep(5)  # they have connected
    began = time.time()
    time.sleep(options.before)
    growing = time.time()
    grow()
    ended = time.time()
    clients.stop()
    before, during = (percentile(clients.latencies_ms(span), 0.99)
                      for span in ((began, growing), (growing, ended)))
    say(f"{name}: three to four in {ended - growing:.1f} s, with {len(clients.failures)} errors; "
        f"p99 {before:.1f} ms before, {during:.1f} ms during")


def fill(server: Server, numbers: Iterable[int]) -> None:
    tail = b"\r\n$%d\r\n%s\r\n" % (VALUE_BYTES, load.payload(VALUE_BYTES))
    load.pipe(server, (b"*3\r\n$3\r\nSET\r\n$16\r\nkey:%012d%s" % (number, tail)
                       for number in numbers))


def lacks_a_copy(front: Server) -> bool:
    plan = plan_of(front)
    return "Copy shard" in plan or "has its copy" in plan


def grow_machines(options: Options) -> None:
    pace = ("--cluster-slot-migration-percent", options.percent) if options.percent else ()
    with members(options.syntropyd, 4, "--machine", "yes", "--machine-lost-after", LOST_AFTER_S,
                 *pace) as fronts:
        first, last = fronts[0], fronts[-1]
        seconds_until(lambda: is_even(first, 3), "three machines form")
        with ThreadPoolExecutor(FILLERS) as pool:
            list(pool.map(lambda start: fill(first, range(start, options.keys, FILLERS)),
                          range(FILLERS)))

        def grow() -> None:
            last.start()
            seconds_until(lambda: is_even(first, 4), "the fourth machine has its share")
        print_growth("syntropy", options, first.port, grow)
        last.restart()
        say(f"syntropy: even {seconds_until(lambda: is_even(first, 4), 'a restart'):.1f} s after "
            "a machine has started again")
        last.kill()
        seconds_until(lambda: "state=lost" in plan_of(first), "the machine is lost")
        copied = seconds_until(lambda: not lacks_a_copy(first), "its copies are made")
        rest = seconds_until(lambda: is_even(first, 3), "three machines are even")
        say(f"syntropy: three copies again in {copied:.1f} s, and even {rest:.1f} s later")


def fill_valkey(primaries: Sequence[Node], keys: int) -> None:
    for node in primaries:
        ((first, last),) = slots_of(node)
        fill(node.server, (number for number in range(keys)
                           if first <= slot_of(f"key:{number:012}") <= last))


def follow(pairs: Sequence[tuple[Node, Node]]) -> None:
    for replica, primary in pairs:
        replica.text("CLUSTER", "REPLICATE", primary.id())
    seconds_until(lambda: all(replica.is_linked() for replica, _ in pairs), "replicas follow")


def grow_valkey(options: Options, binary: str) -> None:
    with LocalCluster(binary, 15, 2000, REDIS_OPTIONS, VALKEY) as cluster:
        nodes = cluster.nodes
        cluster.nodes = nodes[:9]
        cluster.create(3)
        cluster.nodes = nodes
        for node in nodes[9:]:
            cluster.meet(nodes[0], node)
        cluster.wait_known(len(nodes))
        fill_valkey(nodes[:3], options.keys)

        def grow() -> None:
            target, *replicas = nodes[9:12]
            follow([(replica, target) for replica in replicas])
            for source in nodes[:3]:
                ((_, last),) = slots_of(source)
                source.text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", last + 1 - SLOTS // 12, last,
                            "NODE", target.id())
                seconds_until(lambda: slots_of(source)[0][1] != last, "slots have moved")
        print_growth(VALKEY, options, nodes[0].port, grow)
        began = time.monotonic()
        follow(list(zip(nodes[12:], nodes[:3])))
        say(f"{VALKEY}: three new replicas in {time.monotonic() - began:.1f} s")


def measure_growth(options: Options) -> None:
    print_machine(with_redis=False)
    grow_machines(options)
    if binary := find_peer(VALKEY, options):
        grow_valkey(options, binary)


def processor_seconds(servers: Sequence[Server]) -> float:
    """Also of their nodes."""
    pids = [str(server.pid()) for server in servers]
    for server in servers:
        for task in os.listdir(f"/proc/{server.pid()}/task"):
            with contextlib.suppress(OSError):  # the thread has ended
                pids += server.proc_file(f"task/{task}/children").split()
    ticks = 0
    for pid in pids:
        with open(f"/proc/{pid}/stat", encoding="utf-8") as file:
            ticks += sum(map(int, file.read().rpartition(")")[2].split()[11:13]))
    return ticks / os.sysconf("SC_CLK_TCK")


def write_cost_us(servers: Sequence[Server], port: int, requests: int, *flags: str) -> float:
    before = processor_seconds(servers)
    subprocess.run(load.command_line(port, requests, 16, *flags, "-r", 100_000, "-d", VALUE_BYTES,
                                     "-t", "set"), capture_output=True, check=True)
    return (processor_seconds(servers) - before) / requests * 1e6


def measure_writes(options: Options) -> None:
    with members(options.syntropyd, 3, "--machine", "yes") as fronts, \
            members(options.syntropyd, 3, "--replica-set", "bench") as of_set:
        seconds_until(lambda: is_even(fronts[0], 3), "three machines form")
        of_set[0].ask("SET", "formed", 1)
        (primary,) = (one for one in of_set if "shard_members" in one.info("all")
                      and b"myself,master" in one.ask("CLUSTER", "NODES"))
        ways = {"a set, at its primary": (of_set, primary.port, ()),
                "machines, by a cluster client": (fronts, fronts[0].port + 1, ("--cluster",)),
                "machines, through a front": (fronts, fronts[0].port, ())}
        costs: dict[str, list[float]] = {name: [] for name in ways}
        for repeat in range(options.repeats):
            for name in in_turn(list(ways), repeat):
                servers, port, flags = ways[name]
                costs[name].append(write_cost_us(servers, port, options.requests, *flags))
    print_table(("SET", "µs of all processes", "ratio"))
    of_reference = next(iter(costs.values()))
    for name, own in costs.items():
        ratio = statistics.median(cost / other for cost, other in zip(own, of_reference))
        print_row((name, f"{statistics.median(own):.1f}", f"{ratio:.2f}"))


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--keys", 5_000_000, "of 100 bytes")
    flags.add("--before", 10.0, "seconds of load before the fourth machine starts")
    flags.add("--percent", 0, "cluster-slot-migration-percent; 0 keeps the server's default")
    flags.add("--requests", 300_000, "in each turn of writes")
    flags.add("--repeats", 5, "turns of writes")
    flags.add_syntropyd()
    flags.set_defaults(clients=100, rate=20.0, share=25,  # Load starts half of the clients
                       node_modules=os.path.join(BUILD, "tests", "e2e", "node", "node_modules"))
    execute_parts(flags, {"grow": measure_growth, "writes": measure_writes})
