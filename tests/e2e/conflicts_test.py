#!/usr/bin/env python3
"""Each write command at a primary that is then replaced, against each one at its successor.

A standalone node shows what the two commands do alone, and one after the other. After the merge,
each element of each key, and its expiry, must be as expected() says
(docs/internals/consistency.md).
"""

import itertools
import os

from harness.case import E2ETest, main
from harness.parting import Parting
from harness.quick import heavy

# K is the key, S another one of its type, and D a key that is absent. # is 1 at the old primary and
# 2 at the new one. FILL makes a value large.
ANY = ("DEL K; UNLINK K; SET K v#; EXPIRE K #00000; PEXPIRE K #00000000; EXPIREAT K 4#00000000; "
       "PEXPIREAT K 4#00000000000; PERSIST K; RENAME K D; RENAME S K; RENAMENX K D; "
       "COPY S K REPLACE; RESTORE K 0 DUMP REPLACE")
TYPES = {
    "string": ("SET K aFILL; APPEND K b",
               "SET K v# KEEPTTL; SETEX K #00000 v#; PSETEX K #00000000 v#; "
               "SETNX D v#; GETSET K v#; GETDEL K; GETEX K EX #00000; APPEND K #; SETRANGE K # x; "
               "SETBIT K 1# 1; BITFIELD K INCRBY u8 0 #; BITOP NOT K S; MSET K v# D v#; "
               "MSETNX D v#; MSETEX 2 K v# D v# EX #00000; DELIFEQ K ab; DELEX K; "
               "DELEX K IFNE v1; SET K v# IFNE v1; BITOP DIFF K K S; BITOP ONE D K S"),
    "counter": ("SET K 10", "SET K #00; INCR K; DECR K; INCRBY K #0; DECRBY K #; INCR D; "
                "INCRBYFLOAT K #.5; INCREX K BYINT #0; INCREX K EX #00000; INCREX K BYFLOAT #.5"),
    "hyperloglog": ("PFADD K a b", "PFADD K x#; PFADD D x#; PFMERGE K S"),
    "hash": ("HSET K a 1 b 2 c xFILL", "HSET K a #0; HMSET K x# 1; HSETNX K x #; HDEL K a; "
             "HINCRBY K a #; HINCRBY K x #; HINCRBYFLOAT K a #.5; HGETDEL K FIELDS 1 a; "
             "HEXPIRE K #00000 FIELDS 1 a; HPEXPIRE K #00000000 FIELDS 1 b; "
             "HEXPIREAT K 4#00000000 FIELDS 1 b; HPEXPIREAT K 4#00000000000 FIELDS 1 b; "
             "HPERSIST K FIELDS 1 a; HGETEX K EX #00000 FIELDS 1 a; "
             "HSETEX K EX #00000 FIELDS 1 a #0; HSETEX K XX FIELDS 1 x# 1"),
    "set": ("SADD K a b cFILL", "SADD K x#; SADD K a; SREM K a; SREM K x1; SPOP K 9; SMOVE K D a; "
            "SUNIONSTORE D K S; SINTERSTORE K K S; SDIFFSTORE K K S; SORT K ALPHA STORE D"),
    "zset": ("ZADD K 1 a 2 b 3 cFILL 4 d", "ZADD K #0 a; ZADD K # x#; ZINCRBY K # a; ZREM K a; "
             "ZPOPMIN K; ZPOPMAX K; BZPOPMIN K 0.001; BZPOPMAX K 0.001; ZMPOP 1 K MIN; "
             "BZMPOP 0.001 1 K MAX; ZREMRANGEBYRANK K 0 1; ZREMRANGEBYSCORE K 0 #; "
             "ZREMRANGEBYLEX K - +; ZRANGESTORE D K 0 #; ZUNIONSTORE K 2 K S; "
             "ZINTERSTORE D 2 K S; ZDIFFSTORE D 1 K"),
    "geo": ("GEOADD K 1 1 a 2 2 b", "GEOADD K #0 0 a; GEORADIUS K 0 0 900 km STORE D; "
            "GEORADIUSBYMEMBER K b 9 km STORE D; GEOSEARCHSTORE D K FROMLONLAT 1 1 BYRADIUS 9 km"),
    "list": ("RPUSH K a b cFILL d", "LPUSH K x#; RPUSH K x#; LPUSHX K x#; RPUSHX K x#; LPOP K; "
             "RPOP K; BLPOP K 0.001; BRPOP K 0.001; LMPOP 1 K LEFT; BLMPOP 0.001 1 K RIGHT; "
             "LINSERT K AFTER b x#; LSET K 1 y#; LREM K 0 a; LTRIM K 1 2; RPOPLPUSH K D; "
             "BRPOPLPUSH K D 0.001; LMOVE K D LEFT LEFT; BLMOVE S K LEFT LEFT 0.001"),
    "stream": ("XADD K 1 f a; XADD K 2 f b; XGROUP CREATE K g 0; "
               "XREADGROUP GROUP g c COUNT 1 STREAMS K >",
               "XADD K #0 f x#; XDEL K #; XTRIM K MAXLEN 1; XSETID K 5; XACK K g 1; "
               "XREADGROUP GROUP g c# COUNT 1 STREAMS K >; XCLAIM K g c# 0 1; "
               "XAUTOCLAIM K g c# 0 0; XGROUP CREATE K g# 0; XGROUP DESTROY K g; "
               "XGROUP DELCONSUMER K g c; XDELEX K DELREF IDS 1 #; XACKDEL K g ACKED IDS 1 1; "
               "XNACK K g FAIL IDS 1 1; XTRIM K MAXLEN 1 DELREF; XCFGSET K IDMP-MAXSIZE #; "
               "XIDMPRECORD K p m# 2; XREADGROUP GROUP g c# COUNT 1 CLAIM 0 STREAMS K >"),
    "json": ('JSON.SET K $ {"n":1,"m":2,"c":"FILL","t":true,"l":["a","b"],"o":{"p":1}}',
             'JSON.SET K $ {"x#":1}; JSON.SET K $.m #0; JSON.SET K $.x# 1; JSON.SET K $.o.q #; '
             'JSON.SET K $.o #; JSON.MSET K $.m #0 D $ 1; JSON.MERGE K $ {"o":{"p":null},"x#":1}; '
             'JSON.DEL K $.m; JSON.FORGET K $.o; JSON.CLEAR K $.o; JSON.TOGGLE K $.t; '
             'JSON.NUMINCRBY K $.n #; JSON.NUMMULTBY K $.m #0; JSON.STRAPPEND K $.c "#"; '
             'JSON.ARRAPPEND K $.l "x#"; JSON.ARRINSERT K $.l 1 "y#"; JSON.ARRPOP K $.l 0; '
             'JSON.ARRTRIM K $.l 1 9; JSON.NUMPOWBY K $.m #.5'),
}
# A cluster refuses them, or they name no key. set_aside_test.py has the flushes.
LEFT_OUT = {"FLUSHALL", "FLUSHDB", "SWAPDB", "MOVE", "MIGRATE", "RESTORE-ASKING", "PFDEBUG"}
FILL = "f" * 17_000
SOAK = bool(os.environ.get("SYNTROPY_SOAK"))

