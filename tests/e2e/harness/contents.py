"""All that a server holds, read by ordinary commands; and data of all types to fill one with.

This is a second opinion on `syntropy compare`: it shares no code with the product, and uses neither
DUMP nor DEBUG. It works on Syntropy, Redis 6.2 and later, Valkey and Kvrocks.
"""

from harness.resp import Connection, is_error

FAR_MS = 4102444800000  # 2100
PAGE = 1000
LIBRARY = "#!lua name={0}\nredis.register_function('{0}_one', function() return 1 end)"


def _values(reply):
    """Bytes, integers and lists instead of typed replies."""
    kind, content = reply
    assert kind != "-", reply
    if isinstance(content, list):
        return [_values(one) for one in content]
    return int(content) if kind == ":" else content


def _ask(connection, *command):
    return _values(connection.call(*command))


def _pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


def _has(connection, *command):
    return not is_error(connection.call(*command))


def has_field_expiry(connection):
    return _has(connection, "HPEXPIRETIME", "no such key", "FIELDS", 1, "f")


def has_functions(connection):
    return _has(connection, "FUNCTION", "LIST")


def _key_expiry(connection, key):
    """Unix milliseconds, or None. Without PEXPIRETIME it is off by the time of a round trip."""
    reply = connection.call("PEXPIRETIME", key)
    if not is_error(reply):
        return None if int(reply[1]) < 0 else int(reply[1])
    now, left = map(_values, connection.pipeline([("TIME",), ("PTTL", key)]))
    return None if left < 0 else int(now[0]) * 1000 + int(now[1]) // 1000 + left


def _field_expiry(connection, key, fields):
    found = {}
    for begin in range(0, len(fields), PAGE):
        page = fields[begin:begin + PAGE]
        times = _ask(connection, "HPEXPIRETIME", key, "FIELDS", len(page), *page)
        found.update((field, time) for field, time in zip(page, times) if time > 0)
    return found


def _stream(connection, key):
    groups = {}
    for group in map(_pairs, _ask(connection, "XINFO", "GROUPS", key)):
        name = group[b"name"]
        pending = _ask(connection, "XPENDING", key, name, "-", "+", 1 << 30)
        consumers = map(_pairs, _ask(connection, "XINFO", "CONSUMERS", key, name))
        groups[name] = {
            "last id": group[b"last-delivered-id"],
            "pending": [(entry, consumer, count) for entry, consumer, _, count in pending],
            # What XNACK has released is pending at the consumer "", which Redis doesn't list.
            "consumers": sorted(one[b"name"] for one in consumers if one[b"name"])}
    info = _pairs(_ask(connection, "XINFO", "STREAM", key))
    return {"entries": _ask(connection, "XRANGE", key, "-", "+"),
            "last id": info[b"last-generated-id"], "groups": groups}


def _string(connection, key):
    value = _ask(connection, "GET", key)
    # A HyperLogLog's bytes depend on its encoding, and on whether its count is cached.
    if value is not None and value.startswith(b"HYLL") and _has(connection, "PFCOUNT", key):
        return ("count", _ask(connection, "PFCOUNT", key))
    return value


def _sorted_set(connection, key):
    flat = _ask(connection, "ZRANGE", key, 0, -1, "WITHSCORES")
    return [(member, float(score)) for member, score in zip(flat[::2], flat[1::2])]


_READERS = {
    "string": _string,
    "bitmap": _string,  # of Kvrocks, as the next
    "hyperloglog": lambda connection, key: ("count", _ask(connection, "PFCOUNT", key)),
    "hash": lambda connection, key: _pairs(_ask(connection, "HGETALL", key)),
    "set": lambda connection, key: set(_ask(connection, "SMEMBERS", key)),
    "list": lambda connection, key: _ask(connection, "LRANGE", key, 0, -1),
    "zset": _sorted_set,
    "stream": _stream,
}


def _keys(connection):
    keys, cursor = set(), b"0"
    while True:
        cursor, page = _ask(connection, "SCAN", cursor, "COUNT", PAGE)
        keys.update(page)
        if cursor == b"0":
            return sorted(keys)


