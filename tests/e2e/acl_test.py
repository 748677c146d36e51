#!/usr/bin/env python3
"""Users: the rules of Redis' ACL, on every way to a command, in files and in a cluster."""

import hashlib
import pathlib
import random
import shlex
import subprocess
import unittest

from differential_test import NO_REFERENCE, reference_server
from harness.case import E2ETest, main, wait_until
from harness.cli import cli, node
from harness.cluster import SETTLE_TIMEOUT_S, Cluster

HASH = hashlib.sha256(b"pw").hexdigest()
RULES = shlex.split(f"""on on off nopass resetpass >pw >other <pw '#{HASH}' !{HASH} '#abc' reset
    ~a* ~a* ~? %R~b* %W~b* %RW~c %w~[ab] %R~* %W~a* allkeys resetkeys &a* &b
    allchannels resetchannels +@all allcommands -@all nocommands +@read +@write -@dangerous -@slow
    +@pubsub +@nosuch +GET -set +nosuch +config -config|set +client|id +config|nosuch +select|1
    -select|1 +select| +config|get|x -failover '(+set ~b*)' '(+@all %R~b &c)' (on) clearselectors
    sanitize-payload skip-sanitize-payload nonsense""")
REQUESTS = [request.split() for request in """GET a; GET b; SET b v; SET b v GET; STRLEN b; DEL a b;
    LPUSH b v; LPOP b; COPY b a; RENAME a b; MSET a 1 c 2; BITFIELD b GET u8 0; FLUSHALL; SELECT 1;
    SELECT 2; SORT a STORE b; ZUNIONSTORE a 2 b c; XREAD STREAMS a b 0 0; EVAL s 1 b; EVAL_RO s 1 b;
    GEORADIUS a 0 0 1 m STORE b; MIGRATE h 1 b 0 0; CONFIG GET x; CONFIG SET x y; CLIENT ID; AUTH x;
    PUBLISH ab m; SPUBLISH c m; SUBSCRIBE a b; SSUBSCRIBE b; PSUBSCRIBE a*; PSUBSCRIBE ab*;
    UNSUBSCRIBE z; OBJECT FREQ b; WATCH c""".split(";")]
CALL = "return redis.call(unpack(ARGV))"
LIMITED = "on >pw ~a* ~{a}* &a* +@all -flushall".split()


class AclCase(E2ETest):
    def log_in(self, server, user="ann"):
        connection = self.connect(server)
        connection.text("AUTH", user, "pw")
        return connection

    def refuses(self, connection, command, why="NOPERM"):
        kind, text = connection.call(*command)
        self.assertEqual(kind, "-", (command, text))
        self.assertIn(why, text.decode())


