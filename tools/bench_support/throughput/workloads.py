"""What tools/bench measures. A new workload is one entry of WORKLOADS."""

import hashlib
from typing import Callable, NamedTuple, Optional

from bench_support.shared.load import fill_strings, pipe
from bench_support.shared.servers import Server

POLICIES = ("everysec", "always", "no")
COLLECTION_KEYS = 100_000  # hashes, and as many sets and small sorted sets
MAX_BYTES = 2 << 30  # of all values, which the servers keep in memory
SCRIPT = b"redis.call('GET', KEYS[1]); return redis.call('SET', KEYS[1], ARGV[1])"
SCRIPT_SHA = hashlib.sha1(SCRIPT).hexdigest()
# Requests of a measurement relative to --requests, so that each takes a few seconds.
PIPELINE_FACTOR = {1: 1, 16: 8, 64: 16}
ALWAYS_FACTOR = 0.5
LARGE_FACTOR = 0.2


def fill_sets(server: Server) -> None:
    """Makes sets of ten members, whatever they have grown to."""
    members = b" ".join(b"member%d" % i for i in range(10))
    pipe(server, (b"DEL set:%012d\r\nSADD set:%012d %s\r\n" % (number, number, members)
                  for number in range(COLLECTION_KEYS)))


def fill_collections(server: Server, _keys: int, _value_bytes: int) -> None:
    """Makes hashes and sets of ten elements."""
    fields = b"".join(b"$6\r\nfield%d\r\n$10\r\n0123456789\r\n" % i for i in range(10))
    pipe(server, (b"*22\r\n$4\r\nHSET\r\n$17\r\nhash:%012d\r\n%s" % (number, fields)
                  for number in range(COLLECTION_KEYS)))
    fill_sets(server)


def fill_ordered(server: Server, keys: int, _value_bytes: int) -> None:
    """Makes sorted sets of ten members, one of `keys` members, a queue that long and a list of a
    thousand elements. Loads SCRIPT."""
    ten = b" ".join(b"%d member%d" % (i, i) for i in range(10))
    pipe(server, (b"ZADD scores:%012d %s\r\n" % (number, ten) for number in range(COLLECTION_KEYS)))
    pipe(server, (b"ZADD ranking %s\r\n"
                  % b" ".join(b"%d %012d" % (i, i) for i in range(first, first + 1000))
                  for first in range(0, keys, 1000)))
    pipe(server, (b"RPUSH %s%s\r\n" % (key, b" 0123456789ab" * 1000)
                  for key in [b"list"] + [b"queue"] * (keys // 1000)))
    pipe(server, [b'SCRIPT LOAD "%s"\r\n' % SCRIPT])


class DataSet(NamedTuple):
    """What a server holds before it is measured, and the settings that it is measured under."""
    fill: Callable[[Server, int, int], None]  # takes the number of keys and the bytes of a value
    value_sizes: tuple[int, ...]
    policies: tuple[str, ...] = ("everysec",)
    pipelines: tuple[int, ...] = (1, 16)
    keys: Optional[int] = None  # None: as --keys says


class Workload(NamedTuple):
    data: DataSet
    command: str  # for redis-benchmark
    keys: Optional[int] = None  # the range of __rand_int__; None: the keys of the data set
    only_policy: Optional[str] = None
    only_value_bytes: Optional[int] = None
    requests_factor: float = 1
    reset: Optional[Callable[[Server], None]] = None  # undoes a measurement's growth of the data


STRINGS = DataSet(fill_strings, (16, 100, 1024, 10240), POLICIES, (1, 16, 64))
COLLECTIONS = DataSet(fill_collections, (10,), keys=COLLECTION_KEYS)
ORDERED = DataSet(fill_ordered, (12,))
WORKLOADS = {
    "set": Workload(STRINGS, "-t set"),
    "get": Workload(STRINGS, "-t get", only_policy="everysec"),  # no policy concerns a read
    "incr": Workload(STRINGS, "-t incr", only_value_bytes=100),  # a number, whatever the size
    "mset": Workload(STRINGS, "-t mset", requests_factor=0.2),
    "hset": Workload(COLLECTIONS, "HSET hash:__rand_int__ field5 0123456789"),
    "hget": Workload(COLLECTIONS, "HGET hash:__rand_int__ field5"),
    "hgetall": Workload(COLLECTIONS, "HGETALL hash:__rand_int__"),
    "sadd": Workload(COLLECTIONS, "SADD set:__rand_int__ member:__rand_int__", reset=fill_sets),
    "sismember": Workload(COLLECTIONS, "SISMEMBER set:__rand_int__ member5"),
    "evalsha": Workload(ORDERED, f"EVALSHA {SCRIPT_SHA} 1 key:__rand_int__ 0123456789ab"),
    "zadd": Workload(ORDERED, "ZADD scores:__rand_int__ __rand_int__ member5", COLLECTION_KEYS),
    "zadd-million": Workload(ORDERED, "ZADD ranking __rand_int__ __rand_int__"),
    "zrange": Workload(ORDERED, "ZRANGE ranking __rand_int__ +inf BYSCORE LIMIT 0 10"),
    "zrank": Workload(ORDERED, "ZRANK ranking __rand_int__"),
    "rpush": Workload(ORDERED, "RPUSH queue 0123456789ab"),
    "lpop": Workload(ORDERED, "LPOP queue"),  # takes what RPUSH has left
    "lrange": Workload(ORDERED, "LRANGE list 0 99"),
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

    def keys(self, wanted: int) -> int:
        """The keys of the data set, if --keys is `wanted`."""
        return self.workload.data.keys or min(wanted, MAX_BYTES // self.value_bytes)

    def requests(self, wanted: int) -> int:
        """The requests of one measurement, if --requests is `wanted`."""
        count: float = wanted * PIPELINE_FACTOR[self.pipeline]
        count *= LARGE_FACTOR if self.value_bytes >= 10240 else 1
        count *= ALWAYS_FACTOR if self.policy == "always" else 1
        return max(1000, int(count * self.workload.requests_factor))


QUICK_CASES = [Case(policy, test, 100, pipeline)
               for policy, test in (("everysec", "set"), ("everysec", "get"), ("always", "set"))
               for pipeline in STRINGS.pipelines]
ALL_CASES = [Case(policy, test, value_bytes, pipeline)
             for data in dict.fromkeys(workload.data for workload in WORKLOADS.values())
             for policy in data.policies
             for test, workload in WORKLOADS.items()
             if workload.data is data and workload.only_policy in (None, policy)
             for value_bytes in data.value_sizes if workload.only_value_bytes in (None, value_bytes)
             for pipeline in data.pipelines]


def matching(cases: list[Case], words: str) -> list[Case]:
    """The cases that match all words of --filter. A word may list alternatives, with commas."""
    choices = [set(word.split(",")) for word in words.lower().split()]
    return [case for case in cases
            if all(choice & {case.policy, case.test, f"{case.value_bytes}b", f"p{case.pipeline}"}
                   for choice in choices)]
