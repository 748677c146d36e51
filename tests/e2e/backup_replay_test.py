#!/usr/bin/env python3
"""Undoing a flush or a mass deletion when clients have written some of the keys anew."""

import json
import threading

from backup_test import PATIENT_MS, BackupCase, at, moment, run
from harness.case import main, wait_until
from harness.cli import FAR, fill, key
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.quick import heavy
from harness.waiting import plain

BEFORE = ("--before", "last")
JOBS = [f"job{number}" for number in range(5000)]


class ReplayCase(BackupCase):
    def ask(self, command):
        return plain(self.client.call(*command.split()))

    def flush(self, *later, command="FLUSHALL"):
        """Returns the moment before the flush."""
        before = moment()
        run(self.client, command, *later)
        self.await_archived()
        return before

    def ledgers(self):
        return self.ask("KEYS syntropy-restore*")

    def replays_as_if_nothing_was_flushed(self):
        model = self.start_server()
        earlier = [["RPUSH", "jobs", *JOBS], "LPUSH left a b", "SET count 40", "SET one 1",
                   "SADD set a b", "ZADD ranks 1 a 2.5 b", "PFADD sketch a b c", "SET idle 1",
                   "HSET small n 5 name old kept 1", f"HPEXPIREAT small {FAR} FIELDS 1 kept",
                   ["HSET", "wide", "n", 5, "text", "x" * 300], f"PEXPIREAT set {FAR}",
                   ["HSET", "large", *(word for n in range(700) for word in (n, n))],
                   "XADD stream 1-1 a b", "XGROUP CREATE stream group 0"]
        later = ["RPUSH jobs late", "LPUSH left c", "LPUSH left d", "INCR count", "INCRBY count 2",
                 "INCR one", "SADD set c", "ZADD ranks 3 c", "PFADD sketch d", "SET new 1",
                 "HINCRBY small n 2", "HSET small name new", ["HSET", "wide", "text", "y" * 300],
                 "HINCRBY wide n 1", ["HSET", "large", *(["pad", 1] + list(range(1000, 2400)))],
                 "HINCRBY large 7 1", "XADD stream 2-1 c d"]
        run(self.connect(model), *earlier, *later)
        run(self.client, *earlier)
        self.archive(self.source)
        self.flush(*later)
        self.restore(self.source, *BEFORE, "--replay")
        expected = self.connect(model)
        for command in ("PFCOUNT sketch", "XRANGE stream - +",
                        "XREADGROUP GROUP group reader STREAMS stream >", "DEL sketch",
                        "DEL stream"):
            self.assertEqual(self.ask(command), plain(expected.call(*command.split())))
        self.assert_same(model, self.source)
        self.restore(self.source, *BEFORE, "--replay", code=1)
        run(self.client, "DEL sketch", "DEL stream")
        for name, command in (("jobs", "LLEN"), ("count", "GET"), ("wide", "HGETALL")):
            self.assertEqual(self.client.call(command, name), expected.call(command, name))


