#!/usr/bin/env python3
"""Scripts and functions in a cluster: slots, replicas, the proxy, moves and failovers."""

from harness.case import E2ETest, main, wait_until
from harness.cli import cli, node
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.scripts import OK, library, library_names

# Of two primaries, the first has the slots of b and c, and the second that of a.
INCR = "return redis.call('INCR', ARGV[1])"
AMONG_LIBRARIES = b"{\xfffunctions}key"
PATIENT_MS = 60_000  # no failover but those that a test asks for


def settled(condition, what):
    wait_until(condition, SETTLE_TIMEOUT_S, what)


class ScriptsInACluster(E2ETest):
    def test_slots_replicas_and_the_proxy(self):
        first, second, replica = Cluster(self, 3, PATIENT_MS).create(2).nodes
        for key in ("{b}undeclared", "c"):
            self.assertEqual(first.text("EVAL", INCR, 1, "b", key), "1")
        for where, command, error in (
                (first, [INCR, 1, "a"], "MOVED"),
                (first, [INCR, 2, "b", "c"], "CROSSSLOT"),
                (first, [INCR, 0, "a"], "ERR Script attempted to access a non local key"),
                (first, ["#!lua\n" + INCR, 1, "b", "c"], "ERR Script attempted to access keys"),
                (first, ["#!lua flags=no-cluster\n", 0], "ERR Can not run script on cluster"),
                (first, ["redis.call('CLUSTER', 'NODES')", 0], "ERR This Redis command is not"),
                (replica, ["return 1", 1, "b"], "MOVED")):
            self.assert_error(where, ["EVAL", *command], error)

        replica.text("READONLY")
        settled(lambda: replica.text("EVAL", "return redis.call('GET', 'c')", 1, "c") == "1",
                "the replica has the write")
        self.assert_error(replica, ["EVAL", INCR, 1, "b", "b"], "READONLY")
        self.assert_error(replica, ["EVAL", "#!lua\nreturn 1", 1, "b"], "MOVED")

        proxy = self.connect(replica.server)
        proxy.text("CLIENT", "ROUTING", "PROXY")
        sha = proxy.text("SCRIPT", "LOAD", "return #KEYS")
        self.assertEqual(proxy.text("FUNCTION", "LOAD", library("f")), "f")
        for keys in ([], ["a"], ["b"]):
            self.assertEqual(proxy.integer("EVALSHA", sha, len(keys), *keys), len(keys))
            self.assertEqual(proxy.integer("FCALL", "f", len(keys), *keys), 1)
        self.assert_reply(proxy, ["SCRIPT", "EXISTS", sha], ("*", [(":", b"1")]))
        second.text("SCRIPT", "FLUSH")
        self.assert_reply(proxy, ["SCRIPT", "EXISTS", sha], ("*", [(":", b"0")]))
        self.assert_reply(proxy, ["FUNCTION", "FLUSH"], OK)
        self.assertEqual(library_names(first) + library_names(second), [])

    def test_functions_stay_with_their_shard_when_their_slot_moves(self):
        cluster = Cluster(self, 2, PATIENT_MS).create(2)
        slot = int(cluster[0].text("CLUSTER", "KEYSLOT", AMONG_LIBRARIES))
        source = cluster.owner_of_slot(slot)
        target = cluster[1 - cluster.nodes.index(source)]
        source.text("FUNCTION", "LOAD", library("source"))
        target.text("FUNCTION", "LOAD", library("target"))
        source.text("SET", AMONG_LIBRARIES, 0)
        self.assertEqual(source.text("CLUSTER", "COUNTKEYSINSLOT", slot), "1")
        proxy = self.connect(source.server)
        proxy.text("CLIENT", "ROUTING", "PROXY")
        source.text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target.id())
        counts = []

        def moved():
            counts.append(proxy.integer("EVAL", INCR, 1, AMONG_LIBRARIES, AMONG_LIBRARIES))
            return source.keys() == 0

        settled(moved, "the source has removed the slot's rows")
        self.assertEqual(counts, list(range(1, len(counts) + 1)))
        self.assertEqual([library_names(source), library_names(target)], [["source"], ["target"]])

        added = Cluster(self, 1, PATIENT_MS)[0]
        code, _, error = cli("cluster", "add", node(added), "-p", source.port, "--yes")
        self.assertEqual((code, library_names(added)), (0, ["source"]), error)

    def test_libraries_survive_a_failover_and_a_flush(self):
        old, new = Cluster(self, 2, 1000).create(1).nodes
        for name in ("deleted", "kept", "replaced"):
            old.text("FUNCTION", "LOAD", library(name))
        old.kill()
        new.take_over()
        settled(lambda: new.call("FUNCTION", "DELETE", "deleted") == OK, "it takes writes")
        new.text("FUNCTION", "LOAD", "REPLACE", library("replaced", "return 'newer'"))
        new.text("FLUSHALL")
        old.start()
        for one in (old, new):
            settled(lambda: library_names(one) == ["kept", "replaced"]
                    and one.call("FCALL", "replaced", 0) == ("$", b"newer"), "both have them")
            self.assertEqual(cli("verify", node(one))[0], 0)


if __name__ == "__main__":
    main()
