#!/usr/bin/env python3
"""Where a slip leaves a client or a second server with wrong data: caches that choose what is
tracked, MIGRATE with a login, and a following node that restarts."""

import unittest

from harness.case import E2ETest, main, wait_until
from harness.server import find_redis_server

OK = ("+", b"OK")
TIMEOUT_S = 60


class ChosenTracking(E2ETest):
    def invalidated(self, *commands):
        """Of the keys a, b and c, those whose change a client hears of after these commands."""
        server = self.start_server()
        reader, writer = self.connect(server), self.connect(server)
        reader.call("HELLO", 3)
        reader.call("SUBSCRIBE", "end")
        for command in commands:
            self.assertNotEqual(reader.call(*command.split())[0], "-", command)
        self.assert_reply(writer, ["MSET", "a", 1, "b", 1, "c", 1], OK)
        writer.call("PUBLISH", "end", "")
        keys = []
        while (push := reader.read()[1])[0][1] == b"invalidate":
            keys += [key for _, key in push[1][1]]
        return sorted(keys)

    def test_optin_tracks_only_the_next_read(self):
        self.assertEqual(self.invalidated("CLIENT TRACKING ON OPTIN", "GET a", "CLIENT CACHING YES",
                                          "GET b", "GET c"), [b"b"])

    def test_optout_leaves_out_only_the_next_read(self):
        self.assertEqual(self.invalidated("CLIENT TRACKING ON OPTOUT", "GET a", "CLIENT CACHING NO",
                                          "GET b", "GET c"), [b"a", b"c"])

    def test_tracking_works_again_after_it_was_off(self):
        self.assertEqual(self.invalidated("CLIENT TRACKING ON", "CLIENT TRACKING OFF", "GET a",
                                          "CLIENT TRACKING ON", "GET b"), [b"b"])


class MigrateWithLogin(E2ETest):
    def test_a_key_leaves_only_if_the_target_took_it(self):
        source = self.connect(self.start_server())
        target_server = self.start_server("--requirepass", "secret")
        target = self.connect(target_server)
        target.call("AUTH", "secret")
        target.call("ACL", "SETUSER", "reader", "on", ">word", "~*", "+@read", "+select")
        migrate = ["MIGRATE", "127.0.0.1", target_server.port, "k", 0, 30000]
        for login, arrives in ((["AUTH", "wrong"], False), (["AUTH2", "reader", "word"], False),
                               (["AUTH", "secret"], True), (["AUTH2", "default", "secret"], True)):
            source.call("SET", "k", "v")
            target.call("DEL", "k")
            self.assertEqual(source.call(*migrate, *login) == OK, arrives, login)
            self.assertEqual((source.text("GET", "k"), target.text("GET", "k")),
                             (None, "v") if arrives else ("v", None), login)


@unittest.skipUnless(find_redis_server(), "no redis-server")
class FollowerRestart(E2ETest):
    def test_it_refuses_writes_and_gets_what_it_has_missed(self):
        redis_server = self.start_server("--repl-diskless-sync-delay", 0,
                                         binary=find_redis_server())
        redis, node = self.connect(redis_server), self.start_server()
        redis.call("MSET", "stays", 1, "goes", 1)
        client = self.connect(node)
        client.call("REPLICAOF", "127.0.0.1", redis_server.port)
        wait_until(lambda: client.call("GET", "goes") == ("$", b"1"), TIMEOUT_S, "it has a copy")
        node.kill()
        redis.pipeline([["DEL", "goes"], ["SET", "new", 1]])
        client = self.connect(node.start())
        self.assert_error(client, ["SET", "own", 1], "READONLY")
        wait_until(lambda: client.call("GET", "new") == ("$", b"1"), TIMEOUT_S, "it follows")
        self.assertEqual([client.text("GET", key) for key in ("stays", "goes")], ["1", None])


if __name__ == "__main__":
    main()
