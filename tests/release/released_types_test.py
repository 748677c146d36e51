#!/usr/bin/env python3
"""The stores and backups of the releases open with every value, of every type and size.

    store-c26971a.tar.xz     store format 2, and backup format 1: a node
    store-0ee27506.tar.xz    store format 3, and backup format 2: a member, and a node's archive
    store-49bab07d.tar.xz    level 9, and `backup-to`: a member with documents and a feed

Each holds `store/` of a process that was killed, without its trees, and `backups/`. For both
folders, `expected.json` has what the release itself answered: "database/key" -> content().
"""

import hashlib
import json
import os
import sys
import tarfile
import tempfile

OWN = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(OWN, "..", "e2e"))

from harness.case import E2ETest, main  # noqa: E402
from harness.cli import cli  # noqa: E402

DATABASES = (0, 5)


def decoded(reply):
    kind, value = reply
    assert kind != "-", value
    if kind == "*" and value is not None:
        return [decoded(element) for element in value]
    return int(value) if kind == ":" else value.decode() if kind == "+" else value


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


def digest(text):
    return hashlib.sha256(text.encode()).hexdigest()[:24]


def value_of(ask, key, kind):
    match kind:
        case "string":
            return ask("PFCOUNT" if key.startswith(b"sketch") else "GET", key)
        case "hash":
            fields = sorted(pairs(ask("HGETALL", key)).items())
            expiries = ask("HPEXPIRETIME", key, "FIELDS", len(fields), *dict(fields))
            return ask("HLEN", key), fields, expiries
        case "set":
            return ask("SCARD", key), sorted(ask("SMEMBERS", key))
        case "zset":
            scores = pairs(ask("ZRANGE", key, 0, -1, "WITHSCORES"))
            return ask("ZCARD", key), [(member, float(score)) for member, score in scores.items()]
        case "list":
            return ask("LLEN", key), ask("LRANGE", key, 0, -1)
    pending = ask("XPENDING", key, "g", "-", "+", 10000)
    return (ask("XLEN", key), ask("XRANGE", key, "-", "+"),
            pairs(ask("XINFO", "GROUPS", key)[0])[b"last-delivered-id"],
            [(entry, consumer, times) for entry, consumer, _, times in pending])


def content(ask, key):
    if key.startswith(b"doc:"):
        return ["json", digest(json.dumps(json.loads(ask("JSON.GET", key)), sort_keys=True))]
    kind = ask("TYPE", key)
    return [kind, ask("PEXPIRETIME", key), digest(repr(value_of(ask, key, kind)))]


class ReleasedTypes(E2ETest):
    maxDiff = 2000

    def assert_holds(self, server, expected):
        connection = self.connect(server)

        def ask(*words):
            return decoded(connection.call(*words))
        found = {"function": ask("FCALL", "double", 0, 21)} if "function" in expected else {}
        for database in DATABASES:
            ask("SELECT", database)
            keys = ask("KEYS", "*")
            self.assertEqual(ask("DBSIZE"), len(keys))
            found |= {f"{database}/{key.decode()}": content(ask, key) for key in keys}
        self.assertEqual(found, expected)

    def check(self, release):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        with tarfile.open(os.path.join(OWN, f"store-{release}.tar.xz")) as archive:
            archive.extractall(folder)
        with open(os.path.join(folder, "expected.json"), encoding="utf-8") as file:
            expected = json.load(file)
        node = self.start_server("--leave-set", "yes", directory=os.path.join(folder, "store"))
        self.assert_holds(node, expected["store"])
        node.restart()
        self.assert_holds(node, expected["store"])

        empty = self.start_server()
        code, output, errors = cli("restore", os.path.join(folder, "backups"), "-p", empty.port)
        self.assertEqual(code, 0, output + errors)
        self.assert_holds(empty, expected["backups"])

    def test_c26971a(self):
        self.check("c26971a")

    def test_0ee27506(self):
        self.check("0ee27506")

    def test_49bab07d(self):
        self.check("49bab07d")


if __name__ == "__main__":
    main()
