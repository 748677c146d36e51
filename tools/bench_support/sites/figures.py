"""What links cost, and how quick they are."""

import contextlib
import random
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Callable, Iterator

from bench_support.shared.client import Client, key
from bench_support.shared.generator import Generator, Load, once_each
from bench_support.shared.program import Options
from bench_support.shared.repeats import in_turn, percentile
from bench_support.shared.report import ratio
from bench_support.sites.group import LONGEST_S, ROUND_TRIP_MS, Group, client_of, running_group
from harness.replica_set import ReplicaSet
from harness.resp import encode
from harness.server import wait_until
from harness.sites import Site, await_links, await_writes

USUAL_INTERVAL = ("--anti-entropy-interval", 60)
PACE = 10_000  # writes a second
VALUE_BYTES = 100

Command = tuple[object, ...]


def for_seconds(seconds: float) -> Callable[[float], bool]:
    return lambda elapsed_s: elapsed_s > seconds


def fill(group: Group, site: Site, keys: int) -> None:
    with site.inside():
        Generator(group.binaries).run(site.nodes[0].server, once_each("SET key:{k} {v}", keys))


def set_load(options: Options, pipeline: int) -> Load:
    return Load(("SET key:{k} {v}", ), keys=100_000, pipeline=pipeline, seconds=options.seconds / 5)


def start_pair(group: Group) -> ReplicaSet:
    return ReplicaSet(group.new_server, "--cluster-write-acks", 1, count=2).start()


def rate_on_loopback(options: Options) -> None:
    """The peer merges all writes as they come, on the same processors."""
    with running_group(options, is_far=False) as group:
        pair = start_pair(group)
        linked = group.add("up", *USUAL_INTERVAL)
        await_links(linked, peer := group.add("peer", *USUAL_INTERVAL))
        alone = group.start("down", *USUAL_INTERVAL).create()
        group.start("absent").join(alone).nodes[0].kill()
        servers = [pair.primary().server, linked.nodes[0].server, alone.nodes[0].server]
        for pipeline in (1, 16):
            load = set_load(options, pipeline)
            rates: dict[int, list[float]] = {server.port: [] for server in servers}
            for repeat in range(options.repeats):
                for server in in_turn(servers, repeat):
                    rates[server.port].append(Generator(options.binaries).run(server, load)["rps"])
                    await_writes(linked, peer)
            replicated, up, down = rates.values()
            print(f"SET, pipeline {pipeline}, to a primary with one replica: "
                  f"{ratio(up, replicated)} with the peer up, "
                  f"{ratio(down, replicated)} with the peer down")
        pair.disconnect()


def rate_with_far_peer(options: Options) -> None:
    """The link carries only a part of the writes meanwhile. The others wait in the site's log."""
    with running_group(options) as group:
        pair = start_pair(group)
        linked = group.add("up", *USUAL_INTERVAL)
        await_links(linked, group.add("peer", *USUAL_INTERVAL))
        group.lose(1)
        sides = [(pair.primary().server, contextlib.nullcontext),
                 (linked.nodes[0].server, linked.inside)]
        for pipeline in (1, 16):
            load = set_load(options, pipeline)
            rates: dict[int, list[float]] = {server.port: [] for server, _ in sides}
            for repeat in range(options.repeats):
                for server, inside in in_turn(sides, repeat):
                    with inside():
                        sample = Generator(options.binaries).run(server, load)
                    rates[server.port].append(sample["rps"])
            replicated, far = rates.values()
            print(f"SET, pipeline {pipeline}, to a primary with one replica: "
                  f"{ratio(far, replicated)} with the peer {ROUND_TRIP_MS} ms away and 1% loss")
        pair.disconnect()


def rate(options: Options) -> None:
    rate_on_loopback(options)
    rate_with_far_peer(options)


