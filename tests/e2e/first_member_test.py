#!/usr/bin/env python3
"""A standalone node becomes the first member of a replica set, while its clients go on."""

import itertools
import socket
import threading
import time

from anomalies.client import plain
from backup_test import BackupCase, change_all_types, run, write_all_types
from harness.case import main, wait_until
from harness.cli import cli, fill
from harness.replica_set import SET_NAME
from harness.resp import Connection

OK = ("+", b"OK")
WIDE = 800  # elements: only a store that is no site keeps so many in one row


def write_wide_rows(client, name):
    numbers = range(WIDE)
    pairs = [word for i in numbers for word in (i % 7 * WIDE + i, f"value{i}")]
    run(client, ["HSET", f"hash:{name}", *pairs], ["ZADD", f"zset:{name}", *pairs],
        ["SADD", f"set:{name}", *numbers], ["RPUSH", f"list:{name}", *numbers],
        *(["XADD", f"stream:{name}", i + 1, "field", i] for i in range(WIDE // 2)),
        f"XGROUP CREATE stream:{name} group 7")


def change_wide_rows(client, name):
    run(client, f"HDEL hash:{name} 0", f"HINCRBY hash:{name} count 2", f"SREM set:{name} 5 6",
        f"ZINCRBY zset:{name} 9000 value3", f"ZPOPMIN zset:{name} 2", f"LPOP list:{name} 3",
        f"LINSERT list:{name} AFTER 77 new", f"XADD stream:{name} MAXLEN 390 9000 field new",
        f"XGROUP SETID stream:{name} group 30")


def is_one_row(client, key):
    return plain(client.call("HSCAN", key, 0, "COUNT", 1))[0] == "0"


class FirstMember(BackupCase):
    def setUp(self):
        super().setUp()
        self.members = self.new_set()
        self.first = self.members.nodes[1]
        self.declared, self.first.server.args = self.first.server.args, []
        self.first.start()
        self.join = ("CONFIG", "SET", "replica-set", SET_NAME, "seeds", self.members.seeds,
                     "cluster-port", self.first.bus_port)

    def client(self, *requests):
        client = self.connect(self.first.server)
        client.pipeline([request.split() for request in requests])
        return client

    def count_up(self, key, is_over, results):
        """Adds the replies, and the longest wait for one."""
        replies, longest = [], 0
        with Connection(self.first.port) as client:
            while not is_over.is_set():
                sent = time.monotonic()
                replies.append(client.call("INCR", key))
                longest = max(longest, time.monotonic() - sent)
        results[key] = replies, longest

    def join_under_load(self):
        is_over, results = threading.Event(), {}
        writers = [threading.Thread(target=self.count_up, args=(key, is_over, results))
                   for key in ("n", "m")]
        for writer in writers:
            writer.start()
        try:
            wait_until(lambda: self.first.text("GET", "m"), 30, "the writers have begun")
            wait_until(lambda: self.first.call(*self.join) == OK, 30, "it is a member")
            self.members.start()
        finally:
            is_over.set()
            for writer in writers:
                writer.join()
        for replies, longest in results.values():
            print(f"{len(replies)} increments, the longest wait {longest:.3f} s")
            self.assertEqual(list(map(int, map(plain, replies))), list(range(1, len(replies) + 1)))
        return [str(len(results[key][0])) for key in ("n", "m")]

    def await_user(self, name):
        """Users reach a new member apart from its rows. After CAPA, it answers ACL itself."""
        for node in self.members.replicas():
            client = self.connect(node.server)
            client.text("CLIENT", "CAPA", "redirect")
            wait_until(lambda c=client: name in plain(c.call("ACL", "USERS")), 30,
                       "each member has the user")

    def test_no_client_notices_and_all_survives_a_failover(self):
        self.client("SET swapped 1", "SWAPDB 0 7", "SET gone 1", "DEL gone", "SET short 1 PX 1",
                    "ACL SETUSER shop on >secret ~* +@all")
        fill(self.client(), 2000)
        self.first.call("SADD", "large", *range(20_000))
        subscriber, queued = self.client("SUBSCRIBE news"), self.client("MULTI", "SET queued 1")
        waiter = self.client()
        waiter.send_raw(b"BLPOP jobs 0\r\n")
        counts = self.join_under_load()

        self.assertIs(self.members.primary(), self.first)
        other = self.members.replicas()[0]
        other.call("PUBLISH", "news", "hello")
        self.assertEqual(plain(subscriber.read())[-1], "hello")
        other.call("RPUSH", "jobs", "job")
        self.assertEqual(plain(waiter.read()), ["jobs", "job"])
        self.assertEqual(queued.call("EXEC"), ("*", [OK]))
        wait_until(lambda: self.first.fields("INFO", "replication")["shard_members"] == "3",
                   30, "the others are members")
        for tool in (("compare", f"localhost:{self.first.port}", f"localhost:{other.port}"),
                     ("verify", f"localhost:{self.first.port}")):
            code, text, error = cli(*tool)
            self.assertEqual(code, 0, text + error)

        self.await_user("shop")
        self.first.kill()
        client = self.connect(other.server)
        self.assertEqual(client.call("AUTH", "shop", "secret"), OK)
        self.assertEqual(plain(client.call("MGET", "n", "m", "gone", "short", "queued")),
                         [*counts, None, None, "1"])
        self.assertEqual(client.integer("SCARD", "large"), 20_000)
        self.assertEqual(client.pipeline([("SELECT", 7), ("GET", "swapped")])[1], ("$", b"1"))
        self.first.server.args = self.declared
        self.members.start()

    def test_the_archive_goes_on(self):
        client, target = self.client(), self.start_server()
        write_all_types(client)
        self.archive(self.first.server)
        run(client, self.join)
        change_all_types(client)
        other, third = self.members.start().replicas()
        wait_until(lambda: all("backup|keep" in node.text("INFO", "commandstats")
                               for node in (other, third)), 30, "the archiver has found them")
        self.first.kill()
        run(self.connect(other.server), "SET later 1")
        self.await_archived()
        self.restore(target)
        self.assert_same(other.server, target)

    def test_wide_rows_are_changed_before_and_after_a_failover(self):
        alone = self.start_server()
        client, reference = self.client(), self.connect(alone)
        for one, name in itertools.product((client, reference), ("early", "late", "kept")):
            write_wide_rows(one, name)
        run(client, self.join)
        other, third = self.members.start().replicas()
        for one in (client, reference):
            change_wide_rows(one, "early")
            run(one, "PEXPIREAT hash:late 4000000000000", "COPY zset:kept zset:copy",
                "PEXPIREAT stream:late 4000000000000", "COPY stream:kept stream:copy")
        self.assertTrue(is_one_row(client, "hash:early"))
        self.assertEqual(client.integer("WAIT", 2, 30_000), 2)

        self.first.kill()
        client = self.connect(other.server)
        self.assertTrue(is_one_row(client, "hash:late"))
        for one in (client, reference):
            change_wide_rows(one, "late")
        self.assert_same(other.server, alone)
        self.assertEqual(client.integer("WAIT", 1, 30_000), 1)
        code, text, error = cli("compare", f"localhost:{other.port}", f"localhost:{third.port}")
        self.assertEqual(code, 0, text + error)

    def test_it_serves_while_no_seed_answers(self):
        self.first.text("SET", "n", 0)
        self.assertEqual(self.first.call(*self.join), OK)
        self.assertEqual(self.first.text("INCR", "n"), "1")
        self.assertIn("immutable", str(self.first.call(*self.join)))

    def test_a_node_without_keys_joins_as_any_empty_one(self):
        self.assertEqual(self.first.call(*self.join), OK)
        self.members.start()
        self.assertEqual(self.first.text("INCR", "n"), "1")

    def test_a_refusal_changes_nothing(self):
        count = itertools.count(1)

        def assert_refused(reply, words):
            self.assertIn(words, str(reply))
            self.assertEqual(self.first.text("INCR", "n"), str(next(count)))
            self.assertNotIn("replica_set", self.first.fields("INFO", "replication"))

        with socket.create_server(("127.0.0.1", self.first.bus_port)):
            assert_refused(self.first.call(*self.join), "in use")
        assert_refused(self.first.call(*self.join, "cluster-secret-file", "absent"), "No such file")
        assert_refused(self.first.call(*self.join, "replica-set-witness", "yes"), "holds keys")
        assert_refused(self.client("MULTI").pipeline([self.join, ("EXEC",)]), "in a transaction")
        self.assertEqual(self.first.call(*self.join), OK)


if __name__ == "__main__":
    main()
