"""A cluster of machines, each on a loopback address or in a network namespace of its own, and
clients that write to it all the time."""

import contextlib
import itertools
import logging
import os
import random
import signal
import threading
import time

import redis
import redis.cluster

from harness.cli import cli
from harness.resp import Connection, ConnectionClosed
from harness.server import wait_until

PORT = 6400
SETTLE_TIMEOUT_S = 240
SECRET = "0123456789abcdef" * 2
_subnets = itertools.count(1)
logging.getLogger("redis.cluster").disabled = True  # it logs each redirection as an error


def fields(text):
    return dict(line.split(":", 1) for line in text.splitlines() if ":" in line)


class Machine:
    def __init__(self, server, place):
        self.server = server
        self.place = place
        self.host = server.host
        self.address = f"{server.host}:{PORT}"

    def start(self):
        with self.place.inside() if self.place else contextlib.nullcontext():
            self.server.start()
        return self

    def is_on(self):
        return self.server.process is not None

    def connect(self, **options):
        return Connection(PORT, host=self.host, **options)

    def text(self, *command):
        with self.connect() as connection:
            return connection.text(*command)

    def cli(self, *words):
        return cli(*words, "-h", self.host, "-p", PORT)

    def node_pids(self):
        tasks = f"/proc/{self.server.pid()}/task"
        pids = []
        for task in os.listdir(tasks):
            with contextlib.suppress(FileNotFoundError), open(f"{tasks}/{task}/children") as file:
                pids += map(int, file.read().split())
        return pids

    def folders(self):
        return sorted(os.listdir(os.path.join(self.server.directory, "nodes")))

    def kill(self):
        """Also waits for its nodes, which end with it."""
        pids = self.node_pids()
        self.server.kill()
        wait_until(lambda: not any(map(is_running, pids)), 30, "the nodes end with their front")

    def begin_power_cut(self):
        """The front is halted first, or it would start its nodes again."""
        self.server.suspend()
        for pid in self.node_pids():
            os.kill(pid, signal.SIGUSR2)

    def end_power_cut(self):
        pids = self.node_pids()
        wait_until(lambda: not any(map(is_running, pids)), 30, "the nodes have lost their power")
        self.server.begin_power_cut()
        os.kill(self.server.pid(), signal.SIGCONT)
        self.server.wait_exit()


def is_running(pid):
    try:
        with open(f"/proc/{pid}/stat") as file:
            return file.read().rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


class Machines:
    """The first three are the seeds. `new_server(*options)` makes a server that isn't started.
    `network`: of netns.py; the caller must then be inside one of its places."""

    def __init__(self, new_server, *options, network=None, count=3):
        self.new_server = new_server
        self.options = options
        self.network = network
        self.subnet = f"127.{os.getpid() % 250 + 1}.{next(_subnets)}"
        self.places = [self._new_place(number) for number in range(3)]
        self.seeds = ",".join(host for host, _ in self.places)
        self.all = []
        for _ in range(count):
            self.add()

    def _new_place(self, number):
        place = self.network.add(f"m{number}") if self.network else None
        return (place.address if place else f"{self.subnet}.{number + 1}"), place

    def add(self, *options, kind=("--machine", "yes"), **more):
        """One more, which isn't started."""
        if len(self.all) == len(self.places):
            self.places.append(self._new_place(len(self.all)))
        host, place = self.places[len(self.all)]
        alone = () if place else ("--bind", host, "--cluster-announce-ip", host)
        server = self.new_server(*kind, "--seeds", self.seeds, "--cluster-secret", SECRET, *alone,
                                 "--protected-mode", "no", "--maxmemory", "256mb", *self.options,
                                 *options, **more)
        server.host, server.port = host, PORT
        self.all.append(Machine(server, place))
        return self.all[-1]

    def start(self):
        for machine in self.all:
            machine.start()
        return self.settle()

    def running(self):
        return [machine for machine in self.all if machine.is_on()]

    def view(self):
        """CLUSTER MACHINES; empty while a machine has yet to join."""
        with contextlib.suppress(AssertionError, OSError, ConnectionClosed):
            return fields(self.running()[0].text("CLUSTER", "MACHINES"))
        return {}

    def shards(self):
        """The slots of each shard, and the hosts of its members, the primary's first."""
        with self.running()[0].connect() as connection:
            shards = [shard[1] for shard in connection.call("CLUSTER", "SHARDS")[1]]
        found = []
        for _, (_, ends), _, (_, nodes) in shards:
            ends = [int(end) for _, end in ends]
            slots = sum(last - first + 1 for first, last in zip(ends[::2], ends[1::2]))
            words = [[word for _, word in node] for _, node in nodes]
            hosts = [node[node.index(b"ip") + 1].decode() for node in words if b"online" in node]
            found.append((slots, hosts, len(nodes)))
        return found

    def is_even(self, machines, per_machine):
        view = self.view()
        if view.get("machines") != str(len(machines)) or "step" in view or view["obstacle"]:
            return False
        shards = self.shards()
        hosts = sorted(machine.host for machine in machines)
        share = 16384 / (len(hosts) * per_machine)
        return (all(len(set(at)) == size == 3 and abs(slots - share) <= share / 50 + 1
                    for slots, at, size in shards)
                and sorted(at[0] for _, at, _ in shards) == sorted(hosts * per_machine)
                and all(len(machine.folders()) == len(machine.node_pids())
                        == sum(machine.host in at for _, at, _ in shards) for machine in machines))

    def settle(self, per_machine=1):
        """Until each running machine leads its share, and each shard has three copies."""
        try:
            wait_until(lambda: self.is_even(self.running(), per_machine), SETTLE_TIMEOUT_S,
                       "the layout is even")
        except AssertionError as failure:
            status = self.running()[0].cli("cluster", "status")[1]
            raise AssertionError(f"{failure}\n{status}") from None
        return self


