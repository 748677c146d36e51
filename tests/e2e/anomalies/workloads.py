"""What clients do in one slot, and the anomalies that their histories and the final data show.

Threads call step() side by side. judge() runs when the cluster is at rest, and counts anomalies by
name. `Workload.acknowledged` holds the ids of writes that must not vanish: each such write names
its id in its request, and leaves it in the data.
"""

import collections
import itertools
import math
import time

from anomalies.client import Refused, Unknown
from anomalies.linearizable import Operation, is_linearizable

WRONG_TOTAL = "banks with a wrong total"
BELOW_ZERO = "accounts below zero"
TWO_STATES = "items in two states"
LOST = "acknowledged writes gone"
REFUSED_BUT_DONE = "refused writes that appear"
TOKEN_TWICE = "tokens given twice or out of order"
NOT_LINEARIZABLE = "registers not linearizable"
STALE_LIST = "list reads that are no prefix"
DELIVERED_TWICE = "entries delivered twice"
ALL = (WRONG_TOTAL, BELOW_ZERO, TWO_STATES, LOST, REFUSED_BUT_DONE, TOKEN_TWICE, NOT_LINEARIZABLE,
       STALE_LIST, DELIVERED_TWICE)

_ids = itertools.count()


class Workload:
    def __init__(self, prefix):
        self.prefix = prefix
        self.acknowledged = set()
        self.refused = set()

    def key(self, name):
        return f"{self.prefix}:{name}"

    def set_up(self, client):
        """Before the faults. It may be repeated."""

    def record(self, write):
        """Calls write(id), which returns whether it has written."""
        name = f"id{next(_ids)}."
        try:
            if write(name):
                self.acknowledged.add(name)
        except Refused:
            self.refused.add(name)
            raise

    def account(self, found):
        """Of the ids in the data."""
        return collections.Counter({LOST: len(self.acknowledged.difference(found)),
                                    REFUSED_BUT_DONE: len(self.refused.intersection(found))})


class Bank(Workload):
    """Transfers between accounts: strings, fields of a hash, or members of a sorted set."""

    ACCOUNTS = 24  # so that each side of a cut leaves some alone
    BALANCE = 100

    def __init__(self, prefix, kind, by_watch):
        super().__init__(f"{prefix}:{kind}:{'watch' if by_watch else 'script'}")
        self.kind, self.by_watch = kind, by_watch

    def reading(self, account):
        return {"string": ("GET", self.key(account)), "hash": ("HGET", self.key("all"), account),
                "zset": ("ZSCORE", self.key("all"), account)}[self.kind]

    def setting(self, account, amount):
        name = {"string": "SET", "hash": "HSET", "zset": "ZADD"}[self.kind]
        return (name, *self.adding(account, amount)[1:])

    def adding(self, account, amount):
        return {"string": ("INCRBY", self.key(account), amount),
                "hash": ("HINCRBY", self.key("all"), account, amount),
                "zset": ("ZINCRBY", self.key("all"), amount, account)}[self.kind]

    def set_up(self, client):
        accounts = range(self.ACCOUNTS)
        client.transaction([("DEL", *(self.reading(account)[1] for account in accounts)),
                            *(self.adding(account, self.BALANCE) for account in accounts)])

    def step(self, client, random):
        source, target = random.sample(range(self.ACCOUNTS), 2)
        amount = random.randint(1, self.BALANCE)
        transfer = self.transfer_by_watch if self.by_watch else self.transfer_by_script
        self.record(lambda name: transfer(client, source, target, amount,
                                          ("SADD", self.key("done"), name)))

    def transfer_by_watch(self, client, source, target, amount, note):
        """It sets the balances that it has computed."""
        reads = [self.reading(source), self.reading(target)]
        try:
            replies = client.pipeline([("UNWATCH",), ("WATCH", reads[0][1], reads[1][1]), *reads])
        except Unknown as failure:
            raise Refused from failure
        has, gets = (int(reply or 0) for reply in replies[2:])
        writes = [self.setting(source, has - amount), self.setting(target, gets + amount), note]
        return has >= amount and client.transaction(writes) is not None

    def transfer_by_script(self, client, source, target, amount, note):
        commands = [self.reading(source), self.adding(source, -amount), self.adding(target, amount),
                    note]
        words, calls = [], []
        for number, command in enumerate(commands, 1):
            arguments = "".join(f", ARGV[{len(words) + i + 1}]" for i in range(len(command) - 2))
            calls.append(f"redis.call('{command[0]}', KEYS[{number}]{arguments})")
            words += command[2:]
        source = (f"if (tonumber({calls[0]}) or 0) < tonumber(ARGV[#ARGV]) then return 0 end "
                  f"{' '.join(calls[1:])} return 1")
        return client.script(source, [command[1] for command in commands], *words, amount)

    def judge(self, client):
        balances = [int(client.call(*self.reading(number)) or 0) for number in range(self.ACCOUNTS)]
        found = self.account(client.call("SMEMBERS", self.key("done")))
        found[WRONG_TOTAL] = int(sum(balances) != self.ACCOUNTS * self.BALANCE)
        found[BELOW_ZERO] = sum(balance < 0 for balance in balances)
        return found


