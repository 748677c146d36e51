#!/usr/bin/env python3
"""`syntropy certificates`: its folders start a set with TLS, also after a second run."""

import contextlib
import pathlib
import shutil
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

    def names(self, host):
        text = subprocess.check_output(["openssl", "x509", "-noout", "-ext", "subjectAltName",
                                        "-in", self.out / host / "node.crt"], text=True)
        names = {name.split(":", 1)[1].strip() for name in text.splitlines()[1].split(",")}
        return names - {"localhost", "127.0.0.1", "0:0:0:0:0:0:0:1"}

    def options(self, host):
        lines = (self.out / host / "member.conf").read_text("utf-8-sig").splitlines()
        return dict(line.split(" ", 1) for line in lines if not line.startswith("#"))

    def edit(self, host, *lines):
        """As an editor of Windows saves it."""
        path = self.out / host / "member.conf"
        text = "\n".join([path.read_text().rstrip(), "# my edit", *lines])
        path.write_text(text, "utf-8-sig", newline="\r\n")
        return path.read_bytes()

    def test_a_renewal_keeps_the_names_the_days_and_the_edits(self):
        self.make("a,b", "--replica-set", "shop", "--port", 7500, "--also", "lb,fd00::0:1",
                  "--days", 90)
        edited = self.edit("a", "maxmemory 1gb")
        self.make("a", "--replica-set", "shop", "--also", "*.shop")
        self.assertEqual((self.out / "a/member.conf").read_bytes(), edited)
        self.assertEqual(self.names("a"), {"a", "lb", "FD00:0:0:0:0:0:0:1", "*.shop"})
        self.assertIn("valid for 90 days, for a, *.shop\n",
                      cli("certificates", "a", "--drop", "lb,fd00:0::1", "--out", self.out)[1])
        before = self.options("a")
        self.make("a,b", "--replica-set", "shop", "--port", 7600)
        self.assertEqual(self.options("a"), {**before, "tls-port": "7600"})

    def test_one_more_host_joins_the_set_of_the_others(self):
        self.make("a,b,c", "--replica-set", "shop", "--port", 7500, "--also", "lb",
                  "--path", "/etc/my keys")
        plain = self.options("a")
        for host in "abc":
            self.edit(host, "maxmemory 1gb", f"availability-zone {host}", f"bind {host}")
        shutil.copytree(self.out / "a", self.out / "a.old")
        (self.out / "password").unlink()
        self.make("d", "--replica-set", "shop")
        self.assertEqual(self.options("d"), {**plain, "seeds": "a,b,c,d", "maxmemory": "1gb",
                                             "cluster-announce-ip": "d"})
        self.assertEqual(self.names("d"), {"d", "lb"})
        for name in ("password", "cluster.secret", "ca.crt"):
            self.assertEqual(*((self.out / host / name).read_text() for host in "ad"))
        self.make("laptop")
        self.assertFalse((self.out / "laptop/password").exists())

    def test_what_would_found_a_second_set_is_refused(self):
        self.make("a,b", "--replica-set", "shop")
        add = ("c", "--replica-set", "shop")
        self.assertIn('is of the set "shop"', self.make("c", "--replica-set", "till", code=2))
        self.assertIn("has another port", self.make(*add, "--port", 7500, code=2))
        (self.out / "b/cluster.secret").write_text("rotated\n")
        self.assertIn("b/cluster.secret differ", self.make(*add, code=2))
        for name in ("ca.crt", "ca.key"):
            (self.out / name).rename(self.out / f"{name}.away")
        self.assertIn("not their authority", self.make("c", code=2))
        (self.out / "ca.crt.away").rename(self.out / "ca.crt")
        for host in "ab":
            shutil.rmtree(self.out / host)
        self.assertIn("no member.conf", self.make(*add, code=2))
        self.assertFalse((self.out / "c").exists())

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
