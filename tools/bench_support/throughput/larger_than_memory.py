"""tools/bench --larger-than-memory: a store several times as large as the memory that the server
may use, what the system keeps of its files included. A control group sees to that."""

import contextlib
import os
from typing import Any

from bench_support.shared import report
from bench_support.shared.generator import Load
from bench_support.shared.load import Sample
from bench_support.shared.program import BenchError
from bench_support.shared.repeats import in_turn
from bench_support.shared.servers import Server
from bench_support.throughput import tables
from bench_support.throughput.contenders import KVROCKS, Contender, write_back
from bench_support.throughput.turns import (Bench, Measurement, Measurements, take_turn,
                                            take_turns)
from bench_support.throughput.workloads import matches

KEYS = 4_000_000
VALUE_BYTES = 1024
ROOTS = ("/sys/fs/cgroup/memory", "/sys/fs/cgroup")  # version 1, version 2
SET, GET = ("SET k:{k} {v}",), ("GET k:{k}",)
# What follows the load. Reads come last, and so meet a store that has been overwritten.
WORKLOADS = {
    "overwrite p16": Load(SET),
    "get uniform p1": Load(GET, pipeline=1),
    "get skewed p1": Load(GET, pipeline=1, order="skewed"),
    "get uniform p16": Load(GET),
}


class MemoryGroup:
    """A control group with a limit of memory."""

    def __init__(self, name: str, limit_bytes: int) -> None:
        for root in ROOTS:
            limit = "memory.limit_in_bytes" if root.endswith("/memory") else "memory.max"
            self.path = os.path.join(root, f"syntropy-bench-{os.getpid()}-{name}")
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


def start(bench: Bench, contender: Contender, stack: contextlib.ExitStack) -> Server:
    """Starts a server in a group of its own. `stack` ends both."""
    limit_mib, launcher, options = bench.options.memory_limit, [], []
    if limit_mib:
        group = MemoryGroup(contender.name, limit_mib << 20)
        stack.callback(group.close)
        launcher = group.launcher()
        if contender.name == KVROCKS:  # it doesn't look at the limit, and would take 4 GiB
            options = ["--rocksdb.block_cache_size", limit_mib // 3]
    server = contender.server(bench.folder, *options)
    server.launcher = launcher
    return stack.enter_context(server)


def measure_load(bench: Bench, servers: list[Server], repeats: int) -> Measurements:
    """Each turn loads all keys into an empty store, without a break."""
    keys = bench.scaled(KEYS)
    load = Load(SET, keys, value_bytes=VALUE_BYTES, order="serial", requests=keys)
    measured = {server.name: Measurement() for server in servers}
    for server in servers:
        server.pause()
    for repeat in range(repeats):
        for server in in_turn(servers, repeat):
            report.progress(f"load of {server.name}: round {repeat + 1} of {repeats}")
            server.kill()
            server.renew()
            with measured[server.name].counting([server]):
                measured[server.name].samples.append(
                    take_turn(server, lambda one, _: bench.generator.run(one, load), repeat))
                write_back(server)
            server.pause()
    return measured


def measure_workload(bench: Bench, servers: list[Server], label: str) -> Measurements:
    load = WORKLOADS[label]._replace(keys=bench.scaled(KEYS), value_bytes=VALUE_BYTES)

    def turn(server: Server, repeat: int) -> Sample:
        # With the seeds of another workload, the first keys would be in the caches.
        seed = repeat + bench.options.repeats * list(WORKLOADS).index(label)
        sample = bench.generator.run(server, bench.turn_of(load, seed))
        if sample["misses"]:
            raise BenchError(f"{server.name} lacks {sample['misses']} of its keys")
        return sample

    return take_turns(label, [[server] for server in servers], bench.options.repeats, turn,
                      writes=load.commands == SET)


def measure(bench: Bench) -> dict[str, Any]:
    """Prints the table. Returns all samples."""
    options = bench.options
    labels = [label for label in ("load p16", *WORKLOADS)
              if matches(set(label.split()), options.filter)]
    if not labels:
        raise BenchError("no row is left by --filter")
    limit = f"{options.memory_limit} MiB" if options.memory_limit else "unlimited memory"
    print(f"\n{bench.scaled(KEYS):,} keys of {VALUE_BYTES} B; {limit} for a server and its files.")
    with contextlib.ExitStack() as stack:
        servers = [start(bench, contender, stack) for contender in bench.contenders]
        table = tables.RateTable([server.name for server in servers],
                                 (*tables.USUAL_COLUMNS, "worst second"))
        loaded = measure_load(bench, servers, options.repeats if "load p16" in labels else 1)
        for label in labels:
            measured = measure_workload(bench, servers, label) if label in WORKLOADS else loaded
            table.add(label, measured,
                      tables.DISK_READ_GOALS if "get" in label else tables.DISK_WRITE_GOALS)
    return {"rows": table.finish(options.paired)}
