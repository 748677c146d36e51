#!/usr/bin/env python3
"""RESTORE of collections in every encoding of Redis 2.6 to 8, and DUMP for redis-server.

The payloads are built here from the formats. redis-server checks those that it can read.
"""

import struct
import unittest

import redis

from harness.case import main
from harness.cli import FAR, CompareCase
from harness.server import find_redis_server

# Every width of a number and of a length that the packed encodings have.
NUMBERS = [0, 12, 127, -1, 4000, -30000, 2**22, -2**31, 2**63 - 1]
MEMBERS = NUMBERS + [b"", b"x" * 64, b"z" * 253, bytes(range(256)), b"y" * 20000, b"last"]
FIELDS = {b"field %d" % i: value for i, value in enumerate(MEMBERS)}
EXPIRIES = {name: FAR + i if i % 2 == 0 else 0 for i, name in enumerate(FIELDS)}


def text(item):
    return b"%d" % item if isinstance(item, int) else item


def length(n):
    if n < 2**14:
        return bytes([n]) if n < 64 else struct.pack(">H", 0x4000 | n)
    return struct.pack(">BI", 0x80, n) if n < 2**32 else struct.pack(">BQ", 0x81, n)


def string(item):
    return length(len(text(item))) + text(item)


def narrowest(number, tags):
    """`tags`: the byte in front of a number, by its width in bytes."""
    width = min(w for w in tags if -2**(8 * w - 1) <= number < 2**(8 * w - 1))
    return bytes([tags[width]]) + number.to_bytes(width, "little", signed=True)


def zipmap(fields):
    def size(item):
        return bytes([len(item)]) if len(item) < 254 else struct.pack("<BI", 254, len(item))
    pairs = (size(name) + name + size(text(v)) + b"\0" + text(v) for name, v in fields.items())
    return string(bytes([len(fields)]) + b"".join(pairs) + b"\xff")


def ziplist(items):
    body = entry = b""
    for item in items:
        entry = bytes([len(entry)]) if len(entry) < 254 else struct.pack("<BI", 254, len(entry))
        if isinstance(item, bytes):
            entry += string(item)
        elif 0 <= item <= 12:
            entry += bytes([0xF1 + item])
        else:
            entry += narrowest(item, {1: 0xFE, 2: 0xC0, 3: 0xF0, 4: 0xD0, 8: 0xE0})
        body += entry
    head = struct.pack("<IIH", len(body) + 11, len(body) + 10 - len(entry), len(items))
    return string(head + body + b"\xff")


def listpack_entry(item):
    if isinstance(item, bytes):
        n = len(item)
        if n < 64:
            return bytes([0x80 | n]) + item
        return (struct.pack(">H", 0xE000 | n) if n < 4096 else struct.pack("<BI", 0xF0, n)) + item
    if -4096 <= item < 4096:
        return bytes([item]) if 0 <= item < 128 else struct.pack(">H", 0xC000 | item % 8192)
    return narrowest(item, {2: 0xF1, 3: 0xF2, 4: 0xF3, 8: 0xF4})


def listpack(items):
    body = b""
    for entry in map(listpack_entry, items):
        first, *rest = [len(entry) >> shift & 127 for shift in (14, 7, 0) if len(entry) >> shift]
        body += entry + bytes([first] + [128 | bits for bits in rest])
    return string(struct.pack("<IH", len(body) + 7, len(items)) + body + b"\xff")


def intset(width, numbers):
    body = b"".join(n.to_bytes(width, "little", signed=True) for n in sorted(numbers))
    return string(struct.pack("<II", width, len(numbers)) + body)


def table(before=lambda name: b""):
    pairs = (before(name) + string(name) + string(value) for name, value in FIELDS.items())
    return length(len(FIELDS)) + b"".join(pairs)


def stream(kind):
    """5-1 is pending, 5-2 is deleted, and 9-0 has names of its own."""
    first, time = struct.pack(">QQ", 5, 1), struct.pack("<Q", 1000)
    node = [2, 1, 1, b"a", 0, 2, 0, 0, -7, 4, 3, 0, 1, b"gone", 4, 0, 4, -1, 1, b"b", b"c", 6]
    counts, read = (b"", b"") if kind == 15 else (bytes([5, 1, 5, 2, 3]), b"\1")
    consumer = string(b"c") + time * (2 if kind == 21 else 1) + b"\1" + first
    group = string(b"g") + b"\5\1" + read + b"\1" + first + time + b"\3\1" + consumer
    return b"\1" + string(first) + listpack(node) + bytes([2, 9, 0]) + counts + b"\1" + group


def payload(kind, version, body):
    data = bytes([kind]) + body + struct.pack("<H", version)
    crc = 0
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x95AC9329AC4BC9B5 if crc & 1 else 0)
    return data + struct.pack("<Q", crc)


