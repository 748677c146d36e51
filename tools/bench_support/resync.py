"""Measures what it costs to bring a replica up to date that was away for longer than the backlog.

A primary and its replica hold the same rows; the replica is killed (kill -9), a share of the rows,
drawn at random, is written anew, until the backlog (--backlog, 1mb) has long lost the first of
these writes; and the replica is started again, while writes go on at a steady pace. Done once with
Syntropy and once with Redis. Prints what the primary sent from then on until the replica had all:
the bytes that are counted by its INFO (total_net_repl_output_bytes), those of the writes meanwhile
(how far its offset has moved) taken off; and as ratios to

  keys and values    the bytes of the changed rows' keys and values alone
  log                what the log had to carry for the same changes

Ends with 1 if counts of keys or a sample of values differ.

  tools/bench_resync                        5 million rows, 5 %: about five minutes
  tools/bench_resync --rows 200000          a minute
"""

import contextlib
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Iterator

from bench_support.shared import report
from bench_support.shared.client import Client, differences, key
from bench_support.shared.cluster import HOST, pair_with_witness
from bench_support.shared.program import Flags, Options, execute
from bench_support.shared.report import say
from bench_support.shared.servers import Server
from harness.cluster import Node
from harness.resp import encode
from harness.server import wait_until

LONGEST_S = 900
TICK_S = 0.02
SAMPLE = 20_000


@contextlib.contextmanager
def primary_and_replica(options: Options, name: str) -> Iterator[tuple[Server, Server]]:
    extra = ["--repl-backlog-size", options.backlog]
    if name == "redis":
        extra += ["--repl-diskless-sync-delay", "0"]
        with Server(options.redis, extra, name) as primary, \
                Server(options.redis, extra, name) as replica:
            follow(primary, replica)
            yield primary, replica
    else:
        with pair_with_witness(options.syntropyd, extra) as (first, second):
            yield first.server, second.server


def follow(primary: Server, replica: Server) -> None:
    """Redis needs this after each start. A member of a set remembers its primary."""
    if replica.name == "redis":
        replica.ask("REPLICAOF", HOST, primary.port)


def sent_by(server: Server) -> int:
    return int(server.info("stats")["total_net_repl_output_bytes"])


def has_all(primary: Server, replica: Server) -> bool:
    """The replica's link is up and its offset has come to where the primary's was before."""
    wanted = primary.offset()
    info = replica.info("replication")
    return info.get("master_link_status") == "up" and \
        int(info.get("slave_repl_offset", -1)) >= wanted - 4096


def measure(options: Options, primary: Server, replica: Server) -> tuple[report.Row, bool]:
    """Returns one row of the table, and whether all is well."""
    name = primary.name.capitalize()
    chance, values = random.Random(options.seed), random.Random(options.value_bytes)

    def set_key(number: int) -> bytes:
        """Each time to another value, which can't be compressed."""
        return bytes(encode("SET", key(number), values.randbytes(options.value_bytes)))

    client = Client(primary.port)
    client.write(map(set_key, range(options.rows)))
    wait_until(lambda: has_all(primary, replica), LONGEST_S, "the replica has all rows")
    say(f"{name}: {options.rows:,} rows on both")
    replica.kill()
    changed = chance.sample(range(options.rows), int(options.rows * options.changed / 100))
    before = primary.offset()
    client.write(map(set_key, changed))
    log_bytes = primary.offset() - before
    say(f"{name}: {len(changed):,} rows changed, {log_bytes / 1e6:.1f} MB of log")
    before, sent_before = primary.offset(), sent_by(primary)
    begin = time.monotonic()
    caught_up = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        writing = pool.submit(client.write_steadily,
                              lambda: set_key(chance.randrange(options.rows)), options.pace, TICK_S,
                              lambda _: caught_up.is_set())
        try:
            follow(primary, replica.start())
            wait_until(lambda: has_all(primary, replica), LONGEST_S, "the replica has caught up")
            seconds = time.monotonic() - begin
        finally:
            caught_up.set()
        writing.result()
    wait_until(lambda: replica.offset() == primary.offset() or
               name == "Redis" and has_all(primary, replica), LONGEST_S,
               "the replica has the last writes")
    meanwhile = primary.offset() - before
    sent = sent_by(primary) - sent_before - meanwhile
    row_bytes = len(changed) * (len(key(0)) + options.value_bytes)
    if name != "Redis":
        wait_until(Node(replica, None).is_ok, LONGEST_S, "the replica serves reads")
    found = differences(primary.port, replica.port,
                        (chance.randrange(options.rows) for _ in range(SAMPLE)))
    say(f"{name}: {sent / 1e6:.1f} MB sent in {seconds:.1f} s beside {meanwhile / 1e6:.1f} MB "
        f"of writes meanwhile; {len(found)} differences")
    for line in found[:5]:
        say(f"  {line}")
    return [name, f"{len(changed):,}", f"{sent / 1e6:.1f}", f"{seconds:.1f}",
            f"{sent / row_bytes:.2f}", f"{sent / log_bytes:.2f}", len(found)], not found


def run(options: Options) -> bool:
    report.print_machine()
    rows = []
    for name in options.servers:
        with primary_and_replica(options, name) as servers:
            rows.append(measure(options, *servers))
    print(f"\n{options.rows:,} rows of {options.value_bytes} B, {options.changed:g} % of them "
          f"changed, backlog {options.backlog}.\n")
    report.print_table(["server", "rows changed", "MB sent", "until it has all, s",
                        "to keys and values", "to the log of the changes", "differences"],
                       (row for row, _ in rows))
    return all(well for _, well in rows)


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--rows", 5_000_000, "keys")
    flags.add("--value-bytes", 100, "size of a value")
    flags.add("--changed", 5.0, "of the rows, while the replica is away", metavar="PERCENT")
    flags.add("--pace", 1_000, "writes a second while it catches up")
    flags.add("--backlog", "1mb", "repl-backlog-size")
    flags.add_subset("--servers", ("syntropy", "redis"))
    flags.add("--seed", 1, "of what is drawn")
    flags.add_syntropyd()
    flags.add("--redis", "redis-server", "the Redis to compare with")
    execute(run, flags.parse_args(), error_status=2)
