"""Shows what becomes of deletions: what dead rows take on disk, and when they are gone.

A primary and its replica hold the same rows. The replica is killed (kill -9), a share of the rows
is deleted meanwhile, and the replica is started again, as long after as --away says. Prints, at
each step and of both nodes: keys, dead rows in the trees, and the bytes of the table files. Ends
with 1 if a deleted key is to be seen anywhere, or if the trees keep a dead row.

  tools/bench_purge                          a million rows, 200,000 of them deleted: a minute
"""

import glob
import os
import random
import time

from bench_support.shared import report
from bench_support.shared.client import Client, key
from bench_support.shared.cluster import pair_with_witness
from bench_support.shared.program import Flags, Options, execute
from harness.cluster import Node
from harness.resp import encode
from harness.server import wait_until

LONGEST_S = 600


def table_bytes(node: Node) -> int:
    paths = glob.glob(f"{node.server.directory}/**/*.sst", recursive=True)
    return sum(os.path.getsize(path) for path in paths if "snapshots" not in path)


def dead_rows(node: Node) -> int:
    return int(node.fields("INFO", "merkle")["merkle_rows"]) - int(node.keys())


def flush(nodes: list[Node]) -> None:
    """Puts all rows into table files."""
    for node in nodes:
        node.call("SAVE")


def await_compactions(nodes: list[Node]) -> None:
    settled: list[int] = []

    def unchanged() -> bool:
        before, settled[:] = list(settled), map(table_bytes, nodes)
        time.sleep(2)
        return before == settled
    wait_until(unchanged, LONGEST_S, "compactions are over")


def show(when: str, nodes: list[Node]) -> None:
    for node, name in zip(nodes, ("primary", "replica")):
        if node.server.process is None:
            report.print_row([when, name, "away", "", ""])
            continue
        report.print_row([when, name, f"{node.keys():,}", f"{dead_rows(node):,}",
                          f"{table_bytes(node) / 1e6:.1f}"])


def visible(node: Node, numbers: list[int]) -> int:
    """How many of these keys exist."""
    with Client(node.port) as client:
        client.ask("READONLY")
        return sum(client.stream(encode("EXISTS", key(number)) for number in numbers))


def run(options: Options) -> bool:
    report.print_machine(with_redis=False)
    chance = random.Random(options.seed)
    deleted = chance.sample(range(options.rows), options.deleted)
    with pair_with_witness(options.syntropyd, ["--anti-entropy-interval", "1"]) as pair:
        primary, replica = nodes = list(pair)
        print()
        report.print_table(["when", "node", "keys", "dead rows", "MB in table files"])
        client = Client(primary.port)
        client.write((encode("SET", key(number), chance.randbytes(options.value_bytes))
                      for number in range(options.rows)), window=1)
        wait_until(lambda: replica.keys() == options.rows, LONGEST_S, "the replica has all")
        flush(nodes)
        show("loaded", nodes)
        replica.kill()
        client.write((encode("DEL", key(number)) for number in deleted), window=1)
        time.sleep(options.away)
        show(f"deleted, {options.away:g} s later", nodes)
        none_kept: bool = dead_rows(primary) == 0
        replica.start()
        wait_until(replica.is_linked, LONGEST_S, "the replica follows")
        wait_until(lambda: replica.keys() == options.rows - options.deleted, LONGEST_S,
                   "the replica has heard of the deletions")
        show("the replica is back", nodes)
        wait_until(lambda: not any(map(dead_rows, nodes)), LONGEST_S, "no dead row is left")
        flush(nodes)
        await_compactions(nodes)
        show("compacted", nodes)
        back = visible(primary, deleted) + visible(replica, deleted)
        print(f"\n{back} of {options.deleted:,} deleted keys are to be seen.")
    return none_kept and back == 0


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--rows", 1_000_000, "keys")
    flags.add("--deleted", 200_000, "of them")
    flags.add("--value-bytes", 100, "size of a value")
    flags.add("--away", 10.0, metavar="SECONDS")
    flags.add("--seed", 1, "of what is drawn")
    flags.add_syntropyd()
    execute(run, flags.parse_args(), error_status=2)
