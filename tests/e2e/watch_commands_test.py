#!/usr/bin/env python3
"""Each write command breaks a WATCH exactly if it does so in Redis."""

import itertools
import pathlib

from anomalies.client import plain
from differential.table import arguments
from differential_test import NO_REFERENCE, reference_server
from harness.case import E2ETest, main
from harness.quick import heavy
from harness.resp import is_error

CALLS = [call for line in (pathlib.Path(__file__).parent / "differential" / "watched_writes.txt")
         .read_text("ascii").splitlines() if line and line[0] != "#" for call in line.split(" ; ")]
# They write no key that WATCH can see.
ONLY_OURS = {"cluster|dropsetaside", "feed|create", "feed|drop", "feed|restore"}
FOR_REDIS_8 = "XADD @stream IDMP p i * f v"  # Redis 7 has no such option
FOR_REDIS_7 = "SET @string x EXAT 1"  # in Redis 8 it is no write to an absent key
# More than fit into one row, in a replica set.
MANY = 140


def commands_that_make(key, extra):
    """`extra`: so many further elements."""
    more = [f"m{number}" for number in range(extra)]
    scored = [word for name in more for word in (5, name)]
    stream = [("XADD", key, f"{ms}-1", "f", "v") for ms in (1, 2, 3)]
    stream += [("XADD", key, "4-*", "f", "v")] * (extra // 4)
    stream += [("XGROUP", "CREATE", key, "g", 0),
               ("XREADGROUP", "GROUP", "g", "ann", "COUNT", 2, "STREAMS", key, ">")]
    return {"none": [],
            "string": [("SET", key, "hello" + "x" * 2000 * extra)],
            "expiring": [("SET", key, "hello", "EXAT", 9000000000)],
            "number": [("SET", key, 5)],
            "hll": [("PFADD", key, "a", *more)],
            "hash": [("HSET", key, "a", 1, "b", 2, *reversed(scored))],
            "set": [("SADD", key, "a", "b", *more)],
            "set2": [("SADD", key, "b", *more)],
            "list": [("RPUSH", key, "a", "b", "c", *more)],
            "single": [("RPUSH", key, "a")],
            "zset": [("ZADD", key, 1, "a", 2, "b", 3, "c", *scored)],
            "geo": [("GEOADD", key, 8, 47, "a")],
            "stream": stream,
            "stream2": stream}[key]


def name_of(call, names):
    words = call.lower().split()
    return "|".join(words[:2]) if "|".join(words[:2]) in names else words[0]


def write_commands(connection):
    return set(plain(connection.call("COMMAND", "LIST", "FILTERBY", "ACLCAT", "write")))


class WatchedWrites(E2ETest):
    def outcome(self, connection, call, watched, *, made, repeats, extra):
        """Whether the call fails, and whether it breaks a WATCH of that key. The call has run
        `repeats` times before, so that it often changes nothing."""
        connection.text("SET", "dumped", "hello")
        given = {b"DUMP": connection.call("DUMP", "dumped")[1],
                 b"PORT": connection.socket.getpeername()[1]}
        command = [given.get(word, word.removeprefix(b"@")) for word in arguments(call)]
        keys = {word[1:] for word in call.split() if word[0] == "@"} | {watched}
        setup = [step for key in keys if made for step in commands_that_make(key, extra)]
        replies = connection.pipeline([("FLUSHALL",), *setup, *[command] * repeats,
                                       ("WATCH", watched), command, ("MULTI",), ("EXEC",)])
        self.assertFalse(any(map(is_error, replies[:len(setup) + 1] + replies[-2:])), replies)
        return {"fails": is_error(replies[-3]), "breaks": plain(replies[-1]) is None}

    def compare(self, ours, redis, extra=0, left_out=FOR_REDIS_8):
        ours, redis = self.connect(ours), self.connect(redis)
        known = write_commands(redis)
        differences = []
        for call in (call for call in CALLS if name_of(call, known) in known and call != left_out):
            keys = {word[1:] for word in call.split() if word[0] == "@"} or {"stream", "none"}
            for key, (made, repeats) in itertools.product(keys, ((1, 0), (1, 1), (0, 0))):
                got, wanted = (self.outcome(one, call, key, made=made, repeats=repeats, extra=extra)
                               for one in (ours, redis))
                if got != wanted:
                    differences.append(f"{call}: {key=} {made=} {repeats=}: {got}, not {wanted}")
        self.assertEqual(len(differences), 0, "\n" + "\n".join(differences))

    def start_redis(self):
        if reference_server() is None:
            self.skipTest(NO_REFERENCE)
        return self.start_server(binary=reference_server())

    def test_each_write_command_has_a_call(self):
        names = write_commands(self.connect(self.start_server()))
        # The reference has no such module. json_test.py watches documents.
        names = {name for name in names if not name.startswith("json.")}
        self.assertEqual(names - {name_of(call, names) for call in CALLS}, ONLY_OURS)

    def test_a_node(self):
        self.compare(self.start_server(), self.start_redis())

    @heavy
    def test_large_values_through_a_member(self):
        self.compare(self.new_set().start().replicas()[0].server, self.start_redis(), MANY)

    def test_redis_7_4(self):
        self.compare(self.start_server(), self.start_peer("redis-7.4"))

    def test_redis_8_8(self):
        self.compare(self.start_server(), self.start_peer("redis-8.8"), left_out=FOR_REDIS_7)


if __name__ == "__main__":
    main()