@unittest.skipUnless(reference_server(), NO_REFERENCE)
class BesideRedis(AclCase):
    def setUp(self):
        self.servers = [self.start_server(), self.start_server(binary=reference_server())]
        self.both = [self.connect(server) for server in self.servers]

    def same(self, commands, connections=None):
        # Redis 7.4 doesn't answer a wrong AUTH that follows another request in a pipeline.
        has_auth = any(command[0] == "AUTH" for command in commands)
        replies = [[one.call(*command) for command in commands] if has_auth
                   else one.pipeline(commands) for one in connections or self.both]
        for command, ours, theirs in zip(commands, *replies):
            if ours != theirs:
                self.fail(f"{command}: {ours} != {theirs}; {self.both[1].call('ACL', 'LIST')}")

    def test_random_rules_allow_the_same(self):
        draw = random.Random(1)
        for _ in range(1000):
            self.same([["ACL", "SETUSER", "ann", *draw.sample(RULES, draw.randint(1, 2))],
                       *(["ACL", "DRYRUN", "ann", *request] for request in REQUESTS)])
            ours, theirs = (one.call("ACL", "GETUSER", "ann")[1] or [] for one in self.both)
            self.assertEqual(ours[:4] + ours[8:10], theirs[:4] + theirs[8:10])

    def test_every_command_needs_the_same_of_its_keys(self):
        listed = [{info[1][0][1]: abs(int(info[1][1][1])) for info in one.call("COMMAND")[1]}
                  for one in self.both]
        del listed[1][b"pfmerge"]  # without a source, Redis forgets to check the destination
        for rules in ("%R~*", "%W~*", "~other"):
            self.same([["ACL", "SETUSER", "ann", "reset", "+@all", rules],
                       *(["ACL", "DRYRUN", "ann", name, *[1] * (arity - 1)]
                         for name, arity in listed[1].items() if name in listed[0])])

    def test_passwords(self):
        for rules in (">pw", "on", ">second", "<pw", "nopass", f"#{HASH}", "resetpass", "reset"):
            self.same([["ACL", "SETUSER", "ann", rules, "+acl"], ["AUTH", "ann", "pw"],
                       ["ACL", "WHOAMI"], ["AUTH", "ann", "second"], ["RESET"], ["ACL", "WHOAMI"]])
        self.same([["ACL", "SETUSER", "a b"], ["ACL", "SETUSER", "a", "(+get"], ["ACL", "LOAD"],
                   *(["ACL", "SETUSER", "a", rule] for rule in ("%X~a", "%~a", "~a b", "&a b")),
                   ["ACL", "SETUSER", "default", "off"], ["PING"], ["RESET"], ["PING"]])

    def test_no_way_around_and_all_is_logged(self):
        library = "#!lua name=l\nredis.register_function('f', function(_, ARGV) %s end)" % CALL
        self.same([["ACL", "SETUSER", "ann", *LIMITED], ["FUNCTION", "LOAD", library],
                   ["SET", "b", "secret"], ["RPUSH", "a", "b"], ["AUTH", "ann", "wrong"]])
        users = [self.log_in(server) for server in self.servers]
        for denied in (["GET", "b"], ["FLUSHALL"], ["PUBLISH", "b", "m"], ["COPY", "b", "a2"],
                       ["SORT", "a", "BY", "*"], ["SORT_RO", "a", "ALPHA", "GET", "*"],
                       ["SORT", "a", "ALPHA", "STORE", "a2", "STORE", "b"], ["BLPOP", "b", 1]):
            self.refuses(users[0], denied, "permissions")
            users[1].call(*denied)
            if denied[0] != "BLPOP":
                self.same([["EVAL", CALL, 0, *denied], ["FCALL", "f", 0, *denied]], users)
            self.same([denied, ["MULTI"], denied, ["EXEC"],
                       ["EVAL", "return redis.acl_check_cmd(unpack(ARGV))", 0, *denied]], users)
        self.same([["MIGRATE", "127.0.0.1", self.servers[1].port, "", 0, 1, "KEYS", "a", "b"],
                   ["MULTI"], ["LLEN", "a"], ["PING"], ["PUBLISH", "a", "m"]], users)
        self.same([["ACL", "SETUSER", "ann", "resetkeys", "resetchannels", "-ping"]])
        self.same([["EXEC"]], users)
        logs = [[entry[1][:10] for entry in one.call("ACL", "LOG", 99)[1]] for one in self.both]
        self.assertEqual(*logs)
        self.same([["ACL", "LOG", "RESET"], ["ACL", "LOG"], ["GET", "b"]])

    def test_a_default_line_that_names_no_channel_gives_none(self):
        self.both = [self.connect(self.start_server(
            *"--user default on nopass ~* +@all".split(), binary=server.binary))
            for server in self.servers]
        self.refuses(self.both[0], ["PUBLISH", "a", "m"])
        self.same([["PUBLISH", "a", "m"], ["SUBSCRIBE", "a"], ["GET", "a"]])

    def test_each_reads_the_file_of_the_other(self):
        path = pathlib.Path(self.servers[0].home, "users.acl")
        path.touch()
        self.both = [self.connect(self.start_server("--aclfile", path,
                                                    binary=server.binary))
                     for server in self.servers]
        for writer, reader in (self.both, self.both[::-1]):
            writer.text("ACL", "SETUSER", "ann", *LIMITED, "-@dangerous", "+sort", "(+get %R~b)")
            writer.text("ACL", "SAVE")
            reader.text("ACL", "LOAD")
            self.same([["ACL", "DRYRUN", "ann", *request] for request in REQUESTS])