class SingleNode(ReplayCase):
    def setUp(self):
        super().setUp()
        self.source = self.start_server()
        self.client = self.connect(self.source)

    def test_missing_names_the_skipped_keys_and_a_replay_completes_them(self):
        run(self.client, ["RPUSH", "jobs", *JOBS], "SET count 5000", "RPUSH other a b")
        self.archive(self.source)
        before = self.flush("RPUSH jobs late", "INCR count")
        for choice in (BEFORE, [at(before)]):
            report = self.restore(self.source, *choice, "--missing", code=1)
            self.assertRegex(report, r'written since: 2\n')
            for text in ('"jobs" in database 0', '"count" in database 0', "--replay"):
                self.assertIn(text, report)
            run(self.client, "RPUSH other c")
        self.assertEqual(self.ask("LLEN jobs"), "1")
        self.restore(self.source, *BEFORE, "--replay")
        self.assertEqual(self.ask("LRANGE jobs 0 -1"), [*JOBS, "late"])
        self.assertEqual(self.ask("GET count"), "5001")
        self.assertEqual(self.ask("LRANGE other 0 -1"), ["a", "b", "c", "c"])
        self.assertEqual(self.ledgers(), [])

    def test_all_types(self):
        self.replays_as_if_nothing_was_flushed()

    def test_documents_are_united(self):
        many = {f"member {number}": "x" * 100 for number in range(700)}
        old = {"items": ["tea"], "total": 40, "name": "old", "gone": 1, "it's": {"a": 1, "b": [2]},
               "address": {"street": "old", "floor": 2}}
        skeleton = {"items": [], "total": 0, "gone": 0, "it's": {"b": []}, "address": {}}
        whole = {"items": ["tea", "milk"], "total": 42, "name": "new",
                 "it's": {"a": 1, "b": [2, 3]}, "address": {"street": "new"}}
        earlier, later = [], []
        for name, more in (("small", {}), ("large", many)):
            earlier.append(["JSON.SET", name, "$", json.dumps(old | more)])
            later += [["JSON.SET", name, "$", json.dumps(skeleton), "NX"],
                      f'JSON.ARRAPPEND {name} $.items "milk"', f"JSON.NUMINCRBY {name} $.total 2",
                      f'JSON.SET {name} $.name "new"', f"JSON.DEL {name} $.gone",
                      f"JSON.ARRAPPEND {name} $[\"it's\"].b 3",
                      f'JSON.SET {name} $.address {{"street":"new"}}',
                      *(["JSON.SET", name, f'$["{member}"]', '"y"'] for member in list(more)[1:])]
        run(self.client, *earlier, 'JSON.SET plain $ {"a":1,"b":1}', "JSON.SET root $ [1]",
            'JSON.SET same $ {"n":1}', f"PEXPIREAT plain {FAR}")
        self.archive(self.source)
        self.flush(*later, 'JSON.SET plain $ {"b":2}', "JSON.SET root $ []",
                   "JSON.ARRAPPEND root $ 2", 'JSON.SET same $ {"n":0}',
                   "JSON.NUMINCRBY same $.n 1")
        self.restore(self.source, *BEFORE, "--replay")
        large = whole | dict.fromkeys(many, "y") | {"member 0": "x" * 100}
        for name, document in (("small", whole), ("large", large), ("plain", {"a": 1, "b": 2}),
                               ("root", [1, 2]), ("same", {"n": 2})):
            self.assertEqual(json.loads(self.ask(f"JSON.GET {name}")), document, name)
        self.assertEqual(int(self.ask("PEXPIRETIME plain")), FAR)

    def test_a_document_that_may_lack_a_restored_value_is_named(self):
        cases = {"array": ('{"v":[1],"kept":1}', '{"v":[2]}'), "root": ('{"a":1}', "[1]"),
                 "fraction": ('{"v":1.5}', '{"v":0}'), "started": ('{"v":500}', '{"v":100}')}
        run(self.client, *(["JSON.SET", name, "$", old] for name, (old, _) in cases.items()))
        self.archive(self.source)
        self.flush(*(["JSON.SET", name, "$", new] for name, (_, new) in cases.items()),
                   "JSON.NUMINCRBY fraction $.v 0.5", "JSON.NUMINCRBY started $.v 1")
        report = self.restore(self.source, *BEFORE, "--replay", code=1)
        for name in cases:
            self.assertRegex(report, f'"{name}" in database 0: values such as')
        self.assertEqual(json.loads(self.ask("JSON.GET array")), {"v": [2], "kept": 1})

    def test_a_write_that_the_flush_took_in_its_own_commit_is_no_later_write(self):
        run(self.client, "SET count 5")
        self.archive(self.source)
        self.flush("INCR count", "FLUSHALL", "EXEC", "INCR count", command="MULTI")
        self.restore(self.source, *BEFORE, "--replay")
        self.assertEqual(self.ask("GET count"), "6")

    def test_clients_go_on_writing(self):
        run(self.client, ["RPUSH", "jobs", *JOBS], "SET count 5000")
        self.archive(self.source)
        self.flush("RPUSH jobs 0", "INCR count")
        writer, stop, pushed = self.connect(self.source), threading.Event(), ["0"]

        def write():
            while not stop.wait(0.005):
                pushed.append(str(len(pushed)))
                run(writer, ["RPUSH", "jobs", pushed[-1]], "INCR count")
        thread = threading.Thread(target=write)
        thread.start()
        try:
            self.restore(self.source, *BEFORE, "--replay")
        finally:
            stop.set()
            thread.join()
        self.assertEqual(self.ask("LRANGE jobs 0 -1"), JOBS + pushed)
        self.assertEqual(int(self.ask("GET count")), 5000 + len(pushed))

    def test_what_cannot_be_replayed_is_named(self):
        run(self.client, "MSET text old assigned 7 typed 1 same 1", "ZADD ranks 1 a 2 b",
            "HSET prices sum 1.5", "XADD stream 5-1 a b", "RPUSH unseen a")
        archiver = self.archive(self.source)
        self.flush("APPEND text new", "INCR assigned", "SET assigned 0", "INCR assigned",
                   "SADD typed a", "SET same 1", "ZINCRBY ranks 1 a", "HINCRBYFLOAT prices sum 1",
                   "XADD stream 1-1 c d")
        archiver.terminate()
        archiver.wait()
        run(self.client, "RPUSH unseen b")
        report = self.restore(self.source, *BEFORE, "--replay", code=1)
        for name, why in (("text", "APPEND"), ("assigned", "SET"), ("typed", "another type"),
                          ("ranks", "ZINCRBY"), ("prices", "increment"), ("stream", "ids"),
                          ("unseen", "archive")):
            self.assertRegex(report, f'"{name}" in database 0: .*{why}')
        self.assertIn("written since: 7\n", report)
        self.assertEqual(self.ask("MGET text assigned"), ["new", "1"])
        self.assertEqual(self.ask("ZRANGE ranks 0 -1"), ["a", "b"])

    @heavy
    def test_without_an_archiver_the_ledger_prevents_a_second_replay(self):
        run(self.client, "RPUSH jobs a", "SET count 5")
        archiver = self.archive(self.source)
        self.flush("RPUSH jobs b", "INCR count")
        archiver.terminate()
        archiver.wait()
        for _ in range(2):
            self.assertIn("delete it", self.restore(self.source, *BEFORE, "--replay"))
            self.assertEqual((self.ask("LLEN jobs"), self.ask("GET count")), ("2", "6"))

    def test_a_key_that_an_earlier_restore_brought_back_is_not_doubled(self):
        run(self.client, "RPUSH jobs a b")
        self.archive(self.source)
        self.flush()
        for _ in range(2):
            self.restore(self.source, *BEFORE, "--missing")
        self.assertEqual(self.ledgers(), [])
        run(self.client, "LPOP jobs")
        self.assertIn("earlier restore", self.restore(self.source, *BEFORE, "--replay", code=1))
        self.assertEqual(self.ask("LRANGE jobs 0 -1"), ["b"])

    def test_a_database_that_was_not_flushed_is_left_alone(self):
        run(self.client, "SELECT 1", "RPUSH jobs a", "SELECT 0", "RPUSH jobs a")
        self.archive(self.source, "--every", "1")
        self.assertIn("--before", self.restore(self.source, "--replay", code=2))
        self.flush(command="FLUSHDB")
        count = len(self.listed())
        wait_until(lambda: len(self.listed()) > count, SETTLE_TIMEOUT_S, "another backup is taken")
        run(self.client, "LPUSH jobs b", "SELECT 1", "RPUSH jobs b")
        self.restore(self.source, *BEFORE, "--replay")
        self.assertEqual(self.ask("LRANGE jobs 0 -1"), ["a", "b"])
        run(self.client, "SELECT 0")
        self.assertEqual(self.ask("LRANGE jobs 0 -1"), ["b", "a"])

    def test_a_mass_deletion(self):
        fill(self.client, 3000)
        run(self.client, "RPUSH jobs a", "MSET count 5 survivor 5")
        self.archive(self.source)
        for _ in range(2):  # the node counts its keys once a second
            self.await_archived()
        run(self.client, ["DEL", "jobs", "count", *map(key, range(2000))], "RPUSH jobs b",
            "INCR count", "INCR survivor")
        wait_until(lambda: self.listed()[0]["events"], SETTLE_TIMEOUT_S, "it is noticed")
        self.assertIn("written since: 2\n", self.restore(self.source, *BEFORE, "--missing", code=1))
        self.restore(self.source, *BEFORE, "--replay")
        self.assertEqual(self.ask("MGET count survivor"), ["6", "6"])
        self.assertEqual((self.ask("LRANGE jobs 0 -1"), self.ask("DBSIZE")), (["a", "b"], "3003"))


class Shards(ReplayCase):
    def test_all_types(self):
        self.source = Cluster(self, 2, PATIENT_MS).create(2)[0]
        self.client = self.connect(self.source)
        run(self.client, "CLIENT ROUTING PROXY")
        self.replays_as_if_nothing_was_flushed()


if __name__ == "__main__":
    main()
