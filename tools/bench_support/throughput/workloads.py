"""The rows of tools/bench that have a rate. A new one is an entry of WORKLOADS or of SWEEPS.

The workloads are fixed: none is changed to meet an aim. Commands are templates for the generator.
"""

import hashlib
from typing import NamedTuple

from bench_support.shared.load import CLIENTS

SIZES = (10, 100, 1000, 10_000, 1_000_000)  # elements of a value
# A sweep's values have so many elements together, unless one has more or there are too many keys.
SWEEP_ELEMENTS, MAX_SWEEP_KEYS = 200_000, 5000
SCRIPT = "redis.call('GET', KEYS[1]); return redis.call('SET', KEYS[1], ARGV[1])"
SCRIPT_SHA = hashlib.sha1(SCRIPT.encode()).hexdigest()
GROUP = "workers"


class DataSet(NamedTuple):
    """What a server holds before it is measured. --keys scales the keys, or, if there is only one
    key, its elements."""
    kind: str  # a word for --filter
    fill: str  # is sent until it has named each element of each key; empty: nothing
    keys: int = 1
    elements: int = 1
    value_bytes: int = 100  # of {v}
    finish: str = ""  # is sent once for each key, after `fill`


class Workload(NamedTuple):
    data: DataSet
    commands: tuple[str, ...]  # each has the same chance; {size} is the data set's elements
    writes: bool = True
    choices: int = 1  # the range of {f} and {i}, as a multiple of the data set's elements
    batch: int = 1
    order: str = "uniform"
    clients: int = CLIENTS
    pipeline: int = 0  # 0: as --pipeline says
    length: float = 1  # of a turn, as a multiple of the usual
    sizes: tuple[int, ...] = SIZES  # of an entry of SWEEPS


def read(data: DataSet, command: str) -> Workload:
    """Reads put off no work, so shorter turns show their rate."""
    return Workload(data, (command,), writes=False, length=0.5)


def write(data: DataSet, *commands: str) -> Workload:
    return Workload(data, commands)


GET, SET = "GET k:{k}", "SET k:{k} {v}"
STRINGS = DataSet("strings", "MSET [ k:{k} {v}", 1_000_000)
SESSIONS = DataSet("strings", SET + " EX 3600", 200_000, value_bytes=500)
COUNTERS = DataSet("strings", "INCR c:{k}", 200_000)
LONG_STRINGS = DataSet("strings", SET, 1000, value_bytes=100 << 10)
BITMAPS = DataSet("strings", "SETBIT b:{k} 999999 1", 1000)
SKETCHES = DataSet("strings", "PFADD p:{k} [ {n}", 1000, 1000)
ON_DISK = DataSet("disk", "MSET [ k:{k} {v}", 4_000_000, value_bytes=1024)
JOBS = DataSet("applications", "")  # bullmq.js drives the workload, and not the generator
HASHES = DataSet("hashes", "HSET h:{k} [ f:{f} {v}")
SETS = DataSet("sets", "SADD s:{k} [ m:{f}")
SORTED_SETS = DataSet("zsets", "ZADD z:{k} [ {n} m:{f}")
LISTS = DataSet("lists", "RPUSH l:{k} [ {v}")
STREAMS = DataSet("streams", "XADD x:{k} * f {v}")
GROUPS = STREAMS._replace(finish=f"XGROUP CREATE x:{{k}} {GROUP} 0")

