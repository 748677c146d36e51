"""tools/bench --sizes: what an element of a collection takes on disk and in memory."""

from typing import Any, Optional

from bench_support.shared import report
from bench_support.shared.generator import once_each
from bench_support.shared.program import BenchError
from bench_support.throughput.contenders import IN_MEMORY, KVROCKS, OURS, VALKEY, Contender, compact
from bench_support.throughput.tables import side_by_side
from bench_support.throughput.turns import Bench
from bench_support.throughput.workloads import matches

KEYS = ELEMENTS = 1000
VALUE_BYTES = 20
COMMANDS = {"hash": "HSET h:{k} f:{f} {v}", "set": "SADD s:{k} m:{f}",
            "zset": "ZADD z:{k} {n} m:{f}", "list": "RPUSH l:{k} {v}",
            "stream": "XADD x:{k} * f {v}"}
TABLE_FILES = (".sst", ".blob")
MAX_RATIOS = {"tables": (KVROCKS, 1), "memory": (VALKEY, 2)}  # of this build to that peer
Sizes = dict[str, float]  # bytes an element: "memory", and with tables also "tables" and "folder"


def measure_type(bench: Bench, contender: Contender, command: str) -> Sizes:
    """Adds the elements one by one, to the keys in turn."""
    load = once_each(command, bench.scaled(KEYS), ELEMENTS, VALUE_BYTES)
    with contender.server(bench.folder) as server:
        empty = server.resident_bytes()
        bench.generator.run(server, load)
        server.rest()
        sizes = {"memory": server.resident_bytes() - empty}
        if server.name not in IN_MEMORY:
            compact(server)
            sizes |= {"tables": server.disk_bytes(TABLE_FILES), "folder": server.disk_bytes()}
    return {name: size / load.requests for name, size in sizes.items()}


def ratio_cell(sizes: dict[str, Sizes], figure: str) -> str:
    peer, max_ratio = MAX_RATIOS[figure]
    theirs: Optional[float] = sizes.get(peer, {}).get(figure)
    if not theirs:
        return "-"
    ratio = sizes[OURS][figure] / theirs
    return f"**{ratio:.2f}** {'enough' if ratio <= max_ratio else 'MISSED'} (at most {max_ratio})"


def measure(bench: Bench) -> dict[str, Any]:
    """Prints the table. Returns its figures."""
    kinds = [kind for kind in COMMANDS if matches({kind}, bench.options.filter)]
    if not kinds:
        raise BenchError("no row is left by --filter")
    print(f"\nBytes for each element, in {bench.scaled(KEYS):,} keys of {ELEMENTS:,}. Figures are "
          f"of {' / '.join(one.name for one in bench.contenders)}.\n")
    report.print_table(["type", "table files to kvrocks", "memory to valkey", "table files",
                        "all files", "memory"])
    rows = {}
    for kind in kinds:
        report.progress(kind)
        sizes = rows[kind] = {one.name: measure_type(bench, one, COMMANDS[kind])
                              for one in bench.contenders}
        report.print_row([kind, *(ratio_cell(sizes, figure) for figure in MAX_RATIOS),
                          *(side_by_side((one.get(figure) for one in sizes.values()), ",.0f")
                            for figure in ("tables", "folder", "memory"))])
    return {"sizes": rows}