# A key as a flat list of elements and their values. Times to live are rounded to hours.
ELEMENTS = """
local key, all = KEYS[1], {}
local kind = redis.call('TYPE', key).ok
local function add(name, value)
  all[#all + 1] = kind .. ' ' .. string.sub(name, 1, 20)
  all[#all + 1] = #tostring(value) > 16 and redis.sha1hex(value) or tostring(value)
end
local function add_pairs(list) for i = 1, #list, 2 do add(list[i], list[i + 1]) end end
local function hours(at) return at < 0 and at or math.floor((at - ARGV[1]) / 3600) end
if kind == 'string' then add('', redis.call('GET', key))
elseif kind == 'hash' then add_pairs(redis.call('HGETALL', key))
elseif kind == 'zset' then add_pairs(redis.call('ZRANGE', key, 0, -1, 'WITHSCORES'))
elseif kind == 'set' then for _, name in ipairs(redis.call('SMEMBERS', key)) do add(name, 1) end
elseif kind == 'list' then
  for _, name in ipairs(redis.call('LRANGE', key, 0, -1)) do add(name, 1) end
elseif kind == 'ReJSON-RL' then
  local function add_leaves(path, value)
    if type(value) ~= 'table' then return add(path, value) end
    for name, child in pairs(value) do
      add_leaves(path .. '.' .. (type(name) == 'number' and child or name), child)
    end
  end
  add_leaves('$', cjson.decode(redis.call('JSON.GET', key)))
elseif kind == 'stream' then
  for _, entry in ipairs(redis.call('XRANGE', key, '-', '+')) do add(entry[1], entry[2][2]) end
  for _, group in ipairs(redis.call('XINFO', 'GROUPS', key)) do
    add(group[2], 1)
    for _, one in ipairs(redis.call('XPENDING', key, group[2], '-', '+', 9)) do
      add(group[2] .. one[1], one[2])
    end
  end
end
return {all, hours(redis.call('EXPIRETIME', key))}
"""


def commands(text):
    return text.split("; ")


def expected(base, old, in_order, new, is_set_aside):
    """What an element may be, given what it is in the models. None: it is absent."""
    if old == base or old is None:  # the old primary has no value to lose
        return [in_order, old if new == base else new, *([new] if is_set_aside else [])]
    if new in (base, old):
        return [old, in_order, *([new] if is_set_aside else [])]
    both = [in_order] if in_order != new else []  # as with increments
    return [*both, *([new] if is_set_aside else [])]


def unseen_member(name, old, new):
    """What an element of a JSON document may be if one side has removed its member. That takes
    only what the side had seen, so the other's value stays, or its increment (docs/json.md)."""
    if not name.startswith(b"ReJSON-RL"):
        return []
    member = name.split(b".")[1:2]
    return [value for removing, other, increment in ((old, new, b"2"), (new, old, b"1"))
            if all(one.split(b".")[1:2] != member for one in removing) and name in other
            for value in (other[name], *([increment] if member == [b"n"] else []))]


