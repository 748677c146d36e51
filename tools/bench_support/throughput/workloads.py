"""What tools/bench measures with data in memory. A new workload is one entry of WORKLOADS.

The workloads are fixed: none is changed to meet a goal. Commands are templates for the generator.
"""

import hashlib
from typing import NamedTuple

from bench_support.throughput.tables import COLLECTION_GOALS, NO_GOALS, STRING_GOALS, Goals

POLICIES = ("everysec", "always", "no")
MAX_BYTES = 2 << 30  # of all strings, which the servers keep in memory
SCRIPT = "redis.call('GET', KEYS[1]); return redis.call('SET', KEYS[1], ARGV[1])"
SCRIPT_SHA = hashlib.sha1(SCRIPT.encode()).hexdigest()
GROUP = "workers"
BULLMQ = "bullmq"  # the workload that bullmq.js drives, and not the generator


class DataSet(NamedTuple):
    """What a server holds before it is measured. --keys scales the keys, or, if there is only one
    key, its elements."""
    fill: str  # is sent until it has named each element of each key; empty: nothing
    warm: str  # reads all of a key; empty: nothing
    keys: int
    elements: int = 1
    value_bytes: int = 0  # of {v}
    finish: str = ""  # is sent once for each key, after `fill`


class Workload(NamedTuple):
    data: DataSet
    commands: tuple[str, ...]  # each has the same chance
    goals: Goals
    writes: bool = True
    choices: int = 0  # the range of {f} and {i}; 0: the elements of the data set
    batch: int = 1
    reset: str = ""  # is sent once for each key before each turn


