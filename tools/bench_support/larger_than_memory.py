"""tools/bench --larger-than-memory: random GETs from a store ten times as large as the memory that
the server may use, what the system keeps of its files included. A control group sees to that."""

import contextlib
import os
import subprocess
from typing import Any

from bench_support.shared import load, report
from bench_support.shared.program import BenchError, Options
from bench_support.shared.servers import Server

MEMORY_BYTES = 256 << 20
TIMES = 10
VALUE_BYTES = 1024
REQUESTS = 50_000
PIPELINES = (1, 16)
ROOTS = ("/sys/fs/cgroup/memory", "/sys/fs/cgroup")  # version 1, version 2


class MemoryGroup:
    """A control group with a limit of memory."""

    def __init__(self, limit_bytes: int) -> None:
        for root in ROOTS:
            limit = "memory.limit_in_bytes" if root.endswith("/memory") else "memory.max"
            self.path = os.path.join(root, f"syntropy-bench-{os.getpid()}")
            try:
                os.mkdir(self.path)
            except OSError:
                continue
            try:
                with open(os.path.join(self.path, limit), "w", encoding="ascii") as file:
                    file.write(str(limit_bytes))
                return
            except OSError:
                os.rmdir(self.path)
        raise BenchError("cannot make a control group with a limit of memory: run this as root")

    def launcher(self) -> list[str]:
        """What to put before a command, so that it runs in the group."""
        return ["sh", "-c", 'echo $$ > "$0"/cgroup.procs && exec "$@"', self.path]

    def close(self) -> None:
        os.rmdir(self.path)


def measure(options: Options, folder: str) -> dict[str, Any]:
    """Prints the table. Returns all samples."""
    keys = MEMORY_BYTES * TIMES // VALUE_BYTES
    binary = os.path.join(options.binaries, "syntropyd")
    with contextlib.closing(MemoryGroup(MEMORY_BYTES)) as group, \
            Server(binary, options.server_option, parent=folder) as server:
        load.fill_strings(server, keys, VALUE_BYTES)
        server.stop()
        subprocess.run(["sync"], check=True)
        server.launcher = group.launcher()
        server.start()
        gets = ["-d", VALUE_BYTES, "-r", keys, "-t", "get"]
        rows = [{"pipeline": pipeline, **load.run_and_rest(server, REQUESTS, pipeline, *gets)}
                for pipeline in PIPELINES for _ in range(options.repeats)]
        resident = server.resident_bytes()
    print(f"\n{keys:,} keys of {VALUE_BYTES} B, {MEMORY_BYTES >> 20} MiB for the server and its "
          f"files; {resident / (1 << 20):.0f} MiB resident:\n")
    report.print_table(["GET, pipeline", "a second", "p50, p99, p99.9 ms"])
    for pipeline in PIPELINES:
        found = sorted((row for row in rows if row["pipeline"] == pipeline),
                       key=lambda row: row["rps"])
        row = found[len(found) // 2]
        report.print_row([pipeline, f"{row['rps']:,.0f}",
                          f"{row['p50']:.2f}, {row['p99']:.2f}, {row['p99.9']:.2f}"])
    return {"rows": rows}
