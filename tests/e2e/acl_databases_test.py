#!/usr/bin/env python3
"""Valkey's rules for databases: db=, alldbs and resetdbs."""

import random

from acl_test import CALL, AclCase
from harness.case import main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.peers import Peer
from harness.replica_set import ReplicaSet

ANN = "ACL SETUSER ann on >pw ~* &* +@all".split()
DENIED = "No permissions to access database"


class DatabasesCase(AclCase):
    def allows(self, connection, *commands):
        for command in commands:
            reply = connection.call(*command.split())
            self.assertNotEqual(reply[0], "-", (command, reply))

    def denies(self, connection, *commands):
        for command in commands:
            self.refuses(connection, command.split(), "NOPERM " + DENIED)


class OneNode(DatabasesCase):
    def setUp(self):
        self.server = self.start_server()
        self.admin = self.connect(self.server)
        self.admin.text(*ANN, "db=2,1")
        self.ann = self.log_in(self.server)

    def test_the_selected_database_and_each_named_one_must_be_allowed(self):
        self.admin.text("SET", "k", "secret")
        self.allows(self.ann, "PING", "INFO", "PUBLISH a m", "SPUBLISH a m", "SWAPDB 1 2")
        self.denies(self.ann, "GET k", "KEYS *", "SCAN 0", "RANDOMKEY", "DBSIZE", "FLUSHDB",
                    "WATCH k", "BLPOP l 1", "MEMORY USAGE k", "MOVE k 1", "COPY k k DB 1",
                    "SELECT 0", "SELECT 3", "SWAPDB 0 1", "SWAPDB 1 0", "CLUSTER GETKEYSINSLOT 1 1")
        self.allows(self.ann, "SELECT 1", "SET k v", "COPY k db", "COPY k k DB 2", "MOVE k 2")
        self.denies(self.ann, "MOVE k 0", "COPY k k DB 0", "COPY k k REPLACE DB 0",
                    "COPY k k DB 2 DB 0", "COPY db db db 0")
        self.refuses(self.ann, ["SELECT", 99], "out of range")
        self.assertEqual(self.admin.text("GET", "k"), "secret")
        newest = [value for _, value in self.admin.call("ACL", "LOG", 1)[1][0][1]]
        self.assertEqual((newest[3], newest[7]), (b"database", b"0"))
        self.assertIn("acl_access_denied_db:21\r", self.admin.text("INFO", "stats"))

    def test_what_crosses_all_databases_needs_all(self):
        self.allows(self.ann, "SELECT 1")
        self.denies(self.ann, "FLUSHALL", "SYNC", "PSYNC ? -1", "BACKUP OPEN", "MONITOR",
                    "RECONCILE VALUES x", "DEBUG RELOAD", "CLUSTER GETSETASIDE 1")
        self.admin.text(*ANN, "db=" + ",".join(map(str, [*range(15), 16])))
        self.denies(self.ann, "FLUSHALL")
        self.admin.text(*ANN, "db=" + ",".join(map(str, range(16))))
        self.allows(self.ann, "FLUSHALL")

    def test_a_transaction_follows_its_selects(self):
        self.allows(self.ann, "MULTI", "SELECT 1", "SELECT 99", "SET k v", "DISCARD", "MULTI")
        self.denies(self.ann, "SET k v")
        self.allows(self.ann, "DISCARD", "MULTI", "SELECT 1", "SET k v", "SELECT 2", "SET k v")
        self.admin.text(*ANN, "db=2")
        self.assertEqual([kind for kind, _ in self.ann.call("EXEC")[1]], ["-", "-", "+", "+"])
        self.assertEqual(self.admin.integer("DBSIZE"), 0)

    def test_scripts_are_no_way_around(self):
        self.allows(self.ann, "SELECT 1")
        for command in ("SELECT 0", "MOVE k 0", "FLUSHALL"):
            self.refuses(self.ann, ["EVAL", CALL, 0, *command.split()], DENIED)
        self.admin.text(*ANN, "(db=0 +select)")
        self.refuses(self.ann, ["EVAL", "redis.call('select', 0) redis.call('get', 'k')", 0],
                     "ACL failure in script")

    def test_the_rules_are_shown_only_where_they_limit(self):
        self.admin.text(*ANN, "(resetdbs +get)")
        lines = [line.decode() for _, line in self.admin.call("ACL", "LIST")[1]]
        self.assertTrue(lines[0].endswith("&* db=1,2 +@all (resetchannels resetdbs -@all +get)"))
        self.assertNotIn("alldbs", lines[1])
        self.assertEqual(self.admin.call("ACL", "GETUSER", "ann")[1][10:12],
                         [("$", b"databases"), ("$", b"db=1,2")])
        self.assertEqual(len(self.admin.call("ACL", "GETUSER", "default")[1]), 12)
        for rule, why in (("db=", "Syntax"), ("db=1,", "Syntax"), ("db=a", "Syntax"),
                          ("db=-1", "out of range"), ("db=2147483648", "out of range")):
            self.refuses(self.admin, [*ANN, rule], why)
        self.admin.text(*ANN, "alldbs")
        self.allows(self.ann, "GET k")


