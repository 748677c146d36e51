"""Random steps for a current Redis: those of the other generators, and the newer commands."""

import itertools
import random

from differential import rules
from differential.generator import Generator
from differential.ordered import STREAM_TEMPLATES, TEMPLATES, any_command
from harness.resp import to_bytes

NEW_TEMPLATES = """
SET string name ?GET; SET string name IFEQ|IFNE name ?GET; SET string name IFDEQ|IFDNE digest ?GET
DELEX string|list; DELEX string|list IFEQ|IFNE name; DELEX string IFDEQ|IFDNE digest; DIGEST key
INCREX string ?BYINT,int ?LBOUND,int ?UBOUND,int ?SATURATE ?PXAT,future ?ENX
INCREX string BYFLOAT weight ?LBOUND,int ?UBOUND,int ?SATURATE ?PERSIST; PEXPIRETIME string
BITOP DIFF|DIFF1|ANDOR|ONE string string ?string ?string
MSETEX 2 S1 int S2 name ?NX|XX ?PXAT,future
ZADD zset scored; ZRANK|ZREVRANK zset name WITHSCORE; SADD|SREM set small; SMEMBERS set
ZUNION|ZINTER 2 zset zset ?WEIGHTS,weight,weight AGGREGATE COUNT WITHSCORES
HSETEX hash ?FNX|FXX ?PXAT,future FIELDS 1 1|2 int; HGETEX hash ?PERSIST FIELDS 1 1|2
HGETDEL|HPERSIST|HPEXPIRETIME hash FIELDS 2 1 2; HPEXPIREAT hash future ?NX|XX|GT|LT FIELDS 1 1|2
HSCAN hash 0 NOVALUES; RPUSH list names; DEL key|set
""".strip().replace("\n", "; ").split("; ")

NEW_STREAM_TEMPLATES = """
XDELEX stream ?references IDS 2 id id; XACKDEL stream group ?references IDS 2 id id
XNACK stream group SILENT|FAIL|FATAL IDS 2 id id ?RETRYCOUNT,int ?FORCE; XREAD STREAMS stream +
XADD stream references MAXLEN int next pairs; XTRIM stream MAXLEN int references
XTRIM stream MINID id references; XTRIM stream MAXLEN ~ int ?LIMIT,int
XREADGROUP GROUP group who ?COUNT,int CLAIM 9000000 STREAMS stream >
""".strip().replace("\n", "; ").split("; ")

KINDS = (TEMPLATES, NEW_TEMPLATES, STREAM_TEMPLATES + NEW_STREAM_TEMPLATES * 2)


# Redis 8 has these in XINFO STREAM. A node has them only for a stream that uses what they count.
NEWER_FIELDS = {("$", name) for name in b"""idmp-duration idmp-maxsize pids-tracked iids-tracked
    iids-added iids-duplicates nacked-count modules""".split()}
# Redis 8.8 words these commands' syntax errors otherwise than 7.4.
REWORDED = set(b"HPEXPIREAT HGETEX HSETEX HGETDEL HPERSIST HPEXPIRETIME XREAD".split())


def is_left_out(command):
    """Redis 8.8 answers SET with GET and a malformed digest twice. Its SORT refuses an empty string
    and one that begins with a zero byte, which 7.4 takes for 0."""
    if "" in command or command[0] == "SORT" and "S*" in command:
        return True
    digests = [after for word, after in zip(command, command[1:]) if word in ("IFDEQ", "IFDNE")]
    return "GET" in command and any(len(str(digest)) != 16 for digest in digests)


def without_newer_fields(reply):
    kind, items = reply
    if not isinstance(items, list):
        return reply
    named = [item[0] == "$" and item in NEWER_FIELDS for item in items]
    return kind, [without_newer_fields(item) for item, is_name, is_value
                  in zip(items, named, [False, *named]) if not is_name and not is_value]


def as_dense(sketch):
    """A HyperLogLog's registers. Its cached count and encoding may differ (docs/commands.md)."""
    if sketch[:5] != b"HYLL\x01":
        return sketch[:4] + sketch[16:]
    bits = index = 0
    codes = iter(sketch[16:])
    for code in codes:
        if code < 0x80:
            index += 1 + (code if code < 0x40 else (code & 0x3F) << 8 | next(codes, 0))
            continue
        for _ in range((code & 3) + 1):
            bits |= ((code >> 2 & 31) + 1) << 6 * index
            index += 1
    return sketch[:4] + bits.to_bytes((6 * index + 7) // 8, "little")


def with_ties_by_id(reply):
    """Of XREADGROUP with CLAIM, whose order among equal idle times differs
    (docs/internals/streams.md)."""
    kind, items = reply
    if not isinstance(items, list):
        return reply
    if not all(isinstance(entry, list) and len(entry) == 4 for _, entry in items):
        return kind, list(map(with_ties_by_id, items))
    return kind, [item for idle, ties in itertools.groupby(items, lambda item: item[1][2])
                  for item in (ties if idle[1] == b"0" else sorted(ties))]


def compare_with_current(args, left, right):
    """rules.compare() for a reference that is newer than Redis 7.4."""
    name = rules.name_of(args)
    if name in (b"XINFO", b"HELLO"):
        left, right = without_newer_fields(left), without_newer_fields(right)
    if left[0] == right[0] == "-" and name in REWORDED and left[1][:4] == right[1][:4]:
        return None
    if name == b"GET" and left[0] == right[0] == "$" and (left[1] or b"").startswith(b"HYLL"):
        left, right = (("$", text and as_dense(text)) for _, text in (left, right))
    if name == b"XREADGROUP" and b"CLAIM" in args:
        left, right = with_ties_by_id(left), with_ties_by_id(right)
    if name.startswith(b"GEO") and rules.have_same_numbers(left, right, 1e-16):
        return None
    return rules.compare(args, left, right)


def current_steps(seed, count):
    """The seed chooses the kind of commands, and the protocol."""
    if seed % (len(KINDS) + 1) == len(KINDS):
        return Generator(seed).steps(count)
    draw = random.Random(seed)
    steps = [("cmd", 0, [b"HELLO", draw.choice([b"2", b"3"])])]
    for step in range(count // 3):
        command = any_command(draw, KINDS[seed % (len(KINDS) + 1)], step)
        if is_left_out(command):
            continue
        # Nothing blocks in a transaction.
        steps += [("cmd", 0, [to_bytes(word) for word in words])
                  for words in (["MULTI"], command, ["EXEC"])]
    return steps + [("state",)]
