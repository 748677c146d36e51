#!/usr/bin/env python3
"""The options and users of a replica set hold at all members, whichever member was told."""

import os
import re
import subprocess
from hashlib import sha256

from harness.case import E2ETest, main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S
from harness.resp import ConnectionClosed, is_error
from harness.server import server_under_test

OK = ("+", b"OK")
# For the options whose help doesn't show how to make another value that leaves the set usable.
VALUES = {
    "requirepass": "line one\nline two", "client-output-buffer-limit": "pubsub 9000000 0 0",
    "maxmemory": "99mb", "maxmemory-clients": "99mb", "max-stored-bytes": "99mb",
    "maxmemory-policy": "allkeys-lfu", "notify-keyspace-events": "KEA", "maxclients": "99",
    "latency-tracking-info-percentiles": "75", "sentinel-master-name": "other", "timeout": "999",
}


def options_of_the_set():
    """What --help shows behind the name of each option that CONFIG SET changes for a whole set."""
    text = subprocess.run([server_under_test(), "--help"], capture_output=True, text=True,
                          check=True).stdout
    entries = re.findall(r"^  --(\S+) (.*)\n((?: {8}.*\n)+)", text, re.MULTILINE)
    return {name: argument for name, argument, rest in entries
            if "CONFIG SET; scope: set" in " ".join(rest.split())}


def another_value(name, argument, present):
    if name in VALUES:
        return VALUES[name]
    if present.lstrip("-").isdigit() and "|" not in argument:
        return str(int(present) + 1)
    return next(choice for choice in argument.split("|") if choice != present)


def option(node, name):
    return node.call("CONFIG", "GET", name)[1][1][1].decode()


def log_in_with(nodes, password):
    """The harness' own connections to these nodes log in from now on."""
    for node in nodes:
        def connect(node=node):
            connection = type(node).connect(node)
            if is_error(connection.call("AUTH", "default", password)):
                connection.close()
                raise ConnectionClosed()
            return connection
        node.disconnect()
        node.connect = connect


class SettingsCase(E2ETest):
    def accepts(self, node, *login):
        connection = self.connect(node.server)
        return connection.call("AUTH", *login) == OK and connection.call("SET", "k", 1) == OK

    def assert_password(self, nodes, right, wrong):
        for node in nodes:
            self.assert_error(self.connect(node.server), ["SET", "k", 1], "NOAUTH")
            self.assertFalse(self.accepts(node, "default", wrong))
            self.assertTrue(self.accepts(node, "default", right))

    def add_member(self, members, *options):
        node = members.new_node("--seeds", members.seeds, *options)
        members.nodes.append(node)
        return node


class Passwords(SettingsCase):
    def test_a_first_password_at_a_member_closes_the_set(self):
        members = self.new_set().start()
        self.assertEqual(members.replicas()[0].call("CONFIG", "SET", "requirepass", "right"), OK)
        self.assert_password(members.nodes, "right", "wrong")

    def test_a_new_password_at_a_member_holds_when_that_is_promoted(self):
        members = self.new_set("--requirepass", "old")
        log_in_with(members.nodes, "old")
        member = members.start().replicas()[0]
        self.assertEqual(member.call("CONFIG", "SET", "requirepass", "new"), OK)
        self.assert_password(members.nodes, "new", "old")
        log_in_with(members.nodes, "new")
        members.primary().text("FAILOVER", "TO", "127.0.0.1", member.port)
        wait_until(member.is_primary, SETTLE_TIMEOUT_S, "the member is promoted")
        self.assert_password(members.start().nodes, "new", "old")

    def test_a_primary_without_the_password_of_another_member_asks_for_it(self):
        members = self.new_set().start()
        node = self.add_member(members, "--requirepass", "right")
        log_in_with(members.nodes, "right")
        self.assert_password(members.start().nodes, "right", "wrong")
        self.assertRegex(members.primary().text("INFO", "problems"),
                         "(?s)settings-differ.*in option requirepass, user default")
        self.assertNotIn("settings-differ", node.text("INFO", "problems"))

    def test_a_member_that_was_away_serves_nobody_by_the_old_password(self):
        members = self.new_set("--requirepass", "old")
        log_in_with(members.nodes, "old")
        away, other = members.start().replicas()
        primary = members.primary()
        away.kill()
        self.assertEqual(other.call("CONFIG", "SET", "requirepass", "new"), OK)
        primary.kill()
        other.kill()
        away.start()
        intruder = self.connect(away.server)
        self.assert_reply(intruder, ["AUTH", "old"], OK)  # no other member is there to ask
        intruder.send("SET", "intruded", 1)
        other.start()
        with self.assertRaises((ConnectionClosed, OSError)):
            while is_error(intruder.read()):
                intruder.send("SET", "intruded", 1)
        log_in_with(members.nodes, "new")
        self.assertEqual(members.start().primary().text("EXISTS", "intruded"), "0")
        self.assert_password(members.nodes, "new", "old")