def strings(value_bytes: int) -> DataSet:
    keys = 500_000 if value_bytes == 1024 else min(1_000_000, MAX_BYTES // value_bytes)
    return DataSet("MSET [ k:{k} {v}", "MGET [ k:{k}", keys, value_bytes=value_bytes)


def hashes(keys: int, fields: int, value_bytes: int) -> DataSet:
    return DataSet("HSET h:{k} [ f:{f} {v}", "HGETALL h:{k}", keys, fields, value_bytes)


def read(data: DataSet, command: str) -> Workload:
    return Workload(data, (command,), STRING_GOALS, writes=False)


def string_write(data: DataSet, command: str) -> Workload:
    return Workload(data, (command,), STRING_GOALS)


def write(data: DataSet, *commands: str) -> Workload:
    return Workload(data, commands, COLLECTION_GOALS)


STRINGS = strings(100)
COUNTERS = DataSet("INCR c:{k}", "MGET [ c:{k}", 1_000_000)
LONG_STRINGS = DataSet("SET k:{k} {v}", "GET k:{k}", 1000, value_bytes=100 << 10)
BITMAPS = DataSet("SETBIT b:{k} 999999 1", "BITCOUNT b:{k}", 1000)
SMALL_HASHES, HASHES = hashes(100_000, 10, 20), hashes(10_000, 100, 100)
COUNTER_HASHES = DataSet("HSET h:{k} [ f:{f} 0", "HGETALL h:{k}", 10_000, 100)
SETS = DataSet("SADD s:{k} [ m:{f}", "SMEMBERS s:{k}", 10_000, 100)
SORTED_SETS = DataSet("ZADD z:{k} [ {n} m:{f}", "ZRANGE z:{k} 0 -1", 10_000, 100)
RANKING = DataSet("ZADD z [ {n} m:{f}", "ZRANGE z 0 -1", 1, 1_000_000)
PLACES = DataSet("GEOADD g:{k} [ 13.{n} 52.{n} m:{f}", "ZRANGE g:{k} 0 -1", 10_000, 100)
LISTS = DataSet("RPUSH l:{k} [ {v}", "LRANGE l:{k} 0 -1", 1000, 200, 100)
STREAMS = DataSet("XADD x:{k} * f {v}", "XRANGE x:{k} - +", 1000, 200, 100)
GROUPS = STREAMS._replace(finish=f"XGROUP CREATE x:{{k}} {GROUP} 0")
SKETCHES = DataSet("PFADD p:{k} [ {n}", "PFCOUNT p:{k}", 1000, 5000)

# Workloads of one data set share their servers. Reads come first, and so meet it as it was filled.
WORKLOADS = {
    "get": read(STRINGS, "GET k:{k}"),
    "set": string_write(STRINGS, "SET k:{k} {v}"),
    "mset": string_write(STRINGS, "MSET [ k:{k} {v}")._replace(batch=10),
    "evalsha": string_write(STRINGS, f"EVALSHA {SCRIPT_SHA} 1 k:{{k}} {{v}}"),
    "incr": string_write(COUNTERS, "INCR c:{k}"),
    "expire": string_write(LONG_STRINGS, "EXPIRE k:{k} {n}"),
    "setbit": string_write(BITMAPS, "SETBIT b:{k} {i} 1")._replace(choices=1_000_000),
    "hgetall-10": read(SMALL_HASHES, "HGETALL h:{k}"),
    "hset-10": write(SMALL_HASHES, "HSET h:{k} f:{f} {v}"),
    "hget": read(HASHES, "HGET h:{k} f:{f}"),
    "hset-100": write(HASHES, "HSET h:{k} f:{f} {v}"),
    "hgetall-500": read(hashes(1000, 500, 20), "HGETALL h:{k}"),
    "hincrby": write(COUNTER_HASHES, "HINCRBY h:{k} f:{f} 1"),
    "sismember": read(SETS, "SISMEMBER s:{k} m:{f}")._replace(choices=200),
    # Half of the 200 members are present, so a set stays at about 100.
    "sadd-srem": write(SETS, "SADD s:{k} m:{f}", "SREM s:{k} m:{f}")._replace(choices=200),
    "zrange-100": read(SORTED_SETS, "ZRANGE z:{k} 0 9 WITHSCORES"),
    "zrank-100": read(SORTED_SETS, "ZRANK z:{k} m:{f}"),
    "zscore": read(SORTED_SETS, "ZSCORE z:{k} m:{f}"),
    "zadd-100": write(SORTED_SETS, "ZADD z:{k} {n} m:{f}"),
    "zrange-million": read(RANKING, "ZRANGE z {n} +inf BYSCORE LIMIT 0 10"),
    "zrank-million": read(RANKING, "ZRANK z m:{f}"),
    "zadd-million": write(RANKING, "ZADD z {n} m:{f}"),
    "geoadd": write(PLACES, "GEOADD g:{k} 13.{n} 52.{n} m:{f}"),
    "lrange": read(LISTS, "LRANGE l:{k} 0 99"),
    "rpush-lpop": write(LISTS, "RPUSH l:{k} {v}", "LPOP l:{k}"),
    "xrange": read(STREAMS, "XRANGE x:{k} - + COUNT 10"),
    "xadd": write(STREAMS, "XADD x:{k} MAXLEN ~ 200 * f {v}"),
    # The generator acknowledges each entry that is delivered. Kvrocks knows no "~".
    "xreadgroup-xack": write(GROUPS, "XADD x:{k} MAXLEN 200 * f {v}",
                             f"XREADGROUP GROUP {GROUP} reader COUNT 1 STREAMS x:{{k}} >"),
    "pfcount": read(SKETCHES, "PFCOUNT p:{k}"),
    # A full sketch hardly ever changes, so each turn begins with empty ones.
    "pfadd": write(DataSet("", "", 100), "PFADD p:{k} {n}")._replace(reset="DEL p:{k}"),
    BULLMQ: Workload(DataSet("", "", 1), (), NO_GOALS),
}


class Case(NamedTuple):
    """A workload under one setting: a row of the tables."""
    policy: str
    test: str  # names the workload
    value_bytes: int
    pipeline: int

    @property
    def workload(self) -> Workload:
        return WORKLOADS[self.test]

    @property
    def data(self) -> DataSet:
        return strings(self.value_bytes) if self.workload.data is STRINGS else self.workload.data

    @property
    def label(self) -> str:
        """Words for --filter that choose this case."""
        size = f" {self.value_bytes}B" if self.workload.data is STRINGS else ""
        policy = "" if self.policy == "everysec" else f" {self.policy}"
        return self.test if self.test == BULLMQ else f"{self.test}{size} p{self.pipeline}{policy}"

    def words(self) -> set[str]:
        """All words of --filter that it matches. "hset-10" also matches "hset"."""
        return {self.policy, self.test, *self.test.split("-"), f"{self.value_bytes}b",
                f"p{self.pipeline}", "writes" if self.workload.writes else "reads"}

    def rare_words(self) -> set[str]:
        """Its settings that are measured only if --filter names them, or with --all."""
        usual_sizes = (self.workload.data.value_bytes, 1024 if self.test == "set" else None)
        size = set() if self.value_bytes in usual_sizes else {f"{self.value_bytes}b"}
        return size | {self.policy, f"p{self.pipeline}"} - {"everysec", "p1", "p16"}


def cases_of(test: str) -> list[Case]:
    workload = WORKLOADS[test]
    is_plain = test in ("get", "set", "mset", "incr")  # these have every setting
    sizes = [workload.data.value_bytes]
    if is_plain and workload.data is STRINGS:
        sizes = [16, 100, 1024, 10240]
    return [Case(policy, test, size, pipeline)
            for policy in (POLICIES if is_plain and workload.writes else POLICIES[:1])
            for size in sizes
            for pipeline in ((1, 16, 64) if is_plain else (1,) if test == BULLMQ else (1, 16))]


ALL_CASES = [case for test in WORKLOADS for case in cases_of(test)]
QUICK_CASES = [Case(policy, test, 100, pipeline)
               for policy, test in (("everysec", "get"), ("everysec", "set"), ("always", "set"))
               for pipeline in (1, 16, 64)]


def matches(words: set[str], wanted: str) -> bool:
    """Whether `words` has all words of --filter. A word may list alternatives, with commas."""
    return all(words.intersection(word.split(",")) for word in wanted.lower().split())


def matching(cases: list[Case], wanted: str, with_rare: bool = False) -> list[Case]:
    """The cases that --filter chooses."""
    named = set(wanted.lower().replace(",", " ").split())
    return [case for case in cases if matches(case.words(), wanted)
            and (with_rare or case.rare_words() <= named)]
