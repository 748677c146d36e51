#!/usr/bin/env python3
"""The steps of docs/upgrades.md: a replica set, a cluster and two sites of version 1.1 are
upgraded, while clients change small and large values. SYNTROPY_E2E_RELEASE_1_1 names the server of
that version; without it these tests are skipped."""

import contextlib
import itertools
import os
import threading

from harness.case import E2ETest, main, wait_until
from harness.cli import cli, node
from harness.cluster import SETTLE_TIMEOUT_S
from harness.resp import Connection, ConnectionClosed, is_error
from harness.server import server_under_test
from harness.sites import Site, await_links, await_writes
from harness.workload import tags_of

# How many of the last rounds a collection keeps. A short one is one row, and a long one parts.
KEPT = {"short": 10, "long": 3000}
ROUNDS_A_CALL = 10
ROUNDS_A_STEP = 1000
PIECE = 90  # bytes
# A call that is repeated changes nothing, so each round happens once.
SCRIPT = """
local tag, first, last = ARGV[1], tonumber(ARGV[2]), tonumber(ARGV[3])
if tonumber(redis.call('GET', KEYS[1]) or 0) >= last then return 0 end
for n = first, last do
  if redis.call('INCR', KEYS[1]) ~= n then return redis.error_reply('LOST round ' .. n) end
  local value = string.format('%%0%dd', n)
  redis.call('SETRANGE', tag .. 'string', (n - 1) * #value, value)
  for size, kept in pairs({short = %d, long = %d}) do
    local key = tag .. size
    redis.call('HSET', key .. 'hash', n, value)
    redis.call('RPUSH', key .. 'list', value)
    redis.call('ZADD', key .. 'zset', n, n)
    redis.call('XADD', key .. 'stream', 'MAXLEN', kept, n .. '-1', 'f', value)
    if n > kept then
      redis.call('HDEL', key .. 'hash', n - kept)
      redis.call('LPOP', key .. 'list')
      redis.call('ZREM', key .. 'zset', n - kept)
    end
  end
end
return 1
""" % (PIECE, KEPT["short"], KEPT["long"])


def value_of(number):
    return b"%0*d" % (PIECE, number)


def strings(reply):
    return [item for _, item in reply[1]]


class Client(threading.Thread):
    """Sends each call until a node has answered it. Now and then it makes a long write."""

    def __init__(self, site, tag):
        super().__init__(daemon=True)
        self.ports = itertools.cycle([one.port for one in site.nodes])
        self.tag = f"{{{tag}}}"
        self.connection = None
        self.rounds = self.copied_at = 0
        self.losses = []
        self.stops = threading.Event()

    def answers(self, *command):
        with contextlib.suppress(OSError, ConnectionClosed):
            self.connection = self.connection or Connection(next(self.ports))
            reply = self.connection.call(*command)
            if is_error(reply) and reply[1].startswith(b"LOST"):
                self.losses.append(reply[1])
            return not is_error(reply) or self.losses
        if self.connection:
            self.connection.close()
        self.connection = None
        return False

    def send(self, *command):
        wait_until(lambda: self.answers(*command), SETTLE_TIMEOUT_S, f"{command[0]} is answered")

    def run(self):
        while not self.stops.is_set() and not self.losses:
            last = self.rounds + ROUNDS_A_CALL
            self.send("EVAL", SCRIPT, 1, self.tag + "rounds", self.tag, self.rounds + 1, last)
            if last % ROUNDS_A_STEP == 0:
                self.send("COPY", self.tag + "longhash", self.tag + "copy", "REPLACE")
                self.copied_at = last
            self.rounds = last
        if self.connection:
            self.connection.close()

    def stop(self):
        self.stops.set()
        self.join()


def restart_with_this_version(site):
    for one in site.nodes:
        one.disconnect()
        one.server.stop()
        one.server.binary = server_under_test()
    site.start()