class BankOfDatabases(Workload):
    """Each account is in a database of its own, so it needs a replica set."""

    DATABASES = range(8)

    def __init__(self, prefix):
        super().__init__(prefix + ":databases")

    def step(self, client, random):
        source, target = random.sample(self.DATABASES, 2)
        self.record(lambda name: client.transaction([
            ("SELECT", source), ("DECR", self.key(source)), ("SELECT", target),
            ("INCR", self.key(target)), ("SELECT", 0), ("SADD", self.key("done"), name)]))

    def judge(self, client):
        balances = [client.transaction([("SELECT", db), ("GET", self.key(db)), ("SELECT", 0)])[1]
                    for db in self.DATABASES]
        found = self.account(client.call("SMEMBERS", self.key("done")))
        found[WRONG_TOTAL] = int(sum(int(balance or 0) for balance in balances) != 0)
        return found


class Lock(Workload):
    TAKE = """if not redis.call('SET', KEYS[1], 1, 'NX', 'PX', 100) then return 0 end
              return redis.call('INCR', KEYS[2])"""

    def __init__(self, prefix):
        super().__init__(prefix + ":lock")
        self.grants = []

    def step(self, client, _):
        start = time.monotonic()
        token = client.script(self.TAKE, [self.key("held"), self.key("token")])
        if token:
            self.grants.append(Operation(token, start, time.monotonic()))

    def judge(self, _client):
        wrong = sum(any(other.value == grant.value or
                        (other.end < grant.start and other.value > grant.value)
                        for other in self.grants[:index])
                    for index, grant in enumerate(self.grants))
        return collections.Counter({TOKEN_TWICE: wrong})


class Register(Workload):
    def __init__(self, prefix, number):
        super().__init__(f"{prefix}:register{number}")
        self.writes, self.reads = [], []

    def step(self, client, random):
        start = time.monotonic()
        if random.random() < 0.6:
            value = client.call("GET", self.key(""))
            self.reads.append(Operation(value, start, time.monotonic()))
            return
        value = f"v{next(_ids)}"
        try:
            client.call("SET", self.key(""), value)
        except Unknown:
            self.writes.append(Operation(value, start, math.inf))
            raise
        self.writes.append(Operation(value, start, time.monotonic()))

    def judge(self, client):
        last = Operation(client.call("GET", self.key("")), time.monotonic(), math.inf)
        is_right = is_linearizable(self.writes, [*self.reads, last])
        return collections.Counter({NOT_LINEARIZABLE: int(not is_right)})


class ListAppend(Workload):
    def __init__(self, prefix):
        super().__init__(prefix + ":list")
        self.reads = []

    def step(self, client, random):
        if random.random() < 0.7:
            self.record(lambda name: client.call("RPUSH", self.key(""), name))
            return
        expected = set(self.acknowledged)
        self.reads.append((client.call("LRANGE", self.key(""), 0, -1), expected))

    def judge(self, client):
        final = client.call("LRANGE", self.key(""), 0, -1)
        found = self.account(final)
        found[TWO_STATES] = len(final) - len(set(final))
        found[STALE_LIST] = sum(final[:len(read)] != read or not expected.issubset(read)
                                for read, expected in self.reads)
        return found


class Queue(Workload):
    """Items go from one list to another, and from there into a set."""

    FINISH = """local item = redis.call('RPOP', KEYS[1])
                if item then redis.call('SADD', KEYS[2], item) end"""

    def __init__(self, prefix):
        super().__init__(prefix + ":queue")

    def step(self, client, random):
        action = random.random()
        if action < 0.4:
            self.record(lambda name: client.call("LPUSH", self.key("todo"), name))
        elif action < 0.75:
            client.call("LMOVE", self.key("todo"), self.key("doing"), "RIGHT", "LEFT")
        else:
            client.script(self.FINISH, [self.key("doing"), self.key("done")])

    def judge(self, client):
        items = [*client.call("LRANGE", self.key("todo"), 0, -1),
                 *client.call("LRANGE", self.key("doing"), 0, -1),
                 *client.call("SMEMBERS", self.key("done"))]
        found = self.account(items)
        found[TWO_STATES] = len(items) - len(set(items))
        return found


class StreamGroup(Workload):
    FINISH = """if redis.call('XACK', KEYS[1], 'g', ARGV[1]) == 1 then
                  redis.call('RPUSH', KEYS[2], ARGV[1]) end"""

    def __init__(self, prefix):
        super().__init__(prefix + ":stream")
        self.delivered = []

    def set_up(self, client):
        client.transaction([("DEL", self.key("")),
                            ("XGROUP", "CREATE", self.key(""), "g", 0, "MKSTREAM")])

    def step(self, client, random):
        if random.random() < 0.5:
            self.record(lambda name: client.call("XADD", self.key(""), "*", "id", name))
            return
        read = client.call("XREADGROUP", "GROUP", "g", "c", "COUNT", 1,
                           "STREAMS", self.key(""), ">")
        for entry, fields in read[0][1] if read else ():
            self.delivered.append(fields[1])
            client.script(self.FINISH, [self.key(""), self.key("done")], entry)

    def judge(self, client):
        entries = client.call("XRANGE", self.key(""), "-", "+")
        found = self.account([fields[1] for _, fields in entries])
        pending = client.call("XPENDING", self.key(""), "g", "-", "+", len(entries) + 1)
        states = [entry[0] for entry in pending] + client.call("LRANGE", self.key("done"), 0, -1)
        found[TWO_STATES] = len(states) - len(set(states))
        found[DELIVERED_TWICE] = len(self.delivered) - len(set(self.delivered))
        return found


def workloads(prefix):
    """All of them, with keys that begin with `prefix`."""
    banks = [Bank(prefix, kind, by_watch)
             for kind in ("string", "hash", "zset") for by_watch in (False, True)]
    registers = [Register(prefix, number) for number in range(3)]
    return [*banks, *registers, Lock(prefix), ListAppend(prefix), Queue(prefix),
            StreamGroup(prefix)]