class OneNode(AclCase):
    def test_connections_end_with_their_user_or_channel(self):
        server = self.start_server("--user", "ann", *LIMITED, "--slowlog-log-slower-than", 0)
        admin, listener, plain = self.connect(server), self.log_in(server), self.log_in(server)
        listener.call("SUBSCRIBE", "a1")
        admin.text("ACL", "SETUSER", "ann", "resetchannels", ">hunter2")
        listener.expect_close()
        self.assertIn(" user=ann ", plain.text("CLIENT", "INFO"))
        self.assertEqual(admin.integer("CLIENT", "KILL", "USER", "ann"), 1)
        plain = self.log_in(server)
        self.assertEqual(admin.integer("ACL", "DELUSER", "ann", "nobody"), 1)
        plain.expect_close()
        self.assertNotIn("hunter2", str(admin.call("SLOWLOG", "GET", 99)))

    def test_our_own_commands_are_no_way_around(self):
        server = self.start_server("--user", "ann", *LIMITED, "%W~w", "-@dangerous")
        ann = self.log_in(server)
        for command in ("SYNC", "RECONCILE ANSWER x", "CLUSTER SECRET", "CLIENT WATCH-STATE b",
                        "SET w v IFEQ guess", "MSETEX 2 a 1 b 2", "HGETDEL w FIELDS 1 f"):
            self.refuses(ann, command.split())
        ann.text("CLIENT", "SCRIPT-USER", "default", "~* &* +@all")
        self.refuses(ann, ["EVAL", CALL, 0, "GET", "b"], "No permissions to access")
        self.refuses(self.connect(server), ["ACL", "SETUSER", "a", "~" * 70_000], "at most")

    def test_a_user_without_rights_makes_no_thread_work_for_it(self):
        server = self.start_server("--user", "ann", "on", ">pw")
        admin, ann = self.connect(server), self.log_in(server)
        rules = "+@read " * 8400 + "nonsense"
        self.assertEqual(ann.text("CLIENT", "SCRIPT-USER", "x", rules), "OK")  # they aren't read
        self.refuses(admin, ["CLIENT", "SCRIPT-USER", "x", rules], "nonsense")
        admin.text("ACL", "SETUSER", "ann", "+@all")
        self.refuses(ann, ["EVAL", CALL, 0, "PING"], "no permissions")
        self.refuses(ann, ["HELLO", 2, "SETNAME", "n" * 65537], "at most 65536")
        password = "p" * (2**20 + 1)
        admin.text("ACL", "SETUSER", "ann", "#" + hashlib.sha256(password.encode()).hexdigest())
        self.refuses(ann, ["AUTH", "ann", password], "WRONGPASS")

    def test_stale_passwords_hold_up_no_login(self):
        server = self.start_server("--user", "ann", "on", ">pw", "--requirepass", "pw")
        admin = self.log_in(server, "default")
        stale = [self.connect(server) for _ in range(150)]
        for connection in stale:
            for _ in range(20):
                connection.send("AUTH", "ann", "stale")
        self.log_in(server)
        # If each of these used up the address' allowance, they would take five minutes.
        wait_until(lambda: "acl_access_denied_auth:3000\r" in admin.text("INFO", "stats"), 60,
                   "all are answered")

    def test_a_bad_file_changes_nothing(self):
        server = self.new_server()
        path = pathlib.Path(server.home, "users.acl")
        path.write_bytes(b"\xef\xbb\xbf# ours\r\n\r\n user\tann  on >pw +ping\r\n")
        server.args += ["--aclfile", str(path)]
        server.start()
        for text in ("user bob\nuser bob", "user bob\nuser eve +nosuch", "\nann on"):
            path.write_text(text)
            self.refuses(self.connect(server), ["ACL", "LOAD"], "users.acl:2")
        self.assertEqual(self.log_in(server).text("PING"), "PONG")
        checked = subprocess.run([*server.command_line(), "--check-config"], capture_output=True)
        self.assertIn(b"users.acl:2", checked.stderr)

    def test_config_rewrite_keeps_users_and_no_old_password(self):
        server = self.new_server()
        path = pathlib.Path(server.home, "node.conf")
        path.write_text("requirepass old\nuser default on nopass ~* +@all\nuser gone\n")
        server.command_line = lambda: [server.binary, path, "--port", str(server.port)]
        admin = self.connect(server.start())
        self.refuses(admin, ["PING"], "NOAUTH")
        for command in ("AUTH old", "ACL SETUSER default resetpass >pw",
                        "ACL DELUSER gone", "ACL SETUSER ann ~it's (+get ~\")", "CONFIG REWRITE"):
            admin.text(*command.split())
        users = admin.call("ACL", "LIST")
        server.restart()
        self.assertEqual(self.log_in(server, "default").call("ACL", "LIST"), users)


