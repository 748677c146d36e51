"""Measures what a very large hash and long strings cost, and what other clients notice of them.

  strings   SETBIT and GETBIT on 12 MB beside 100 B; small commands on a value of 200 MB
  hash      a hash is written, scanned, repaired between two nodes and deleted
  cluster   it is copied to an empty replica, and its slot moves to another shard

Another client sends a SET every millisecond meanwhile. Ends with 1 if a count is wrong.

  tools/bench_large                          all, with ten million fields: half an hour
  tools/bench_large --fields 1000000 hash
"""

import contextlib
import json
import os
import random
import subprocess
import threading
import time
from typing import Iterator

import redis  # type: ignore[import]

from bench_support.shared.cluster import HOST, LocalCluster
from bench_support.shared.generator import Generator, Load
from bench_support.shared.program import BenchError, Flags, Options, execute_parts
from bench_support.shared.repeats import medians, percentile
from bench_support.shared.servers import Server
from harness.cluster import Node

KEY = "{b}large"  # both slots are the first shard's
OTHER_KEY = "{c}other"
LONGEST_S = 3600
BATCH = 1000


def expect(found: int, wanted: int, what: str) -> None:
    if found != wanted:
        raise BenchError(f"{what}: {found} instead of {wanted}")


@contextlib.contextmanager
def watched(server: Server, what: str) -> Iterator[None]:
    """Prints how long the block took, and how long another client waited meanwhile."""
    waits: list[float] = []
    done = threading.Event()

    def probe() -> None:
        client = redis.Redis(port=server.port)
        while not done.wait(0.001):
            sent = time.monotonic()
            client.set(OTHER_KEY, "x")
            waits.append(1000 * (time.monotonic() - sent))

    thread = threading.Thread(target=probe, daemon=True)
    began = time.monotonic()
    thread.start()
    yield
    done.set()
    thread.join()
    print(f"{what}: {time.monotonic() - began:.1f} s, {server.memory_text()}; "
          f"others wait {percentile(waits, 0.99):.2f} ms at p99, {max(waits):.0f} ms at most")


def load(server: Server, fields: int) -> None:
    client = redis.Redis(port=server.port)
    began = time.monotonic()
    for first in range(0, fields, BATCH):
        client.hset(KEY, mapping={b"f%d" % i: b"%010d" % i
                                  for i in range(first, min(first + BATCH, fields))})
    expect(client.hlen(KEY), fields, "HLEN")
    print(f"{fields:,} fields written in {time.monotonic() - began:.0f} s")


def rate(server: Server, command: str, key: str, size: int, pipeline: int) -> float:
    """Requests a second of 50 clients, at random bits."""
    endings = (" 0", " 1") if command == "SETBIT" else ("",)
    bits = Load(tuple(f"{command} {key} {{i}}{ending}" for ending in endings), elements=8 * size,
                pipeline=pipeline, seconds=1, seed=random.getrandbits(32))
    return float(Generator(os.path.dirname(server.binary)).run(server, bits)["rps"])


def strings(options: Options) -> None:
    with Server(options.syntropyd) as server:
        client = redis.Redis(port=server.port)
        sizes = {"long": 12_000_000, "short": 100}
        for key, size in sizes.items():
            client.set(key, random.randbytes(size))
        for command in ("SETBIT", "GETBIT"):
            for pipeline in (1, 16):
                long, short = medians(5, lambda: [rate(server, command, key, size, pipeline)
                                                  for key, size in sizes.items()])
                print(f"{command}, pipeline {pipeline}: {long:,.0f} a second on 12 MB, "
                      f"{short:,.0f} on 100 B: {long / short:.2f}")
        client.set("huge", random.randbytes(1_000_000) * 200)
        server.restart()  # so that nothing is cached
        time.sleep(3)
        client = redis.Redis(port=server.port)
        before = server.cpu_seconds()
        for at in random.sample(range(199_000_000), 5):
            client.getrange("huge", at, at + 9)
            client.setrange("huge", at + 9000, "new")
            client.bitcount("huge", at // 2, at // 2 + 99)
            client.append("huge", "more")
            client.strlen("huge")
        print(f"25 small commands on 200 MB: {server.cpu_seconds() - before:.3f} s of CPU")


def one_hash(options: Options) -> None:
    binary, extra, fields = options.syntropyd, options.server_option, options.fields
    with Server(binary, extra) as server, contextlib.closing(Server(binary, extra)) as other:
        load(server, fields)
        client = redis.Redis(port=server.port)
        began = time.monotonic()
        expect(sum(1 for _ in client.hscan_iter(KEY, count=BATCH)), fields, "HSCAN")
        print(f"HSCAN: {time.monotonic() - began:.0f} s, {server.memory_text()}")
        server.clone_into(other, LONGEST_S)
        clients = [redis.Redis(port=one.port) for one in (server, other)]
        changed = [f"f{i}" for i in random.sample(range(fields), 100)]
        for number, field in enumerate(changed):
            clients[number % 2].hset(KEY, field, "changed")
        began = time.monotonic()
        report = json.loads(subprocess.check_output(
            [os.path.join(os.path.dirname(binary), "syntropy"), "repair", "--yes", "--output=json",
             f"{HOST}:{server.port}", f"{HOST}:{other.port}"]))
        print(f"100 changes repaired: {time.monotonic() - began:.2f} s, "
              f"{report['bytes_b']:,} bytes to and from the second node")
        for one in clients:
            expect(one.hmget(KEY, changed).count(b"changed"), len(changed), "repaired fields")
        with watched(server, "at rest"):
            time.sleep(5)
        with watched(server, "DEL and the first of its sweep"):
            clients[0].delete(KEY)
            time.sleep(10)


def wait_for_length(node: Node, fields: int) -> None:
    """Asks seldom, so as not to be in the way of the client that is watched."""
    for _ in range(LONGEST_S):
        time.sleep(1)
        if node.call("HLEN", KEY)[1] == b"%d" % fields:
            return
    raise BenchError(f"HLEN at port {node.port} is not {fields}")


def in_a_cluster(options: Options) -> None:
    with LocalCluster(options.syntropyd, 3, 15_000, options.server_option) as cluster:
        source, target, replica = cluster.create(2).nodes
        replica.kill()
        load(source.server, options.fields)
        with watched(source.server, "at rest"):
            time.sleep(10)
        replica.start()
        with watched(source.server, "copy to an empty replica"):
            replica.text("READONLY")
            wait_for_length(replica, options.fields)
        slot = source.text("CLUSTER", "KEYSLOT", KEY)
        with watched(source.server, "slot move"):
            source.text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target.id())
            wait_for_length(target, options.fields)


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--fields", 10_000_000)
    flags.add_server_option()
    flags.add_syntropyd()
    execute_parts(flags, {"strings": strings, "hash": one_hash, "cluster": in_a_cluster})
