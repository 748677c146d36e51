#!/usr/bin/env python3
"""The tool asks before it changes data, overwrites no linked site, and prints commands that a shell
takes as they are."""

import json
import os
import pathlib
import pty
import subprocess
import tempfile

from harness.case import main
from harness.certificates import Certificate
from harness.cli import CLI, cli, node
from harness.cluster import Cluster
from harness.server import free_port
from harness.sites_case import SitesCase
from harness.table_files import tables


def at_terminal(typed, *args):
    """As cli(), with a terminal as the standard input."""
    keyboard, terminal = pty.openpty()
    with open(keyboard, "wb", buffering=0) as keys, open(terminal, "rb") as stdin:
        keys.write(typed.encode())
        done = subprocess.run([CLI, *map(str, args)], stdin=stdin, capture_output=True, text=True,
                              timeout=60, check=False)
    return done.returncode, done.stdout, done.stderr


def url(server):
    return f"redis://{node(server)}"


class Questions(SitesCase):
    def test_repair_shows_its_plan_and_asks(self):
        a, b = self.start_server(), self.start_server()
        for name in (node, url):
            key = name.__name__
            self.connect(a).text("SET", key, "v")
            for refusal in ("n\n", "\n", "yesterday\n", "\x04"):
                code, text, error = at_terminal(refusal, "repair", name(a), name(b))
                self.assertEqual((code, text), (2, ""), error)
                self.assertRegex(error, f'(?s)"{key}".*1 would be copied to B.*Change 1 key\\?')
                self.assertEqual(self.connect(b).integer("EXISTS", key), 0)
            code, text, error = at_terminal("y\n", "repair", name(a), name(b), "--output", "json")
            self.assertEqual((code, json.loads(text)["repair"]["copied_to_b"]), (0, 1), error)
            self.assertEqual(self.connect(b).text("GET", key), "v")

    def test_repair_asks_nothing_with_yes_or_with_nothing_to_change(self):
        a, b = self.start_server(), self.start_server()
        self.connect(a).text("SET", "k", "v")
        for flags, code in ((["--dry-run"], 1), (["--yes"], 0), ([], 0)):
            done = at_terminal("", "repair", node(a), node(b), *flags)
            self.assertEqual((done[0], done[2]), (code, ""))

    def test_a_site_is_retired_or_leaves_only_with_consent(self):
        eu, us = self.pair()
        for words in (["retire", "us"], ["leave"]):
            code, _, error = at_terminal("n\n", "site", *words, "-p", eu.port)
            self.assertEqual(code, 2, error)
            self.assertIn("nothing was changed", error)
        self.assertEqual((eu.states("us"), us.states("eu")), ({"following"}, {"following"}))
        self.assertEqual(at_terminal("yes\n", "site", "retire", "us", "-p", eu.port)[0], 0)
        eu.await_state("us", "retired")

    def test_a_declined_change_of_a_cluster_is_no_success(self):
        cluster = Cluster(self, 2).create(1)
        for words in (["cluster", "failover", node(cluster[1])], ["set-aside", "drop", "1"]):
            code, _, error = at_terminal("n\n", *words, "-p", cluster[0].port)
            self.assertEqual(code, 2, error)
            self.assertIn("nothing was changed", error)
        self.assertTrue(cluster[0].is_primary())