def is_expected(merged, is_set_aside, *models):
    """Each model is a key's elements and its expiry."""
    elements, expiry = merged
    base, old, _, new = (model[0] for model in models)
    for name in {*elements, *base, *old, *new}:
        allowed = expected(*(model[0].get(name) for model in models), is_set_aside)
        # A later write brings a removed element back. Either side may deliver an entry.
        if (name not in old and elements == new) or name.startswith(b"stream g"):
            allowed += [new.get(name), old.get(name)]
        if elements.get(name) not in allowed + unseen_member(name, old, new):
            return False
    if not elements or expiry == models[2][1]:
        return True
    if not old:  # what is written after the deletion begins a new key, or keeps the old one
        return expiry in (-1, models[3][1])
    if not new:  # the successor has removed only the elements that it knew
        return expiry == models[1][1]
    return expiry == models[3][1] and (is_set_aside or models[0][1] == models[1][1])


class Case:
    def __init__(self, number, set_up, first, second):
        self.keys = {name: f"{{{number}}}{name}" for name in "KSD"}
        self.set_up = [*commands(set_up), "EXPIRE K 500000",
                       *commands(set_up.replace(" K ", " S ").replace(" a", " s"))]
        self.first = first.replace("#", "1")
        self.second = second.replace("#", "2")


class Conflicts(E2ETest):
    def send(self, client, commands_of):
        for case in self.cases:
            words = {**case.keys, "DUMP": self.dump}
            client.pipeline([[words.get(word) or word.replace("FILL", self.fill)
                              for word in command.split()] for command in commands_of(case)])

    def read(self, client):
        """The elements and the expiry of each key."""
        script = client.text("SCRIPT", "LOAD", ELEMENTS)
        keys = [key for case in self.cases for key in case.keys.values()]
        replies = client.pipeline([("EVALSHA_RO", script, 1, key, self.now) for key in keys])
        self.assertEqual([reply for reply in replies if reply[0] == "-"][:1], [])
        states = {}
        for key, (_, ((_, flat), (_, expiry))) in zip(keys, replies):
            words = [word for _, word in flat]
            states[key] = dict(zip(words[::2], words[1::2])), int(expiry)
        return states

    def read_models(self, client):
        """The keys at first, after the old command, after both, and after only the new one."""
        states = []
        for step in (lambda c: c.set_up, lambda c: [c.first], lambda c: [c.second],
                     lambda c: ["DEL K S D", *c.set_up, c.second]):
            self.send(client, step)
            states.append(self.read(client))
        return states

    def merge(self):
        """The keys after the merge, and those that are set aside."""
        shard = Parting(self)
        with shard.old.connect() as client:
            self.send(client, lambda case: case.set_up)
            shard.part()
            self.send(client, lambda case: [case.first])
        shard.fail_over()
        with shard.new.connect() as client:
            self.send(client, lambda case: [case.second])
            shard.rejoin()
            merged = self.read(client)
        with shard.old.connect() as client:
            client.call("READONLY")
            self.assertEqual(self.read(client), merged)
        entries = [shard.new.text("CLUSTER", "GETSETASIDE", name) for name in shard.set_aside()]
        return merged, {row[0][1].decode() for _, (_, rows) in entries for _, row in rows}

    def check(self, types, fill):
        pairs = [(set_up, *pair) for set_up, own in types
                 for pair in itertools.product(commands(f"{ANY}; {own}"), repeat=2)]
        self.cases = [Case(number, *pair) for number, pair in enumerate(pairs)]
        self.fill = fill
        model = self.connect(self.start_server())
        self.now = model.call("TIME")[1][0][1]
        self.dump = model.pipeline([("SET", "k", "restored"), ("DUMP", "k")])[1][1]
        models = self.read_models(model)
        merged, set_aside = self.merge()
        wrong = [f"{case.set_up[0]} | {case.first} | {case.second} | {name} = {merged[key]}"
                 for case in self.cases for name, key in case.keys.items()
                 if not is_expected(merged[key], key in set_aside, *(m[key] for m in models))]
        print(f"{len(pairs)} pairs, {len(set_aside)} keys set aside", *wrong, sep="\n")
        self.assertEqual(len(wrong), 0)

    @heavy
    def test_small_values(self):
        self.check(TYPES.values(), "")

    def test_large_values(self):
        names = ("hash", "string", "set", "zset", "list")
        self.check([TYPES[name] for name in (names if SOAK else names[:1])], FILL)

    def test_no_write_command_is_missing(self):
        tried = {command.split()[0] for _, own in TYPES.values()
                 for command in commands(f"{ANY}; {own}")}
        listed = self.connect(self.start_server()).call("ACL", "CAT", "write")[1]
        names = {name.decode().upper() for _, name in listed if b"|" not in name}
        self.assertEqual(names - tried - LEFT_OUT, set())


if __name__ == "__main__":
    main()
