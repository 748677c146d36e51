#!/usr/bin/env python3
"""No setting opens a node or empties it by surprise: passwords guard the bus and outlive a restart,
and a mass eviction has to be asked for. The tests run in a network namespace of their own."""

import hashlib
import os
import pathlib
import socket
import subprocess
import sys
import threading

from harness.case import E2ETest, main, wait_until
from harness.certificates import Certificate
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.machines import Machines
from harness.server import free_port

OK = ("+", b"OK")
OUTER = "192.0.2.1"  # an address beyond loopback, which only the namespace has
INSIDE = "SYNTROPY_E2E_IN_NAMESPACE"
SKIPPED = 77
PASSWORD = "a-password-in-plain-text"
HASH = hashlib.sha256(PASSWORD.encode()).hexdigest()
UNGUARDED = "cluster-secret-file"
KEYS = 2000
LIMIT = 400_000  # a fifth of what the keys take


class SafeCase(E2ETest):
    def assert_refused(self, connection, command, word):
        kind, text = connection.call(*command.split() if isinstance(command, str) else command)
        self.assertEqual(kind, "-", command)
        self.assertIn(word, text.decode())

    def assert_no_start(self, server, word, *args):
        server.port = server.port or free_port()
        for more in (["--check-config"], []):
            ended = subprocess.run([*server.command_line(), *map(str, args), *more], timeout=60,
                                   capture_output=True, text=True, check=False)
            self.assertEqual(ended.returncode, 1, ended.stdout)
            self.assertIn(word, ended.stderr)

    def assert_closed(self, server, password=PASSWORD):
        connection = self.connect(server)
        self.assert_error(connection, ["GET", "k"], "NOAUTH")
        self.assert_reply(connection, ["AUTH", password], OK)
        return connection

    def assert_not_stored(self, server):
        for path in pathlib.Path(server.home).rglob("*"):
            if path.is_file() and path.name != "ballast":
                self.assertNotIn(PASSWORD.encode(), path.read_bytes(), path)


class Tap:
    """Passes connections on to a port, and keeps all bytes that go there."""

    def __init__(self, target):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.seen = []
        threading.Thread(target=self.accept, args=(target,), daemon=True).start()

    def accept(self, target):
        while True:
            near = self.listener.accept()[0]
            try:
                far = socket.create_connection(("127.0.0.1", target))
            except OSError:
                near.close()
                continue
            for ends in ((near, far), (far, near)):
                self.seen.append(bytearray())
                threading.Thread(target=self.copy, args=(*ends, self.seen[-1]), daemon=True).start()

    @staticmethod
    def copy(source, sink, seen):
        try:
            while data := source.recv(65536):
                seen += data
                sink.sendall(data)
        except OSError:
            pass
        sink.close()


class Bus(SafeCase):
    def open_node(self, *args):
        return self.new_server("--cluster-enabled", "yes", "--cluster-port", free_port(),
                               "--bind", "127.0.0.1", OUTER, *args)

    def test_a_start_with_a_password_needs_a_secret(self):
        members = self.new_set("--bind", "0.0.0.0")
        server = members.nodes[0].server
        users = pathlib.Path(server.home, "users.acl")
        users.write_text("user default off\nuser ann on >pw ~* +@all\n", encoding="utf-8")
        for args in (["--requirepass", "pw"], ["--aclfile", users],
                     ["--user", "default", "on", "nopass", "+ping", "--user", "ann", "on", ">pw"]):
            self.assert_no_start(server, UNGUARDED, *args)
        self.assert_no_start(self.open_node(), UNGUARDED, "--requirepass", "pw")
        guarded = self.open_node("--requirepass", PASSWORD, "--cluster-secret", "of-the-nodes")
        self.assert_closed(guarded.start())

    def test_tls_guards_the_bus_unless_it_is_optional(self):
        server = self.open_node("--requirepass", PASSWORD)
        certificate = Certificate(server.home)
        server.args += ["--cluster-tls-cert-file", certificate.cert, "--cluster-tls-key-file",
                        certificate.key, "--cluster-tls-ca-cert-file", certificate.cert]
        self.assert_no_start(server, UNGUARDED, "--cluster-tls-optional", "yes")
        client = self.assert_closed(server.start())
        self.assert_refused(client, "CONFIG SET cluster-tls-optional yes", UNGUARDED)

    def test_no_command_brings_a_password_to_an_unguarded_bus(self):
        server = self.open_node()
        users = pathlib.Path(server.home, "users.acl")
        users.write_text("", encoding="utf-8")
        server.args += ["--aclfile", str(users)]
        client = self.connect(server.start())
        users.write_text("user default on >pw ~* +@all\n", encoding="utf-8")
        for command in ("CONFIG SET requirepass pw", "ACL SETUSER default >pw",
                        "ACL SETUSER default off", "ACL LOAD"):
            self.assert_refused(client, command, UNGUARDED)
        self.assertEqual(self.connect(server).text("PING"), "PONG")
        client.text("CLUSTER", "SECRET", "of-the-nodes")
        client.text("CONFIG", "SET", "requirepass", PASSWORD)
        self.assert_refused(client, ["CLUSTER", "SECRET", ""], UNGUARDED)
        users.write_text("", encoding="utf-8")
        self.assert_closed(server.restart())
        server.stop()
        os.remove(os.path.join(server.directory, "cluster-secret"))
        self.assert_no_start(server, UNGUARDED)

    def test_a_node_with_a_password_becomes_a_member_only_with_a_secret(self):
        bus_port = free_port()
        server = self.start_server("--bind", "127.0.0.1", OUTER, "--requirepass", PASSWORD,
                                   "--cluster-port", bus_port)
        client = self.assert_closed(server)
        command = f"CONFIG SET replica-set shop seeds {OUTER}:{server.port}@{bus_port}"
        self.assert_refused(client, command, UNGUARDED)
        self.assert_reply(client, [*command.split(), "cluster-secret", "of-the-nodes"], OK)

    def test_a_password_from_a_member_on_loopback_closes_the_bus_of_another(self):
        members = self.new_set()
        inner, _, outer = members.nodes
        outer.server.args += ["--bind", "127.0.0.1", OUTER]
        members.start()
        inner.text("CONFIG", "SET", "requirepass", PASSWORD)
        client = self.assert_closed(outer.server)
        wait_until(lambda: "bus-unguarded" in client.text("INFO", "problems"), SETTLE_TIMEOUT_S,
                   "the member reports its bus")
        self.assert_reply(client, ["SET", "k", 1], OK)
        with socket.create_connection((OUTER, outer.bus_port), timeout=2) as connection:
            self.assertEqual(connection.recv(1), b"")