class ThroughOtherNodes(DatabasesCase):
    def add_ann(self, nodes):
        nodes[0].text(*ANN, "db=1")
        wait_until(lambda: all("db=1" in str(one.call("ACL", "LIST")) for one in nodes),
                   SETTLE_TIMEOUT_S, "all know the user")

    def test_a_member_of_a_set(self):
        members = ReplicaSet(self.new_server)
        self.addCleanup(members.disconnect)
        self.add_ann(members.start().nodes)
        ann = self.log_in(members.replicas()[0].server)
        self.denies(ann, "GET k")
        self.allows(ann, "MULTI", "SELECT 1", "SET k v", "EXEC", "GET k", "READONLY", "GET k")
        self.denies(ann, "SELECT 0", "MOVE k 0", "SWAPDB 0 1")

    def test_the_proxy(self):
        cluster = Cluster(self, 3, 15_000, ["--cluster-routing", "proxy", "--cluster-databases", 2])
        cluster.create(3)
        self.add_ann(cluster.nodes)
        ann = self.log_in(cluster[0].server)  # the slot of "a" is the third node's
        self.denies(ann, "GET a", "DBSIZE")
        self.allows(ann, "SELECT 1", "SET a v", "MULTI", "GET a", "EXEC")
        self.denies(ann, "MOVE a 0", "FLUSHALL")
        self.assertEqual(ann.text("EVAL", CALL, 1, "a", "GET", "a"), "v")
        self.refuses(ann, ["EVAL", CALL, 1, "a", "MOVE", "a", 0], DENIED)


class BesideValkey(DatabasesCase):
    def setUp(self):
        valkey = Peer("valkey-9.1")
        self.addCleanup(valkey.close)
        self.both = [self.connect(server) for server in (self.start_server(), valkey.start())]

    def differences(self, commands):
        replies = [one.pipeline(commands) for one in self.both]
        return [row for row in zip(commands, *replies) if row[1] != row[2]]

    def test_the_same_commands_need_a_database(self):
        ours, theirs = ({name.decode() for _, name in one.call("COMMAND", "LIST")[1]}
                        for one in self.both)
        commands = [[*ANN, "db=1"]]
        for name in sorted(ours & theirs):
            words = name.split("|")
            arity = max(abs(int(one.call("COMMAND", "INFO", name)[1][0][1][1][1]))
                        for one in self.both)
            if not any(other.startswith(name + "|") for other in theirs):
                commands.append(["ACL", "DRYRUN", "ann", *words, *["1"] * (arity - len(words))])
        differing = {" ".join(word for word in command[3:] if word != "1")
                     for command, *_ in self.differences(commands)}
        # Valkey lets these read or write a database that the user isn't allowed.
        self.assertEqual(differing, {"move", "copy", "sync", "psync", "monitor", "debug",
                                     "cluster getkeysinslot", "cluster countkeysinslot"})

    def test_random_rules_allow_the_same(self):
        rules = """db=0 db=1 DB=2,0,0 db=+1,03 db=99 db= db=1, db=-1 db=x db=2147483648 alldbs
            resetdbs reset +@all +@all ~* ~* -get clearselectors""".split()
        rules += ["(db=1 +@all ~*)", "(+select)"]
        requests = [request.split() for request in """GET k; SET k v; SELECT 0; SELECT 1; SELECT 99;
            SELECT x; SWAPDB 0 2; SWAPDB 1 3; FLUSHALL; FLUSHDB; PING; EVAL s 0""".split(";")]
        draw = random.Random(1)
        for _ in range(300):
            commands = [["ACL", "SETUSER", "ann", *draw.sample(rules, 2)],
                        ["SELECT", draw.randrange(3)],
                        *(["ACL", "DRYRUN", "ann", *request] for request in requests)]
            self.assertEqual(self.differences(commands), [], self.both[1].call("ACL", "LIST"))


if __name__ == "__main__":
    main()
