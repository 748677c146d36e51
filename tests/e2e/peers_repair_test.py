#!/usr/bin/env python3
"""`syntropy repair` with Kvrocks, and between servers that refuse each other's dumps. What arrived
is read by ordinary commands, not by `syntropy compare`."""

from harness.case import main
from harness.cli import cli, node
from harness.contents import differences, fill_all_types, read_contents
from repair_test import RepairCase, url


class Kvrocks(RepairCase):
    def test_all_types_move_in_and_a_hyperloglog_is_named(self):
        kvrocks, server = self.start_peer("kvrocks-2.14"), self.start_server()
        fill_all_types(kvrocks.port, databases=(0,), many=2500)
        before = read_contents(kvrocks.port, [0])
        code, report = self.compare(url(kvrocks), node(server), command="repair")
        counts = report["repair"]
        self.assertEqual((code, counts["copied_to_b"]), (1, len(before) - 1), counts)
        self.assertRegex("\n".join(counts["failures"]), r"^visitors: .*hyperloglog.*PFADD$")
        self.assertEqual(differences(before, read_contents(server.port)),
                         ["missing: (0, b'visitors')"])
        self.assertEqual(differences(before, read_contents(kvrocks.port, [0])), [])

        at_kvrocks = self.connect(kvrocks)
        at_kvrocks.pipeline([("DEL", "visitors"), ("SETBIT", "bits", 3, 1),
                             ("XACK", "stream", "readers", "1-1"), ("HSET", "small hash", "a", 2)])
        self.assertEqual(self.repair(url(kvrocks), node(server))["copied_to_b"], 3)
        self.assert_holds(server, read_contents(kvrocks.port, [0]))

    def test_other_databases_never_land_in_its_only_one(self):
        server, kvrocks = self.start_server(), self.start_peer("kvrocks-2.14")
        self.connect(server).pipeline([("SET", "k", "of 0"), ("SELECT", 1), ("SET", "k", "of 1")])
        code, text, _ = cli("repair", node(server), url(kvrocks))
        self.assertEqual((code, "B has no database 1" in text), (1, True), text)
        self.assertEqual(cli("repair", node(server), url(kvrocks), "--db", 1)[0], 2)
        self.assertEqual(self.connect(kvrocks).text("GET", "k"), "of 0")


class RefusedDumps(RepairCase):
    def test_all_types_go_from_redis_through_a_node_to_valkey_and_back(self):
        servers = [self.start_peer("redis-8.8"), self.start_server(), self.start_peer("valkey-9.1"),
                   self.start_peer("redis-7.4")]
        fill_all_types(servers[0].port)
        expected = read_contents(servers[0].port)
        for source, target in zip(servers, servers[1:]):
            self.assertEqual(self.repair(url(source), url(target))["copied_to_b"], len(expected))
            self.assert_holds(target, expected)

    def test_what_redis_6_cannot_hold_is_named(self):
        server, redis = self.start_server(), self.start_peer("redis-6.2")
        fill_all_types(server.port, databases=(0,))
        code, report = self.compare(url(server), url(redis), command="repair")
        self.assertEqual(code, 1)
        self.assertEqual(sorted(line.split(":")[0] for line in report["repair"]["failures"]),
                         ["first", "large hash", "second", "small hash"])
        self.assertEqual(
            differences(read_contents(server.port), read_contents(redis.port), slack_ms=60_000),
            ["missing: ('library', b'first')", "missing: ('library', b'second')",
             "missing: (0, b'large hash')", "missing: (0, b'small hash')"])


if __name__ == "__main__":
    main()
