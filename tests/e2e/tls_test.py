#!/usr/bin/env python3
"""TLS for clients, and from a node to others."""

import os
import signal
import ssl
import subprocess
import tempfile

import redis

from harness.case import E2ETest, main, wait_until
from harness.certificates import Certificate
from harness.cli import cli
from harness.node import install
from harness.resp import Connection, ConnectionClosed, encode
from harness.server import find_redis_server, free_port

IOREDIS = """const [port, cert, key] = process.argv.slice(1), read = require('fs').readFileSync;
const tls = {ca: read(cert), cert: read(cert), key: read(key)};
const client = new (require('ioredis'))({host: '127.0.0.1', port, tls});
client.incr('n').then(() => client.quit());"""
LARGE = os.urandom(9_000_000)


class Tls(E2ETest):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.own = Certificate(self.folder)

    def start(self, *args, **options):
        port = free_port()
        server = self.new_server("--tls-port", port, *self.own.server_options, *args, **options)
        server.tls_port = port
        server.answers = lambda: self.serves(port, self.own.context(self.own))
        return server.start()

    def secure(self, server):
        return self.enterContext(Connection(server.tls_port, tls=self.own.context(self.own)))

    def serves(self, port, context):
        try:
            with Connection(port, tls=context) as connection:
                return connection.call("PING") == ("+", b"PONG")
        except (OSError, ConnectionClosed):
            return False

    def run_cli(self, *args):
        code, text, error = cli(*args, *self.own.client_options)
        self.assertEqual(code, 0, text + error)

    def test_real_clients(self):
        server, own = self.start(), self.own
        port = str(server.tls_port)
        subprocess.check_output(["redis-cli", "-p", port, *own.client_options, "INCR", "n"])
        install(folder := os.environ["SYNTROPY_E2E_NODE"] + "-tls")
        subprocess.run(["node", "-e", IOREDIS, port, own.cert, own.key], cwd=folder, timeout=60)
        with redis.Redis("127.0.0.1", port, ssl=True, ssl_ca_certs=own.cert,
                         ssl_certfile=own.cert, ssl_keyfile=own.key) as client:
            self.assertEqual(client.incr("n"), 3)
        self.run_cli("snapshot", "-p", port)
        self.run_cli("verify", f"127.0.0.1:{port}")

    def test_large_values_many_records_and_waits(self):
        server = self.start(appendfsync="always")
        client, waiter = self.secure(server), self.secure(server)
        client.text("SET", "k", LARGE)
        self.assertTrue(client.pipeline([["GET", "k"]] * 3) == [("$", LARGE)] * 3)
        waiter.send("BLPOP", "list", 0)
        for byte in encode("INCR", "n") * 200:
            waiter.send_raw(bytes([byte]))
        client.text("RPUSH", "list", "x")
        self.assertEqual([waiter.read() for _ in range(201)][-1], (":", b"200"))
        # The whole pipeline is sent before the first reply is read.
        replies = client.pipeline([["GET", "k"]] * 4 + [["SET", "k", LARGE]] * 3)
        self.assertTrue(replies == [("$", LARGE)] * 4 + [("+", b"OK")] * 3)
        waiter.send_raw(encode("BLPOP", "list", 0) + encode("ECHO", LARGE))
        waiter.close()
        wait_until(lambda: "connected_clients:1\r" in client.text("INFO"), 30, "it has left")

    def test_who_is_let_in(self):
        server = self.start()
        admin, foreign = self.connect(server), Certificate(self.folder, "foreign")
        for mode, served in (("yes", [1, 0, 0]), ("optional", [1, 1, 0]), ("no", [1, 1, 1])):
            admin.text("CONFIG", "SET", "tls-auth-clients", mode)
            self.assertEqual([self.serves(server.tls_port, self.own.context(shown))
                              for shown in (self.own, None, foreign)], served, mode)
        self.assertFalse(self.serves(server.tls_port, None))
        old = self.own.context()
        old.maximum_version = ssl.TLSVersion.TLSv1_2
        self.assertTrue(self.serves(server.tls_port, old))
        admin.text("CONFIG", "SET", "tls-protocols", "TLSv1.3")
        self.assertFalse(self.serves(server.tls_port, old))

    def negotiated(self, port, version):
        """The cipher that the port chooses for that version of TLS; None if it refuses."""
        context = self.own.context(self.own)
        context.minimum_version = context.maximum_version = version
        try:
            with Connection(port, tls=context) as connection:
                return connection.socket.cipher()[0]
        except OSError:
            return None

    def test_every_port_obeys_protocols_and_ciphers(self):
        bus, dashboard = free_port(), free_port()
        old, new = "ECDHE-ECDSA-AES128-GCM-SHA256", "TLS_CHACHA20_POLY1305_SHA256"
        server = self.start("--cluster-enabled", "yes", "--tls-cluster", "yes", "--cluster-port",
                            bus, "--dashboard-port", dashboard, "--tls-protocols", "TLSv1.3",
                            "--tls-ciphersuites", new)
        versions = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)

        def ciphers():
            return [[self.negotiated(port, version) for version in versions]
                    for port in (server.tls_port, bus, dashboard)]
        self.assertEqual(ciphers(), [[None, new]] * 3)
        self.secure(server).text("CONFIG", "SET", "tls-protocols", "TLSv1.2", "tls-ciphers", old)
        self.assertEqual(ciphers(), [[old, None]] * 3)

    def test_certificates_and_port_change_at_run_time(self):
        server = self.start()
        client = self.secure(server)
        for reload in (lambda: client.text("CONFIG", "SET", "tls-cert-file", self.own.cert),
                       lambda: server.process.send_signal(signal.SIGHUP)):
            self.own.renew()  # the node may also notice that by itself, at any moment
            reload()
            wait_until(server.answers, 30, "it shows the new certificate")
        other = Certificate(self.folder, "other")
        self.assertIn(b"other.key", client.call("CONFIG", "SET", "tls-key-file", other.key)[1])
        server.tls_port = free_port()
        client.text("CONFIG", "SET", "tls-port", server.tls_port)
        self.assertEqual(self.secure(server).text("PING"), "PONG")

    def test_each_request_to_reload_reads_the_files(self):
        """The node reads a changed file only once by itself, so it complains once of a bad one."""
        server = self.start()
        client = self.secure(server)

        def await_complaints(count):
            wait_until(lambda: server.log_tail().count("old certificates stay in use") == count,
                       30, f"complaint {count} is in the log")

        os.replace(Certificate(self.folder, "other").key, self.own.key)
        await_complaints(1)
        server.process.send_signal(signal.SIGHUP)
        await_complaints(2)
        self.assertEqual(client.call("CONFIG", "SET", "tls-cert-file", self.own.cert)[0], "-")

    def test_replicaof_and_migrate_with_redis(self):
        server = self.start("--tls-only", "yes")
        other = self.start("--tls-replication", "yes", "--repl-diskless-sync-delay", 0,
                           binary=find_redis_server())
        ours, theirs = self.secure(server), self.secure(other)
        self.assertFalse(self.serves(server.port, None))
        ours.text("SET", "k", LARGE)
        self.assertEqual(ours.call("MIGRATE", "127.0.0.1", other.port, "k", 0, 200)[0], "-")
        ours.text("MIGRATE", "127.0.0.1", other.tls_port, "k", 0, 30_000)
        for replica, primary in ((ours, other), (theirs, server)):
            replica.text("FLUSHALL")
            replica.text("REPLICAOF", "127.0.0.1", primary.tls_port)
            wait_until(lambda: "master_link_status:up" in replica.text("INFO"), 60, "it follows")
            self.assertTrue(replica.call("GET", "k") == ("$", LARGE))
            replica.text("REPLICAOF", "NO", "ONE")

    def test_a_cluster_without_plain_text(self):
        servers = [self.start("--tls-only", "yes", "--cluster-enabled", "yes", "--cluster-port",
                              free_port(), "--proxy-port", proxy := free_port()) for _ in range(3)]
        self.run_cli("cluster", "create", "--yes", *(f"127.0.0.1:{s.tls_port}" for s in servers))
        self.assertFalse(self.serves(proxy, None))
        client = self.secure(servers[0])
        self.assertIn(b":%d" % servers[2].tls_port, client.call("GET", "a")[1])
        client.text("CLIENT", "ROUTING", "PROXY")
        client.text("SET", "a", LARGE)
        client.text("ACL", "SETUSER", "saver", *"on >pw +backup +info +cluster|slots".split())
        for other in map(self.secure, servers):
            wait_until(lambda: other.call("AUTH", "saver", "pw")[0] == "+", 60, "it knows the user")
        place = [self.folder + "/backup", "-p", servers[0].tls_port]
        self.run_cli("backup", "create", *place, "--user", "saver", "-a", "pw")
        client.text("DEL", "a")
        self.run_cli("restore", *place)
        # A node with the new certificate can return only if the bus has loaded it too.
        self.own.renew()
        for server in servers[:2]:
            server.process.send_signal(signal.SIGHUP)
        servers[2].restart()
        wait_until(lambda: client.call("GET", "a") == ("$", LARGE), 60, "it has returned")


if __name__ == "__main__":
    main()
