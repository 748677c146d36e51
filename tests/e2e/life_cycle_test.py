#!/usr/bin/env python3
"""What an orchestrator does to nodes with seeds, while a client writes. Nobody sends them a
command. Needs root."""

import itertools
import random
import threading
import unittest

from anomalies.client import Client, Refused, Unknown
from anomalies.rounds import insist
from harness import netns
from harness.case import E2ETest, main, wait_until
from harness.partitions import PORT
from harness.placed_set import PlacedSet
from harness.quick import heavy
from harness.server import server_under_test

WHY_NOT = netns.missing()
KEYS = ("a", "b")  # in different halves of the slots


@unittest.skipIf(WHY_NOT, WHY_NOT)
class LifeCycle(E2ETest):
    def write(self, client, is_over):
        for number in itertools.takewhile(lambda _: not is_over.wait(0.002), itertools.count()):
            try:
                client.call("RPUSH", random.choice(KEYS), number)
                self.acknowledged.add(str(number))
            except (Refused, Unknown):
                pass

    def heal(self):
        self.group.start()
        wanted = len(self.acknowledged) + 20
        wait_until(lambda: len(self.acknowledged) > wanted, 60, "writes go on")

    def restart_all_at(self, places):
        for node, place in zip(self.group.nodes, places):
            node.kill()
            node.server.place = place
        self.heal()

    def suffer(self, spare):
        nodes = self.group.nodes
        first, *others = random.sample(nodes, len(nodes))
        first.start()
        wait_until(lambda: others[0].server.name in first.text("INFO", "problems"), 30,
                   "it reports the seed that doesn't resolve")
        for node in others:
            node.start()
        self.heal()
        self.restart_all_at(spare)
        self.restart_all_at(spare[1:] + spare[:1])
        primary = next(node for node in nodes if node.is_primary())
        primary.kill()
        primary.server.renew()
        self.heal()
        for node in nodes:
            node.server.stop()
            self.heal()

    def check(self, *options, shards=0):
        self.group = self.enterContext(PlacedSet(server_under_test(), options, shards))
        spare = [self.group.network.add(f"spare{index}") for index in range(len(self.group.nodes))]
        client = Client(self.group.near,
                        self.group.addresses() + [(place.address, PORT) for place in spare])
        self.addCleanup(client.close)
        self.acknowledged, is_over = set(), threading.Event()
        writer = threading.Thread(target=self.write, args=(client, is_over))
        writer.start()
        try:
            self.suffer(spare)
        except AssertionError:
            self.group.print_logs()
            raise
        finally:
            is_over.set()
            writer.join()
        found = [number for key in KEYS
                 for number in insist(lambda k=key: client.call("LRANGE", k, 0, -1), "it is read")]
        self.assertEqual(self.acknowledged - set(found), set())
        self.assertEqual(len(found), len(set(found)))

    def test_a_replica_set(self):
        self.check()

    @heavy
    def test_a_cluster(self):
        self.check(shards=2)


if __name__ == "__main__":
    main()
