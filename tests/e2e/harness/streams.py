"""Replies about streams, without what depends on the moment or on the server's insides."""

UNSTEADY = {("$", name) for name in (b"idle", b"inactive", b"seen-time", b"active-time",
                                     b"radix-tree-keys", b"radix-tree-nodes")}
NEVER = (":", b"-1")
NOT_COPIED = {("$", b"lag"), ("$", b"active-time")}


def steady(reply, ignored=()):
    kind, items = reply
    if not isinstance(items, list):
        return reply
    if "".join(item[0] for item in items) in ("$$::", "$::", "$*::"):  # a pending entry
        return kind, items[:-2] + items[-1:]

    def is_steady(name, value):
        return name[0] != "$" or name not in ignored and (name not in UNSTEADY or value == NEVER)
    return kind, [steady(item, ignored) if is_steady(before, item) else None
                  for before, item in zip(["-", *items], items)]


def whole_stream(connection, key):
    """All that a copy of the stream must have. A group's lag is computed from that. The format of
    Redis 7.0, in which streams go to Redis, has no active-time."""
    return steady(connection.call("XINFO", "STREAM", key, "FULL", "COUNT", 0), NOT_COPIED)


def load_stream(connection, key, entries=500):
    """With deleted entries, groups, and pending entries of which one is deleted."""
    connection.pipeline([["XADD", key, f"{1 + n // 3 * 200}-*", "n", -n,
                          *(["long", "x" * 40 * n] if n % 70 == 0 else [])]
                         for n in range(entries)])
    for command in ("XGROUP CREATE {} g 0", "XGROUP CREATE {} idle $",
                    "XGROUP CREATECONSUMER {} g z",
                    "XREADGROUP GROUP g a COUNT 150 STREAMS {} >", "XACK {} g 1-1",
                    "XREADGROUP GROUP g b COUNT 5 STREAMS {} >", "XDEL {} 201-0"):
        assert connection.call(*command.format(key).split())[0] != "-", command
