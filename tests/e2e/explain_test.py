#!/usr/bin/env python3
"""`syntropy compare` says how keys differ, also between clusters and against a backup."""

from backup_test import LIBRARY, BackupCase, at, change_all_types, moment, run, write_all_types
from harness.case import main
from harness.cli import cli, fill, key, node
from harness.cluster import Cluster


def explained(report):
    return {entry["key"].strip('"'): entry["explanation"] for kind in
            ("missing_here", "missing_there", "different") for entry in report[kind]["first"]}


def steps(explanation):
    return {element["name"].strip('"'): element["repair"]
            for element in explanation["elements"]["first"]}


class TwoNodes(BackupCase):
    def setUp(self):
        super().setUp()
        self.servers = [self.start_server(), self.start_server()]
        self.a, self.b = map(self.connect, self.servers)
        self.sides = list(map(node, self.servers))
        run(self.a, ["HSET", "h", *(word for n in range(5000) for word in (f"f{n}", n))], "INCR n",
            ["SET", "long", "x" * 500], "ZADD z 1 m", "RPUSH l a b", "XADD s 1 f v")
        self.tool("repair", *self.sides)
        for client, command in ((self.a, "HSET h f1 old f2 x only 1"), (self.b, "HSET h f1 new"),
                                (self.a, "INCRBY n 5"), (self.b, "INCRBY n 7"),
                                (self.a, "ZADD z 2.5 m"),
                                (self.b, "SETRANGE long 300 y"), (self.b, "XADD s 2 g w"),
                                (self.a, "RPUSH l c"), (self.b, ["SET", "\x1b[2J", "\x07\r\n"])):
            run(client, command)
            moment()

    def test_rows_tell_values_times_writers_and_what_repair_does(self):
        found = explained(self.compare(*self.sides)[1])
        elements = found["h"]["elements"]
        self.assertEqual((found["h"]["a"]["type"], elements["only_in_a"], elements["different"]),
                         ("hash", 1, 2))
        first = elements["first"][0]
        self.assertEqual((first["a"]["value"], first["b"]["value"], first["newer"]),
                         ('"old"', '"new"', "b"))
        self.assertIn("writer_id:" + first["b"]["writer"], self.b.text("INFO", "everything"))
        self.assertEqual(steps(found["h"]),
                         {"f1": "copy_to_a", "f2": "copy_to_b", "only": "copy_to_b"})
        self.assertEqual((found["n"]["repair"], found["long"]["repair"], steps(found["s"])),
                         ("merge", "copy_to_a", {"entry 2-0": "copy_to_a"}))
        self.assertIn("y", found["long"]["b"]["value"].split("(")[0])
        self.assertEqual(found["z"]["elements"]["first"][0]["a"]["value"], '"2.5"')
        text = self.tool("compare", *self.sides, code=1)
        self.assertRegex(text,
                         r'"f1": repair copies it to A\n +A  "old", written .* UTC by \w{16}\n')
        self.assertRegex(text, r"\A[ -~\n]*\Z")
        self.assertNotIn("repair", self.tool("compare", *self.sides, "--max-elements", 0, code=1))
        one_way = self.compare(*self.sides, "--direction", "push", "--dry-run", command="repair")[1]
        self.assertEqual(steps(explained(one_way)["h"])["f1"], "none")
        self.tool("repair", *self.sides)
        self.assertEqual([self.a.text("HGET", "h", "f1"), self.b.text("HGET", "h", "f2"),
                          self.b.text("GET", "n")], ["new", "x", "13"])

    def test_keys_tell_values_and_elements(self):
        found = explained(self.compare(*(f"redis://{side}" for side in self.sides))[1])
        self.assertEqual(steps(found["h"]), dict.fromkeys(("f1", "f2", "only"), "copy_to_b"))
        self.assertEqual((steps(found["l"]), steps(found["s"])["entry 2-0"]),
                         ({"index 2": "copy_to_b"}, "delete_at_b"))
        self.assertEqual((found["n"]["a"]["value"], found["n"]["b"]["value"]), ('"6"', '"8"'))
        self.assertNotIn("written_ms", found["n"]["a"])


class WholeClusters(BackupCase):
    def proxied(self, cluster):
        client = self.connect(cluster[0])
        run(client, "CLIENT ROUTING PROXY")
        return client

    def test_three_shards_and_two(self):
        east, west = (Cluster(self, count, 30000).create(count) for count in (3, 2))
        fill(self.proxied(east), 300)
        run(self.proxied(east), ["FUNCTION", "LOAD", LIBRARY % 1])
        run(self.proxied(west), "SET a west", "SET b west")
        sides = node(east[1]), node(west[1])
        self.assertIn("--cluster", self.tool("compare", *sides, code=1))
        self.assertEqual(self.found(self.compare(*sides, "--cluster")[1]),
                         {"missing_here": ["a", "b"],
                          "missing_there": [*map(key, range(300)), "lib"]})
        self.assertIn("mended: 303 keys",
                      self.tool("repair", *sides, "--cluster", "--direction", "both"))
        self.assert_equal(*sides, "--cluster")
        self.assert_equal(*(f"redis://{side}" for side in sides))

    def test_a_cluster_and_its_backup(self):
        cluster = Cluster(self, 2, 30000).create(2)
        client, backup = self.proxied(cluster), f"backup:{self.folder}"
        write_all_types(client)
        self.archive(cluster[0])
        change_all_types(client)
        before = moment()
        run(client, "HSET hash300 count 9", "DEL geo", "SET new 1")
        self.await_archived()
        for live in (node(cluster[1]), f"redis://{node(cluster[1])}"):
            self.assert_equal(backup, live, TMPDIR=str(self.temp))
            report = self.compare(backup, live, at(before))[1]
            self.assertEqual(sorted(explained(report)), ["geo", "hash300", "new"])
            self.assertEqual(list(steps(explained(report)["hash300"])), ["count"])
        self.assertIn("not to one", cli("repair", backup, live, "--direction", "pull")[2])
        self.tool("repair", live, backup, at(before), "--delete")
        self.assert_equal(backup, live, at(before))


if __name__ == "__main__":
    main()
