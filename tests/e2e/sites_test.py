"""Sites that all take writes (docs/sites.md), as users and operators see them."""

import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time

import redis

from harness.case import main
from harness.certificates import Certificate
from harness.cli import cli
from harness.cluster import Node
from harness.dashboard import WebNode
from harness.quick import IS_QUICK, heavy
from harness.server import free_port, server_under_test
from harness.sites import await_links, await_writes
from harness.sites_case import SitesCase


class Conflicts(SitesCase):
    def test_the_table_of_conflicts(self):
        eu, us = self.pair()
        a, b = self.client(eu), self.client(us)
        a.mset({"gone": 1, "kept": "old", "reset": 100, "timed": "v"})
        a.hset("hash", mapping={"old": 1})
        a.rpush("queue", "job")
        await_writes(eu, us)
        self.part(eu, us)
        for client, step in ((a, 1), (b, 10)):
            client.set("string", step)
            client.incrby("count", step)
            client.hincrby("fields", "n", step)
            client.zincrby("scores", step, "m")
            client.sadd("set", step)
            client.pfadd("seen", step)
            client.xadd("stream", {"step": step})
            client.rpush("list", step)
            client.expire("timed", 1000 * step)
            self.assertEqual(client.lpop("queue"), "job")
            client.set("types", "s") if client is a else client.sadd("types", "m")
            client.delete("gone", "hash", "reset") if client is a else client.hset("hash", "new", 2)
            time.sleep(0.01)  # so that the second site's writes are later
        b.incr("reset")
        self.unite(eu, us)
        for client in (a, b):
            self.assertEqual(client.mget("string", "count", "gone", "reset"),
                             ["10", "11", None, "1"])
            self.assertEqual((client.hget("fields", "n"), client.zscore("scores", "m")), ("11", 11))
            self.assertEqual((client.smembers("set"), client.pfcount("seen")), ({"1", "10"}, 2))
            self.assertEqual((client.lrange("list", 0, -1), client.xlen("stream")),
                             (["1", "10"], 2))
            self.assertEqual((client.hgetall("hash"), client.type("types")), ({"new": "2"}, "set"))
            self.assertGreater(client.ttl("timed"), 9000)
        self.assertEqual(eu.do("compare"), "us: equal\n")
        self.eventually(lambda: eu.total("us", "conflicts") + us.total("eu", "conflicts") > 0,
                        "the next report counts the conflicts")
        shown = "".join(site.cli("set-aside", "show", "--all")[1] for site in (eu, us))
        self.assertIn('"string" = "1"', shown)

    def test_a_stream_from_before_the_link_gives_its_group_each_entry_once(self):
        def read(client):
            streams = client.xreadgroup("g", "c", {"stream": ">"})
            return [fields["v"] for _, entries in streams for _, fields in entries]

        eu = self.site("eu")
        a = self.client(eu)
        a.xgroup_create("stream", "g", mkstream=True)
        a.xadd("stream", {"v": "acknowledged"}, "1-0")
        self.assertEqual((read(a), a.xack("stream", "g", "1-0")), (["acknowledged"], 1))
        a.xadd("stream", {"v": "old"}, "2-0")
        us = self.site("us").join(eu.create())
        await_links(eu, us)
        b = self.client(us)
        self.part(eu, us)
        a.xadd("stream", {"v": "ahead"}, "9-0")
        b.xadd("stream", {"v": "late"}, "5-0")
        self.assertEqual(read(a), ["old", "ahead"])
        self.unite(eu, us)
        self.assertEqual(read(a), ["late"])
        await_writes(eu, us)
        self.assertEqual((read(b), b.xlen("stream")), ([], 4))
        self.assertEqual(eu.do("compare"), "us: equal\n")

    def test_deleted_keys_wait_for_an_absent_site_and_never_return(self):
        eu, us = self.pair()
        self.client(eu).mset({f"k{n}": n for n in range(100)})
        await_writes(eu, us)
        us.nodes[0].kill()
        self.assertEqual(eu.do("flush", "--yes"),
                         "100 keys are deleted, here and at all linked sites.\n")
        for problem in ("site-holds-purge", "site-down"):
            self.eventually(lambda kind=problem: kind in self.problems(eu), problem)
        self.assertFalse(eu.is_purged())
        self.assertGreater(int(eu.nodes[0].fields("INFO", "sites")["site_held_bytes"]), 100 * 20)
        self.assertEqual(eu.cli("site", "status")[0], 1)
        us.start()
        await_links(eu, us)
        for site in (eu, us):
            self.eventually(site.is_purged, f"{site.name} is purged")
        self.assertEqual((eu.text("DBSIZE"), us.text("DBSIZE")), ("0", "0"))

    def test_all_databases_are_linked_and_none_is_flushed(self):
        eu, us = self.pair()
        there = self.connect(us.nodes[0].server)
        self.connect(eu.nodes[0].server).pipeline([("SELECT", 3), ("SET", "k", "v")])
        there.text("SELECT", 3)
        self.eventually(lambda: there.text("GET", "k") == "v", "the key arrives")
        for command in (["FLUSHALL"], ["FLUSHDB"], ["SWAPDB", 0, 3], ["REPLICAOF", "127.0.0.1", 1]):
            self.assert_error(there, command, "ERR")
        self.assertEqual(there.text("GET", "k"), "v")