class UpgradeUnderLoad(E2ETest):
    def start_old(self, name, **shape):
        release = os.environ.get("SYNTROPY_E2E_RELEASE_1_1")
        if not release:
            self.skipTest("needs SYNTROPY_E2E_RELEASE_1_1, the server of that version")

        def new_server(*options):
            # Version 1.1 always splits requests, and refuses the option.
            if "--proxy-split-requests" in options:
                at = options.index("--proxy-split-requests")
                options = options[:at] + options[at + 2:]
            return self.new_server(*options, binary=release)
        site = Site(new_server, name, **shape)
        self.addCleanup(site.disconnect)
        return site.start()

    def let_write(self, clients, rounds=ROUNDS_A_STEP):
        for client, goal in [(client, client.rounds + rounds) for client in clients]:
            wait_until(lambda c=client, g=goal: c.rounds >= g or not c.is_alive(),
                       5 * SETTLE_TIMEOUT_S, "the client writes")
            self.assertEqual((client.losses, client.is_alive()), ([], True))

    def upgrade(self, sites, clients):
        """One site after the other. All nodes of a site stop together."""
        for client in clients:
            client.start()
            self.addCleanup(client.stop)
        self.let_write(clients, KEPT["long"] + ROUNDS_A_STEP)
        for site in sites:
            restart_with_this_version(site)
            self.let_write(clients)
        for client in clients:
            client.stop()

    def assert_hash(self, site, key, numbers):
        fields = strings(site.call("HGETALL", key))
        self.assertTrue(dict(zip(fields[::2], fields[1::2]))
                        == {b"%d" % n: value_of(n) for n in numbers}, key)

    def assert_holds(self, site, client):
        last, tag = client.rounds, client.tag
        self.assertEqual(site.text("GET", tag + "rounds"), str(last))
        self.assertTrue(site.call("GET", tag + "string")[1]
                        == b"".join(map(value_of, range(1, last + 1))))
        self.assert_hash(site, tag + "copy",
                         range(client.copied_at - KEPT["long"] + 1, client.copied_at + 1))
        for size, kept in KEPT.items():
            key, numbers = tag + size, range(last - kept + 1, last + 1)
            self.assert_hash(site, key + "hash", numbers)
            self.assertTrue(strings(site.call("LRANGE", key + "list", 0, -1))
                            == list(map(value_of, numbers)), key)
            self.assertTrue(strings(site.call("ZRANGE", key + "zset", 0, -1))
                            == [b"%d" % n for n in numbers], key)
            entries = strings(site.call("XRANGE", key + "stream", "-", "+"))
            self.assertTrue([(entry[0][1], strings(entry[1])) for entry in entries]
                            == [(b"%d-1" % n, [b"f", value_of(n)]) for n in numbers], key)

    def assert_replicas_equal(self, site):
        for primary in site.primaries():
            trees = primary.fields("INFO", "merkle")
            self.assertEqual(trees.get("merkle_mended_rows", "0"), "0")
            for replica in site.nodes:
                if site.members and replica.nodes()[replica.id()]["primary"] == primary.id():
                    pair = node(primary), node(replica)
                    wait_until(lambda both=pair: cli("compare", *both)[0] == 0,
                               SETTLE_TIMEOUT_S, "the replica has the primary's rows")
                    self.assertEqual(replica.fields("INFO", "merkle")["merkle_failed_checks"], "0")

    def test_a_replica_set(self):
        members = self.start_old("set", nodes=3)
        client = Client(members, "a")
        self.upgrade([members], [client])
        self.assert_holds(members, client)
        self.assert_replicas_equal(members)

    def test_a_cluster(self):
        cluster = self.start_old("cluster", shards=2, nodes=6)
        clients = [Client(cluster, tags_of(shard, 2)[0]) for shard in range(2)]
        self.upgrade([cluster], clients)
        for client in clients:
            self.assert_holds(cluster, client)
        self.assert_replicas_equal(cluster)

    def test_an_old_site_serves_alone_once_it_would_misread_a_document(self):
        east = self.start_old("east").create()
        west = self.start_old("west").join(east)
        await_links(east, west)
        east.text("JSON.SET", "doc", "$", '{"items":[{"n":0}],"pad":"%s"}' % ("x" * 20_000))
        east.text("JSON.ARRAPPEND", "doc", "items", '{"n":0}')
        await_writes(east, west)
        restart_with_this_version(east)
        await_links(east, west)
        east.text("JSON.NUMINCRBY", "doc", "items[0].n", 5)
        east.text("JSON.NUMINCRBY", "doc", "items[1].n", 7)
        west.nodes[0].server.await_log("can't read a JSON document")
        # After a restart the sites compare their trees, which must not bring the rows either.
        restart_with_this_version(east)
        wait_until(lambda: "can't read a JSON document"
                   in east.nodes[0].server.log_tail().rpartition("links have started")[2],
                   SETTLE_TIMEOUT_S, "the link ends again")
        self.assertEqual(west.text("JSON.ARRAPPEND", "doc", "items", 1), "3")
        self.assertEqual(west.text("JSON.GET", "doc", "items"), '[{"n":0},{"n":0},1]')
        restart_with_this_version(west)
        await_links(east, west)
        await_writes(east, west)
        for site in (east, west):
            self.assertEqual(site.text("JSON.GET", "doc", "items"), '[{"n":5},{"n":7},1]')

    def test_two_sites(self):
        east = self.start_old("east", nodes=3).create()
        west = self.start_old("west").join(east)
        await_links(east, west)
        clients = [Client(east, "east"), Client(west, "west")]
        # Both sites count in one key, before and after the upgrade.
        for site in (east, west):
            site.text("INCRBY", "shared", 10)
        self.upgrade([east, west], clients)
        await_writes(east, west)
        for site in (east, west):
            site.text("INCR", "shared")
        await_writes(east, west)
        self.assertEqual([site.text("GET", "shared") for site in (east, west)], ["22"] * 2)
        self.assertEqual(east.do("compare"), "west: equal\n")
        for site, client in itertools.product((east, west), clients):
            self.assert_holds(site, client)
        self.assert_replicas_equal(east)


if __name__ == "__main__":
    main()
