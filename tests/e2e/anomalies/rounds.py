"""Runs rounds on nine nodes in three shards. In each, clients on both sides run all workloads in a
few slots, while the shard of the first slot suffers one fault."""

import collections
import random
import threading
import time

from anomalies import faults
from anomalies.bullmq import BullMq
from anomalies.client import Client, Refused, Unknown
from anomalies.workloads import LOST, workloads
from harness.cluster import SETTLE_TIMEOUT_S
from harness.partitions import FAULT_LASTS_S, PRIMARIES, PlacedCluster
from harness.server import wait_until
from harness.workload import slot_of, tags_of

NODES = 9
CALM_S = 1.0  # before and after the fault
STEP_PAUSE_S = 0.002
ACKNOWLEDGED = "acknowledged"

Mode = collections.namedtuple("Mode", "options is_strict")
# With one copy, only a synced write survives the loss of power.
MERGE = Mode(["--appendfsync", "always"], False)
STRICT = Mode(["--cluster-consistency", "strict"], True)


def insist(action, what):
    """Repeats the action until it has its replies, and returns its result."""
    results = []

    def is_done():
        try:
            results.append(action())
        except (Refused, Unknown):
            return False
        return True
    wait_until(is_done, SETTLE_TIMEOUT_S, what)
    return results[0]


class Round:
    def __init__(self, cluster, number, packages):
        self.cluster = cluster
        self.number = number
        tags = [tags_of((number + shard) % PRIMARIES, PRIMARIES)[number // PRIMARIES % 2]
                for shard in range(2)]
        self.slot = slot_of(tags[0])
        self.by_slot = [workloads(f"{{{tag}}}:{number}") for tag in tags]
        self.bullmq = BullMq(f"{{{tags[0]}}}:{number}", packages) if packages else None
        self.is_over = threading.Event()

    def client(self, place, first=()):
        return Client(place, dict.fromkeys([*first, *self.cluster.addresses()]))

    def work(self, client, loads, seed):
        draw = random.Random(seed)
        while not self.is_over.wait(STEP_PAUSE_S):
            try:
                draw.choice(loads).step(client, draw)
            except (Refused, Unknown):
                pass
        client.close()

    def set_up(self):
        """The Target. Every node has what was set up, so no fault can take that."""
        client = self.client(self.cluster.near)
        for load in reversed(sum(self.by_slot, [])):
            insist(lambda load=load: load.set_up(client), "a workload is set up")
        client.close()
        self.cluster.wait_at_rest()
        primary = self.cluster.nodes[self.cluster.addresses().index(client.address)]
        return faults.Target(self.cluster, primary, self.cluster.replicas(primary), self.slot)

    def run(self, fault):
        target = self.set_up()
        victim = (target.primary.server.host, target.primary.port)
        places = (self.cluster.near, self.cluster.far)
        sides = [(place, loads) for place in places for loads in (self.by_slot[0], *self.by_slot)]
        threads = [threading.Thread(target=self.work, args=(self.client(place, [victim]), loads,
                                                            f"{self.number} {index}"))
                   for index, (place, loads) in enumerate(sides)]
        try:
            for place in places if self.bullmq else ():
                self.bullmq.start(place, victim)
            for thread in threads:
                thread.start()
            time.sleep(CALM_S)
            mend = fault(target)
            time.sleep(FAULT_LASTS_S)
            mend()
            time.sleep(CALM_S)
        finally:
            self.is_over.set()
            if self.bullmq:
                self.bullmq.stop()
            for thread in filter(threading.Thread.is_alive, threads):
                thread.join()
        self.cluster.wait_at_rest()

    def judge(self):
        found = collections.Counter()
        client = self.client(self.cluster.near)
        set_aside = self.cluster.set_aside()
        for load in filter(None, [*sum(self.by_slot, []), self.bullmq]):
            found.update(insist(
                lambda load=load: load.judge(client, lambda name: name.encode() in set_aside),
                "the data are read"))
            found[ACKNOWLEDGED] += len(load.acknowledged)
        client.close()
        return found


def run(binary, mode, chosen, packages=None, first=0):
    """Yields each of the chosen faults with what its round has shown, as a Counter. `packages`: the
    folder of BullMQ, or None to leave it out."""
    options = [*mode.options, "--cluster-allow-replica-migration", "no"]
    with PlacedCluster(binary, options, nodes=NODES, has_all_faults=True) as cluster:
        for number, fault in enumerate(chosen, first):
            this = Round(cluster, number, packages)
            try:
                this.run(fault)
                found = this.judge()
            except AssertionError:
                cluster.print_logs()
                raise
            if fault is faults.lose_disk_of_primary and not mode.is_strict:
                del found[LOST]  # the last writes had no other copy
            yield fault, found
