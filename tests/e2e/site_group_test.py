"""Running a group of sites: Pub/Sub, eviction, TLS, leaving and rejoining (docs/sites.md)."""

import pathlib
import time

import redis

from harness.case import main
from harness.certificates import Certificate
from harness.quick import heavy
from harness.sites import await_links, await_writes
from harness.sites_case import SitesCase

SHARED = ("--site-channels", "chat.*", "{shop}*")


class PubSub(SitesCase):
    def listen(self, port):
        listener = redis.Redis(port=port, decode_responses=True).pubsub()
        self.addCleanup(listener.close)
        listener.psubscribe("*")
        listener.get_message(timeout=30)
        return listener

    def heard(self, listener, count):
        """So many messages, if no other one follows."""
        messages = [listener.get_message(timeout=30) for _ in range(count)]
        self.assertIsNone(listener.get_message(timeout=0.3))
        return [message and message["data"] for message in messages]

    def test_shared_channels_reach_each_site_once(self):
        eu, us = self.pair(*SHARED)
        asia = self.site("asia", *SHARED).join(eu)
        shop = self.site("shop", *SHARED).join(eu, "--edge", "--write", "{shop}")
        await_links(eu, us, asia)
        listeners = [self.listen(site.port) for site in (eu, us, asia, shop)]
        us.text("PUBLISH", "local", "private")
        us.text("EVAL", "return redis.call('PUBLISH', 'chat.1', 'hello')", 0)
        self.assertEqual([self.heard(one, count) for one, count in zip(listeners, (1, 2, 1, 0))],
                         [["hello"], ["private", "hello"], ["hello"], []])
        for site in (shop, asia):
            site.text("PUBLISH", "{shop}sale", site.name)
            self.assertEqual([self.heard(one, 1) for one in listeners], [[site.name]] * 4)

    @heavy
    def test_each_node_of_a_cluster_and_a_set_hears_each_message_once(self):
        eu = self.site("eu", *SHARED, shards=3, nodes=3).create()
        us = self.site("us", *SHARED, nodes=3).join(eu)
        await_links(eu, us)
        nodes = eu.nodes + us.nodes
        listeners = [self.listen(node.port) for node in nodes]
        for number in range(60):
            nodes[number % 6].text("PUBLISH", f"chat.{number}", number)
        for listener in listeners:
            self.assertEqual(sorted(map(int, self.heard(listener, 60))), list(range(60)))


class Eviction(SitesCase):
    def test_keys_that_are_hot_at_another_site_stay(self):
        eu = self.site("eu", "--maxmemory-policy", "allkeys-lru", "--max-stored-bytes", "4mb")
        us = self.site("us").join(eu.create())
        a, b = self.client(eu), self.client(us)
        hot = [f"hot{number}" for number in range(100)]
        b.mset(dict.fromkeys(hot, "v" * 1000))
        for turn in range(60):
            b.mget(hot)
            for number in range(200):
                a.set(f"cold{turn}:{number}", "v" * 1000)
            time.sleep(0.1)
        await_writes(eu, us)
        self.assertGreater(a.info("stats")["evicted_keys"], 5000)
        self.assertGreater(b.exists(*hot), 95)


class Tls(SitesCase):
    def test_a_node_for_other_machines_founds_no_group_without_tls(self):
        eu = self.site("eu", "--bind", "0.0.0.0")
        self.assert_refused(eu, ["create", "eu"], "without TLS no site there could link")
        eu.text("CONFIG", "SET", "site-announce-address", "127.0.0.1")
        eu.create()

    def test_a_group_turns_tls_on(self):
        eu = self.site("eu", nodes=3).create()
        us = self.site("us").join(eu)
        self.assert_refused(us, ["tls"], "set 'site-tls-cert-file'")
        ours = Certificate(us.nodes[0].server.home)
        for site in (eu, us):
            for node in site.nodes:
                node.text("CONFIG", "SET", "site-tls-cert-file", ours.cert, "site-tls-key-file",
                          ours.key, "site-tls-ca-cert-file", ours.cert)
            site.do("tls")
            site.text("INCR", "n")
        await_links(eu, us)
        await_writes(eu, us)
        eu.members.demote(eu.members.primary())
        await_links(eu, us)
        for site in (eu, us):
            self.assertEqual(site.text("GET", "n"), "2")
            self.assertIn("site_tls:1", site.text("INFO", "sites"))
        self.assert_refused(self.site("asia"), ["join", "-"], "has TLS", eu.do("invite", "asia"))


