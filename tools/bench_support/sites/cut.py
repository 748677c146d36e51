"""Three sites that take writes through a long cut, and what they hold afterwards."""

import collections
import random
import threading
import time
from typing import Iterable

from bench_support.shared.client import chunks, value_of
from bench_support.shared.program import BenchError, Options
from bench_support.shared.report import say
from bench_support.sites.group import LONGEST_S, Group, client_of, running_group
from harness.resp import encode
from harness.server import wait_until
from harness.sites import Site, await_links, await_writes

OLD_KEYS = 90_000  # and as many members of one set; each site deletes a third, one by one
COUNTERS = 500
TICK_S = 0.1
ROUNDS_PER_TICK = 3
LINKED_S = 20  # of writes before the cut, and after it


class Writer(threading.Thread):
    """The clients of one site. They note what was acknowledged."""

    def __init__(self, site: Site, index: int) -> None:
        super().__init__(daemon=True)
        self.site, self.index = site, index
        self.client = client_of(site)
        self.chance = random.Random(index)
        self.turn = threading.Lock()  # held while requests are open
        self.is_stopping = False
        self.counts: collections.Counter[tuple[str, int]] = collections.Counter()
        self.deleted: set[int] = set()
        self.written: list[str] = []
        self.errors: list[bytes] = []

    def one_round(self) -> None:
        counter, old = self.chance.randrange(COUNTERS), 3 * len(self.deleted) + self.index
        new = f"new:{self.index}:{len(self.written)}"
        commands = [("INCRBY", f"count:{counter}", 1),
                    ("HINCRBY", f"hash:{counter % 10}", counter, 1),
                    ("ZINCRBY", "board", 1, counter), ("SET", new, new), ("DEL", f"old:{old}"),
                    ("SREM", "members", old), ("SET", f"shared:{counter}", new)]
        replies = self.client.pipeline(commands)
        self.errors += [content for kind, content in replies if kind == "-"]
        self.counts.update((name, counter) for name in ("INCRBY", "HINCRBY", "ZINCRBY"))
        self.written.append(new)
        self.deleted.add(old)

    def run(self) -> None:
        while not self.is_stopping:
            with self.turn:
                for _ in range(ROUNDS_PER_TICK):
                    self.one_round()
            time.sleep(TICK_S)


def fail_over(site: Site, writer: Writer) -> None:
    """The primary is killed between two requests, so that the outcome of each is known."""
    count = len(site.primaries())
    victim = next(node for node in site.primaries() if node.port != site.port)
    with writer.turn:
        victim.kill()
    wait_until(lambda: len(site.primaries()) == count, LONGEST_S, "a replica is promoted")
    site.start()


def write_through_cut(group: Group, writers: list[Writer], cut_s: float) -> float:
    """Returns how long the sites take to follow each other again."""
    _, two, three = group.sites
    for writer in writers:
        writer.start()
    time.sleep(LINKED_S)
    group.cut()
    say(f"the sites are cut apart for {cut_s} s")
    end = time.monotonic() + cut_s
    time.sleep(cut_s / 3)
    fail_over(three, writers[2])
    say("the site of 3 shards has failed over")
    two.move_slots(*two.primaries(), 4000)
    say("the site of 2 shards has moved 4,000 slots")
    time.sleep(max(0.0, end - time.monotonic()))
    group.lose(1)
    healed = time.monotonic()
    await_links(*group.sites, timeout_s=LONGEST_S)
    linked_s = time.monotonic() - healed
    time.sleep(LINKED_S)
    for writer in writers:
        writer.is_stopping = True
        writer.join()
    return linked_s


def wrong_at(site: Site, writers: list[Writer]) -> dict[str, int]:
    with client_of(site) as client:
        def read(commands: Iterable[tuple[object, ...]]) -> list[object]:
            return [
                value_of(reply) for chunk in chunks(commands) for reply in client.pipeline(chunk)
            ]

        counts = sum((writer.counts for writer in writers[1:]), writers[0].counts)
        reads = {
            "INCRBY": lambda n: ("GET", f"count:{n}"),
            "HINCRBY": lambda n: ("HGET", f"hash:{n % 10}", n),
            "ZINCRBY": lambda n: ("ZSCORE", "board", n)
        }
        found = read(reads[kind](number) for kind, number in counts)
        deleted = set().union(*(writer.deleted for writer in writers))
        keys = {
            n
            for n, is_there in enumerate(read(("EXISTS", f"old:{n}") for n in range(OLD_KEYS)))
            if is_there
        }
        members = set(map(int, client.ask("SMEMBERS", "members")))
        kept = set(range(OLD_KEYS)) - deleted
        new = read(("EXISTS", key) for writer in writers for key in writer.written)
        return {
            "wrong counters":
            sum(value != b"%d" % count for value, count in zip(found, counts.values())),
            "deleted and back":
            len(keys & deleted) + len(members & deleted),
            "lost":
            len(kept - keys) + len(kept - members) + new.count(0)
        }


def survive_cut(options: Options) -> None:
    with running_group(options) as group:
        group.lose(1)
        with client_of(group.add("one", nodes=3)) as client:
            client.write(encode("SET", f"old:{n}", n) for n in range(OLD_KEYS))
            client.write(encode("SADD", "members", *chunk) for chunk in chunks(range(OLD_KEYS)))
        group.add("two", shards=2, nodes=6)
        group.add("three", shards=3, nodes=6)
        await_links(*group.sites, timeout_s=LONGEST_S)
        writers = [Writer(site, index) for index, site in enumerate(group.sites)]
        linked_s = write_through_cut(group, writers, options.cut_seconds)
        await_writes(*group.sites)
        errors = [error for writer in writers for error in writer.errors]
        writes = 7 * sum(len(writer.written) for writer in writers)
        print(f"{writes:,} writes, {len(errors)} errors {errors[:1]}; "
              f"all sites followed each other {linked_s:.1f} s after the cut")
        is_well = not errors
        for site in group.sites:
            code, output, error = site.cli("site", "compare")
            wrong = wrong_at(site, writers)
            compared = ", ".join((output + error).splitlines())
            print(f"at {site.name}: {wrong}; site compare: {compared}")
            is_well = is_well and code == 0 and not any(wrong.values())
        if not is_well:
            raise BenchError("the sites don't hold what was written")
