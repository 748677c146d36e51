"""What becomes of writes that two sites have made apart (docs/conflicts.md)."""

import contextlib
import os
import struct
import time

from harness.case import main
from harness.sites import await_links, await_writes
from harness.sites_case import SitesCase


class Apart(SitesCase):
    def setUp(self):
        super().setUp()
        self.eu, self.us = self.pair()
        self.a, self.b = self.client(self.eu), self.client(self.us)

    @contextlib.contextmanager
    def apart(self):
        await_writes(self.eu, self.us)
        self.part(self.eu, self.us)
        yield
        self.unite(self.eu, self.us)
        await_writes(self.eu, self.us)
        self.assertEqual(self.eu.do("compare"), "us: equal\n")

    def in_turn(self, *steps):
        """Each step is a client and its commands. It is later than the one before."""
        for client, *commands in steps:
            for command in commands:
                client.execute_command(*command.split())
            time.sleep(0.005)

    def assert_both(self, command, reply):
        for site in (self.eu, self.us):
            self.assertEqual(self.client(site).execute_command(*command.split()), reply, command)

    def assert_expires(self, key, seconds):
        for client in (self.a, self.b):
            self.assertAlmostEqual(client.ttl(key), seconds, delta=100)


class Rules(Apart):
    def test_a_reset_takes_only_the_increments_that_it_has_seen(self):
        a, b = self.a, self.b
        self.in_turn(*((client, "INCRBY n 4", "DECR stock", "HINCRBY h n 4") for client in (a, b)))
        with self.apart():
            self.in_turn((a, "GETDEL n", "SET stock 100", "HDEL h n", "SET m 0 NX", "INCRBY m 7"),
                         (b, "INCRBY n 1000", "DECRBY stock 5", "HINCRBY h n 2", "SET m 0 NX",
                          "INCRBY m 3"))
        self.assert_both("MGET n stock m", ["1000", "95", "10"])
        self.assert_both("HGET h n", "2")

    def test_a_removal_takes_only_the_elements_that_it_has_seen(self):
        def add(value):
            return [f"{command} {key}{rest}" for size in ("small", "large", "renamed")
                    for command, key, rest in (("RPUSH", f"list-{size}", f" {value}"),
                                               ("SADD", f"set-{size}", f" {value}"),
                                               ("HSET", f"hash-{size}", f" {value} 1"),
                                               ("ZADD", f"zset-{size}", f" 1 {value}"),
                                               ("XADD", f"stream-{size}", f" * v {value}"))]
        self.in_turn((self.a, *add("old")))
        with self.a.pipeline() as many:
            for number in range(3000):
                for command in add(number)[5:10]:
                    many.execute_command(*command.split())
            many.execute()
        kinds = ("list", "set", "hash", "zset", "stream")
        with self.apart():
            self.in_turn((self.b, *add("x")),
                         (self.a, *(f"DEL {kind}-{size}" for kind in kinds
                                    for size in ("small", "large")),
                          *(f"RENAME {kind}-renamed {kind}-read" for kind in kinds)))
        for size in ("small", "large", "renamed"):
            self.assert_both(f"LRANGE list-{size} 0 -1", ["x"])
            self.assert_both(f"SMEMBERS set-{size}", {"x"})
            self.assert_both(f"HKEYS hash-{size}", ["x"])
            self.assert_both(f"ZRANGE zset-{size} 0 -1", ["x"])
            for client in (self.a, self.b):
                self.assertEqual([entry[1] for entry in client.xrange(f"stream-{size}")],
                                 [{"v": "x"}])
        self.assert_both("LRANGE list-read 0 -1", ["old"])

    def test_fractions_add_up_to_the_same_digits(self):
        with self.apart():
            self.in_turn((self.a, "HINCRBYFLOAT h f 1.5", "INCRBYFLOAT f 0.1", "ZINCRBY z 0.5 m"),
                         (self.b, "HINCRBYFLOAT h f 2.5", "INCRBYFLOAT f 0.2", "ZINCRBY z 0.5 m"))
        self.assert_both("HGET h f", "4")
        self.assert_both("GET f", "0.3")
        self.assert_both("ZSCORE z m", 1)

    def test_the_highest_and_the_lowest_score_stay(self):
        with self.apart():
            self.in_turn((self.a, "ZADD z GT 100 high", "ZADD z LT 50 low", "ZADD z 100 last"),
                         (self.b, "ZADD z GT 50 high", "ZADD z LT 100 low", "ZADD z 50 last"))
        for member, score in (("high", 100), ("low", 50), ("last", 50)):
            self.assert_both(f"ZSCORE z {member}", score)

    def test_the_later_write_of_a_string_wins(self):
        self.in_turn((self.a, "MSET deleted old written old"))
        with self.apart():
            self.in_turn((self.b, "SET deleted b", "DEL written"),
                         (self.a, "DEL deleted", "SET written a"))
        self.assert_both("MGET deleted written", [None, "a"])