class InACluster(AclCase):
    def setUp(self):
        self.cluster = Cluster(self, 3, 15_000, ["--cluster-routing", "proxy"])
        self.servers = [one.server for one in self.cluster.nodes]
        code, text, error = cli("cluster", "create", *map(node, self.servers), "--yes")
        self.assertEqual(code, 0, text + error)

    def wait_agreed(self):
        wait_until(lambda: len({str(one.call("ACL", "LIST")) for one in self.cluster.nodes}) == 1,
                   SETTLE_TIMEOUT_S, "all have the same users")

    def test_changes_reach_nodes_that_were_away_or_are_new_but_no_stranger(self):
        first, second, third = self.cluster.nodes
        third.text("ACL", "SETUSER", "bob", "on")
        self.wait_agreed()
        third.kill()
        first.text("ACL", "DELUSER", "bob")
        second.text("ACL", "SETUSER", "ann", *LIMITED)
        third.start()
        self.wait_agreed()
        stranger, added = Cluster(self, 2).nodes
        self.cluster.meet(stranger, first)
        stranger.server.await_log("cluster-secret")
        self.refuses(first, ["CLUSTER", "SECRET", "other"], "knows no others")
        self.cluster.wait_ok()
        code, text, error = cli("cluster", "add", node(added.server), "-p", first.port, "--yes")
        self.assertEqual(code, 0, text + error)
        self.cluster.nodes.append(added)
        self.wait_agreed()
        self.assertEqual(added.call("ACL", "USERS")[1], [("$", b"ann"), ("$", b"default")])
        self.assertEqual(len(first.nodes()), 4)

    def test_the_proxy_is_no_way_around(self):
        admin = self.cluster[0]  # the slot of "a" is the third node's
        self.wait_agreed()
        admin.text("ACL", "SETUSER", "ann", *LIMITED)
        admin.text("ACL", "SETUSER", "default", "off")
        self.wait_agreed()
        admin.text("SET", "b{a}", "secret")
        ann = self.log_in(admin.server)
        self.assertEqual(ann.text("EVAL", CALL, 1, "a", "SET", "{a}1", "v"), "OK")
        for command in (["GET", "b{a}"], ["MGET", "a", "b"], ["FLUSHALL"], ["BLPOP", "c", 1]):
            self.refuses(ann, command)
        script = ["EVAL", CALL, 1, "a", "GET", "b{a}"]
        self.refuses(ann, script, "No permissions to access")
        self.assertIn("No permissions to access", str(ann.pipeline([["MULTI"], script, ["EXEC"]])))
        for trick in (["CLIENT", "SCRIPT-USER"], ["AUTH", "ann", "pw"]):
            self.assertEqual(ann.pipeline([["MULTI"], trick, script, ["EXEC"]])[-1][0], "-")
        self.assertEqual(admin.text(*script), "secret")
        ann.pipeline([["MULTI"], ["GET", "a"]])
        admin.text("ACL", "SETUSER", "ann", "-get")
        self.refuses(ann, ["EXEC"])


if __name__ == "__main__":
    main()
