#!/usr/bin/env python3
"""What a start reads and refuses, and that --check-config refuses the same."""

import os
import pathlib
import subprocess

from harness.case import E2ETest, main
from harness.certificates import Certificate
from harness.server import free_port, wait_until


def contents(folder):
    return {path: (path.stat().st_size, path.stat().st_mtime_ns)
            for path in pathlib.Path(folder).rglob("*")}


class StartCase(E2ETest):
    def setUp(self):
        self.server = self.new_server("--bind", "127.0.0.1")
        self.server.port = free_port()
        self.home, self.data = pathlib.Path(self.server.home), pathlib.Path(self.server.directory)

    def run_with(self, *args):
        return subprocess.run([*self.server.command_line(), *map(str, args)], cwd=self.home,
                              capture_output=True, text=True, timeout=60)

    def assert_valid(self, *args):
        checked = self.run_with(*args, "--check-config")
        self.assertEqual((checked.returncode, checked.stderr), (0, ""))
        return checked.stdout

    def assert_both_refuse(self, word, *args):
        with self.subTest(args=args):
            before = contents(self.home)
            checked = self.run_with(*args, "--check-config")
            self.assertEqual(contents(self.home), before)
            for ended in (checked, self.run_with(*args)):
                self.assertEqual(ended.returncode, 1, ended.stdout)
                self.assertIn(word, ended.stderr)


class CheckConfig(StartCase):
    def cluster(self):
        return ["--cluster-enabled", "yes", "--cluster-port", free_port()]

    def test_files_and_folders(self):
        (self.home / "file").write_text("user ann +nosuch\n")
        self.assert_both_refuse("'dir'", "--dir", self.home / "file" / "data")
        self.assert_both_refuse("'dir'", "--dir", self.home / "file")
        self.assert_both_refuse("'logfile'", "--logfile", "none/a.log")
        self.assert_both_refuse("'logfile'", "--logfile", self.home)
        self.assert_both_refuse("unix socket", "--unixsocket", "none/a.sock")
        self.assert_both_refuse("nosuch", "--aclfile", "file")
        self.assert_both_refuse("No such file", "--aclfile", "none")
        self.assert_both_refuse("No such file", "--requirepass-file", "none")
        (self.home / "other").mkdir()
        (self.home / "other" / "snapshots").touch()
        self.assert_both_refuse("snapshots", "--dir", "other")

    def test_addresses_and_ports(self):
        port = self.server.port
        self.assert_both_refuse("cannot listen", "--bind", "127.0.0.1", "127.0.0.1")
        self.assert_both_refuse("cannot listen", "--dashboard-port", port)
        self.assert_both_refuse("plain text", "--dashboard-port", free_port(),
                                "--dashboard-bind", "0.0.0.0")
        self.assert_both_refuse("cannot listen", "--port", self.start_server().port)
        self.assert_both_refuse("cannot listen", *self.cluster(), "--proxy-port", port)
        self.assert_both_refuse(str(port), "--cluster-enabled", "yes", "--cluster-port", port)

    def test_certificates_and_secrets(self):
        one, other = Certificate(self.home), Certificate(self.home, "other")
        self.assert_both_refuse("other.key", "--tls-port", free_port(), *one.server_options,
                                "--tls-key-file", other.key)
        self.assert_both_refuse("none.crt", "--dashboard-port", free_port(), "--tls-cert-file",
                                "none.crt", "--tls-key-file", one.key)
        self.assert_both_refuse("none.crt", *self.cluster(), "--cluster-tls-cert-file", "none.crt",
                                "--cluster-tls-key-file", one.key,
                                "--cluster-tls-ca-cert-file", one.cert)
        for name in ("cluster-secret", "user-changes", "settings"):
            (self.data / name).write_text("two\nlines\n")
            self.assert_both_refuse(name, *self.cluster())
            (self.data / name).unlink()
        self.assert_valid(*self.cluster(), "--tls-port", free_port(), *one.server_options)

    def test_the_store(self):
        self.connect(self.server.start()).pipeline([["SELECT", 5], ["SET", "k", 1]])
        self.assertIn("a node is running", self.assert_valid())
        self.server.stop()
        before = contents(self.home)
        self.assert_valid()
        self.assert_valid("--dir", "new/data", "--logfile", "a.log", "--unixsocket", "a.sock")
        self.assertEqual(contents(self.home), before)
        self.assert_both_refuse("'databases' at least 6", "--databases", 2)
        self.assert_both_refuse("only database 0", *self.cluster())
        (self.data / "CURRENT").unlink()
        self.assert_both_refuse("CURRENT is missing")

    def test_options_that_are_gone_name_their_line_and_the_way_out(self):
        self.connect(self.server.start()).call("SET", "k", 1)
        self.server.stop()
        included = self.home / "old.conf"
        for name, gone, kept, advice in (
                ("cluster-consistency", "merge", "strict", "write 'cluster-write-acks 1'"),
                ("redis-compatibility", "7.0", "7.4", "write 'redis-compatibility 7.4'")):
            included.write_text(f"hz 20\n{name} {gone}\n")
            before = contents(self.home)
            self.assert_both_refuse(f"old.conf:2: '{name} {gone}'", "--include", included)
            self.assert_both_refuse(advice, f"--{name}", gone)
            self.assert_both_refuse(advice, f"--{name}", gone, "--dir", "new")
            self.assertEqual(contents(self.home), before)
            self.assert_valid(f"--{name}", kept)


class RelativePaths(StartCase):
    def test_they_start_at_dir(self):
        self.data.rmdir()
        self.server.args += ["--logfile", "a.log", "--pidfile", "a.pid", "--unixsocket", "a.sock"]
        client = self.connect(self.server.start())
        self.assertEqual(client.call("CONFIG", "GET", "logfile")[1][1][1], b"a.log")
        self.assertIn("starts", (self.data / "a.log").read_text())
        self.assertTrue((self.data / "a.sock").is_socket())
        wait_until((self.data / "a.pid").exists, 30, "the file has been written")
        self.assertEqual(sorted(os.listdir(self.home)), ["data", "server.log"])

    def test_a_file_stays_where_it_is(self):
        self.server.args += ["--aclfile", "users.acl"]
        for folder in (self.data, self.home):
            (folder / "users.acl").write_bytes(b"# ours\ruser default on >pw +@all\r")
            client = self.connect(self.server.start())
            self.assert_error(client, ["DBSIZE"], "NOAUTH")
            client.pipeline([["AUTH", "pw"], ["ACL", "SETUSER", "ann"], ["ACL", "SAVE"]])
            self.server.stop()
            self.assertIn("user ann", (folder / "users.acl").read_text())
            (folder / "users.acl").unlink()

    def test_config_set_blames_the_pair_that_fails(self):
        client = self.connect(self.server.start())
        for wrong in (["port", self.start_server().port], ["maxclients", 4_000_000_000]):
            self.assert_error(client, ["CONFIG", "SET", "hz", 20, *wrong, "timeout", 5],
                              f"ERR CONFIG SET failed (possibly related to argument '{wrong[0]}')")


if __name__ == "__main__":
    main()