class Options(SettingsCase):
    def test_each_option_of_the_set_holds_over_failovers_restarts_and_at_a_new_member(self):
        members = self.new_set().start()
        member = members.replicas()[0]
        options = options_of_the_set()
        self.assertLessEqual(set(VALUES) | {"min-replicas-to-write", "appendfsync"}, set(options))
        expected = {}
        for name, argument in {**options, "hash-max-listpack-entries": "<count>"}.items():
            before = option(member, name)
            value = another_value(name, argument, before)
            self.assertEqual(member.call("CONFIG", "SET", name, value), OK, name)
            expected[name] = option(member, name)
            self.assertNotEqual(expected[name], before, name)
        member.text("ACL", "SETUSER", "ann", "on", ">pw", "~*", "+set")

        def check():
            for node in members.nodes:
                shown = {name: option(node, name) for name in expected}
                if shown["requirepass"] == "#" + sha256(VALUES["requirepass"].encode()).hexdigest():
                    shown["requirepass"] = VALUES["requirepass"]  # the member has only the hash
                self.assertEqual(shown, expected)
                self.assertNotIn("settings-differ", node.text("INFO", "problems"))
                self.assertTrue(self.accepts(node, "ann", "pw"))
        log_in_with(members.nodes, VALUES["requirepass"])
        members.start()
        check()
        members.kill_primary_and_return()
        check()
        for node in members.nodes:
            node.kill()
        members.start()
        check()
        log_in_with([self.add_member(members)], VALUES["requirepass"])
        members.start()
        check()

    def test_an_option_of_the_node_stays_there(self):
        members = self.new_set().start()
        member, other = members.replicas()
        self.assertEqual(member.call("CONFIG", "SET", "replica-priority", 7, "timeout", 999), OK)
        self.assertEqual([option(node, name) for node in (member, other)
                          for name in ("replica-priority", "timeout")], ["7", "999", "100", "999"])

    def test_a_change_without_a_majority_is_no_success_and_spreads_later(self):
        members = self.new_set().start()
        member = members.replicas()[0]
        for node in members.nodes:
            if node is not member:
                node.kill()
        reply = member.call("CONFIG", "SET", "timeout", 999)
        self.assertTrue(is_error(reply) and b"no majority" in reply[1], reply)
        primary = members.start().primary()
        wait_until(lambda: option(primary, "timeout") == "999", SETTLE_TIMEOUT_S, "it has spread")

    def test_a_new_member_takes_the_options_of_the_set_and_reports_its_own(self):
        members = self.new_set("--maxmemory-policy", "volatile-ttl").start()
        node = self.add_member(members, "--maxmemory-policy", "allkeys-random", "--user", "eve",
                               "on", ">pw", "~*", "+@all", "--rename-command", "keys", "")
        members.start()
        self.assertEqual(self.connect(node.server).call("SET", "k", 1), OK)
        self.assertEqual({option(one, "maxmemory-policy") for one in members.nodes},
                         {"volatile-ttl"})
        self.assertFalse(self.accepts(node, "eve", "pw"))
        self.assertRegex(node.text("INFO", "problems"), "in option maxmemory-policy, "
                         "option rename-command, user eve")
        self.assertEqual(os.stat(os.path.join(node.server.directory, "settings")).st_mode & 0o77, 0)


if __name__ == "__main__":
    main()
