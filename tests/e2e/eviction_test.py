#!/usr/bin/env python3
"""A node as a cache: the limit holds under load, after a crash and in a cluster."""

from concurrent.futures import ThreadPoolExecutor

from harness.case import E2ETest, main, wait_until
from harness.cluster import Cluster
from harness.server import find_redis_server

LIMIT = 1 << 20
CACHE = ("--maxmemory", LIMIT, "--maxmemory-policy", "allkeys-lru")
OK = ("+", b"OK")
WAIT_S = 60


def info(client):
    return dict(line.split(":", 1) for line in client.text("INFO").splitlines() if ":" in line)


def settled_bytes(client):
    def settled():
        fields = info(client)
        fits = fields["stored_bytes_status"] == "complete" and int(fields["stored_bytes"]) <= LIMIT
        return fits and fields["stored_bytes"]
    return int(wait_until(settled, WAIT_S, "the data are counted and fit"))


def large_values(number):
    members = [f"{i:0100}" for i in range(200)]
    pairs = [word for member in members for word in (member, member)]
    return [("HSET", f"h{number}", *pairs), ("SADD", f"s{number}", *members),
            ("ZADD", f"z{number}", *pairs), ("RPUSH", f"l{number}", *members),
            ("SETRANGE", f"b{number}", 1, "x" * 20000)]


class Eviction(E2ETest):
    def fill(self, client, prefix, count):
        replies = client.pipeline(("SET", f"{prefix}{i}", "v" * 1000) for i in range(count))
        self.assertEqual(set(replies), {OK})

    def test_each_evicted_key_is_counted_and_announced(self):
        server = self.start_server(*CACHE, "--notify-keyspace-events", "Ee", "--io-threads", 2)
        client, listener = self.connect(server), self.connect(server)
        listener.call("SUBSCRIBE", "__keyevent@0__:evicted")
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda name: self.fill(self.connect(server), name, 2000), "abcd"))
        self.assertGreater(settled_bytes(client), LIMIT * 0.95)
        left = {key for _, key in client.call("KEYS", "*")[1]}
        gone = {listener.read()[1][2][1] for _ in range(8000 - len(left))}
        self.assertEqual(len(left | gone), 8000)
        wait_until(lambda: int(info(client)["evicted_keys"]) + client.integer("DBSIZE") == 8000,
                   WAIT_S, "all are counted")

    def test_large_values_stay_until_a_restart_brings_a_policy(self):
        server = self.start_server("--maxmemory", LIMIT)
        client = self.connect(server)
        for number in range(20):
            client.pipeline(large_values(number))
        self.assertEqual(info(client)["maxmemory_policy"], "noeviction")
        self.assertEqual(client.integer("DBSIZE"), 100)
        server.kill()
        server.args += [*CACHE[2:], "--evict-down-to", str(LIMIT)]
        client = self.connect(server.start())
        self.assertGreater(settled_bytes(client), LIMIT * 0.9)
        for number in range(20, 30):
            client.pipeline(large_values(number))
        settled_bytes(client)
        self.assertIn(client.integer("DBSIZE"), range(18, 52))
        client.call("DEL", *(key for _, key in client.call("KEYS", "*")[1]))
        self.assertEqual(settled_bytes(client), 0)

    def test_the_primary_evicts_and_then_its_successor(self):
        primary, replica = Cluster(self, 2, node_timeout_ms=20000, options=CACHE).create(1).nodes
        replica.text("CONFIG", "SET", "maxmemory", 1000, "evict-down-to", 1000)
        self.fill(self.connect(primary), "a", 3000)
        wait_until(lambda: settled_bytes(primary) == settled_bytes(replica), WAIT_S, "equal sizes")
        self.assertEqual(info(replica)["evicted_keys"], "0")
        replica.text("CONFIG", "SET", "maxmemory", LIMIT)
        replica.text("CLUSTER", "FAILOVER")
        wait_until(lambda: replica.call("SET", "k", "v") == OK, WAIT_S, "the replica takes over")
        self.fill(self.connect(replica), "b", 3000)
        self.assertGreater(settled_bytes(replica), LIMIT * 0.95)
        wait_until(lambda: primary.call("KEYS", "*") == replica.call("KEYS", "*"), WAIT_S,
                   "equal keys")


class BesideRedis(E2ETest):
    def setUp(self):
        if not find_redis_server():
            self.skipTest("needs redis-server")
        options = ("--maxmemory-policy", "volatile-lfu", "--lfu-log-factor", 0,
                   "--lfu-decay-time", 0)
        self.ours = self.connect(self.start_server(*options))
        self.theirs = self.connect(self.start_server(*options, binary=find_redis_server()))
        settled_bytes(self.ours)

    def same(self, *commands):
        for command in commands:
            args = command.split() if isinstance(command, str) else command
            with self.subTest(commands=commands[0], command=command):
                self.assertEqual(self.ours.call(*args), self.theirs.call(*args))

    def test_a_full_store_refuses_the_same(self):
        library = "#!lua name=l\nredis.register_function('f', function() return 1 end)"
        self.same(("FUNCTION", "LOAD", library), "MSET a 1 b 2", "RPUSH l 1 2",
                  "CONFIG SET maxmemory 1", "SET c 1", "INCR a", "GET a", "DEL b", "LPOP l",
                  "RENAME l m", "COPY a c", "FCALL f 0", ("FUNCTION", "LOAD", "REPLACE", library),
                  "MULTI", "SET c 1", "EXEC", "MULTI", "GET a", "EXEC", "MULTI", "DISCARD")
        for header in ("", "#!lua\n", "#!lua flags=allow-oom\n", "#!lua flags=no-writes\n"):
            for body in ("return redis.call('GET', 'a')", "return redis.call('INCR', 'a')",
                         "redis.call('DEL', 'x') return redis.call('INCR', 'a')"):
                self.same(("EVAL", header + body, 0), ("EVAL_RO", header + body, 0))

    def test_the_same_commands_count_as_a_use(self):
        for command in ("SET k 1", "GET k", "SET k 2", "INCR k", "APPEND k 0", "EXISTS k", "TTL k",
                        "TYPE k", "TOUCH k", "MGET k x", "EXPIRE k 1000", "OBJECT IDLETIME k",
                        "DEL k", "HSET k a 1", "HSET k b 1", "HLEN k", "FLUSHALL", "SADD k 1",
                        "SADD k 2", "DEL k", "RPUSH k 1", "LRANGE k 0 1", "DEL k", "ZADD k 1 a",
                        "ZSCORE k a", ("EVAL", "return redis.call('ZCARD', 'k')", 0)):
            self.same(command, "OBJECT FREQ k")

    def test_restore_sets_frequency_or_idle_time(self):
        self.same("SET k v")
        restore = ("RESTORE", "k", 0, self.theirs.call("DUMP", "k")[1], "REPLACE")
        self.same((*restore, "FREQ", 100), "OBJECT FREQ k", restore, "OBJECT FREQ k",
                  "CONFIG SET maxmemory-policy noeviction", (*restore, "IDLETIME", 5000))
        self.assertIn(self.ours.integer("OBJECT", "IDLETIME", "k"), range(5000, 5000 + WAIT_S))
        self.same("SET k w")
        self.assertLess(self.ours.integer("OBJECT", "IDLETIME", "k"), WAIT_S)


if __name__ == "__main__":
    main()