def probe_lags(source: Client, target: Client, seconds: float) -> list[float]:
    lags, end = [], time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        source.ask("RPUSH", "probe", 1)
        target.ask("BLPOP", "probe", 0)
        lags.append(1000 * (time.monotonic() - began))
    return lags


def lag(options: Options) -> None:
    with running_group(options) as group, ThreadPoolExecutor(1) as pool:
        sites = [group.add(name, *USUAL_INTERVAL) for name in ("eu", "us", "asia")]
        await_links(*sites)
        chance, writer = random.Random(1), client_of(sites[0])

        def write() -> bytes:
            return bytes(
                encode("SET", key(chance.randrange(1_000_000)),
                       chance.randbytes(VALUE_BYTES // 2).hex()))

        def sent() -> int:
            return sum(site.total(other.name, "sent_rows") for site in sites for other in sites)

        def commands(site: Site) -> int:
            with client_of(site) as client:
                lines = client.info("commandstats")
            return sum(int(lines.get(f"cmdstat_{name}", "calls=0").split(",")[0][len("calls="):])
                       for name in ("set", "rpush", "blpop"))

        for percent in (0, 1):
            group.lose(percent)
            writing = pool.submit(writer.write_steadily, write, PACE, 0.005,
                                  for_seconds(3 * options.seconds))
            with client_of(sites[0]) as source, client_of(sites[1]) as target:
                lags = probe_lags(source, target, 3 * options.seconds)
            writing.result()
            print(f"lag at {PACE:,} writes a second, {percent}% loss: "
                  f"median {statistics.median(lags):.0f} ms, "
                  f"p99 {percentile(lags, 0.99):.0f} ms, of {len(lags)} probes")
            await_writes(*sites)
            if percent == 0:
                time.sleep(1)  # INFO is a moment old
                sends = sent() / 2 / sum(map(commands, sites))
                print(f"sends for each write and receiving site: {sends:.2f}")


def catch_up(options: Options) -> None:
    with running_group(options) as group:
        group.lose(1)
        eu = group.add("eu", *USUAL_INTERVAL)
        fill(group, eu, options.keys)
        group.lose(0)
        began = time.monotonic()
        us = group.add("us", *USUAL_INTERVAL)
        print(f"joining with {options.keys:,} keys, no loss: {time.monotonic() - began:.1f} s")
        group.lose(1)
        chance, client = random.Random(1), client_of(eu)
        for changes in (100, 10_000):
            us.nodes[0].server.stop()  # it forgets its position in the log, so it compares
            names = [client.ask("RANDOMKEY") for _ in range(changes)]
            client.write(encode("SET", name, chance.randbytes(VALUE_BYTES)) for name in names)
            us.start()
            began = time.monotonic()
            await_links(eu, us, timeout_s=LONGEST_S)
            took_ms = 1000 * (time.monotonic() - began)
            traffic = us.total("eu", "sent_wire_bytes") + us.total("eu", "received_wire_bytes")
            changed = sum(len(name) + VALUE_BYTES for name in set(names))
            print(f"catching up with {changes:,} of {options.keys:,} keys: "
                  f"{traffic / changed:.2f} times their bytes, {took_ms:.0f} ms or "
                  f"{took_ms / ROUND_TRIP_MS:.0f} round trips with the connection, "
                  f"{us.total('eu', 'round_trips')} round trips without it")


def wire_bytes(options: Options) -> None:
    chance, keys = random.Random(1), 2000

    def text(size: int = VALUE_BYTES) -> str:
        return chance.randbytes(size // 2).hex()

    def hashes(fields: int, count: int) -> Iterator[Command]:
        for n in range(count):
            yield ("HSET", f"hash{fields}:{n}", *(w for f in range(fields) for w in (f, text())))

    changes: dict[str, Callable[[int], Command]] = {
        "SET of 100 B": lambda n: ("SET", key(n), text()),
        "INCR": lambda n: ("INCR", f"count:{n}"),
        "HSET of 100 B, 50 fields": lambda n: ("HSET", f"hash50:{n}", n % 50, text()),
        "HSET of 100 B, 1,000 fields": lambda n: ("HSET", f"hash1000:{n % 50}", n % 997, text()),
        "EXPIRE of 1 KiB": lambda n: ("EXPIRE", f"long:{n}", 3600),
        "PFADD, 5,000 elements": lambda n: ("PFADD", f"seen:{n % 200}", text(16)),
    }
    with running_group(options, is_far=False) as group:
        eu, us = group.add("eu"), group.add("us")
        client = client_of(eu)
        client.write(encode(*command) for command in (*hashes(50, keys), *hashes(1000, 50)))
        client.write(encode("SET", f"long:{n}", text(1024)) for n in range(keys))
        client.write(encode("PFADD", f"seen:{n}", *(text(16) for _ in range(5000)))
                     for n in range(200))

        def sent() -> int:
            await_writes(eu, us)
            time.sleep(3)  # until the marks have said that the peer has all, and INFO is new
            return int(eu.total("us", "sent_wire_bytes"))

        for name, change in changes.items():
            before = sent()
            for n in range(keys):
                client.ask(*change(n))
            print(f"{name}: {(sent() - before) / keys:.0f} bytes on the wire")


def time_to_follow(site: Site, peer: Site) -> float:
    began = time.monotonic()
    await_writes(site, peer)
    await_links(site, peer, timeout_s=LONGEST_S)
    return time.monotonic() - began


def failover(options: Options) -> None:
    with running_group(options) as group:
        eu = group.add("eu", *USUAL_INTERVAL, shards=2, nodes=6)
        fill(group, eu, options.keys)
        us = group.add("us", *USUAL_INTERVAL)
        await_links(eu, us, timeout_s=LONGEST_S)
        group.lose(1)
        eu.primaries()[-1].kill()
        wait_until(lambda: len(eu.primaries()) == 2, LONGEST_S, "a replica is promoted")
        print(f"with {options.keys:,} keys, following again after a failover: "
              f"{time_to_follow(eu, us):.1f} s")
        eu.start().move_slots(*eu.primaries(), 2000)
        print(f"following again after a move of 2,000 slots: {time_to_follow(eu, us):.1f} s")


def packet_bytes(site: Site) -> int:
    """That the site has sent to others, with all headers."""
    with site.inside(), open("/proc/thread-self/net/dev", encoding="ascii") as devices:
        return next(int(line.split()[9]) for line in devices if "eth0:" in line)


def idle(options: Options) -> None:
    with running_group(options) as group:
        hub = group.add("eu", *USUAL_INTERVAL)
        await_links(hub, core := group.add("core", *USUAL_INTERVAL))
        edge = group.start("edge", *USUAL_INTERVAL).join(hub, "--edge", "--write", "{shop}")
        seconds = 6 * options.seconds
        before = [(site.total("eu", "sent_wire_bytes"), packet_bytes(site))
                  for site in (core, edge)]
        time.sleep(seconds)
        for site, (messages, packets) in zip((core, edge), before):
            messages = site.total("eu", "sent_wire_bytes") - messages
            print(f"an idle {site.name} sends {messages / seconds:.1f} B/s of messages, "
                  f"{(packet_bytes(site) - packets) / seconds:.0f} B/s of packets")
    with running_group(options) as group:
        interval_s = 4
        sites = [
            group.add(name, "--anti-entropy-interval", interval_s) for name in ("eu", "us", "asia")
        ]
        await_links(*sites)
        group.lose(1)
        client_of(sites[0]).write(
            encode(*command) for n in range(1000) for command in (("SET", n, n), ("DEL", n)))
        began = time.monotonic()
        await_writes(*sites)
        wait_until(lambda: all(site.is_purged() for site in sites), LONGEST_S,
                   "the tombstones are gone")
        intervals = (time.monotonic() - began) / interval_s
        print(f"tombstones are gone after {intervals:.1f} anti-entropy intervals")