class Leaving(SitesCase):
    def test_a_site_leaves_with_its_keys_and_founds_another_group(self):
        for shape in ({}, {"nodes": 3}):
            eu = self.site("eu").create()
            us = self.site("us", **shape).join(eu)
            us.text("INCRBY", "n", 5)
            us.do("leave", "--yes")
            eu.await_state("us", "retired")
            self.assertEqual((eu.text("INCR", "n"), us.text("INCRBY", "n", 10)), ("6", "15"))
            for node in us.nodes:
                node.disconnect()
                node.server.restart()
            us.start()
            self.assertIn("site_enabled:0", us.text("INFO", "sites"))
            self.assertEqual(us.text("INCR", "n"), "16")
            self.assertEqual(self.site("asia").join(us.create()).text("GET", "n"), "16")

    def test_a_hub_must_retire_its_edges_first(self):
        hub = self.site("hub").create()
        self.site("shop").join(hub, "--edge", "--write", "{shop}")
        self.assert_refused(hub, ["leave"], "retire its edges first")
        hub.do("retire", "shop", "--yes")
        hub.do("leave")
        self.assertEqual(hub.text("FLUSHALL"), "OK")


class OfflineWork(SitesCase):
    def test_a_retired_site_brings_what_it_has_changed(self):
        eu, us = self.pair()
        a, b = self.client(eu), self.client(us)
        b.mset({"deleted-here": 1, "deleted-there": 1, "both": "old", "kept": "old"})
        b.incrby("count", 10)
        b.hset("hash", mapping={"removed-here": 1, "removed-there": 1, "n": 1})
        b.rpush("list", "old")
        await_writes(eu, us)
        self.eventually(lambda: us.cli("site", "unsent")[0] == 0, "all is confirmed")
        eu.do("retire", "us")
        self.eventually(lambda: "site-retired" in self.problems(us), "the site hears of it")
        for client, name, step in ((b, "here", 5), (a, "there", 100)):
            client.delete(f"deleted-{name}")
            client.incrby("count", step)
            client.hincrby("hash", "n", step)
            client.hdel("hash", f"removed-{name}")
            client.rpush("list", name)
            client.set("both", name)
            client.set(f"new-{name}", 1, ex=1000)
        a.set("kept", "newer")
        time.sleep(3)  # the group purges what it has deleted
        invitation = eu.do("invite", "us")
        shown = us.do("rejoin", "-", "--dry-run", given=invitation)
        self.assertIn("6 keys have changed", shown)
        self.assertIn('db0 deleted "deleted-here"', shown)
        self.assertIn("site-retired", self.problems(us))
        self.assertIn(shown, us.do("rejoin", "-", "--yes", given=invitation))
        await_links(eu, us)
        await_writes(eu, us)
        for client in (a, b):
            self.assertEqual(client.mget("deleted-here", "deleted-there", "count", "both", "kept"),
                             [None, None, "115", "there", "newer"])
            self.assertEqual(client.hgetall("hash"), {"n": "106"})
            self.assertEqual(sorted(client.lrange("list", 0, -1)), ["here", "old", "there"])
            self.assertGreater(client.ttl("new-here"), 900)
        self.assertEqual(eu.do("compare"), "us: equal\n")

    def test_an_edge_writes_before_its_first_link_and_brings_its_keys(self):
        hub = self.site("hub").create()
        hub.text("INCRBY", "{shop}sold", 100)
        hub.text("MSET", "{shop}name", "hub", "{prices}tea", 3)
        invitation = hub.do("invite", "shop", "--edge", "--write", "{shop}", "--read", "{prices}")
        hub.nodes[0].kill()
        edge = self.site("shop")
        till = self.client(edge)
        till.mset({"own": 1, "{prices}tea": 0})
        till.incr("{shop}sold")
        self.assert_refused(edge, ["join", "-"], "delete or rename '{prices}tea'", invitation)
        till.delete("{prices}tea")
        edge.do("join", "-", "--no-wait", given=invitation)
        self.assertEqual((till.incr("{shop}sold"), till.rpush("{shop}receipts", "r")), (2, 1))
        self.assertIn(b"LOADING", edge.call("GET", "{prices}tea")[1])
        edge.nodes[0].kill()
        edge.start()
        hub.start()
        self.eventually(lambda: hub.text("GET", "{shop}sold") == "102", "the writes arrive")
        edge.await_state("hub", "following")
        self.assertEqual(self.client(edge).mget("{shop}sold", "{shop}name", "{prices}tea", "own"),
                         ["102", "hub", "3", "1"])
        self.assertEqual((hub.text("LLEN", "{shop}receipts"), hub.text("EXISTS", "own")),
                         ("1", "0"))


class Backups(SitesCase):
    def test_a_backup_of_a_site_holds_its_values(self):
        eu, us = self.pair()
        for client in map(self.client, (eu, us)):
            client.incrby("n", 5)
            client.hincrbyfloat("hash", "f", 0.25)
            client.zincrby("scores", 2, "m")
            client.expire("n", 1000)
        await_writes(eu, us)
        folder = pathlib.Path(eu.nodes[0].server.home, "backups")
        plain = self.site("plain")
        for site, words in ((eu, ("backup", "create", folder)), (plain, ("restore", folder))):
            code, output, error = site.cli(*words)
            self.assertEqual(code, 0, output + error)
        client = self.client(plain)
        self.assertEqual((client.incr("n"), client.hget("hash", "f"), client.zscore("scores", "m")),
                         (11, "0.5", 4))
        self.assertGreater(client.ttl("n"), 900)


if __name__ == "__main__":
    main()
