#!/usr/bin/env python3
"""Slots that go to another shard: by CLUSTER MIGRATESLOTS under load, with either side killed at any
moment, and by the commands with which an operator places slots by hand."""

import binascii
import os
import random
import signal
import threading
import time

from harness.case import main, wait_until
from harness.cli import CompareCase
from harness.cluster import SETTLE_TIMEOUT_S, SLOTS, Cluster
from harness.quick import heavy

KEYS = 2000
KILLS = int(os.environ.get("SYNTROPY_E2E_KILLS", "4"))


def error(reply):
    """The text of a reply that must be an error; nothing when it is none."""
    return reply[1].decode() if reply[0] == "-" else ""


def slot_keys(count):
    """Keys with their slots."""
    return {f"key:{i}": binascii.crc_hqx(b"key:%d" % i, 0) % SLOTS for i in range(count)}


class SlotMoves(CompareCase):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self, 6).create(3)
        self.slots = slot_keys(KEYS)
        for index, primary in enumerate(self.cluster.nodes[:3]):
            own = range(index * SLOTS // 3, (index + 1) * SLOTS // 3)
            with primary.connect() as connection:
                replies = connection.pipeline([("SET", key, "0") for key, slot in self.slots.items()
                                               if slot in own])
            self.assertEqual(set(replies), {("+", b"OK")})

    def owners(self):
        """The nodes that say of a slot that it is theirs, by slot."""
        owners = [[] for _ in range(SLOTS)]
        for node in self.cluster.nodes:
            if node.server.process is None:
                continue
            mine = next(known for known in node.nodes().values() if "myself" in known["flags"])
            for part in mine["slots"]:
                first, _, last = part.partition("-")
                if first.isdigit():
                    for slot in range(int(first), int(last or first) + 1):
                        owners[slot].append(node)
        return owners

    def owner(self, slot):
        """The only node that says that the slot is its own."""
        owners = self.owners()[slot]
        return owners[0] if len(owners) == 1 else None

    def ask(self, node, *command):
        """The reply of the node, or of the one that it sends to: its slots may be on their way."""
        reply = node.call(*command)
        if not error(reply).startswith("MOVED"):
            return reply
        port = int(error(reply).rpartition(":")[2])
        return next(node for node in self.cluster.nodes if node.port == port).call(*command)

    def write(self, key, value):
        """Until it is written, wherever it belongs."""
        wait_until(lambda: not error(self.ask(self.cluster[0], "SET", key, value)),
                   SETTLE_TIMEOUT_S, f"{key} is written")

    def move(self, source, target, first, last):
        source.text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, last, "NODE", target.id())

    def state(self, node):
        moves = node.call("CLUSTER", "GETSLOTMIGRATIONS")[1]
        words = [content.decode() if isinstance(content, bytes) else content
                 for _, content in moves[0][1]]
        return dict(zip(words[::2], words[1::2]))

    def check_all(self, expected):
        """Every key has its value at its owner, and nobody else answers for it."""
        self.cluster.wait_ok()
        owners = self.owners()
        for key, value in expected.items():
            at = owners[self.slots[key]]
            self.assertEqual(len(at), 1, f"owners of slot {self.slots[key]}")
            self.assertEqual(self.ask(at[0], "GET", key)[1], value.encode(), key)
        wait_until(lambda: sum(node.keys() for node in self.cluster.nodes if node.is_primary())
                   == len(expected), SETTLE_TIMEOUT_S, "no row is doubled")

    def test_under_load_nothing_is_lost(self):
        for node in self.cluster.nodes:  # who is kept from the processor isn't to be taken for dead
            node.text("CONFIG", "SET", "cluster-node-timeout", "10000")
        source, target = self.cluster[0], self.cluster[1]
        written = {key: "0" for key in self.slots}
        stop = threading.Event()
        failures = []

        def load(seed):
            names = [key for key in self.slots if hash(key) % 4 == seed]
            ports = {node.port: node.connect() for node in self.cluster.nodes[:3]}
            at = ports[source.port]
            number = 0
            while not stop.is_set():
                number += 1
                key = names[number % len(names)]
                refusal = error(at.call("SET", key, str(number)))
                if refusal.startswith("MOVED"):
                    at = ports[int(refusal.rpartition(":")[2])]
                elif refusal and not refusal.startswith("TRYAGAIN"):
                    failures.append(refusal)
                if refusal:
                    continue
                written[key] = str(number)
            for connection in ports.values():
                connection.close()

        threads = [threading.Thread(target=load, args=(seed,)) for seed in range(4)]
        for thread in threads:
            thread.start()
        try:
            for first, last in ((0, 1000), (1001, 3000)):
                self.move(source, target, first, last)
                wait_until(lambda: self.state(source)["state"] == "success", SETTLE_TIMEOUT_S,
                           "the slots have gone")
        finally:
            stop.set()
            for thread in threads:
                thread.join()
        self.assertEqual(failures, [])
        self.assertEqual(self.owner(3000).id(), target.id())
        self.assertEqual(self.owner(3001).id(), source.id())
        self.assertEqual(self.state(target)["operation"], "IMPORT")
        self.check_all(written)

    @heavy
    def test_either_side_may_be_killed_at_any_moment(self):
        randomly = random.Random(7)
        expected = {key: "0" for key in self.slots}
        for round_number in range(KILLS):
            first = 700 * (round_number % 7)
            source = self.owner(first)
            target = next(node for node in self.cluster.nodes
                          if node.is_primary() and node.id() != source.id())
            for key, slot in self.slots.items():
                if first <= slot < first + 700:
                    self.write(key, str(round_number))
                    expected[key] = str(round_number)
            self.move(source, target, first, first + 699)
            time.sleep(randomly.random() * 0.3)
            victims = (source,), (target,), (source, target)
            for node in victims[round_number % 3]:
                node.kill()
            for node in victims[round_number % 3]:
                node.start()
            wait_until(lambda f=first: self.owner(f) is not None, SETTLE_TIMEOUT_S, "one owner")
            self.check_all(expected)

    def test_what_cannot_be_is_refused(self):
        source, target = self.cluster[0], self.cluster[1]
        replica = self.cluster.replica_of(target)[0]
        for args, expected in (
                (("SLOTSRANGE", "0", "1", "NODE", source.id()),
                 "ERR Target node can not be the source node."),
                (("SLOTSRANGE", "0", "1", "NODE", replica.id()), "ERR Target node is not a master"),
                (("SLOTSRANGE", "0", "1", "NODE", "x"), "ERR Unknown node x"),
                (("SLOTSRANGE", "0", str(SLOTS - 1), "NODE", target.id()),
                 "ERR Slots are not served by this node"),
                (("SLOTSRANGE", "0", "NODE", target.id(), "1"), "ERR"),
                (("SLOTSRANGE", "2", "1", "NODE", target.id()),
                 "ERR start slot number 2 is greater than end slot number 1")):
            refusal = error(source.call("CLUSTER", "MIGRATESLOTS", *args))
            self.assertTrue(refusal.startswith(expected), f"{args}: {refusal}")
        self.assertEqual(error(source.call("CLUSTER", "CANCELSLOTMIGRATIONS")),
                         "ERR No migrations ongoing")

    def test_a_move_waits_for_a_node_that_is_away_and_can_be_canceled(self):
        source, target = self.cluster[0], self.cluster[1]
        replica = self.cluster.replica_of(source)[0]
        replica.kill()
        self.move(source, target, 0, 100)
        wait_until(lambda: "away" in self.state(source)["message"], SETTLE_TIMEOUT_S,
                   "it says why it waits")
        source.text("CLUSTER", "CANCELSLOTMIGRATIONS")
        self.assertEqual(self.state(source)["state"], "canceled")
        source.text("CONFIG", "SET", "cluster-slot-migration-log-max-len", "1")
        self.move(source, target, 0, 50)
        self.assertEqual(len(source.call("CLUSTER", "GETSLOTMIGRATIONS")[1]), 1, "the first is forgotten")
        source.text("CLUSTER", "CANCELSLOTMIGRATIONS")
        replica.start()
        self.cluster.wait_ok()
        self.check_all({key: "0" for key in self.slots})

    def test_setslot_orders_a_move_whose_failure_is_an_error(self):
        source, target = self.cluster[0], self.cluster[1]
        key, slot = next((k, s) for k, s in self.slots.items() if s < SLOTS // 3)
        self.assertIn("is not on its way here",
                      error(target.call("CLUSTER", "SETSLOT", slot, "NODE", target.id())))
        # The target's replica confirms nothing, so the move lasts until it is canceled.
        replica = self.cluster.replica_of(target)[0]
        replica.server.suspend()
        try:
            source.text("CLUSTER", "SETSLOT", slot, "MIGRATING", target.id())
            source.text("CLUSTER", "CANCELSLOTMIGRATIONS")
        finally:
            os.kill(replica.server.process.pid, signal.SIGCONT)
        self.assertIn("has failed: canceled", error(source.call("CLUSTER", "GETKEYSINSLOT", slot, 10)))
        self.assertIn(("$", key.encode()), source.call("CLUSTER", "GETKEYSINSLOT", slot, 10)[1])

        target.text("CLUSTER", "SETSLOT", slot, "IMPORTING", source.id())
        source.text("CLUSTER", "SETSLOT", slot, "MIGRATING", target.id())
        self.assertEqual(source.call("CLUSTER", "GETKEYSINSLOT", slot, 10), ("*", []))
        self.assertTrue(error(source.call("GET", key)).startswith(f"MOVED {slot} "))
        for node in (target, source, self.cluster[2]):
            node.text("CLUSTER", "SETSLOT", slot, "NODE", target.id())
        target.text("ASKING")
        self.assertEqual(target.text("GET", key), "0")

        empty = next(s for s in range(SLOTS // 3) if s not in self.slots.values())
        for node in (source, target):
            node.text("CLUSTER", "SETSLOT", empty, "NODE", target.id())
        self.assertIs(self.owner(empty), target)
        self.check_all({key: "0" for key in self.slots})

    def test_keys_of_a_slot_that_is_deleted_stay_or_are_set_aside(self):
        source, target = self.cluster[0], self.cluster[1]
        key, slot = next((k, s) for k, s in self.slots.items() if s < SLOTS // 3)
        source.text("CLUSTER", "DELSLOTS", slot)
        self.assertIn("CLUSTERDOWN", error(source.call("GET", key)))
        source.text("CLUSTER", "ADDSLOTS", slot)
        self.assertEqual(source.text("GET", key), "0")
        wait_until(lambda: len({at.nodes()[source.id()]["epoch"] for at in (source, target)}) == 1,
                   SETTLE_TIMEOUT_S, "the target has heard that the slot is back")
        for node in (target, source):
            node.text("CLUSTER", "DELSLOTS", slot)
        target.text("CLUSTER", "ADDSLOTS", slot)
        self.assertIs(self.owner(slot), target)
        wait_until(lambda: source.fields("INFO", "replication")["set_aside_entries"] == "1",
                   SETTLE_TIMEOUT_S, "the keys are set aside")
        self.assertIn(key, str(source.call("CLUSTER", "LISTSETASIDE")))

    def test_migrate_moves_keys_to_another_server(self):
        source = self.cluster[0]
        key = next(k for k, s in self.slots.items() if s < SLOTS // 3)
        source.text("SET", key, "v", "PX", "100000")
        self.assertIn("MOVED", error(source.call("MIGRATE", "127.0.0.1", self.cluster[1].port, key, 0, 5000)))
        server = self.start_server()
        other = self.connect(server)
        to = ("127.0.0.1", server.port, "", 0, 5000)
        self.assertEqual(source.text("MIGRATE", *to, "COPY", "KEYS", key), "OK")
        self.assertEqual(source.text("GET", key), "v")
        refusal = error(source.call("MIGRATE", *to, "KEYS", key))
        self.assertTrue(refusal.startswith("ERR Target instance replied with error: BUSYKEY"), refusal)
        self.assertEqual(source.text("MIGRATE", *to, "REPLACE", "KEYS", key), "OK")
        self.assertEqual(source.text("MIGRATE", *to, "KEYS", key), "NOKEY")
        self.assertGreater(int(other.call("PTTL", key)[1]), 90000)
        # As redis-server 7.0.15 has it for this value with an expiry, and for no key.
        self.assertEqual([text for _, text in other.call("DEBUG", "DIGEST-VALUE", key, "none")[1]],
                         [b"311b17018163335616e089f6b951c82c477335ac", b"0" * 40])
        self.assertEqual(other.call("MIGRATE", "127.0.0.1", source.port, key, 0, 5000), ("+", b"OK"))
        self.assertEqual(source.text("GET", key), "v")


if __name__ == "__main__":
    main()