class Hashes(SafeCase):
    def test_members_store_and_send_no_password(self):
        members = self.new_set()
        taps = [Tap(node.bus_port) for node in members.nodes]
        for node, tap in zip(members.nodes, taps):
            node.server.args += ["--cluster-announce-bus-port", str(tap.port)]
        member, other = members.start().replicas()
        member.text("CONFIG", "SET", "requirepass", PASSWORD)
        client = self.assert_closed(other.server)
        for command in (["HELLO", 2, "SETNAME", "auth", "AUTH", "default", PASSWORD],
                        ["ACL", "SETUSER", "ann", "on", ">" + PASSWORD], ["SET", "k", "a-value"],
                        ["MULTI"], ["AUTH", "default", PASSWORD], ["EXEC"]):
            self.assertNotIn("'-'", str(client.call(*command)), command)
        self.assert_reply(self.connect(member.server), ["AUTH", "ann", PASSWORD], OK)
        self.assertEqual(client.call("CONFIG", "GET", "requirepass")[1][1][1].decode(), "#" + HASH)
        seen = b"".join(bytes(stream) for tap in taps for stream in tap.seen)
        self.assertIn(b"a-value", seen)
        self.assertNotIn(PASSWORD.encode(), seen)
        for node in members.nodes:
            self.assert_not_stored(node.server)
            for guess in (HASH, "#" + HASH, b"\xff#" + HASH.encode()):
                self.assert_error(self.connect(node.server), ["AUTH", guess], "WRONGPASS")

    def test_nodes_without_a_secret_forward_by_a_password_that_they_know_only_as_a_hash(self):
        cluster = Cluster(self, 2, options=("--cluster-routing", "proxy")).create(2)
        for node in cluster.nodes:
            node.text("CONFIG", "SET", "requirepass", PASSWORD)
        for node in cluster.nodes:
            node.kill()
            node.server.start()
        client = self.assert_closed(cluster[0].server)
        wait_until(lambda: client.call("SET", "a", 1) == client.call("SET", "b", 1) == OK,
                   SETTLE_TIMEOUT_S, "both shards are reached")


class SingleNode(SafeCase):
    def test_users_and_options_outlive_a_kill(self):
        server = self.start_server("--user", "ann", "on", ">pw", "~*", "+@all")
        client = self.connect(server)
        client.text("CONFIG", "SET", "requirepass", PASSWORD, "timeout", 999)
        client.text("ACL", "DELUSER", "ann")
        client.text("ACL", "SETUSER", "bob", "on", ">pw")
        server.kill()
        client = self.assert_closed(server.start())
        self.assertEqual(client.call("ACL", "USERS")[1], [("$", b"bob"), ("$", b"default")])
        self.assertEqual(client.call("CONFIG", "GET", "timeout")[1][1], ("$", b"999"))
        self.assertIn("option timeout", server.log_tail())
        self.assert_not_stored(server)
        server.args += ["--requirepass", "the way back in"]
        self.assert_closed(server.restart(), "the way back in")

    def test_a_rewritten_file_is_no_edit(self):
        server = self.new_server()
        path = pathlib.Path(server.home, "node.conf")
        path.with_name("users.acl").write_text("user ann on\n", encoding="utf-8")
        path.write_text(f"aclfile {path.with_name('users.acl')}\n", encoding="utf-8")
        server.command_line = lambda: [server.binary, path, "--port", str(server.port),
                                       "--dir", server.directory]
        client = self.connect(server.start())
        for command in ("CONFIG SET requirepass first", "CONFIG REWRITE",
                        f"CONFIG SET requirepass {PASSWORD}"):
            client.text(*command.split())
        self.assert_closed(server.restart()).text("CONFIG", "REWRITE")
        self.assert_closed(server.restart())