class ClusterClient(redis.cluster.RedisCluster):
    def __deepcopy__(self, _):
        """redis-py 4.3 copies itself to ask a new node for the slots, and fails at its own lock."""
        return self


class Writer(threading.Thread):
    """Writes new keys, and moves money within banks by transactions. It follows the slots as a
    cluster client, or else uses any front as a plain client."""

    BANKS = 8

    def __init__(self, machines, name, follows_slots):
        super().__init__(daemon=True)
        self.machines = machines
        self.prefix = name
        self.follows_slots = follows_slots
        self.acknowledged = []  # the numbers of keys, with the Unix time of the reply
        self.transfers = [0] * self.BANKS  # that were acknowledged
        self.errors = []
        self.longest_wait_s = 0
        self.is_done = threading.Event()

    def connect(self):
        host = random.choice(self.machines.running()).host
        if self.follows_slots:
            return ClusterClient(host=host, port=PORT, socket_timeout=15)
        return redis.Redis(host=host, port=PORT, socket_timeout=15)

    def bank(self, number):
        return [f"{{{self.prefix}{number}}}{name}" for name in ("from", "to")]

    def run(self):
        client = None
        for number in itertools.count():
            if self.is_done.wait(0.005):
                return
            began = time.monotonic()
            try:
                client = client or self.connect()
                client.set(f"{self.prefix}:{number}", number)
                self.acknowledged.append((number, time.time()))
                client.eval("redis.call('DECR', KEYS[1]) return redis.call('INCR', KEYS[2])", 2,
                            *self.bank(number % self.BANKS))
                self.transfers[number % self.BANKS] += 1
            except Exception as error:  # the cluster client has errors of all kinds
                self.errors.append(repr(error))
                client = None
                time.sleep(0.1)
            self.longest_wait_s = max(self.longest_wait_s, time.monotonic() - began)

    def stop(self):
        self.is_done.set()
        self.join()

    def await_progress(self):
        goal = len(self.acknowledged) + 20
        wait_until(lambda: len(self.acknowledged) >= goal, 120, f"writes go on: {self.errors[-3:]}")

    def check(self, test, machine):
        """No acknowledged write is lost, and the banks have their totals."""
        numbers = [number for number, _ in self.acknowledged]
        transfers = list(self.transfers)
        with redis.Redis(host=machine.host, port=PORT, socket_timeout=60) as client:
            for first in range(0, len(numbers), 500):
                part = numbers[first:first + 500]
                reads = client.pipeline(transaction=False)
                for number in part:
                    reads.get(f"{self.prefix}:{number}")
                test.assertEqual(reads.execute(), [b"%d" % number for number in part])
            for number, count in enumerate(transfers):
                taken, given = (int(value or 0) for value in client.mget(self.bank(number)))
                test.assertEqual(taken + given, 0)
                test.assertGreaterEqual(given, count)
