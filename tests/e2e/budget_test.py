#!/usr/bin/env python3
"""A short request that asks for much is refused: at a node, through a member and through a proxy.

Each server may reserve 1 GiB, and ends if it asks for more.
"""

import contextlib
import struct
import unittest

from harness.case import E2ETest, main, wait_until
from harness.cluster import Cluster
from harness.quick import heavy
from harness.resp import ConnectionClosed, encode
from harness.server import SANITIZER

MIB = 1 << 20
GIB = 1 << 30
VALUE = b"v" * MIB
REFUSAL = b"ERR the request exceeds its budget of "
# The shell becomes the server. The limit also counts memory that is only reserved.
CAPPED = ("sh", "-c", f'ulimit -d {GIB >> 10} && exec "$@"', "sh")


def crc64(data):
    """The checksum of a DUMP."""
    crc = 0
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x95AC9329AC4BC9B5 if crc & 1 else 0)
    return crc


def dump_of_zeros(runs):
    """A string of 264 zeros for each run. LZF has three bytes for one."""
    packed = b"\0\0" + b"\xe0\xff\0" * runs
    lengths = struct.pack(">BIBI", 0x80, len(packed), 0x80, 1 + 264 * runs)
    body = b"\0\xc3" + lengths + packed + b"\x0a\0"
    return body + struct.pack("<Q", crc64(body))


def transaction(commands):
    return [["MULTI"], *commands, ["EXEC"]]


def script(code):
    return [["EVAL", "redis.call('SET', '{t}d', 1) " + code, 2, "{t}s", "{t}d"]]


SETUP = [["SET", "{t}s", VALUE], ["HSET", "{t}h", "f", VALUE], ["SADD", "{t}set", VALUE],
         ["ZADD", "{t}z", 1, VALUE], ["RPUSH", "{t}l", VALUE], ["XADD", "{t}x", "1-1", "f", VALUE],
         ["SETRANGE", "{t}holes", 512 * MIB - 1, "x"], ["SADD", "{t}names", "a" * 100_000]]
# Of each, the last reply is the refusal.
REQUESTS = {
    "MGET": [["MGET"] + ["{t}s"] * 4000],
    "HMGET": [["HMGET", "{t}h"] + ["f"] * 4000],
    "SRANDMEMBER": [["SRANDMEMBER", "{t}set", -4000]],
    "HRANDFIELD": [["HRANDFIELD", "{t}h", -(1 << 40)]],
    "XREAD": [["XREAD", "STREAMS"] + ["{t}x"] * 2000 + [0] * 2000],
    "SORT": [["SORT", "{t}l", "ALPHA"] + ["GET", "#"] * 2000],
    "GET of holes": [["GET", "{t}holes"]],
    "DUMP of holes": [["DUMP", "{t}holes"]],
    "LCS of holes": [["LCS", "{t}holes", "{t}holes"]],
    "BITOP NOT of holes": [["BITOP", "NOT", "{t}d", "{t}holes"]],
    "a transaction that reads": transaction([["SET", "{t}d", 1]] + [["GET", "{t}s"]] * 2000),
    "a script that collects":
        script("local t = {} for i = 1, 4000 do t[i] = redis.call('GET', KEYS[1]) .. i end"),
    "a script that doubles": script("local s = 'x' while true do s = s .. s end"),
}
SLOW_REQUESTS = {
    "ZUNIONSTORE": [["ZUNIONSTORE", "{t}d", 4000] + ["{t}z"] * 4000],
    "BITOP": [["BITOP", "OR", "{t}d"] + ["{t}s"] * 4000],
    "SORT STORE": [["SORT", "{t}l", "ALPHA", "STORE", "{t}d"] + ["GET", "#"] * 2000],
    "SSCAN": [["SSCAN", "{t}names", 0, "MATCH", "*" + "?" * 10_000 + "b*"]],
    "a long key": [["SADD", "{t}" + "k" * MIB, *range(3000)]],
    "a transaction that copies":
        transaction([["COPY", "{t}s", "{t}d" + str(i or "")] for i in range(2000)]),
    "a script that copies":
        script("for i = 1, 4000 do redis.call('COPY', KEYS[1], '{t}' .. i) end"),
    "a script's pattern": script("string.find(string.rep('a', 100), 'a*a*a*a*a*a*a*a*b')"),
}