class Expiries(Apart):
    def test_what_survives_a_deletion_keeps_its_expiry(self):
        self.in_turn((self.a, "INCR hits", "EXPIRE hits 1000", "HSET session user ada",
                      "EXPIRE session 2000"))
        with self.apart():
            self.in_turn((self.a, "DEL hits session"), (self.b, "INCR hits", "HSET session seen 1"))
        self.assert_both("GET hits", "1")
        self.assert_both("HGETALL session", {"seen": "1"})
        self.assert_expires("hits", 1000)
        self.assert_expires("session", 2000)

    def test_an_expiry_that_was_replaced_in_time_deletes_nothing(self):
        self.in_turn((self.a, "HSET cart old 1", "INCR visits"))
        await_writes(self.eu, self.us)
        self.in_turn((self.a, "EXPIRE cart 3", "EXPIRE visits 3"))
        with self.apart():
            self.in_turn((self.a, "EXPIRE cart 1000", "HSET cart of-a 1", "EXPIRE visits 1000"))
            if self.a.ttl("visits") < 900:
                self.skipTest("this machine took 3 s to pause a link")
            self.eventually(lambda: not self.b.exists("cart", "visits"), "they expire at one site")
            self.in_turn((self.b, "HSET cart of-b 1", "INCR visits"))
        self.assert_both("HGETALL cart", {"old": "1", "of-a": "1", "of-b": "1"})
        self.assert_both("GET visits", "2")
        self.assert_expires("cart", 1000)

    def test_an_expiry_that_has_passed_takes_what_was_written_before(self):
        self.in_turn((self.a, "HSET cart old 1", "INCRBY visits 5", "PEXPIRE cart 1500",
                      "PEXPIRE visits 1500"))
        with self.apart():
            self.eventually(lambda: not self.b.exists("cart", "visits"), "they expire")
            self.in_turn((self.b, "HSET cart new 1", "INCR visits"))
        self.assert_both("HGETALL cart", {"new": "1"})
        self.assert_both("GET visits", "1")
        self.assert_both("TTL cart", -1)


class Clocks(SitesCase):
    def test_a_write_after_a_restart_loses_against_a_later_one(self):
        eu, us = self.pair()
        node = us.nodes[0]
        for stop in (node.server.stop, node.kill):
            self.part(eu, us)
            us.text("SET", "k", "before")
            stop()
            node.start()
            us.text("SET", "k", "earlier")
            time.sleep(0.2)
            eu.text("SET", "k", "later")
            self.unite(eu, us)
            self.assertEqual((eu.text("GET", "k"), us.text("GET", "k")), ("later", "later"))

    def test_an_edge_that_ran_a_day_ahead_stops_winning(self):
        hub = self.site("hub").create()
        edge = self.site("shop").join(hub, "--edge", "--write", "{shop}")
        server = edge.nodes[0].server
        clock = os.path.join(server.home, "clock")

        def set_clock(ahead_ms):
            with open(clock, "r+b" if os.path.exists(clock) else "wb") as file:
                file.write(struct.pack("qq", ahead_ms, 0))
        set_clock(86_400_000)
        server.stop()
        server.environment = [f"LD_PRELOAD={os.environ['SYNTROPY_E2E_SHIFTED_CLOCK']}",
                              f"SYNTROPY_CLOCK_FILE={clock}"]
        edge.start().text("SET", "{shop}ahead", "edge")
        hub.await_state("shop", "clock")
        time.sleep(1)  # some rounds of marks
        server.stop()
        set_clock(0)
        edge.start().await_state("hub", "following")
        self.eventually(lambda: "site-clock" in self.problems(edge), "there is an alarm")
        self.part(hub, edge)
        edge.text("SET", "{shop}k", "edge")
        time.sleep(0.2)
        hub.text("SET", "{shop}k", "hub")
        hub.do("resume", "shop")
        self.eventually(lambda: edge.text("GET", "{shop}k") == "hub", "the later write wins")
        self.assertEqual(hub.text("GET", "{shop}k"), "hub")


class History(SitesCase):
    def test_many_conflicts_are_counted_and_the_sites_stay_healthy(self):
        eu, us = self.pair()
        self.part(eu, us)
        for site in (eu, us):
            for turn in range(120):
                self.client(site).mset({f"k{turn}:{n}": site.name * 2000 for n in range(100)})
        self.unite(eu, us)
        await_links(eu, us)
        self.eventually(lambda: eu.total("us", "conflicts") + us.total("eu", "conflicts") >= 12_000,
                        "all are counted")

        def kept():
            return max(site.cli("set-aside", "show", "--all")[1].count('"eueu')
                       for site in (eu, us))
        self.eventually(lambda: 0 < kept() * 4000 <= 16 << 20, "the history is bounded")
        for site in (eu, us):
            self.assertNotIn("set-aside", self.problems(site))
            self.assertEqual(site.cli("status")[0], 0)


if __name__ == "__main__":
    main()
