"""Random commands under which values of all types grow and shrink across the sizes at which they
are stored in another way: 8 KiB and 256 KiB for strings, and for collections 2, 8 or 16 KiB
and 32, 128 or 512 elements. Meanwhile they get times to live, and are
renamed, copied and moved. The words are those of ordered.py.
"""

import random

from differential.ordered import STREAM_TEMPLATES, TEMPLATES, any_command, without_count_of_reads
from harness.resp import to_bytes

SIZE_TEMPLATES = """
SET string text ?KEEPTTL; APPEND string text; SETRANGE string offset text; SETBIT string bit 0|1
GETRANGE string offset offset; STRLEN|BITCOUNT string; BITOP XOR string string string
BITFIELD string INCRBY u16 bit int; GETEX string PXAT future; BITPOS string 1 offset
HSET hash fields; HSET hash name text; HDEL|HMGET hash names; HLEN|HGETALL hash; HINCRBY hash name 1
SADD set names; SADD set text; SREM|SMISMEMBER set names; SCARD|SMEMBERS set; SINTERCARD 2 set set
RPUSH|LPUSH list text; LSET list int text; ZADD zset score text; XADD stream next name text
""".strip().replace("\n", "; ").split("; ")

KEY_TEMPLATES = [template.format(kind) for template in (
    "PEXPIREAT {0} future ?GT|LT|NX", "PEXPIREAT {0} future", "PERSIST|PEXPIRETIME {0}",
    "RENAME|RENAMENX {0} {0}", "COPY {0} {0} ?DB,0|1 ?REPLACE", "MOVE|EXPIREAT {0} 0|1",
) for kind in ("string", "hash", "set", "list", "zset", "stream")]

STATE_EVERY = 150  # commands
# Once SORT has met a number that is out of range, Redis also refuses to sort sound numbers.
# That ends when it parses a score. This command does so, and changes nothing.
BEFORE_SORT = ("cmd", 0, [b"ZADD", b"absent", b"XX", b"1", b"member"])


def is_steady(template):
    """Whether the command never waits, and leaves the same bytes in both servers."""
    waits = template.startswith(("BL", "BR", "BZ")) or "BLOCK" in template
    return not waits and not template.startswith(("PF", "GEO", "ZRANDMEMBER", "ZSCAN"))


def growth_steps(seed, count, between=()):
    """Steps for a Runner. Some commands come several times in a row, as in a real pipeline.
    `between`: further steps that come now and then."""
    draw, steps = random.Random(seed), []
    others = [template for template in TEMPLATES + STREAM_TEMPLATES if is_steady(template)]
    for number in range(count):
        template = draw.choice(draw.choices([SIZE_TEMPLATES, KEY_TEMPLATES, others], [3, 2, 4])[0])
        for _ in range(draw.choice([1, 1, 1, 4])):
            command = without_count_of_reads(any_command(draw, [template], number))
            if template.startswith("SORT"):
                steps.append(BEFORE_SORT)
            steps.append(("cmd", 0, [to_bytes(word) for word in command]))
        if draw.random() < 0.05:
            steps += between
        if number % STATE_EVERY == STATE_EVERY - 1:
            steps.append(("state",))
    return steps + [*between, ("state",)]
