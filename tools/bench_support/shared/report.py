"""What benchmarks print: the machine, progress, Markdown tables and JSON."""

import json
import os
import platform
import statistics
import subprocess
import sys
from typing import Iterable, Optional, Sequence

from bench_support import ROOT
from bench_support.shared.program import program_name

Row = Sequence[object]  # the cells of a table's row


def first_line(*command: str) -> str:
    try:
        output = subprocess.run(command, capture_output=True, text=True, check=True).stdout
        return output.strip().splitlines()[0]
    except (OSError, subprocess.CalledProcessError, IndexError):
        return "unknown"


def proc_field(path: str, name: str) -> str:
    try:
        with open(path, encoding="utf-8", errors="replace") as lines:
            return next(line.split(":", 1)[1].strip() for line in lines if line.startswith(name))
    except (OSError, StopIteration):
        return "unknown"


def print_machine(with_redis: bool = True, remark: str = "",
                  versions: Optional[dict[str, str]] = None) -> dict[str, str]:
    """Prints and returns what the figures are measured on, with the `versions` of other programs.
    Then prints the command."""
    kib = proc_field("/proc/meminfo", "MemTotal").split()[0]
    machine = {
        "processors": f"{os.cpu_count()} x {proc_field('/proc/cpuinfo', 'model name')}",
        "memory": f"{int(kib) / 1024 / 1024:.1f} GiB" if kib.isdigit() else "unknown",
        "kernel": platform.release(),
        **({"Redis": first_line("redis-server", "--version")} if with_redis else {}),
        **(versions or {}),
        "RocksDB": first_line("dpkg-query", "-W", "-f", "${Version}", "librocksdb-dev"),
        "Syntropy": first_line("git", "-C", ROOT, "describe", "--always", "--dirty"),
    }
    for name, text in machine.items():
        print(f"- {name}: {text}")
    print(f"- command: {' '.join([program_name(), *sys.argv[1:]])}{remark}", flush=True)
    return machine


def say(text: str) -> None:
    """Prints a line of progress."""
    print(f"  {text}", flush=True)


def progress(text: str) -> None:
    """Shows what is being done, outside the tables. On a terminal, the next line replaces it."""
    if sys.stderr.isatty():
        print(f"\033[K  {text}\r", end="", file=sys.stderr, flush=True)
    else:
        print(f"  {text}", file=sys.stderr, flush=True)


def print_row(cells: Row) -> None:
    if sys.stderr.isatty():
        progress("")
    print(f"| {' | '.join(map(str, cells))} |", flush=True)


def print_table(columns: Sequence[str], rows: Iterable[Row] = ()) -> None:
    """Prints a Markdown table. print_row() can continue it."""
    print_row(columns)
    print("|---" * len(columns) + "|")
    for row in rows:
        print_row(row)


def spread(values: Sequence[float], form: str) -> str:
    """`median (least - greatest)`, each in the format `form`."""
    return f"{statistics.median(values):{form}} ({min(values):{form}} - {max(values):{form}})"


def ratio(values: Sequence[float], reference: Sequence[float]) -> str:
    """The ratio of the medians, in bold."""
    return f"**{statistics.median(values) / statistics.median(reference):.2f}**"


def write_json(path: Optional[str], content: object) -> None:
    """Does nothing without a path."""
    if path:
        with open(path, "w", encoding="utf-8") as file:
            json.dump(content, file, indent=1)