# Rows with one data set share their servers, and run in this order.
WORKLOADS = {
    "get": read(STRINGS, GET),
    "set": write(STRINGS, SET),
    "set-unpipelined": write(STRINGS, SET)._replace(pipeline=1),
    "set-one-client": write(STRINGS, SET)._replace(pipeline=1, clients=1),
    "mset": write(STRINGS, STRINGS.fill)._replace(batch=10),
    "evalsha": write(STRINGS, f"EVALSHA {SCRIPT_SHA} 1 k:{{k}} {{v}}"),
    "set-ex": write(SESSIONS, SESSIONS.fill),
    "incr-expire": write(COUNTERS, COUNTERS.fill, "EXPIRE c:{k} 3600"),
    "expire-long": write(LONG_STRINGS, "EXPIRE k:{k} {n}"),
    "setbit": write(BITMAPS, "SETBIT b:{k} {i} 1")._replace(choices=1_000_000),
    "pfadd": write(SKETCHES, "PFADD p:{k} {n}"),
    "bullmq": write(JOBS)._replace(length=3),
    # The overwrites last long enough to cause compactions. Reads come last, and meet those files.
    "disk-overwrite": write(ON_DISK, SET)._replace(length=6),
    "disk-insert": write(ON_DISK, "SET k:{k}:{n} {v}")._replace(length=2),
    "disk-get": read(ON_DISK, GET)._replace(length=2),
    "disk-get-skewed": read(ON_DISK, GET)._replace(length=2, order="skewed"),
}
# Each has a row for each of its sizes, such as "hset-100".
SWEEPS = {
    "hget": read(HASHES, "HGET h:{k} f:{f}"),
    "hgetall": read(HASHES, "HGETALL h:{k}")._replace(sizes=(10, 100, 1000)),
    "hset": write(HASHES, "HSET h:{k} f:{f} {v}"),
    "sismember": read(SETS, "SISMEMBER s:{k} m:{f}")._replace(choices=2),
    # Half of the possible members are present, so a set keeps its size.
    "sadd-srem": write(SETS, "SADD s:{k} m:{f}", "SREM s:{k} m:{f}")._replace(choices=2),
    "zrange": read(SORTED_SETS, "ZRANGE z:{k} {n} +inf BYSCORE LIMIT 0 10"),
    "zadd": write(SORTED_SETS, "ZADD z:{k} {n} m:{f}"),
    "lrange": read(LISTS, "LRANGE l:{k} 0 99"),
    "queue": write(LISTS, "RPUSH l:{k} {v}", "LPOP l:{k}"),
    "xrange": read(STREAMS, "XRANGE x:{k} - + COUNT 10"),
    "xadd": write(STREAMS, "XADD x:{k} MAXLEN ~ {size} * f {v}"),
    # The generator acknowledges each entry that is delivered. Kvrocks knows no "~".
    "xreadgroup": write(GROUPS, "XADD x:{k} MAXLEN {size} * f {v}",
                        f"XREADGROUP GROUP {GROUP} reader COUNT 1 STREAMS x:{{k}} >"
                        )._replace(sizes=(100,)),
}


def sweep_and_size(name: str) -> tuple[str, int]:
    """Of a name like "hset-100". ("", 0) for any other word."""
    sweep, _, size = name.rpartition("-")
    return (sweep, int(size)) if sweep in SWEEPS and size.isdecimal() and int(size) else ("", 0)


def workload_named(name: str) -> Workload:
    """A sweep may be named with any size."""
    sweep, size = sweep_and_size(name)
    if not sweep:
        return WORKLOADS[name]
    keys = max(1, min(MAX_SWEEP_KEYS, SWEEP_ELEMENTS // size))
    return SWEEPS[sweep]._replace(data=SWEEPS[sweep].data._replace(keys=keys, elements=size))


def matches(words: set[str], wanted: str) -> bool:
    """Whether `words` has all words of --filter. A word may list alternatives, with commas."""
    return all(words.intersection(word.split(",")) for word in wanted.lower().split())


def matching(wanted: str) -> dict[str, Workload]:
    """The rows that --filter chooses, by name. A sweep also gets the sizes that --filter names."""
    named = [sweep_and_size(word) for word in wanted.lower().replace(",", " ").split()]
    names = list(WORKLOADS)
    for sweep, workload in SWEEPS.items():
        sizes = {*workload.sizes, *(size for name, size in named if name == sweep)}
        names += [f"{sweep}-{size}" for size in sorted(sizes)]
    rows = {}
    for name in names:
        workload, (sweep, size) = workload_named(name), sweep_and_size(name)
        words = {name, workload.data.kind, "writes" if workload.writes else "reads"}
        if matches(words | {"sweep", sweep, str(size)} if sweep else words, wanted):
            rows[name] = workload
    return rows