class Eviction(SafeCase):
    def fill(self, client):
        replies = client.pipeline(("SET", f"k{number}", "v" * 1000) for number in range(KEYS))
        self.assertEqual(set(replies), {OK})
        return client

    def await_eviction(self, client):
        wait_until(lambda: client.integer("DBSIZE") <= KEYS // 5, SETTLE_TIMEOUT_S, "the keys go")

    def test_config_set_refuses_and_says_how_to_ask(self):
        server = self.start_server("--maxmemory", LIMIT)
        client = self.fill(self.connect(server))
        command = "CONFIG SET maxmemory-policy allkeys-lru"
        replies = client.pipeline([["MULTI"], ["SET", "k0", 1], command.split(), ["EXEC"]])
        self.assertEqual(replies[-1][1][1][0], "-")
        self.assert_refused(client, command, f"'evict-down-to {LIMIT}'")
        client = self.connect(server.restart())
        self.assertEqual(client.integer("DBSIZE"), KEYS)
        self.assertIn("maxmemory_policy:noeviction", client.text("INFO", "memory"))
        client.text(*command.split(), "evict-down-to", LIMIT)
        self.await_eviction(client)
        server.await_log("keys by 'maxmemory-policy allkeys-lru'")

    def test_a_start_refuses_a_stricter_limit_only(self):
        server = self.start_server("--maxmemory-policy", "allkeys-lfu", "--maxmemory", 10 * LIMIT)
        self.fill(self.connect(server))
        server.stop()
        self.assert_no_start(server, "evict-down-to", "--maxmemory", LIMIT)
        self.assert_no_start(server, "evict-down-to", "--max-stored-bytes", LIMIT)
        self.assertEqual(self.connect(server.start()).integer("DBSIZE"), KEYS)
        server.args += ["--maxmemory", str(LIMIT), "--evict-down-to", str(LIMIT)]
        self.await_eviction(self.connect(server.restart()))

    def test_a_set_refuses_at_each_member_and_a_smaller_member_by_itself(self):
        members = self.new_set()
        large, other, small = members.nodes
        small.server.args += ["--maxmemory", str(LIMIT)]
        members.start().demote(small)
        client = self.fill(self.connect(large.server))
        self.assertEqual(client.integer("WAIT", 2, 20000), 2)
        for node in members.nodes:
            self.assert_refused(node, f"CONFIG SET maxmemory-policy allkeys-lru maxmemory {LIMIT}",
                                "evict-down-to")
        other.text("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        members.primary().text("FAILOVER", "TO", "127.0.0.1", small.port)
        wait_until(lambda: small.is_primary()
                   and "eviction-refused" in small.text("INFO", "problems"),
                   SETTLE_TIMEOUT_S, "the promoted member refuses the limit")
        small.text("SET", "one", "more")
        small.kill()
        members.start()
        self.assertEqual(int(large.text("DBSIZE")), KEYS + 1)

    def test_a_witness_cannot_tell_and_refuses(self):
        members = self.new_set("--maxmemory", LIMIT)
        witness = members.nodes[2]
        witness.server.args += ["--replica-set-witness", "yes"]
        members.start()
        self.assert_refused(witness, "CONFIG SET maxmemory-policy allkeys-lru", "another member")

    def test_a_machine_asks_its_nodes(self):
        first = Machines(self.new_server).start().all[0]
        with first.connect() as client:
            self.fill(client)
            wait_until(lambda: b"evict-down-to" in client.call(
                "CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "max-stored-bytes", LIMIT)[1],
                       SETTLE_TIMEOUT_S, "the nodes have counted")
            self.assertEqual(client.integer("DBSIZE"), KEYS)


def enter_namespace():
    unshare = ["unshare", "--user", "--map-root-user", "--net"]
    if INSIDE not in os.environ:
        if subprocess.run([*unshare, "ip", "link", "set", "lo", "up"], check=False).returncode != 0:
            sys.exit(SKIPPED)
        os.execvpe(unshare[0], [*unshare, sys.executable, "-B", *sys.argv],
                   {**os.environ, INSIDE: "1"})
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["ip", "address", "add", OUTER + "/32", "dev", "lo"], check=True)


if __name__ == "__main__":
    enter_namespace()
    main()
