"""Runs rounds on a cluster of three shards, or on a replica set. In each, clients on both sides run
all workloads, while the shard of the first ones suffers one fault."""

import collections
import contextlib
import random
import threading
import time

from anomalies import faults
from anomalies.bullmq import BullMq
from anomalies.client import Client, Refused, Unknown
from anomalies.workloads import LOST, BankOfDatabases, workloads
from harness.cluster import SETTLE_TIMEOUT_S
from harness.partitions import FAULT_LASTS_S, PRIMARIES, PlacedCluster
from harness.placed_pairs import PlacedPairs
from harness.placed_set import PlacedSet
from harness.server import wait_until
from harness.workload import slot_of, tags_of

NODES = 9
CALM_S = 1.0  # before and after the fault
STEP_PAUSE_S = 0.002
ACKNOWLEDGED = "acknowledged"

# The layouts: a set of three, a set of two with a witness, nine nodes in three shards, six nodes in
# three shards on three hosts, and nine nodes of Redis.
MODES = ("set", "witness", "cluster", "pairs", "redis")
SETS = ("set", "witness")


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
        """The Target. The replicas of Redis get what was set up, so no fault can take that."""
        client = self.client(self.cluster.near)
        for load in reversed(sum(self.by_slot, [])):
            insist(lambda load=load: load.set_up(client), "a workload is set up")
        client.close()
        self.cluster.wait_at_rest()
        primary = self.primary_behind(client.address)
        return faults.Target(self.cluster, primary, self.cluster.replicas(primary), self.slot)

    def primary_behind(self, address):
        return self.cluster.nodes[self.cluster.addresses().index(address)]

    def entry(self, target, _index):
        """Where the client with that index connects first."""
        return (target.primary.server.host, target.primary.port)

    def run(self, fault):
        target = self.set_up()
        places = (self.cluster.near, self.cluster.far)
        sides = [(place, loads) for place in places for loads in (self.by_slot[0], *self.by_slot)]
        threads = [threading.Thread(target=self.work,
                                    args=(self.client(place, [self.entry(target, index)]), loads,
                                          f"{self.number} {index}"))
                   for index, (place, loads) in enumerate(sides)]
        try:
            for index, place in enumerate(places if self.bullmq else ()):
                self.bullmq.start(place, self.entry(target, index))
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
        for load in filter(None, [*sum(self.by_slot, []), self.bullmq]):
            found.update(insist(lambda load=load: load.judge(client), "the data are read"))
            found[ACKNOWLEDGED] += len(load.acknowledged)
        client.close()
        return found


class SetRound(Round):
    """Keys have no hash tag, and clients use all members."""

    def __init__(self, cluster, number, packages):
        super().__init__(cluster, number, None)
        self.by_slot = [[*workloads(f"{name}:{number}"), BankOfDatabases(f"{name}:{number}")]
                        for name in "ab"]
        self.bullmq = BullMq(f"a:{number}", packages) if packages else None

    def primary_behind(self, _address):
        return next(node for node in self.cluster.nodes if node.is_primary())

    def entry(self, _target, index):
        return self.cluster.addresses()[index % len(self.cluster.nodes)]


@contextlib.contextmanager
def running(binary, mode):
    if mode in ("cluster", "redis"):
        # Redis needs appendfsync to keep a write over the loss of power.
        options = ["--cluster-allow-replica-migration", "no",
                   *["--appendfsync", "always"] * (mode == "redis")]
        with PlacedCluster(binary, options, nodes=NODES, has_all_faults=True) as cluster:
            yield cluster
        return
    with (PlacedPairs(binary) if mode == "pairs"
          else PlacedSet(binary, has_witness=mode == "witness")) as group:
        for node in group.nodes:
            node.allow_all_faults()
        group.start()
        yield group


def run(binary, mode, chosen, packages=None, first=0):
    """Yields each of the chosen faults with what its round has shown, as a Counter. `packages`: the
    folder of BullMQ, or None to leave it out."""
    with running(binary, mode) as cluster:
        for number, fault in enumerate(chosen, first):
            this = (SetRound if mode in SETS else Round)(cluster, number, packages)
            try:
                this.run(fault)
                found = this.judge()
            except AssertionError:
                cluster.print_logs()
                raise
            if fault is faults.lose_disk_of_primary and mode == "redis":
                del found[LOST]  # the last writes had no other copy
            yield fault, found
