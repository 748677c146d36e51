#!/usr/bin/env python3
"""The files and folders that a node and the tool create, and the secret files that they read."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from durability_always_sync_test import tracing_permitted
from harness.case import main
from harness.cli import CompareCase, cli, node
from harness.server import free_port, server_under_test

NOBODY = 65534


def open_to_others(folder):
    return [str(path) for path in pathlib.Path(folder).rglob("*") if path.stat().st_mode & 0o077]


class FilesCase(CompareCase):
    def setUp(self):
        self.addCleanup(os.umask, os.umask(0o022))
        self.temp = pathlib.Path(tempfile.mkdtemp(prefix="syntropy-e2e-")).resolve()
        self.addCleanup(shutil.rmtree, self.temp)


class Modes(FilesCase):
    def test_a_store_is_for_its_owner_and_the_log_follows_the_umask(self):
        log = self.temp / "log"
        server = self.start_server("--site-port", free_port(), "--logfile", log)
        self.assertEqual(cli("site", "create", "east", "-p", server.port)[0], 0)
        self.connect(server).pipeline([("SET", "k", "v"), ("SAVE",), ("SET", "k", "w")])
        server.kill()
        self.assertEqual(open_to_others(server.directory), [])
        server.start().stop()
        self.assertEqual(open_to_others(server.directory), [])
        self.assertLessEqual({"snapshots", "trees", "site-log"}, set(os.listdir(server.directory)))
        self.assertEqual(log.stat().st_mode & 0o777, 0o644)
        self.assertNotIn("can read the store", log.read_text())

    def test_a_store_that_all_can_read_is_reported_and_keeps_its_modes(self):
        server = self.start_server()
        self.connect(server).text("SET", "k", "v")
        server.stop()
        for table in pathlib.Path(server.directory).glob("*.sst"):
            table.chmod(0o644)
        server.start().await_log(f"chmod o-rwx {server.directory}")
        self.assertEqual(os.stat(server.directory).st_mode & 0o777, 0o755)
        os.chmod(server.directory, 0o750)
        self.assertEqual(server.restart().log_tail().count("chmod o-rwx"), 1)

    def test_what_salvage_writes_is_private(self):
        server = self.start_server()
        self.connect(server).text("SET", "k", "v")
        server.stop()
        os.remove(os.path.join(server.directory, "CURRENT"))
        code, text, error = cli("salvage", server.directory, "--yes")
        self.assertEqual(code, 0, text + error)
        self.assertEqual(open_to_others(server.directory), [])

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_a_repair_by_root_leaves_files_that_the_owner_can_read(self):
        a, b = self.start_server(), self.start_server()
        self.connect(a).text("SET", "k", "v")
        b.stop()
        folder = pathlib.Path(b.directory)
        for path in (folder, *folder.rglob("*")):
            os.chown(path, NOBODY, NOBODY)
        self.assertEqual(self.compare(node(a), folder, command="repair")[0], 0)
        self.assertEqual({path.stat().st_uid for path in folder.rglob("*")}, {NOBODY})
        self.assertEqual(open_to_others(folder), [])


@unittest.skipUnless(tracing_permitted(), "needs strace and the permission to trace")
class NewFolders(FilesCase):
    def calls_of_start(self, folder, *options):
        """("mkdir" or "fsync", path) of those that have succeeded, in order."""
        trace = self.temp / "trace"
        server = self.new_server("--dir", folder, *options, wrapper=[
            "strace", "-f", "-z", "-y", "-e", "trace=mkdir,mkdirat,fsync", "-o", str(trace)])
        server.start().stop()
        found = re.findall(r'(mkdir|fsync)(?:at)?\((?:\d+<|[^"\n]*")([^">]+)', trace.read_text())
        return [(call, os.path.normpath(path)) for call, path in found]

    def test_the_folder_above_each_new_one_is_synced(self):
        for name, options in (("plain", ()), ("logged", ("--logfile", "log"))):
            folder = self.temp / name / "data"
            calls = self.calls_of_start(f"{folder}/", *options)
            for made in (folder.parent, folder, folder / "snapshots", folder / "trees"):
                later = calls[calls.index(("mkdir", str(made))):]
                self.assertIn(("fsync", str(made.parent)), later)
            self.assertEqual(folder.stat().st_mode & 0o777, 0o700)

    def test_so_is_the_folder_above_an_empty_one_that_the_user_has_made(self):
        (self.temp / "data").mkdir()
        self.assertIn(("fsync", str(self.temp)), self.calls_of_start(self.temp / "data"))


class SecretFiles(FilesCase):
    def write(self, text):
        (self.temp / "secret").write_text(text, encoding="utf-8")
        return self.temp / "secret"

    def check_config(self, option, text):
        done = subprocess.run(
            [server_under_test(), "--check-config", "--dir", self.temp / "data", "--port",
             str(free_port()), option, self.write(text)],
            capture_output=True, text=True, check=True)
        return done.stderr

    def test_a_blank_is_reported_for_each_option(self):
        for option in ("--requirepass-file", "--masterauth-file", "--cluster-secret-file"):
            self.assertRegex(self.check_config(option, "hunter2 \n"),
                             f"'{option[2:]}': the secret in .*/secret ends with a blank")
        for text in ("hunter2\t\r\n", "hunter2\u00a0", " hunter2\n"):
            warning = self.check_config("--requirepass-file", text)
            self.assertIn("with a blank", warning)
            self.assertNotIn("hunter2", warning)
        self.assertEqual(self.check_config("--requirepass-file", "two words\n \n"), "")

    def test_the_blank_stays_so_that_those_who_have_it_can_still_log_in(self):
        path = self.write("hunter2 \n")
        server = self.start_server("--requirepass-file", path)
        server.await_log(f"the secret in {path} ends with a blank")
        self.assertEqual(self.connect(server).text("AUTH", "hunter2 "), "OK")
        code, _, error = cli("snapshot", "-p", server.port, "--password-file", path)
        self.assertEqual(code, 0)
        self.assertIn(f"the secret in {path} ends with a blank", error)


if __name__ == "__main__":
    main()
