#!/usr/bin/env python3
"""The store of a node of the release that was killed opens with all that was in it.

store-f290cd4.tar.gz holds `store/`, written by that release, partly in its log alone, and
`expected.json`: database -> key -> [type, value, expiry in Unix milliseconds]. Text stands for
bytes (latin-1); of a value above 40 bytes there are its length and the beginning of its SHA-256.
"""

import hashlib
import json
import os
import sys
import tarfile
import tempfile
import unittest

OWN = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(OWN, "..", "e2e"))

from harness.case import E2ETest, main  # noqa: E402
from harness.cli import CLI, cli  # noqa: E402

ARCHIVE = os.path.join(OWN, "store-f290cd4.tar.gz")
DATABASES = 20
LONGEST_SHOWN = 40


def shown(value):
    if len(value) <= LONGEST_SHOWN:
        return value.decode("latin-1")
    return f"{len(value)} bytes, {hashlib.sha256(value).hexdigest()[:32]}"


def read_store(connection):
    """As expected.json."""
    store = {}
    for database in range(DATABASES):
        connection.call("SELECT", database)
        keys = [key for _, key in connection.call("KEYS", "*")[1]]
        if keys:
            store[str(database)] = {key.decode("latin-1"): read_key(connection, key)
                                    for key in keys}
    return store


def read_key(connection, key):
    kind, value, expiry = (connection.call(command, key)[1]
                           for command in ("TYPE", "GET", "PEXPIRETIME"))
    return [kind.decode(), shown(value), int(expiry)]


class ReleasedStore(E2ETest):
    maxDiff = 2000

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        with tarfile.open(ARCHIVE) as archive:
            archive.extractall(folder.name)
        with open(os.path.join(folder.name, "expected.json"), encoding="utf-8") as file:
            self.expected = json.load(file)
        self.directory = os.path.join(folder.name, "store")

    def test_the_log_tells_of_fractions_as_names(self):
        server = self.start_server("--databases", DATABASES, directory=self.directory)
        server.await_log("3.2999999999999998")
        self.assertNotIn("3.2999999999999998", self.start_server().log_tail())

    def test_all_is_there_and_stays(self):
        server = self.start_server("--databases", DATABASES, directory=self.directory)
        if server.is_redis:
            self.skipTest("a store of Syntropy")
        connection = self.connect(server)
        self.assertEqual(read_store(connection), self.expected)
        connection.call("SELECT", 0)
        connection.call("SET", "new", "1")
        server.restart()
        self.expected["0"]["new"] = ["string", "1", -1]
        self.assertEqual(read_store(self.connect(server)), self.expected)

    @unittest.skipUnless(os.access(CLI, os.X_OK), "the command line tool isn't built")
    def test_it_is_sound(self):
        code, output, errors = cli("verify", self.directory)
        self.assertEqual(code, 0, output + errors)


if __name__ == "__main__":
    main()