@unittest.skipUnless(find_redis_server(), "no redis-server")
class DumpEncodingsTest(CompareCase):
    def setUp(self):
        super().setUp()
        peer = self.start_server("--sanitize-dump-payload", "yes", binary=find_redis_server())
        self.theirs = redis.Redis("127.0.0.1", peer.port)
        self.ours = redis.Redis("127.0.0.1", self.start_server().port)

    def check(self, kind, version, body, content):
        def restore(client, dump):
            client.restore("k", 0, dump, replace=True)
            if isinstance(content, dict):
                self.assertEqual(client.hgetall("k"), {k: text(v) for k, v in content.items()})
            elif kind in (15, 19, 21):
                self.assertEqual(client.xrevrange("k"), content)
                [pending] = client.xpending_range("k", "g", "-", "+", 9, "c")
                self.assertEqual((pending["message_id"], pending["times_delivered"]), (b"5-1", 3))
            elif kind in (1, 10, 14, 18):
                self.assertEqual(client.lrange("k", 0, -1), list(map(text, content)))
            elif kind in (3, 5, 12, 17):
                self.assertEqual(client.zrange("k", 0, -1, withscores=True), content)
            else:
                self.assertEqual(client.smembers("k"), set(map(text, content)))

        with self.subTest(type=kind):
            dump = payload(kind, version, body)
            if version <= 10:  # that of Redis 7.0
                restore(self.theirs, dump)
            restore(self.ours, dump)
            # Redis 7.0 has no fields that expire.
            restore(self.theirs if kind < 22 else self.ours, self.ours.dump("k"))

    def test_sets(self):
        self.check(2, 6, length(len(MEMBERS)) + b"".join(map(string, MEMBERS)), MEMBERS)
        for width, numbers in ((2, NUMBERS[:6]), (4, NUMBERS[:8]), (8, NUMBERS)):
            self.check(11, 6, intset(width, numbers), numbers)
        self.check(20, 11, listpack(MEMBERS), MEMBERS)

    def test_lists(self):
        self.check(1, 6, length(len(MEMBERS)) + b"".join(map(string, MEMBERS)), MEMBERS)
        self.check(10, 6, ziplist(MEMBERS), MEMBERS)
        self.check(14, 9, length(2) + ziplist(MEMBERS) * 2, MEMBERS * 2)
        self.check(18, 10, b"\2\2" + listpack(MEMBERS) + b"\1" + string(b"x"), MEMBERS + [b"x"])

    def test_sorted_sets(self):
        content = [(b"a", float("-inf")), (b"b", 0.1), (b"c", 7)]
        items = [b"a", b"-inf", b"b", b"0.1", b"c", 7]
        self.check(3, 6, b"\3\1a\xff\1b" + string(b"0.1") + b"\1c" + string(7), content)
        scored = (string(member) + struct.pack("<d", score) for member, score in content)
        self.check(5, 9, length(3) + b"".join(scored), content)
        self.check(12, 9, ziplist(items), content)
        self.check(17, 10, listpack(items), content)

    def test_streams(self):
        for kind, version in ((15, 9), (19, 10), (21, 11)):
            body = stream(kind)
            self.check(kind, version, body, [(b"9-0", {b"b": b"c"}), (b"5-1", {b"a": b"-7"})])
            for size in range(len(body)):
                with self.assertRaisesRegex(redis.ResponseError, "Bad data format"):
                    self.ours.restore("cut", 0, payload(kind, version, body[:size]))

    def test_hashes(self):
        items = [item for pair in FIELDS.items() for item in pair]
        self.check(4, 6, table(), FIELDS)
        self.check(9, 6, zipmap(FIELDS), FIELDS)
        self.check(13, 9, ziplist(items), FIELDS)
        self.check(16, 10, listpack(items), FIELDS)

    def test_hashes_whose_fields_expire(self):
        first = struct.pack("<Q", FAR)
        packed = listpack([x for name in FIELDS for x in (name, FIELDS[name], EXPIRIES[name])])
        absolute = table(lambda name: length(EXPIRIES[name]))
        relative = table(lambda name: length(EXPIRIES[name] and EXPIRIES[name] - FAR + 1))
        bodies = {22: absolute, 23: packed, 24: first + relative, 25: first + packed}
        for kind, body in bodies.items():
            self.check(kind, 12, body, FIELDS)
            times = self.ours.execute_command("HPEXPIRETIME", "k", "FIELDS", len(FIELDS), *FIELDS)
            self.assertEqual(times, [time or -1 for time in EXPIRIES.values()], kind)


if __name__ == "__main__":
    main()
