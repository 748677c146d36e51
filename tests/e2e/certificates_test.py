#!/usr/bin/env python3
"""`syntropy certificates`: its folders start a set with TLS, also after a second run."""

import contextlib
import pathlib
import ssl
import subprocess
import tempfile

from harness.case import E2ETest, main, wait_until
from harness.cli import cli
from harness.cluster import SETTLE_TIMEOUT_S
from harness.resp import Connection, ConnectionClosed
from harness.server import free_port, server_under_test

HOSTS = ("127.0.0.2", "127.0.0.3", "127.0.0.4")


class Certificates(E2ETest):
    def setUp(self):
        self.out = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "the keys"

    def make(self, *args, code=0):
        got, text, error = cli("certificates", *args, "--out", self.out)
        self.assertEqual(got, code, text + error)
        return error

    def test_the_folders_start_a_set_that_a_strict_client_trusts(self):
        port = next(port for port in iter(free_port, None) if port < 55_000)
        self.make(",".join(HOSTS), "--replica-set", "shop", "--port", port,
                  "--also", "*.shop.example")
        for host in HOSTS:
            node = subprocess.Popen([server_under_test(), "member.conf", "--bind", host],
                                    cwd=self.out / host, stdout=subprocess.DEVNULL)
            self.addCleanup(node.wait)
            self.addCleanup(node.kill)
        trust = ssl.create_default_context(cafile=self.out / "ca.crt")
        trust.verify_flags |= ssl.VERIFY_X509_STRICT
        password = (self.out / "password").read_text().strip()

        def call(host, *words):
            with (contextlib.suppress(ConnectionError, ConnectionClosed),
                  Connection(port, host=host, tls=trust) as client):
                self.assertEqual(client.call(*words)[1][:6], b"NOAUTH")
                client.call("AUTH", password)
                return client.call(*words)
            return None
        wait_until(lambda: call(HOSTS[0], "SET", "k", "v") == ("+", b"OK"), SETTLE_TIMEOUT_S,
                   "it forms")
        for host in HOSTS:
            wait_until(lambda: call(host, "GET", "k") == ("$", b"v"), SETTLE_TIMEOUT_S, "it serves")

    def test_a_second_run_renews_only_the_certificates(self):
        def files():
            return {str(path.relative_to(self.out)): path.read_bytes()
                    for path in self.out.rglob("*") if path.is_file()}
        self.make("a.example", "b.example", "--replica-set", "shop")
        before = files()
        self.make("a.example")
        self.assertEqual({name for name, text in files().items() if text != before[name]},
                         {"a.example/node.crt", "a.example/node.key"})
        self.assertEqual({path.stat().st_mode & 0o077 for path in self.out.rglob("*")}, {0})

    def test_bad_names_and_half_an_authority_are_refused(self):
        for name in ("a.example:7379", "../a", "a b", "*.example", "DNS:a"):
            self.assertIn("is no host name", self.make(name, code=2))
        self.assertFalse(self.out.exists())
        self.make("a.example")
        trusted = (self.out / "ca.crt").read_text()
        (self.out / "a.example/node.key").replace(self.out / "ca.key")
        self.assertIn("ca.key is not the key of ca.crt", self.make("b.example", code=2))
        (self.out / "ca.key").unlink()
        self.assertIn("ca.key: No such file", self.make("b.example", code=2))
        self.assertEqual((self.out / "ca.crt").read_text(), trusted)


if __name__ == "__main__":
    main()
