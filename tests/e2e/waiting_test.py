#!/usr/bin/env python3
"""Clients that wait for elements, listen to keyspace events, or cache what they have read."""

import concurrent.futures

from harness.case import main, wait_until
from harness.cli import node
from harness.cluster import Cluster
from harness.resp import encode
from harness.waiting import WaitingCase, plain


class Alone(WaitingCase):
    def setUp(self):
        self.server = self.start_server("--io-threads", 2)
        self.client = self.connect(self.server)

    def run_all(self, commands):
        return [plain(reply) for reply in self.client.pipeline(
            [command.split() for command in commands.split("; ")])]

    def test_the_longest_waiting_is_served_before_the_pushers_next_command(self):
        clients = self.waiters(self.server, "BZPOPMIN q 99", "BLPOP other q q 99", "BRPOP q 99",
                               "BLMOVE q next LEFT LEFT 99", "BLMPOP 99 1 next LEFT COUNT 5")
        self.assertEqual(self.run_all("SET unrelated x; RPUSH q a b c; LPOP q; ZADD q 1 m; DBSIZE"),
                         ["OK", "3", None, "1", "1"])
        self.assertEqual([plain(client.read()) for client in clients],
                         [["q", "m", "1"], ["q", "a"], ["q", "c"], "b", ["next", ["b"]]])

    def test_an_element_may_arrive_in_any_way(self):
        for way in ("MULTI; RPUSH q x a; LPOP q; EXEC", "RPUSH r a; RENAME r q",
                    "EVAL redis.call('rpush','q','a') 0", "SADD s a; SORT s ALPHA STORE q",
                    "SELECT 1; RPUSH q a; MOVE q 0",
                    "RPUSH q a; SWAPDB 0 1"):
            (client,) = self.waiters(self.server, "BLPOP q 99")
            self.run_all(way)
            self.assertEqual(plain(client.read()), ["q", "a"], way)

    def test_an_element_arrives_by_a_long_script_a_repair_and_restore(self):
        other = self.start_server()
        dump = self.connect(other).pipeline([["RPUSH", "q", "a"], ["DUMP", "q"]])[1][1]
        for arrive in (lambda: self.compare(node(other), node(self.server), command="repair"),
                       lambda: self.client.text("RESTORE", "q", 0, dump),
                       lambda: self.client.call(
                           "EVAL", "for i = 1, 3e7 do end redis.call('rpush', 'q', 'a')", 0)):
            (client,) = self.waiters(self.server, "BLPOP q 99")
            arrive()
            self.assertEqual(plain(client.read()), ["q", "a"])

    def test_a_wait_ends_by_timeout_unblock_leaving_and_a_new_role(self):
        self.assertEqual(self.run_all("BLPOP q 0.01; BRPOP q 0.25; PING"), [None, None, "PONG"])
        waiter = self.connect(self.server)
        its_id = waiter.integer("CLIENT", "ID")
        waiter.send("BLPOP", "q", 0)
        wait_until(lambda: self.client.integer("CLIENT", "UNBLOCK", its_id, "ERROR"), 9, "it waits")
        self.assertEqual(plain(waiter.read()), "UNBLOCKED client unblocked via CLIENT UNBLOCK")
        leaving, staying = self.waiters(self.server, "BLPOP q 99", "BLPOP r 99")
        leaving.close()
        self.await_waiters(self.client, 1)
        self.assertEqual(self.run_all("RPUSH q a; LPOP q"), ["1", "a"])
        self.client.text("REPLICAOF", "127.0.0.1", self.start_server().port)
        self.assertRegex(plain(staying.read()), "^UNBLOCKED force unblock")

    def test_a_client_that_sent_more_and_left_takes_nothing(self):
        self.client.text("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
        for more in (140_000, 20_000_000):
            for leaving in self.waiters(self.server, "BLPOP q 99", "BZPOPMIN z 99",
                                        "XREADGROUP GROUP g c BLOCK 99000 STREAMS s >"):
                leaving.send_raw(encode("ECHO", "x" * more))
                leaving.close()
            self.await_waiters(self.client, 0)
        self.assertEqual(self.run_all("RPUSH q a; LPOP q"), ["1", "a"])

    def test_each_element_goes_to_one_client_while_waits_time_out(self):
        def consume(client):
            replies = iter(lambda: plain(client.call("BLPOP", "q", 0.001)), ["q", "end"])
            return [int(reply[1]) for reply in replies if reply]

        for policy in ("everysec", "always"):
            self.client.text("CONFIG", "SET", "appendfsync", policy)
            with concurrent.futures.ThreadPoolExecutor(8) as pool:
                taken = pool.map(consume, [self.connect(self.server) for _ in range(8)])
                for element in [*range(1000), *["end"] * 8]:
                    self.client.text("RPUSH", "q", element)
                self.assertEqual(sorted(sum(taken, [])), list(range(1000)))

    def test_events_of_new_missed_and_expired_keys(self):
        listener = self.listener(self.server, "KAnm")
        self.run_all("GET k; RPUSH k a; LPOP k; SET k v PX 30")
        self.assert_events(listener, "keymiss new rpush lpop del new set expire expired")

    def test_a_client_hears_once_of_what_it_has_read(self):
        client = self.tracker(self.server, "OPTIN", "NOLOOP")
        client.pipeline([["CLIENT", "CACHING", "YES"], ["MGET", "a", "own"], ["GET", "untracked"],
                         ["SET", "own", 1]])
        for command in ("SET untracked 1", "SET a 1", "SET a 2", "FLUSHALL"):
            self.run_all(command)
        self.assertEqual([plain(client.read()), plain(client.read())],
                         [["invalidate", ["a"]], ["invalidate", None]])

    def test_broadcasts_go_to_another_connection(self):
        deputy = self.connect(self.server)
        its_id = deputy.text("CLIENT", "ID")
        deputy.call("SUBSCRIBE", "__redis__:invalidate")
        replies = self.run_all(f"CLIENT TRACKING ON BCAST PREFIX a REDIRECT {its_id}; "
                               "CLIENT TRACKING ON BCAST PREFIX ab; CLIENT TRACKINGINFO; "
                               "MSET a1 v b v a2 v")
        self.assertRegex(replies[1], "overlaps with an existing prefix 'a'")
        self.assertEqual(replies[2][1::2], [["on", "bcast"], its_id, ["a"]])
        self.assertEqual(plain(deputy.read())[2], ["a1", "a2"])

    def test_the_table_of_tracked_keys_is_bounded(self):
        self.run_all("CONFIG SET tracking-table-max-keys 1")
        client = self.tracker(self.server)
        client.call("MGET", "a", "b")
        self.assertEqual(plain(client.read()), ["invalidate", ["a"]])


class InACluster(WaitingCase):
    """The key "b" is the first node's."""

    def setUp(self):
        self.owner, self.other, self.replica = Cluster(self, 3).create(2).nodes

    def proxied(self, at):
        client = self.connect(at.server)
        client.text("CLIENT", "ROUTING", "PROXY")
        return client

    def test_a_wait_follows_its_slot_or_ends_with_moved(self):
        (direct,) = self.waiters(self.owner.server, "BLPOP b 99")
        here, there, leaving = map(self.proxied, (self.owner, self.other, self.other))
        for client in (here, there, leaving):
            client.send("BLPOP", "b", 99)
        self.await_waiters(self.owner, 4)
        self.assertEqual(self.proxied(self.other).integer("LLEN", "b"), 0)
        leaving.send_raw(encode("ECHO", "x" * 5_000_000))
        leaving.close()
        self.await_waiters(self.owner, 3)
        slot = self.owner.text("CLUSTER", "KEYSLOT", "b")
        self.owner.text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE",
                        self.other.id())
        self.assertRegex(plain(direct.read()), f"^MOVED {slot} ")
        self.proxied(self.other).text("RPUSH", "b", "x", "x")
        self.assertEqual([plain(here.read()), plain(there.read())], [["b", "x"]] * 2)

    def test_a_replica_tells_of_changes_and_a_failover_ends_waits(self):
        listener = self.listener(self.replica.server, "KA")
        cache = self.tracker(self.replica.server)
        cache.pipeline([["READONLY"], ["LLEN", "b"]])
        for command, events in (("RPUSH b" + " x" * 50, "rpush"), ("LPOP b 49", "lrem"),
                                ("LPOP b", "del"), ("ZADD b 1 m", "zadd"),
                                ("EXPIRE b 99", "expire"), ("DEL b", "del"), ("INCR b", "incrby")):
            self.owner.call(*command.split())
            self.assert_events(listener, events)
        self.assertEqual(plain(cache.read()), ["invalidate", ["b"]])
        (client,) = self.waiters(self.owner.server, "BLPOP {b}q 99")
        self.replica.text("CLUSTER", "FAILOVER")
        self.assertRegex(plain(client.read()), "^(UNBLOCKED force unblock|MOVED|CLUSTERDOWN)")

    def test_an_element_is_handed_out_only_when_the_copies_have_its_pop(self):
        self.owner.text("CONFIG", "SET", "cluster-write-acks-timeout", 100)
        client = self.connect(self.owner.server)
        client.text("CLIENT", "WRITE-ACKS", "ALL")
        client.send("BLPOP", "b", 99)
        self.await_waiters(self.owner, 1)
        self.replica.kill()
        self.owner.call("RPUSH", "b", "x")
        self.assertRegex(plain(client.read()), "^NOREPLICAS")


if __name__ == "__main__":
    main()