class Applications(SitesCase):
    """The clients know nothing of sites."""

    def test_sessions(self):
        eu, us = self.pair()
        a, b = self.client(eu), self.client(us)
        a.pipeline().hset("session:1", mapping={
            "user": "ada",
            "cart": 1
        }).expire("session:1", 60).execute()
        self.eventually(lambda: b.hget("session:1", "user") == "ada", "the login arrives")
        self.assertGreater(b.ttl("session:1"), 0)
        self.part(eu, us)
        b.expire("session:1", 600)
        time.sleep(0.01)
        a.delete("session:1")
        time.sleep(0.01)
        b.expire("session:1", 900)
        self.unite(eu, us)
        self.assertEqual((a.exists("session:1"), b.exists("session:1")), (0, 0))

    def test_a_rate_limiter_counts_the_requests_of_both_sites(self):
        eu, us = self.pair()
        script = """local n = redis.call('INCR', KEYS[1])
                    if n == 1 then redis.call('PEXPIRE', KEYS[1], 30000) end
                    return n"""
        a, b = (self.client(site).register_script(script) for site in (eu, us))
        self.part(eu, us)
        self.assertEqual([hit(["rate:ada"]) for hit in (a, b, a, b, b)], [1, 1, 2, 2, 3])
        self.unite(eu, us)
        self.assertEqual(a(["rate:ada"]), 6)
        us.text("PEXPIRE", "rate:ada", 1)
        self.eventually(lambda: eu.text("EXISTS", "rate:ada") == "0", "the window ends")
        self.assertEqual(a(["rate:ada"]), 1)
        await_writes(eu, us)
        self.assertEqual(b(["rate:ada"]), 2)

    def test_a_leaderboard(self):
        eu, us = self.pair()
        totals = {}
        for turn in range(3000):
            if turn == 1000:
                self.part(eu, us)
            player, points = f"player{turn * 7 % 300}", turn % 13
            (eu, us)[turn // 3 % 2].text("ZINCRBY", "board", points, player)
            totals[player] = totals.get(player, 0) + points
        self.unite(eu, us)
        ranking = sorted(totals.items(), key=lambda entry: entry[::-1])
        for site in (eu, us):
            self.assertEqual(self.client(site).zrange("board", 0, -1, withscores=True), ranking)

    def test_a_token_makes_a_write_readable_at_the_other_site(self):
        eu, us = self.pair()
        self.part(eu, us)
        eu.text("SET", "k", "v")
        token = eu.text("SITE", "TOKEN", "k")
        self.assertEqual((eu.text("SITE", "WAIT", 1, 50), us.text("SITE", "AWAIT", "k", token, 50)),
                         ("0", "0"))
        eu.do("resume")
        self.assertEqual((us.text("SITE", "AWAIT", "k", token, 0), us.text("GET", "k")), ("1", "v"))
        self.assertEqual(eu.text("SITE", "WAIT", 1, 0), "1")
        self.assertIn(b"no token", us.call("SITE", "AWAIT", "k", "x", 1)[1])

    def test_a_blocked_client_is_woken_by_the_other_site(self):
        eu, us = self.pair()
        waiter = self.connect(us.nodes[0].server)
        waiter.send("BLPOP", "jobs", 30)
        eu.text("RPUSH", "jobs", "one")
        self.assertEqual(waiter.read()[1][1][1], b"one")


class Shapes(SitesCase):
    @heavy
    def test_a_cluster_and_a_set_go_on_after_failovers_and_a_slot_move(self):
        eu = self.site("eu", shards=3, nodes=6)
        for n in range(200):
            eu.text("SET", f"old{n}", n)
        us = self.site("us", nodes=3).join(eu.create())
        self.assertEqual(us.text("DBSIZE"), "200")
        await_links(eu, us)
        for step in range(3):
            for site in (eu, us):
                for n in range(50):
                    site.text("INCR", f"count{n}")
            eu.text("DEL", f"old{step}")
            await_writes(eu, us)
            if step == 0:
                for site in (eu, us):
                    victim = site.primaries()[-1]
                    victim.server.shut_down()
                    self.eventually(lambda s=site: len(s.primaries()) == (3 if s is eu else 1),
                                    "a failover")
                    site.start()
            if step == 1:
                source, target = eu.primaries()[:2]
                eu.move_slots(source, target, 2000)
            await_links(eu, us)
        token = us.text("SITE", "TOKEN", "count7")
        self.assertEqual({node.text("SITE", "AWAIT", "count7", token, 0)
                          for node in eu.nodes}, {"1"})
        self.assertEqual(eu.do("compare"), "us: equal\n")
        for site in (eu, us):
            self.assertEqual({site.text("GET", f"count{n}") for n in range(50)}, {"6"})
            self.assertEqual(site.text("DBSIZE"), "247")

    @heavy
    def test_a_shard_of_the_founder_that_has_lost_its_disk_loads_from_a_peer(self):
        eu = self.site("eu", shards=3, nodes=3).create()
        us = self.site("us").join(eu)
        for n in range(100):
            eu.text("SET", f"k{n}", n)
        await_writes(eu, us)
        first, lost = eu.nodes[0], eu.nodes.pop()
        lost_id = lost.id()
        slots = first.nodes()[lost_id]["slots"][0].split("-")
        lost.kill()
        self.eventually(lambda: first.call("CLUSTER", "FORGET", lost_id)[1] == b"OK", "forgotten")
        spare = Node(self.new_server("--cluster-enabled", "yes", "--site-port", free_port(),
                                     "--cluster-port", bus_port := free_port()), bus_port)
        spare.start()
        eu.nodes.append(spare)
        first.text("CLUSTER", "MEET", "127.0.0.1", spare.port, bus_port)
        self.eventually(lambda: "site_name:eu" in spare.text("INFO", "sites"), "it has the list")
        self.eventually(lambda: spare.call("CLUSTER", "ADDSLOTSRANGE", *slots)[1] == b"OK",
                        "it has the slots")
        await_links(eu, us)
        self.eventually(first.is_ok, "all slots are served")
        self.assertEqual([eu.text("GET", f"k{n}") for n in range(100)], list(map(str, range(100))))
        self.assertEqual(eu.do("compare"), "us: equal\n")

    def test_a_cluster_retires_its_source_while_a_shard_loads_only_by_force(self):
        eu = self.site("eu", "--cluster-node-timeout", 60_000, shards=2, nodes=2).create()
        us = self.site("us", shards=2, nodes=2)
        invitation = eu.do("invite", "us")
        stopped = max(eu.nodes, key=lambda node: node.nodes()[node.id()]["slots"]).server
        eu.text("SET", "{b}k", "v")  # in the first shard
        stopped.stop()
        us.do("join", "-", "--no-wait", given=invitation)
        self.eventually(lambda: us.call("GET", "{b}k")[1] == b"v", "the first shard has loaded")
        self.assert_refused(us, ["retire", "eu"], "still loading")
        self.assertIn(b"LOADING", us.call("GET", "{a}k")[1])
        us.do("retire", "eu", "--force")
        self.eventually(lambda: us.call("SET", "{a}k", "v")[1] == b"OK", "the second one serves")

    def test_an_edge_holds_its_prefixes_and_no_others(self):
        hub = self.site("hub").create()
        hub.text("MSET", "{shop}stock", 10, "prices:tea", 3, "secret", "s")
        edge = self.site("shop").join(hub, "--edge", "--write", "{shop}", "--read", "prices:")
        till = self.client(edge)
        self.assertEqual(sorted(till.keys()), ["prices:tea", "{shop}stock"])
        self.assertRaisesRegex(redis.ResponseError, "may only read", till.set, "prices:tea", 0)
        till.set("own", "local")
        till.decr("{shop}stock")
        hub.text("DEL", "prices:tea")
        self.eventually(
            lambda: hub.text("GET", "{shop}stock") == "9" and not till.exists("prices:tea"),
            "synced")
        self.assertEqual((hub.text("EXISTS", "own"), hub.do("compare")), ("0", "shop: equal\n"))

    def test_a_very_long_field_of_an_edge_stops_no_later_write(self):
        hub = self.site("hub").create()
        till = self.client(self.site("shop").join(hub, "--edge", "--write", "{shop}"))
        till.hset("{shop}scan", "image", bytes(81 << 20))
        till.set("{shop}later", "v")
        self.eventually(lambda: hub.text("GET", "{shop}later") == "v", "the later write arrives")
        self.assertEqual(hub.text("HSTRLEN", "{shop}scan", "image"), str(81 << 20))

    def test_links_with_tls_need_the_certificates_of_the_group(self):
        eu = self.site("eu")
        ours, theirs = (Certificate(eu.nodes[0].server.home, name) for name in ("ours", "theirs"))
        eu.text("CONFIG", "SET", "site-announce-address", "192.0.2.1")
        self.assert_refused(eu, ["create", "eu"], "need TLS")
        eu.text("CONFIG", "SET", "site-announce-address", "", "site-tls-cert-file", ours.cert,
                "site-tls-key-file", ours.key, "site-tls-ca-cert-file", ours.cert)
        eu.create().text("SET", "{a}k", "v")
        invitation = eu.do("invite", "us")
        self.assert_refused(self.site("us"), ["join", "-"], "set 'site-tls-cert-file'", invitation)
        us = self.site("us", "--site-tls-cert-file", ours.cert, "--site-tls-key-file", ours.key)
        us.do("join", "-", given=invitation)
        edge = self.site("edge").join(eu, "--edge", "--read", "{a}")
        self.assertEqual((us.text("GET", "{a}k"), edge.text("GET", "{a}k")), ("v", "v"))
        doubter = self.site("doubter", "--site-tls-ca-cert-file", theirs.cert)
        doubter.do("join", "-", "--no-wait", given=eu.do("invite", "doubter", "--edge", "--read",
                                                         "{a}"))
        self.eventually(lambda: "certificate" in doubter.text("INFO", "sites"),
                        "the hub is not trusted")

    def test_metrics_and_the_dashboard_show_the_sites(self):
        port = free_port()
        eu = self.site("eu", "--dashboard-port", port).create()
        await_links(eu, self.site("us").join(eu))
        web = WebNode(eu.nodes[0].server, None)
        web.web_port = port
        self.assertIn('syntropy_site_state{site="us",state="following"} 1', web.http("/metrics")[1])
        self.assertEqual([(peer["name"], peer["state"])
                          for peer in web.overview()["site"]["peers"]], [("us", "following")])


class Upkeep(SitesCase):
    def field(self, site, name):
        return site.nodes[0].fields("INFO", "sites")[name]

    def write_during_a_cut(self, eu, us):
        """Returns how often `us` has compared to catch up."""
        before = us.total("eu", "comparisons")
        self.part(eu, us)
        for turn in range(80):
            self.client(eu).mset({f"k{turn}:{n}": os.urandom(500).hex() for n in range(100)})
        self.eventually(
            lambda: int(eu.nodes[0].fields("INFO", "memory")["mem_replication_backlog"]) < 3e6,
            "the log has moved from memory to the disk")
        self.unite(eu, us)
        self.assertEqual(us.text("MGET", "k0:0", "k79:99"), eu.text("MGET", "k0:0", "k79:99"))
        return us.total("eu", "comparisons") - before

    def test_a_link_resumes_from_disk_and_compares_when_that_has_run_out(self):
        eu, us = self.pair("--repl-backlog-size", "1mb")
        self.assertEqual(self.write_during_a_cut(eu, us), 0)
        files = pathlib.Path(eu.nodes[0].server.directory, "site-log")
        self.eventually(lambda: not any(files.iterdir()), "the files are removed")
        eu.text("CONFIG", "SET", "site-log-size", "2mb")
        round_trips = us.total("eu", "round_trips")
        self.assertEqual(self.write_during_a_cut(eu, us), 1)
        self.assertGreaterEqual(us.total("eu", "round_trips") - round_trips, 2)
        self.assertEqual(eu.do("compare"), "us: equal\n")

    def test_the_secret_is_rotated_and_an_old_invitation_is_useless(self):
        eu, us = self.pair()
        edge = self.site("shop").join(eu, "--edge", "--write", "{shop}")
        edge.nodes[0].kill()
        leaked, secret = eu.do("invite", "asia"), os.urandom(32).hex()
        self.assert_refused(eu, ["rotate", "-"], "32 to 256", "short")
        eu.do("rotate", "-", given=secret + "\r\n")
        eu.do("retire", "asia")
        self.assert_refused(eu, ["rotate", "--finish"], "doesn't have the new secret yet")
        us.do("rotate", "-", given=secret)
        self.eventually(lambda: us.cli("site", "rotate", "--finish")[0] == 0, "us has finished")
        self.eventually(lambda: "'us'" not in eu.cli("site", "rotate", "--finish")[2],
                        "eu has heard of it")
        self.assert_refused(eu, ["rotate", "--finish"], "'shop' doesn't have")
        edge.start().text("SET", "{shop}k", "v")
        self.eventually(lambda: eu.cli("site", "rotate", "--finish")[0] == 0, "eu has finished")
        edge.text("APPEND", "{shop}k", "w")
        self.eventually(lambda: us.text("GET", "{shop}k") == "vw", "all links work")
        thief = self.site("asia")
        thief.do("join", "-", "--no-wait", given=leaked)
        self.eventually(lambda: "secrets differ" in thief.text("INFO", "sites"), "it is refused")
        self.assertEqual(self.field(eu, "site_secrets"), "1")

    def test_an_edge_gets_other_prefixes(self):
        hub = self.site("hub").create()
        hub.text("MSET", "{shop}k", 1, "{old}k", 2, "{new}k", 3, "{new}gone", 4, "{more}k", 5)
        edge = self.site("shop").join(hub, "--edge", "--write", "{shop}", "--read", "{old}")
        till = self.client(edge)
        till.mset({"own": 1, "{new}gone": "own", "{new}own": 1})
        till.delete("{new}gone")
        self.assert_refused(hub, ["prefixes", "shop", "--read", "{shop}"], "keep that prefix")
        hub.do("prefixes", "shop", "--write", "{shop}", "--write", "{new}", "--read", "{more}")
        self.eventually(lambda: "delete or rename '{new}own'" in edge.text("INFO", "sites"),
                        "the key is named")
        till.rename("{new}own", "{shop}own")
        edge.await_state("hub", "following")
        self.assertEqual(sorted(till.keys()),
                         ["own", "{more}k", "{new}gone", "{new}k", "{shop}k", "{shop}own"])
        till.incr("{new}k")
        self.eventually(lambda: hub.text("GET", "{new}k") == "4", "the write arrives")
        self.assertEqual(self.client(hub).mget("{old}k", "{new}gone"), ["2", "4"])


class BadInput(SitesCase):
    def test_wrong_and_reused_invitations_and_a_site_with_keys(self):
        eu, us, copycat = self.site("eu").create(), self.site("us"), self.site("copycat")
        eu.text("SET", "k", "eu")
        invitation = eu.do("invite", "us")
        self.assert_refused(eu, ["invite", "us"], "there is a site 'us' already")
        self.assert_refused(eu, ["invite", "a b"], "1 to 64 letters")
        self.assert_refused(us, ["status"], "is no site")
        self.assert_refused(us, ["join", "-"], "no invitation", "hello")
        self.assert_refused(us, ["join", "-"], "damaged or cut off", invitation[:-9])
        us.text("SET", "k", "us")
        self.assert_refused(us, ["join", "-"], "must be empty", invitation)
        self.assertEqual(us.text("GETDEL", "k"), "us")
        saved = pathlib.Path(us.nodes[0].server.home, "invitation")
        saved.write_text(invitation[:50] + "\r\n  " + invitation[50:], encoding="utf-16")
        us.do("join", saved)
        self.assertEqual(us.text("GET", "k"), "eu")
        self.assert_refused(copycat, ["join", "-"], "was used by another store", invitation)
        self.assertIn(b"LOADING", copycat.call("GET", "k")[1])
        self.assert_refused(copycat, ["retire", "eu"], "still loading")
        self.assertIn(b"still loading", copycat.call("SITE", "RETIRE", "eu")[1])
        self.assertEqual(copycat.join(eu).text("GET", "k"), "eu")
        await_links(eu, us, copycat)

    def test_a_clock_that_is_far_off_pauses_the_link(self):
        eu, us = self.pair()
        eu.text("SET", "soon", "v", "EX", 600)
        await_writes(eu, us)
        server = us.nodes[0].server
        server.stop()
        server.environment = [f"LD_PRELOAD={os.environ['SYNTROPY_E2E_SHIFTED_CLOCK']}",
                              "SYNTROPY_CLOCK_SHIFT_S=3600"]
        us.start()
        eu.await_state("us", "clock")
        self.assertIn("the clock of 'us' is 3", self.problems(eu))
        server.stop()
        server.environment = []
        await_links(eu, us.start())
        await_writes(eu, us)
        self.assertEqual((eu.text("GET", "soon"), us.text("GET", "soon")), ("v", "v"))

    def test_an_old_copy_is_refused_and_rejoins(self):
        eu, us = self.pair()
        eu.text("SET", "deleted", "v")
        await_writes(eu, us)
        server = us.nodes[0].server
        server.stop()
        shutil.copytree(server.directory, server.directory + ".old")
        us.start()
        eu.text("DEL", "deleted")
        self.eventually(eu.is_purged, "it is purged")
        server.stop()
        server.directory += ".old"
        us.start()
        eu.await_state("us", "refused")
        self.assertIn("old copy", eu.cli("site", "status")[1])
        us.text("SET", "unsent", "v")
        eu.do("retire", "us", "--yes")
        self.eventually(lambda: "site-retired" in self.problems(us), "the site hears of it")
        self.assertEqual((us.text("GET", "deleted"), eu.text("DBSIZE")), ("v", "0"))
        eu.text("SET", "new", "v")
        said = us.do("rejoin", "-", "--discard", given=eu.do("invite", "us"))
        saved = said.split("saved in ")[1].split(".\n")[0]
        self.assertEqual(self.client(us).keys(), ["new"])
        former = self.start_server(directory=saved)
        old, new = f"127.0.0.1:{former.port}", f"127.0.0.1:{us.port}"
        code, _, error = cli("repair", old, new, "--direction", "push")
        self.assertEqual((code, us.text("DBSIZE")), (2, "1"))
        self.assertIn("is a linked site", error)
        self.assertEqual(cli("repair", f"redis://{old}", new, "--match", "unsent")[0], 2)
        us.text("SET", "unsent", self.connect(former).text("GET", "unsent"))
        await_writes(eu, us)
        self.assertEqual(sorted(self.client(eu).keys()), ["new", "unsent"])
        self.assertEqual(cli("compare", f"127.0.0.1:{eu.port}", new)[0], 0)

    def test_a_hub_retires_an_edge_that_stays_away(self):
        hub = self.site("hub", "--site-max-absence", 1).create()
        edge = self.site("shop").join(hub, "--edge", "--write", "{shop}")
        edge.nodes[0].server.process.send_signal(signal.SIGKILL)
        hub.await_state("shop", "retired")


class Restarts(SitesCase):
    """Deletions wait for a link while their site restarts. Every other time it is killed."""

    KEYS = [f"{{till}}{number}" for number in range(2000)]
    ROUNDS = 4 if IS_QUICK else 100

    def fill(self, site):
        site.text("MSET", *(word for key in self.KEYS for word in (key, "v")))

    def test_a_site_of_one_node(self):
        eu, us = self.pair()
        node = us.nodes[0]
        for number in range(self.ROUNDS):
            self.fill(us)
            await_writes(eu, us)
            self.part(eu, us)
            self.assertEqual(int(us.text("DEL", *self.KEYS)), len(self.KEYS))
            node.kill() if number % 2 else node.server.stop()
            node.start()
            self.unite(eu, us)
            self.assertEqual((node.keys(), eu.nodes[0].keys()), (0, 0), f"restart {number}")
        self.assertEqual(eu.do("compare"), "us: equal\n")
        self.assertNotIn("older version", node.server.log_tail())

    def start_edge(self, directory):
        program = os.path.join(os.environ.get("SYNTROPY_E2E_TOOLS", ""), "embedded_edge")
        edge = self.enterContext(subprocess.Popen([program, directory], stdin=subprocess.PIPE,
                                                  stdout=subprocess.PIPE, text=True))
        self.addCleanup(edge.kill)

        def ask(line):
            print(line, file=edge.stdin, flush=True)
            return edge.stdout.readline().strip()
        return edge, ask

    def test_an_embedded_edge(self):
        hub = self.site("hub").create()
        directory = self.enterContext(tempfile.TemporaryDirectory())
        edge, ask = self.start_edge(directory)
        invitation = hub.do("invite", "till", "--edge", "--write", "{till}")
        self.assertEqual((ask("join " + invitation.strip()), ask("sync")), ("ok", "ok"))
        for number in range(self.ROUNDS):
            self.assertEqual((ask(f"put {len(self.KEYS)}"), ask("sync")), ("ok", "ok"))
            hub.do("pause", "till")
            self.eventually(lambda ask=ask: ask("state") == "paused", "the link is paused")
            self.assertEqual(ask(f"erase {len(self.KEYS)}"), "ok")
            self.assertEqual(hub.nodes[0].keys(), len(self.KEYS))
            edge.kill() if number % 2 else edge.stdin.close()
            self.assertEqual(edge.wait(), -signal.SIGKILL if number % 2 else 0)
            edge, ask = self.start_edge(directory)
            hub.do("resume", "till")
            self.eventually(lambda ask=ask: ask("sync") == "ok", "the edge is in sync")
            self.assertEqual((ask("count"), hub.nodes[0].keys(), ask("state")),
                             ("0", 0, "following"), f"restart {number}")

    def test_a_member_of_a_site_cannot_serve_alone(self):
        eu = self.site("eu", nodes=3).create()
        node = eu.members.primary()
        for member in eu.nodes:
            member.kill()
        node.server.args = ["--leave-set", "yes"]
        self.assertIn("member of a linked site", node.server.refused_start())

    def lose_deletions(self, *scope):
        """Release 0ee27506 loses the deletions of keys that are older than the watermark."""
        release = os.environ.get("SYNTROPY_E2E_0EE27506")
        if not release:
            self.skipTest("needs SYNTROPY_E2E_0EE27506, the server of that release")
        eu, us = self.site("eu", binary=release).create(), self.site("us", binary=release)
        node = us.nodes[0]
        us.join(eu, *scope).await_state("eu", "following")
        self.fill(us)
        us.text("SET", "{till}probe", "v")
        us.text("DEL", "{till}probe")
        self.eventually(lambda: eu.nodes[0].keys() == len(self.KEYS) and int(
            node.fields("INFO", "merkle")["merkle_rows"]) == len(self.KEYS) + 2, "a purge")
        self.part(eu, us)
        us.call("DEL", *self.KEYS)

        def has_lost():
            """The loss is a race of its start."""
            node.server.restart()
            return cli("verify", f"127.0.0.1:{node.port}")[0] == 1
        self.eventually(has_lost, "the tombstones are lost")
        eu.restart_as(server_under_test()).do("resume", "us")
        eu.nodes[0].server.await_log("runs a version before 1.1.0")
        us.restart_as(server_under_test())
        us.await_state("eu", "following")
        eu.await_state("us", "following")
        self.assertEqual(eu.do("compare"), "us: equal\n")
        self.assertEqual(node.keys(), eu.nodes[0].keys())
        self.assertGreater(node.keys(), 0)
        node.server.await_log("deleted keys may have returned")
        self.assertIn("kind=site-keys-returned", self.problems(us))

    def test_a_core_site_that_has_lost_deletions(self):
        self.lose_deletions()

    def test_an_edge_that_has_lost_deletions(self):
        self.lose_deletions("--edge", "--write", "{till}")


if __name__ == "__main__":
    main()
