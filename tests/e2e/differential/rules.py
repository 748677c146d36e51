"""Which replies count as equal.

Everything is compared byte for byte, but what two correct servers may answer differently: the
order of KEYS, what depends on the moment (TTL and its kin, with a tolerance), identities of the
process, help texts and notes, and dumps (steps.py restores each server's dumps on the other).
OBJECT ENCODING is compared for values as they were set: how Redis holds one that was changed in
place depends on how it came about, and nothing but memory follows from it.
"""

import math

from harness.streams import steady

TOLERANCE_S = 15  # between the two servers' turns; a loaded machine has taken 5 s
UNIT_PER_SECOND = {b"TTL": 1, b"EXPIRETIME": 1, b"PTTL": 1000, b"PEXPIRETIME": 1000}
# Compared by shape: the types of the replies and of their elements, not the contents.
SHAPE_ONLY = {b"TIME", b"LASTSAVE", b"RANDOMKEY", b"DUMP", b"SCAN", b"INFO"}
# Elements come in an order of the server's own.
UNORDERED = {b"KEYS", b"HKEYS", b"HVALS", b"SMEMBERS", b"SINTER", b"SUNION", b"SDIFF", b"SPOP"}
SHAPE_ONLY_SUBCOMMANDS = {
    (b"CLIENT", b"ID"), (b"CLIENT", b"INFO"), (b"CLIENT", b"LIST"), (b"OBJECT", b"IDLETIME"),
    (b"MEMORY", b"USAGE"), (b"COMMAND", b"COUNT"),
}
# The set of commands differs, and texts that are Redis' own are not ours.
OWN_LISTS = {(b"COMMAND", b"LIST"), (b"COMMAND", b"DOCS"), (b"SLOWLOG", b"GET")}


def name_of(args, index=0):
    return args[index].upper() if len(args) > index else b""


def is_help(args):
    return len(args) == 2 and args[1].upper() == b"HELP"


def compare(args, left, right):
    """None when the two replies to `args` (bytes each) count as equal, else what differs."""
    if left == right:
        return None
    name, pair = name_of(args), (name_of(args), name_of(args, 1))
    if name == b"BITCOUNT" and len(args) == 3 and left == ("-", b"ERR syntax error"):
        return None  # as in Valkey, a start needs no end (docs/commands.md)
    if left[0] != right[0]:
        return "types differ"
    if left[0] in "-":
        return "errors differ"
    if (left[1] is None) != (right[1] is None):
        return "one is null"
    if name.startswith((b"Z", b"BZ")) and have_same_numbers(left, right, 0):
        return None
    if name in UNIT_PER_SECOND:
        return _compare_times(UNIT_PER_SECOND[name], int(left[1]), int(right[1]))
    if name in UNORDERED:
        return None if sorted(left[1]) == sorted(right[1]) else "other elements"
    if name in (b"XINFO", b"XPENDING", b"XREADGROUP") and not is_help(args):
        return None if steady(left) == steady(right) else "replies differ"
    if name == b"HGETALL":
        return None if pairs(left[1]) == pairs(right[1]) else "other fields"
    if name in (b"HSCAN", b"SSCAN"):
        same = left[1][0] == right[1][0] and sorted(left[1][1][1]) == sorted(right[1][1][1])
        return None if same else "other elements"
    if name in (b"SRANDMEMBER", b"HRANDFIELD"):
        return _compare_random(args, left, right)
    if name in SHAPE_ONLY or pair in SHAPE_ONLY_SUBCOMMANDS:
        return None if shape(left) == shape(right) else "other shape"
    if pair in OWN_LISTS or is_help(args):
        return None
    if name == b"HELLO":
        return _compare_maps(left, right, ignore={b"id", b"version"})
    if pair == (b"CONFIG", b"GET"):
        return _compare_maps(left, right, ignore=())
    if pair == (b"COMMAND", b"INFO"):
        return None if unordered(left) == unordered(right) else "other command description"
    return "replies differ"


def have_same_numbers(left, right, tolerance):
    """Redis' digits of a score are not always the fewest, and Redis 8 gives coordinates fewer."""
    if left == right or left[0] != right[0] or None in (left[1], right[1]):
        return left == right
    if isinstance(left[1], list):
        return len(left[1]) == len(right[1]) and all(
            have_same_numbers(*pair, tolerance) for pair in zip(left[1], right[1]))
    try:
        is_long = max(len(left[1]), len(right[1])) > 16
        return is_long and math.isclose(float(left[1]), float(right[1]), rel_tol=0,
                                        abs_tol=tolerance)
    except ValueError:
        return False


def pairs(items):
    """The elements of a flat list of names and values."""
    return sorted(zip(items[::2], items[1::2]))


def _compare_random(args, left, right):
    if isinstance(left[1], bytes):
        return None
    if len(left[1]) != len(right[1]):
        return "other number of elements"
    if args[2].startswith(b"-"):
        return None
    flat = len(args) == 4 and left[1] and left[1][0][0] != "*"
    order = pairs if flat else sorted
    return None if order(left[1]) == order(right[1]) else "other elements"


def _compare_times(per_second, left, right):
    if left < 0 or right < 0:
        return "times differ"
    return None if abs(left - right) <= TOLERANCE_S * per_second else "times differ"


def _compare_maps(left, right, ignore):
    def as_dict(reply):
        items = reply[1]
        return {items[i][1]: items[i + 1] for i in range(0, len(items), 2)
                if items[i][1] not in ignore}
    return None if as_dict(left) == as_dict(right) else "maps differ"


def shape(reply):
    """The type, and for a fixed-size aggregate of scalars the types of its elements."""
    kind, content = reply
    if isinstance(content, list):
        return (kind, tuple(sorted({shape(item)[0] for item in content})))
    return (kind, content is None)


def unordered(reply):
    """COMMAND INFO's reply with every set (flags, categories) sorted and no notes of key specs."""
    kind, content = reply
    if not isinstance(content, list):
        return reply
    for position, item in enumerate(content):
        if item[1] == b"notes":
            content = content[:position] + content[position + 2:]
            break
    items = [unordered(item) for item in content]
    scalar = all(not isinstance(item[1], list) for item in items)
    named = scalar and all(item[0] in "+$" for item in items)
    return (kind, sorted(items, key=repr) if named or kind == "~" else items)
