"""A node in the caller's own process: in C++ and C beside RocksDB, and in Python beside SQLite.

One thread calls. A synced write is on the disk when its call returns.
"""

import contextlib
import functools
import importlib
import os
import random
import sqlite3
import subprocess
import sys
import tempfile
import time
from typing import Callable, Iterator

from bench_support.shared.load import payload
from bench_support.shared.program import BenchError
from bench_support.throughput.contenders import OURS
from bench_support.throughput.turns import Bench
from bench_support.wide.gaps import Gap, gap_in_turns

PROGRAM = "syntropy_bench_embedded"
SIZES = {100: 100_000, 50_000: 1000}  # keys, by the bytes of a value
WORKS = ("get", "put", "synced put")
Call = Callable[[bytes], object]  # reads or writes that key


def native_rate(bench: Bench, store: str, work: str, value_bytes: int) -> float:
    with tempfile.TemporaryDirectory(dir=bench.folder) as folder:
        flags = ["--store", store, "--dir", folder, "--keys", bench.scaled(SIZES[value_bytes]),
                 "--value-bytes", value_bytes, "--seconds", bench.options.seconds,
                 *(f"--{word}" for word in work.split() if word != "get")]
        done = subprocess.run([os.path.join(bench.options.binaries, PROGRAM), *map(str, flags)],
                              capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise BenchError(done.stderr.strip())
    return float(done.stdout)


def native(bench: Bench) -> Iterator[Gap]:
    if not os.access(os.path.join(bench.options.binaries, PROGRAM), os.X_OK):
        raise BenchError(f"{PROGRAM} is missing: cmake --build build --target {PROGRAM}")
    for language, store in (("C++", "node"), ("C", "c")):
        for value_bytes in SIZES:
            for work in WORKS:
                yield gap_in_turns(
                    f"embedded, {language}", f"{work} {value_bytes:,} B", bench.options.repeats,
                    {name: functools.partial(native_rate, bench, one, work, value_bytes)
                     for name, one in ((OURS, store), ("RocksDB", "rocksdb"))})


@contextlib.contextmanager
def python_node(folder: str, is_synced: bool, value: bytes) -> Iterator[tuple[Call, Call]]:
    """Yields the functions that get and put."""
    options = {"appendfsync": "always" if is_synced else "no"}
    with importlib.import_module("syntropy").Node(folder, options) as node:
        yield node.get, lambda key: node.put(key, value)


@contextlib.contextmanager
def sqlite(folder: str, is_synced: bool, value: bytes) -> Iterator[tuple[Call, Call]]:
    path = os.path.join(folder, "db")
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as db:
        db.executescript(f"PRAGMA journal_mode = WAL; PRAGMA synchronous = {2 * is_synced};"
                         "CREATE TABLE IF NOT EXISTS t (k BLOB PRIMARY KEY, v BLOB)")
        yield (lambda key: db.execute("SELECT v FROM t WHERE k = ?", (key,)).fetchone(),
               lambda key: db.execute("REPLACE INTO t VALUES (?, ?)", (key, value)))


def python_rate(bench: Bench, name: str, work: str, value_bytes: int) -> float:
    store = python_node if name == OURS else sqlite
    keys = [b"k:%012d" % number for number in range(bench.scaled(SIZES[value_bytes] // 10))]
    value = payload(value_bytes)
    with tempfile.TemporaryDirectory(dir=bench.folder) as folder:
        with store(folder, False, value) as (_, put):
            for key in keys:
                put(key)
        with store(folder, "synced" in work, value) as (get, put):
            call, calls, begin = get if work == "get" else put, 0, time.monotonic()
            while (elapsed := time.monotonic() - begin) < bench.options.seconds:
                call(random.choice(keys))
                calls += 1
    return calls / elapsed


def python(bench: Bench) -> Iterator[Gap]:
    tree = os.path.join(bench.options.binaries, os.pardir, "wheel", "tree")
    if not os.path.isdir(os.path.join(tree, "syntropy")):
        raise BenchError("the Python module is missing: cmake --build build --target wheel")
    sys.path.insert(0, tree)
    for value_bytes in SIZES:
        for work in WORKS:
            yield gap_in_turns(
                "embedded, Python", f"{work} {value_bytes:,} B", bench.options.repeats,
                {name: functools.partial(python_rate, bench, name, work, value_bytes)
                 for name in (OURS, "SQLite")})
