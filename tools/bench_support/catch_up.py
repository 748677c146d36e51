"""Measures how a replica that was away catches up: by the log alone, or by a copy of all rows.

Starts a set on this machine, a primary, a replica and a witness, and loads it with rows.
Then, in the midst of writes at a steady pace (half of them to new keys, one in twenty a deletion,
the others to old keys), takes the replica away, brings it back when they end, and waits until its
offset is the primary's. Away means, in turn:

  kill   kill -9, and a start on the same directory
  stop   SIGSTOP and SIGCONT

Prints what INFO says of copies (sync_full) and of continued logs (sync_partial_ok; a replica that
is stopped for less than the stream's timeout of 60 s doesn't even lose its connection), compares
the counts of keys and a sample of values, and ends with 1 if there was a copy or anything differs.

  tools/bench_catch_up                               5 million rows, 30 s away: four minutes
  tools/bench_catch_up --rows 200000 --away 5        a minute
  tools/bench_catch_up --backlog 1mb                 too little: shows that the copy is found out
"""

import random
import time
from concurrent.futures import ThreadPoolExecutor

from bench_support.shared import report
from bench_support.shared.client import Client, differences, key
from bench_support.shared.cluster import bring_back, pair_with_witness, take_away
from bench_support.shared.load import payload
from bench_support.shared.program import Flags, Options, execute
from bench_support.shared.report import say
from harness.cluster import Node
from harness.resp import encode
from harness.server import wait_until

LONGEST_S = 900
TICK_S = 0.05  # of the steady pace
BEFORE_S = 2  # of writing before the replica goes
COUNTERS = ("sync_full", "sync_partial_ok", "sync_partial_err")


class Writer:
    """Makes the commands that write, and counts keys and writes."""

    def __init__(self, value_bytes: int, seed: int) -> None:
        self.filler = payload(value_bytes)
        self.chance = random.Random(seed)
        self.keys = 0
        self.writes = 0

    def set(self, number: int) -> bytes:
        self.writes += 1
        value = b"%d %s" % (self.writes, self.filler)
        return bytes(encode("SET", key(number), value[:len(self.filler)]))

    def add(self) -> bytes:
        self.keys += 1
        return self.set(self.keys - 1)

    def change(self) -> bytes:
        kind = self.chance.randrange(20)
        if kind == 0:
            self.writes += 1
            return bytes(encode("DEL", key(self.chance.randrange(self.keys))))
        return self.add() if kind < 11 else self.set(self.chance.randrange(self.keys))

    def sample(self, count: int) -> list[int]:
        """Numbers of keys. Half are among the newest, which the replica has missed."""
        return [self.chance.randrange(self.keys * (index % 2) * 19 // 20, self.keys)
                for index in range(count)]


def offset_of(node: Node) -> int:
    return int(node.fields("INFO", "replication")["master_repl_offset"])


def counters_of(node: Node) -> dict[str, int]:
    info = node.fields("INFO", "stats")
    return {name: int(info[name]) for name in COUNTERS}


def wait_equal(primary: Node, replica: Node) -> float:
    """Waits until the replica has all. Returns the moment at which it began to move on."""
    began: list[float] = []
    first_offset = offset_of(replica)

    def equal() -> bool:
        info = replica.fields("INFO", "replication")
        if not began and int(info["master_repl_offset"]) != first_offset:
            began.append(time.monotonic())
        return bool(info.get("master_link_status") == "up"
                    and int(info["slave_repl_offset"]) == offset_of(primary))
    wait_until(equal, LONGEST_S, "the replica's offset is the primary's")
    return began[0] if began else time.monotonic()


def measure(options: Options, way: str, primary: Node, replica: Node, client: Client,
            writer: Writer) -> tuple[report.Row, bool]:
    """One absence. Returns the row of the table, and whether all is well."""
    before = counters_of(primary)
    writing_s: float = BEFORE_S + options.away
    with ThreadPoolExecutor(1) as pool:
        writing = pool.submit(client.write_steadily, writer.change, options.pace, TICK_S,
                              lambda elapsed_s: elapsed_s >= writing_s)
        time.sleep(BEFORE_S)
        from_offset, writes_before = offset_of(replica), writer.writes
        say(f"{way}: the replica goes away at offset {from_offset:,}")
        take_away(replica, way)
        writing.result()
    writes = writer.writes - writes_before
    missed = offset_of(primary) - from_offset
    say(f"{way}: {writes:,} writes and {missed:,} bytes of log later, it comes back")
    begin = time.monotonic()
    bring_back(replica, way)
    answers = time.monotonic() - begin
    moves = wait_equal(primary, replica) - begin
    equal = time.monotonic() - begin
    wait_until(replica.is_ok, LONGEST_S, "the replica serves reads")
    serves = time.monotonic() - begin
    counts = {name: value - before[name] for name, value in counters_of(primary).items()}
    found = differences(primary.port, replica.port, writer.sample(options.sample))
    say(f"{way}: answers after {answers:.2f} s, follows after {moves:.2f} s, has all after "
        f"{equal:.2f} s, serves reads after {serves:.2f} s; {counts}; "
        f"{primary.keys():,} and {replica.keys():,} keys; "
        f"{len(found)} differences in {options.sample:,} values")
    for line in found[:5]:
        say(f"  {line}")
    row = [way, f"{writes:,}", f"{missed / 1e6:.0f}",
           *(f"{seconds:.2f}" for seconds in (answers, moves, equal, serves)),
           counts["sync_full"], counts["sync_partial_ok"], len(found)]
    return row, not found and counts["sync_full"] == 0


def run(options: Options) -> bool:
    report.print_machine(with_redis=False)
    extra = ["--repl-backlog-size", options.backlog, *options.server_option]
    with pair_with_witness(options.syntropyd, extra) as (primary, replica):
        client, writer = Client(primary.port), Writer(options.value_bytes, options.seed)
        begin = time.monotonic()
        client.write(writer.add() for _ in range(options.rows))
        took = time.monotonic() - begin
        say(f"{options.rows:,} rows loaded in {took:.1f} s: {options.rows / took:,.0f} a second")
        wait_equal(primary, replica)
        say(f"the replica has them {time.monotonic() - begin - took:.2f} s later; "
            f"{counters_of(primary)}; log {offset_of(primary) / 1e6:.0f} MB")
        rows = [measure(options, way, primary, replica, client, writer) for way in options.ways]
    print(f"\n{options.rows:,} rows of {options.value_bytes} B, {options.away:g} s away, backlog "
          f"{options.backlog}.\n")
    report.print_table(["away by", "writes meanwhile", "MB of log", "answers after, s",
                        "follows after, s", "has all after, s", "serves reads after, s", "copies",
                        "continued", "differences"], (row for row, _ in rows))
    return all(well for _, well in rows)


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--rows", 5_000_000, "keys at first")
    flags.add("--value-bytes", 100, "size of a value")
    flags.add("--away", 30.0, "how long", metavar="SECONDS")
    flags.add("--pace", 20_000, "writes a second while it is away")
    flags.add("--backlog", "512mb", "repl-backlog-size")
    flags.add_subset("--ways", ("kill", "stop"), "how it goes away")
    flags.add("--sample", 20_000, "values to compare")
    flags.add("--seed", 1, "of what is written")
    flags.add_syntropyd()
    flags.add_server_option()
    execute(run, flags.parse_args(), error_status=2)