@unittest.skipIf(SANITIZER, "a sanitizer reserves more memory than the limit")
class Capped(E2ETest):
    def new_server(self, *args, **options):
        server = super().new_server(*args, **options)
        command_line = server.command_line
        server.command_line = lambda: [*CAPPED, *command_line()]
        return server

    def assert_alive(self):
        for server in self._servers:
            self.assert_reply(self.connect(server), ["PING"], ("+", b"PONG"))
            self.assertLess(server.peak_bytes(), GIB)

    def assert_refused(self, client, requests):
        client.pipeline(SETUP)
        for name, commands in requests.items():
            with self.subTest(name):
                kind, text = client.pipeline(commands)[-1]
                self.assertEqual(kind, "-")
                self.assertIn(REFUSAL, text)
                self.assertEqual(client.integer("EXISTS", "{t}d"), 0)
        self.assert_alive()

    def test_through_a_member_of_a_set(self):
        members = self.new_set().start()
        client = self.connect(members.replicas()[0].server)
        self.assert_refused(client, REQUESTS)
        self.assertEqual(client.call("MGET", *["{t}s"] * 100), ("*", [("$", VALUE)] * 100))
        self.assert_alive()

    @heavy
    def test_at_a_single_node(self):
        client = self.connect(self.start_server())
        restore = {"RESTORE": [["RESTORE", "{t}d", 0, dump_of_zeros(1_200_000)]]}
        self.assert_refused(client, REQUESTS | SLOW_REQUESTS | restore)

    @heavy
    def test_through_a_proxy(self):
        cluster = Cluster(self, 2).create(2)
        proxy = next(node for node in cluster.nodes if node.call("GET", "{t}s")[0] == "-")
        client = self.connect(proxy.server)
        client.text("CLIENT", "ROUTING", "PROXY")
        self.assert_refused(client, REQUESTS)
        client.text("CONFIG", "SET", "proxy-split-requests", "yes")
        keys = [f"key{i}" for i in range(200)]
        client.pipeline(["SET", key, VALUE] for key in keys)
        self.assert_error(client, ["MGET", *keys * 10], REFUSAL.decode())
        self.assert_alive()

    @heavy
    def test_one_large_value_still_works_through_a_member(self):
        members = self.new_set().start()
        client = self.connect(members.replicas()[0].server)
        value = VALUE * 100
        client.text("SET", "large", value)
        self.assertTrue(client.call("GET", "large") == ("$", value))
        self.assert_alive()

    @heavy
    def test_a_pipeline_of_long_replies_through_a_proxy(self):
        cluster = Cluster(self, 2).create(2)
        proxy = next(node for node in cluster.nodes if node.call("GET", "{t}s")[0] == "-")
        client = self.connect(proxy.server)
        client.text("CLIENT", "ROUTING", "PROXY")
        client.text("SET", "{t}s", VALUE)
        client.pipeline([["EXISTS", "{t}s"]] * 2000)  # its batches grow
        client.send_raw(encode("MGET", *["{t}s"] * 30) * 50)
        with contextlib.suppress(ConnectionClosed, ConnectionResetError):
            for _ in range(50):
                client.read()
        self.assert_alive()

    def test_a_message_to_many_patterns_closes_their_subscriber(self):
        server = self.start_server()
        subscriber, publisher = self.connect(server), self.connect(server)
        subscriber.send("PSUBSCRIBE", *[f"[c{i}]" for i in range(4000)])
        wait_until(lambda: publisher.integer("PUBSUB", "NUMPAT") == 4000, 60, "the subscriptions")
        self.assertEqual(publisher.integer("PUBLISH", "c", VALUE), 4000)
        server.await_log("client-output-buffer-limit")
        self.assert_alive()

    def ask_without_reading(self, server):
        client = self.connect(server)
        client.text("SET", "s", VALUE)
        others = [self.connect(server) for _ in range(20)]
        for other in others:
            other.send_raw(encode("MGET", *["s"] * 100) * 3)
        for other in others:
            with contextlib.suppress(ConnectionResetError):
                other.socket.recv(1)  # its first request has run
        self.assert_alive()

    @heavy
    def test_clients_that_do_not_read_their_long_replies(self):
        self.ask_without_reading(self.start_server())

    @heavy
    def test_clients_of_a_primary_that_do_not_read_their_long_replies(self):
        self.ask_without_reading(self.new_set().start().primary().server)

    @heavy
    def test_clients_of_a_member_that_do_not_read_their_long_replies(self):
        self.ask_without_reading(self.new_set().start().replicas()[0].server)

    @heavy
    def test_one_entry_for_many_waiting_readers(self):
        server = self.start_server()
        client = self.connect(server)
        readers = [self.connect(server) for _ in range(150)]
        for reader in readers:
            reader.send("XREAD", "BLOCK", 0, "STREAMS", "x", 0)
        wait_until(lambda: "blocked_clients:150" in client.text("INFO", "clients"), 60, "all wait")
        client.text("XADD", "x", "1-1", "f", VALUE * 10)
        for reader in readers:
            self.assertEqual(reader.socket.recv(1), b"*")
            reader.close()
        self.assert_alive()


if __name__ == "__main__":
    main()