def read_contents(port, databases=range(16)):
    """{(database, key): {"type", "value", "expiry", "field expiry"}, ("library", name): code}.

    Nobody may write meanwhile. The value of a type that Syntropy lacks is None.
    """
    contents = {}
    with Connection(port) as connection:
        fields_expire = has_field_expiry(connection)
        for database in databases:
            if not _has(connection, "SELECT", database):
                break
            for key in _keys(connection):
                kind = connection.text("TYPE", key)
                if kind == "none":
                    continue
                value = _READERS[kind](connection, key) if kind in _READERS else None
                fields = list(value) if kind == "hash" and fields_expire else []
                contents[database, key] = {
                    "type": "string" if kind in ("bitmap", "hyperloglog") else kind,
                    "value": value,
                    "expiry": _key_expiry(connection, key),
                    "field expiry": _field_expiry(connection, key, fields)}
        if has_functions(connection):
            for library in map(_pairs, _ask(connection, "FUNCTION", "LIST", "WITHCODE")):
                contents["library", library[b"library_name"]] = library[b"library_code"]
    return contents


def differences(expected, found, slack_ms=0):
    """A line for each difference between two results of read_contents().

    `slack_ms`: how far the expiry of keys may differ, where a server has only relative times.
    """
    lines = [f"missing: {name}" for name in expected if name not in found]
    lines += [f"extra: {name}" for name in found if name not in expected]
    for name in expected.keys() & found.keys():
        one, other = expected[name], found[name]
        if name[0] == "library":
            lines += [f"code of {name}"] if one != other else []
            continue
        for part in one:
            a, b = one[part], other[part]
            if a != b and not (part == "expiry" and a and b and abs(a - b) <= slack_ms):
                lines.append(f"{part} of {name}: {a!r:.300} != {b!r:.300}")
    return sorted(lines)


def _all_types(many):
    numbers = range(many)
    yield "SET", "string", "value"
    yield "SET", "number", -12345
    yield "SET", "empty", ""
    yield "SET", b"binary \x00\xff\r\n", bytes(range(256))
    yield "SET", "long string", "text " * many
    yield "SETBIT", "bits", 1000, 1
    yield "PFADD", "visitors", *range(20)
    yield "GEOADD", "places", 13.361389, 38.115556, "a", 15.087269, 37.502669, "b"
    yield "HSET", "small hash", "a", 1, "b", "two", "c", ""
    yield "HSET", "large hash", *[f"{kind}{i}" for i in numbers for kind in "fv"]
    yield "SADD", "small set", "a", "b"
    yield "SADD", "numbers", -70000, 0, 5
    yield "SADD", "large set", *[f"m{i}" for i in numbers]
    yield "RPUSH", "small list", "a", 1, "a"
    yield "RPUSH", "large list", *[f"element {i} " * 3 for i in numbers]
    yield "ZADD", "small zset", 1.5, "a", "-inf", "b", 3, "c"
    yield "ZADD", "large zset", *[word for i in numbers for word in (i / 3, f"m{i}")]
    for i in range(1, many // 4 + 6):
        yield "XADD", "stream", f"{i}-1", "f", i, *(("other", "x") if i % 7 == 0 else ())
    yield "XGROUP", "CREATE", "stream", "readers", 0
    yield "XGROUP", "CREATE", "stream", "idle", "$"
    yield "XREADGROUP", "GROUP", "readers", "first", "COUNT", 3, "STREAMS", "stream", ">"
    yield "XREADGROUP", "GROUP", "readers", "second", "COUNT", 1, "STREAMS", "stream", ">"
    yield "XACK", "stream", "readers", "2-1"
    yield "XDEL", "stream", "5-1"
    yield "XADD", "empty stream", "7-7", "f", "v"
    yield "XDEL", "empty stream", "7-7"
    expiring = ("number", "small hash", "large set", "small list", "large zset", "stream")
    for at, key in enumerate(expiring):
        yield "PEXPIREAT", key, FAR_MS + 1000 * at


def fill_all_types(port, databases=(0, 1, 9), many=1100):
    """Writes keys of all types, in small and large encodings, some of which expire in 2100; and
    expiring fields and functions if the server has them. `many`: elements of a large collection."""
    with Connection(port) as connection:
        commands = list(_all_types(many))
        if has_field_expiry(connection):
            commands += [("HPEXPIREAT", "small hash", FAR_MS - 5000, "FIELDS", 1, "a"),
                         ("HPEXPIREAT", "large hash", FAR_MS + 7, "FIELDS", 2, "f0", "f2"),
                         ("HPEXPIREAT", "large hash", FAR_MS + 9000, "FIELDS", 1, "f1")]
        for database in databases:
            own = [("SELECT", database), ("SET", "database", database)]
            for reply in connection.pipeline(own + commands):
                assert not is_error(reply), reply
        if has_functions(connection):
            for name in ("first", "second"):
                _ask(connection, "FUNCTION", "LOAD", "REPLACE", LIBRARY.format(name))