class Refusals(SitesCase):
    def assert_refused_as_site(self, *args):
        code, _, error = cli(*args)
        self.assertEqual(code, 2, error)
        self.assertIn("is a linked site", error)
        self.assertNotIn("redis://", error)

    def test_linked_sites_are_repaired_only_by_their_merge(self):
        eu, us = self.pair()
        eu.text("SET", "stock", 100)
        self.eventually(lambda: us.call("GET", "stock")[1] == b"100", "the stock arrives")
        self.part(eu, us)
        eu.text("DECRBY", "stock", 5)
        us.text("DECRBY", "stock", 7)
        snapshot = eu.cli("snapshot")[1].strip()
        for sides in ((node(eu), node(us)), (url(eu), url(us)), (url(eu), node(us), "--dry-run"),
                      (node(eu), node(us), "--match", "*"), (snapshot, node(us)),
                      (url(eu), url(self.start_server()), "--direction", "pull")):
            self.assert_refused_as_site("repair", *sides)
        state = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "state")
        for flags in ([], ["--replace"]):
            self.assert_refused_as_site("follow", node(eu), node(us), "--state", state, *flags)
        aof = state.with_name("stock.aof")
        aof.write_bytes(b"*3\r\n$3\r\nSET\r\n$5\r\nstock\r\n$2\r\n95\r\n")
        self.assert_refused_as_site("import", aof, "-p", us.port, "--replace")
        for name in (node, url):
            text = cli("compare", name(eu), name(us))[1]
            self.assertIn("syntropy site compare", text)
            self.assertNotRegex(text, "repair (copies|merges)")
        us.text("ACL", "SETUSER", "writer", "on", ">pw", "~*", "+@all", "-info")
        code, _, error = cli("repair", url(eu), f"redis://writer:pw@{node(us)}")
        self.assertEqual(code, 2, error)
        self.assertIn("needs INFO", error)
        us.nodes[0].server.stop()
        self.assert_refused_as_site("repair", snapshot, us.nodes[0].server.directory)
        us.disconnect()
        us.start()
        self.unite(eu, us)
        self.assertEqual((eu.text("GET", "stock"), us.text("GET", "stock")), ("88", "88"))

    def test_a_set_that_is_a_site_is_refused_at_each_member_and_may_be_read(self):
        site, plain = self.site("eu", nodes=3).create(), self.start_server()
        site.text("SET", "k", "v")
        for member in site.nodes:
            self.eventually(lambda m=member: m.fields("INFO", "sites")["site_enabled"] == "1",
                            "the member has the list of sites")
            self.assert_refused_as_site("repair", url(plain), url(member), "--delete")
        self.assertEqual(cli("repair", url(site.primaries()[0]), url(plain))[0], 0)
        self.assertEqual(self.connect(plain).text("GET", "k"), "v")

    def test_the_folder_of_a_member_is_not_repaired(self):
        member, other = self.new_set().start().replicas()[0].server, self.start_server()
        self.connect(other).text("SET", "k", "v")
        member.stop()
        code, _, error = cli("repair", node(other), member.directory)
        self.assertEqual(code, 2, error)
        self.assertIn("Repair at the running primary", error)


class TlsOfEachSide(SitesCase):
    def start_tls(self, name):
        """(server, its address with TLS, certificate)."""
        certificate = Certificate(self.enterContext(tempfile.TemporaryDirectory()), name)
        port = free_port()
        server = self.start_server("--tls-port", port, *certificate.server_options)
        return server, f"127.0.0.1:{port}", certificate

    def test_a_plain_source_and_a_target_with_tls(self):
        plain, (server, secure, certificate) = self.start_server(), self.start_tls("new")
        self.connect(plain).text("SET", "k", "v")
        flags = certificate.client_options
        code, text, error = cli("follow", url(plain), secure, *flags, "--switch",
                                "--state", certificate.cert + ".state")
        self.assertEqual((code, self.connect(server).text("GET", "k")), (0, "v"), text + error)
        for command in ("compare", "repair"):
            self.assertEqual(cli(command, url(plain), secure, *flags)[0], 0)
        self.assertEqual(cli("compare", node(server), secure, "--tls-b", *flags[1:])[0], 0)
        self.assertEqual(
            cli("verify", node(plain), "--mend-from", secure, "--tls-source", *flags[1:])[0], 0)

    def test_two_authorities(self):
        (_, a, of_a), (_, b, of_b) = self.start_tls("a"), self.start_tls("b")
        own = ["--cacert-b", of_b.cert, "--cert-b", of_b.cert, "--key-b", of_b.key]
        self.assertEqual(cli("compare", a, b, *of_a.client_options, *own)[0], 0)
        self.assertIn("not trusted", cli("compare", a, b, *of_a.client_options)[2])


class PrintedCommands(SitesCase):
    def test_a_folder_with_a_shells_signs_is_one_word(self):
        server = self.new_server()
        server.directory = os.path.join(server.home, "it's $HOME; *")
        os.mkdir(server.directory)
        dump = pathlib.Path(server.directory, "dump.rdb")
        dump.touch()
        server.start().await_log("run: syntropy import")
        printed = server.log_tail()
        self.connect(server).text("SET", "k", "v")
        cli("snapshot", "-p", server.port)
        server.stop()
        os.remove(tables(server)[0])
        printed += cli("verify", server.directory)[2] + cli("salvage", server.directory + "/")[1]
        for start, words in (("syntropy import ", [str(dump), "-p", str(server.port)]),
                             ("syntropy salvage ", [server.directory]),
                             ("cp -a ", [server.directory + "/", server.directory + ".copy"])):
            rest = printed.split(start)[1].splitlines()[0]
            echoed = subprocess.check_output(["sh", "-c", "printf '%s\\n' " + rest], text=True)
            self.assertEqual(echoed.splitlines(), words, rest)


if __name__ == "__main__":
    main()
