"""tools/bench --replica: writes on a primary with one replica, and the filling of an empty replica.

Syntropy's two nodes form a cluster. The peers' replicas are told SLAVEOF.
"""

import contextlib
import time
from typing import Any, Callable

from bench_support.shared import report
from bench_support.shared.cluster import HOST, SETTLE_S, free_port_pair
from bench_support.shared.generator import Load, once_each
from bench_support.shared.load import Sample
from bench_support.shared.program import BenchError
from bench_support.shared.repeats import in_turn
from bench_support.shared.servers import Server
from bench_support.throughput import in_memory, tables
from bench_support.throughput.contenders import BUILDS, KVROCKS, VALKEY, Contender, write_back
from bench_support.throughput.turns import (Bench, Measurement, Measurements, on_all, take_turn,
                                            take_turns)
from bench_support.throughput.workloads import WORKLOADS, Case, matches
from harness.server import wait_until

SET = "SET k:{k} {v}"
SET_KEYS, FILL_KEYS = 1_000_000, 2_000_000
CATCH_UP_S = 900
# Workloads of workloads.py. They run at pipeline 16, and --filter chooses them by their names.
COLLECTION_WRITES = ("hset-10", "hset-100", "hincrby", "sadd-srem", "zadd-100", "rpush-lpop",
                     "pfadd")


def node_of(bench: Bench, contender: Contender) -> Server:
    if contender.name == KVROCKS:  # a replica would refuse the write-back
        return contender.server(bench.folder, "--slave-read-only", "no")
    if contender.name not in BUILDS:
        return contender.server(bench.folder)
    server = contender.server(bench.folder, "--cluster-enabled", "yes")
    server.port = free_port_pair()
    return server


def start_primaries(bench: Bench, stack: contextlib.ExitStack,
                    fill: Callable[[Server], None]) -> list[Server]:
    """One for each contender, with the data that `fill` writes. `stack` ends them."""
    def prepare(server: Server) -> None:
        if server.name in BUILDS:
            server.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            wait_until(lambda: b"cluster_state:ok" in server.ask("CLUSTER", "INFO"), SETTLE_S,
                       "the primary serves")
        fill(server)
        server.sync_files()

    report.progress("filling the primaries")
    primaries = [stack.enter_context(node_of(bench, one)) for one in bench.contenders]
    on_all(primaries, prepare)
    return primaries


def strings_of(bench: Bench, keys: int) -> Callable[[Server], None]:
    def fill(server: Server) -> None:
        bench.generator.run(server, once_each(SET, keys))
        write_back(server)

    return fill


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


def add_replicas(bench: Bench, stack: contextlib.ExitStack,
                 primaries: list[Server]) -> list[tuple[Server, Server]]:
    """Each primary with a new replica that has all its keys. `stack` ends the replicas."""
    teams = [(primary, stack.enter_context(node_of(bench, one)))
             for primary, one in zip(primaries, bench.contenders)]
    for primary, replica in teams:
        replica.ask(*introduce(primary, replica))
    for primary, replica in teams:
        catch_up(primary, replica)
        write_back(replica)
    return teams


def measure_writes(bench: Bench, label: str, teams: list[tuple[Server, Server]], load: Load,
                   before_turn: Callable[[Server], None] = lambda _: None) -> Measurements:
    """A turn lasts until the replica has its last write. Both nodes' work is counted."""
    def turn(primary: Server, repeat: int) -> Sample:
        before_turn(primary)
        sample = bench.generator.run(primary, bench.turn_of(load, repeat))
        began = time.monotonic()
        catch_up(*next(team for team in teams if team[0] is primary))
        seconds = sample["seconds"] + time.monotonic() - began
        return {**sample, "seconds": seconds, "rps": sample["requests"] / seconds}

    return take_turns(label, teams, bench.options.repeats, turn)


def measure_sets(bench: Bench, pipelines: list[int]) -> list[dict[str, Any]]:
    keys = bench.scaled(SET_KEYS)
    table = tables.RateTable([one.name for one in bench.contenders], in_memory=VALKEY)
    with contextlib.ExitStack() as stack:
        teams = add_replicas(bench, stack, start_primaries(bench, stack, strings_of(bench, keys)))
        for pipeline in pipelines:
            label = f"set p{pipeline}"
            load = Load((SET,), keys, pipeline=pipeline)
            table.add(label, measure_writes(bench, label, teams, load), tables.REPLICA_GOALS)
    return table.finish(bench.options.paired)


def measure_collection(bench: Bench, case: Case) -> Measurements:
    data = in_memory.scaled_data(bench, case.data)
    with contextlib.ExitStack() as stack:
        primaries = start_primaries(bench, stack, lambda one: in_memory.fill(bench, one, data))
        teams = add_replicas(bench, stack, primaries)
        measured = measure_writes(
            bench, case.label, teams, in_memory.load_of(bench, case),
            lambda primary: in_memory.send_to_each_key(bench, primary, data, case.workload.reset))
    return measured


def measure_collections(bench: Bench, tests: list[str]) -> list[dict[str, Any]]:
    table = tables.RateTable([one.name for one in bench.contenders], in_memory=VALKEY)
    for test in tests:
        case = Case("everysec", test, WORKLOADS[test].data.value_bytes, 16)
        table.add(case.label, measure_collection(bench, case), tables.NO_GOALS)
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
        primaries = start_primaries(bench, stack, strings_of(bench, bench.scaled(FILL_KEYS)))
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
    tests = [test for test in COLLECTION_WRITES
             if matches({test, *test.split("-"), "collections"}, bench.options.filter)]
    rows += measure_collections(bench, tests) if tests else []
    rows += measure_filling(bench) if matches({"fill"}, bench.options.filter) else []
    if not rows:
        raise BenchError("no row is left by --filter")
    return {"rows": rows}
