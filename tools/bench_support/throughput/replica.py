"""tools/bench --replica: SET on a primary with one replica, and the filling of an empty replica.

Syntropy's two nodes form a cluster. The peers' replicas are told SLAVEOF.
"""

import contextlib
import time
from typing import Any

from bench_support.shared import report
from bench_support.shared.cluster import HOST, SETTLE_S, free_port_pair
from bench_support.shared.generator import Load, once_each
from bench_support.shared.load import Sample
from bench_support.shared.program import BenchError
from bench_support.shared.repeats import in_turn
from bench_support.shared.servers import Server
from bench_support.throughput import tables
from bench_support.throughput.contenders import BUILDS, KVROCKS, VALKEY, Contender, write_back
from bench_support.throughput.turns import (Bench, Measurement, Measurements, on_all, take_turn,
                                            take_turns)
from bench_support.throughput.workloads import matches
from harness.server import wait_until

SET = "SET k:{k} {v}"
SET_KEYS, FILL_KEYS = 1_000_000, 2_000_000
CATCH_UP_S = 900


def node_of(bench: Bench, contender: Contender) -> Server:
    if contender.name == KVROCKS:  # a replica would refuse the write-back
        return contender.server(bench.folder, "--slave-read-only", "no")
    if contender.name not in BUILDS:
        return contender.server(bench.folder)
    server = contender.server(bench.folder, "--cluster-enabled", "yes")
    server.port = free_port_pair()
    return server


def start_primaries(bench: Bench, stack: contextlib.ExitStack, keys: int) -> list[Server]:
    """One for each contender, with so many keys. `stack` ends them."""
    def fill(server: Server) -> None:
        if server.name in BUILDS:
            server.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            wait_until(lambda: b"cluster_state:ok" in server.ask("CLUSTER", "INFO"), SETTLE_S,
                       "the primary serves")
        bench.generator.run(server, once_each(SET, keys))
        write_back(server)
        server.sync_files()

    report.progress(f"filling the primaries with {keys:,} keys")
    primaries = [stack.enter_context(node_of(bench, one)) for one in bench.contenders]
    on_all(primaries, fill)
    return primaries


def introduce(primary: Server, replica: Server) -> tuple[object, ...]:
    """Returns the command that makes `replica` follow `primary`, once it would be obeyed."""
    if primary.name not in BUILDS:
        return "SLAVEOF", HOST, primary.port
    name = primary.ask("CLUSTER", "MYID")
    replica.ask("CLUSTER", "MEET", HOST, primary.port)
    wait_until(lambda: b"cluster_state:ok" in replica.ask("CLUSTER", "INFO"), SETTLE_S,
               "the new node knows the primary")
    return "CLUSTER", "REPLICATE", name


def catch_up(primary: Server, replica: Server) -> None:
    """Waits until the replica has all that the primary has now."""
    offset = primary.offset()

    def has_all() -> bool:
        try:
            info = replica.info("replication")
        except (BenchError, OSError):  # Kvrocks refuses while it opens the files that it has got
            if replica.process.poll() is not None:
                raise
            return False
        return info.get("master_link_status") == "up" and int(info["slave_repl_offset"]) >= offset

    wait_until(has_all, CATCH_UP_S, f"the replica of {primary.name} has all keys")


def measure_sets(bench: Bench, pipelines: list[int]) -> list[dict[str, Any]]:
    """A turn lasts until the replica has its last write. Both nodes' work is counted."""
    keys = bench.scaled(SET_KEYS)
    table = tables.RateTable([one.name for one in bench.contenders], in_memory=VALKEY)
    with contextlib.ExitStack() as stack:
        primaries = start_primaries(bench, stack, keys)
        replicas = {one.name: stack.enter_context(node_of(bench, one)) for one in bench.contenders}
        teams = [(primary, replicas[primary.name]) for primary in primaries]
        for primary, replica in teams:
            replica.ask(*introduce(primary, replica))
        for primary, replica in teams:
            catch_up(primary, replica)
            write_back(replica)
        for pipeline in pipelines:
            def turn(primary: Server, repeat: int) -> Sample:
                load = Load((SET,), keys, pipeline=pipeline)
                sample = bench.generator.run(primary, bench.turn_of(load, repeat))
                began = time.monotonic()
                catch_up(primary, replicas[primary.name])
                seconds = sample["seconds"] + time.monotonic() - began
                return {**sample, "seconds": seconds, "rps": sample["requests"] / seconds}

            label = f"set p{pipeline}"
            table.add(label, take_turns(label, teams, bench.options.repeats, turn),
                      tables.REPLICA_GOALS)
    return table.finish(bench.options.paired)


def fill_replica(bench: Bench, contender: Contender, primary: Server, into: Measurement) -> None:
    """One turn, with a new node. A request is a key. Both nodes' work is counted."""
    keys = bench.scaled(FILL_KEYS)
    with node_of(bench, contender) as replica:
        command = introduce(primary, replica)

        def turn(_primary: Server, _repeat: int) -> Sample:
            began = time.monotonic()
            replica.ask(*command)
            catch_up(primary, replica)
            seconds = time.monotonic() - began
            # Kvrocks counts its keys only when it is told to scan them.
            if replica.name != KVROCKS and (found := replica.ask("DBSIZE")) != keys:
                raise BenchError(f"the replica of {replica.name} has {found} keys of {keys}")
            return {"requests": keys, "seconds": seconds, "rps": keys / seconds}

        with into.counting([primary, replica]):
            into.samples.append(take_turn(primary, turn, 0, [replica]))
            write_back(replica)
        name = replica.ask("CLUSTER", "MYID") if replica.name in BUILDS else None
    if name:
        primary.ask("CLUSTER", "FORGET", name)


def measure_filling(bench: Bench) -> list[dict[str, Any]]:
    table = tables.RateTable([one.name for one in bench.contenders],
                             ("seconds", "a second", "us a request", "bytes a request"), VALKEY)
    measured: Measurements = {one.name: Measurement() for one in bench.contenders}
    with contextlib.ExitStack() as stack:
        primaries = start_primaries(bench, stack, bench.scaled(FILL_KEYS))
        for repeat in range(bench.options.repeats):
            report.progress(f"fill: round {repeat + 1} of {bench.options.repeats}")
            for contender, primary in in_turn(list(zip(bench.contenders, primaries)), repeat):
                fill_replica(bench, contender, primary, measured[contender.name])
    table.add("fill", measured, tables.REPLICA_GOALS)
    return table.finish(is_paired=False)  # the threads' times leave the replica out


def measure(bench: Bench) -> dict[str, Any]:
    """Prints the tables. Returns all samples."""
    pipelines = [n for n in (1, 16) if matches({"set", f"p{n}"}, bench.options.filter)]
    rows = measure_sets(bench, pipelines) if pipelines else []
    rows += measure_filling(bench) if matches({"fill"}, bench.options.filter) else []
    if not rows:
        raise BenchError("no row is left by --filter")
    return {"rows": rows}
