"""What many edges cost their hub."""

import contextlib
import itertools
import os
import random
import signal
import threading
from typing import Iterator

from bench_support.shared.program import BenchError, Options
from bench_support.sites.figures import USUAL_INTERVAL, VALUE_BYTES, for_seconds
from bench_support.sites.group import client_of, running_group
from harness.resp import encode

AWAKE_EDGES = 100
TURN_S = 0.25
SMALL_NODE = ("--maxmemory", "64mb", "--io-threads", 1, "--read-threads", 1, "--hz", 1)


@contextlib.contextmanager
def running_in_turns() -> Iterator[list[int]]:
    """Of the processes that are added to the list, only AWAKE_EDGES run at a time. The timers of
    1,000 idle servers would fill two cores. A pause is shorter than an edge's heartbeat."""
    pids: list[int] = []
    ended = threading.Event()

    def take_turns() -> None:
        awake: set[int] = set()
        known = 0
        for turn in itertools.count():
            present = pids[:]
            first = turn % (len(present) // AWAKE_EDGES + 1) * AWAKE_EDGES
            due = set(present[first:first + AWAKE_EDGES] or present[:AWAKE_EDGES])
            for pid in awake.union(present[known:]) - due:
                os.kill(pid, signal.SIGSTOP)
            for pid in due:
                os.kill(pid, signal.SIGCONT)
            awake, known = due, len(present)
            if ended.wait(TURN_S):
                return

    thread = threading.Thread(target=take_turns)
    thread.start()
    try:
        yield pids
    finally:
        ended.set()
        thread.join()


def measure_hub(options: Options) -> None:
    with running_group(options, is_far=False) as group, running_in_turns() as pids:
        hub = group.add("hub", *USUAL_INTERVAL)
        server, client = hub.nodes[0].server, client_of(hub)
        client.write(encode("SET", f"{{shop{n}}}{i}", os.urandom(VALUE_BYTES))
                     for n in range(options.edges) for i in range(100))
        memory = int(client.info("memory")["used_memory_rss"])
        for number in range(options.edges):
            edge = group.start(f"shop{number}", *USUAL_INTERVAL, *SMALL_NODE)
            edge.join(hub, "--edge", "--write", f"{{{edge.name}}}")
            pids.append(edge.nodes[0].server.process.pid)
        chance = random.Random(1)
        for pace in (0, 100):
            before = server.cpu_seconds()
            client.write_steadily(
                lambda: bytes(encode("INCR", f"{{shop{chance.randrange(options.edges)}}}n")), pace,
                0.01, for_seconds(3 * options.seconds))
            cores = (server.cpu_seconds() - before) / 3 / options.seconds
            more = int(client.info("memory")["used_memory_rss"]) - memory
            linked = sum("state=following" in line for line in client.info("sites").values())
            if linked != options.edges:
                raise BenchError(f"only {linked} of {options.edges} edges are linked")
            print(f"a hub with {options.edges} edges and {pace} writes a second: "
                  f"{cores:.3f} cores, {more / 2**20:.0f} MiB more than without")
