#!/usr/bin/env python3
"""Long rows that change in place: readers see whole changes, and a crash loses none.

The trees stay right too, though they hash such rows late. All this also holds on a replica,
which gets patches. SYNTROPY_SOAK=1 runs 50 rounds.
"""

import contextlib
import os
import random
from concurrent.futures import ThreadPoolExecutor

from harness.case import E2ETest, main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S, Cluster, Node
from harness.resp import ConnectionClosed, is_error
from harness.server import power_can_fail

ROUNDS = 50 if os.environ.get("SYNTROPY_SOAK") == "1" else 3
WRITERS = 3
FILLER = "x" * 100
FAR_MS = 4_000_000_000_000
PATIENCE_S = 60


class Values:
    """The keys of one writer. Each has the number of the last step that reached it."""

    def __init__(self, name):
        self.hash, self.string, self.list, self.zset, self.expiring = (
            f"{kind}:{name}" for kind in ("hash", "string", "list", "zset", "expiring"))
        self.queue, self.ranking = f"queue:{name}", f"ranking:{name}"  # wide rows on one node
        self.acknowledged = 0

    def create(self, client):
        client.text("HSET", self.hash, *(word for i in range(60) for word in (f"f{i}", FILLER)))
        client.text("SET", self.string, FILLER * 100)
        client.text("RPUSH", self.list, *[FILLER] * 600)
        client.text("RPUSH", self.queue, *[FILLER] * 200)
        client.text("ZADD", self.ranking, *(word for i in range(500) for word in (i, f"m{i}")))
        client.text("ZADD", self.zset, *(word for i in range(1100) for word in (i, f"m{i}")))
        client.text("SET", self.expiring, FILLER * 100)
        self.write(client, 0)

    def write(self, client, step):
        padded = "0" * (step % 7) + str(step)  # so the bytes behind it move
        replies = client.pipeline([
            ("HSET", self.hash, "a", padded, "z", padded),
            ("SETRANGE", self.string, 5000, f"{step:010}"),
            ("LSET", self.list, 100, padded),
            ("ZADD", self.zset, step, "step"),
            ("LPUSH", self.queue, padded),
            ("LTRIM", self.queue, 0, 199),
            ("ZADD", self.ranking, step, "step"),
            ("PEXPIREAT", self.expiring, FAR_MS + step)])
        assert not any(map(is_error, replies)), replies
        self.acknowledged = step

    def steps(self, client):
        first, last, filler = client.call("HMGET", self.hash, "a", "z", "f30")[1]
        assert first == last and filler[1] == FILLER.encode(), (first, last, filler)
        string = client.text("GET", self.string)
        assert string[:5000] + string[5010:] == "x" * 9990, string
        rank, score = (int(part[1]) for part in client.call(
            "ZRANK", self.ranking, "step", "WITHSCORE")[1])
        assert rank == min(score + 1, 500), (rank, score)
        return [score, client.integer("LINDEX", self.queue, 0),
                int(first[1]), int(string[5000:5010]), client.integer("LINDEX", self.list, 100),
                client.integer("ZSCORE", self.zset, "step"),
                client.integer("PEXPIRETIME", self.expiring) - FAR_MS]


class LongRows(E2ETest):
    def keep_writing(self, client, values):
        with contextlib.suppress(ConnectionClosed, ConnectionError):
            while True:
                values.write(client, values.acknowledged + 1)

    def keep_reading(self, client, values):
        with contextlib.suppress(ConnectionClosed, ConnectionError):
            while True:
                least = values.acknowledged
                self.assertGreaterEqual(min(values.steps(client)), least)

    def assert_trees_are_right(self, client):
        def verdict():
            reply = client.call("RECONCILE", "VERIFY", 0, 16383)
            if is_error(reply):  # stale slots are being read
                self.assertTrue(reply[1].startswith(b"TRYAGAIN"), reply)
                return False
            rows, wrong_slots = reply[1][:2]
            self.assertGreater(int(rows[1]), 1000 * WRITERS)
            self.assertEqual(wrong_slots, ("*", []))
            return True
        wait_until(verdict, PATIENCE_S, "the trees are ready")

    def load_and_end(self, server, writers, end):
        def advance():
            goal = writers[0].acknowledged + random.randint(10, 150)
            wait_until(lambda: writers[0].acknowledged >= goal, PATIENCE_S, "the load goes on")

        with ThreadPoolExecutor(WRITERS + 1) as pool:
            loads = [pool.submit(self.keep_writing, self.connect(server), w) for w in writers]
            loads.append(pool.submit(self.keep_reading, self.connect(server), writers[0]))
            try:
                advance()
                self.assert_trees_are_right(self.connect(server))
                advance()
            finally:
                end()
                for load in loads:
                    load.result()

    def run_rounds(self, server, end):
        writers = [Values(number) for number in range(WRITERS)]
        for values in writers:
            values.create(self.connect(server))
        for _ in range(ROUNDS):
            self.load_and_end(server, writers, end)
            client = self.connect(server.start())
            for values in writers:
                self.assertLessEqual(set(values.steps(client)),
                                     {values.acknowledged, values.acknowledged + 1})
            self.assert_trees_are_right(client)

    def test_kill(self):
        server = self.start_server("--io-threads", "3", appendfsync="always")
        self.run_rounds(server, server.kill)

    def test_loss_of_power(self):
        server = self.start_server("--io-threads", "3", "--write-buffer-size", "1mb",
                                   appendfsync="always", environment=[power_can_fail()])
        self.run_rounds(server, server.cut_power)

    def keep_reading_a_replica(self, client, values):
        with contextlib.suppress(ConnectionClosed, ConnectionError):
            seen = values.steps(client)
            while True:
                before, seen = seen, values.steps(client)
                self.assertTrue(all(old <= new for old, new in zip(before, seen)), (before, seen))

    def reader_of(self, replica):
        client = self.connect(replica.server)
        client.text("READONLY")
        return client

    def wait_until_caught_up(self, primary, replica):
        def position(node):
            fields = node.fields("INFO", "replication")
            return fields["master_replid"], fields["master_repl_offset"]
        wait_until(lambda: replica.is_linked() and position(replica) == position(primary),
                   PATIENCE_S, "the replica has caught up")

    def test_kills_of_a_primary_and_its_replica(self):
        cluster = Cluster(self, 2, options=("--io-threads", "3", "--appendfsync", "always"))
        primary, replica = cluster.create(1).nodes
        writers = [Values(number) for number in range(WRITERS)]
        for values in writers:
            values.create(self.connect(primary.server))
        self.wait_until_caught_up(primary, replica)

        def kill_both():
            try:
                self.assertEqual(replica.fields("INFO", "merkle")["merkle_failed_checks"], "0")
            finally:  # only this ends the writers
                for node in random.sample(cluster.nodes, 2):
                    node.kill()

        for _ in range(ROUNDS):
            with ThreadPoolExecutor(1) as pool:
                reader = self.reader_of(replica)
                reads = pool.submit(self.keep_reading_a_replica, reader, writers[0])
                self.load_and_end(primary.server, writers, kill_both)
                reads.result()
            for node in cluster.nodes:
                node.start()
            replica = wait_until(lambda: next(filter(Node.is_linked, cluster.nodes), None),
                                 SETTLE_TIMEOUT_S, "one node follows the other")
            (primary,) = set(cluster.nodes) - {replica}
            cluster.wait_ok()
            self.wait_until_caught_up(primary, replica)
            clients = self.connect(primary.server), self.reader_of(replica)
            for values in writers:
                steps = values.steps(clients[0])
                self.assertLessEqual(set(steps), {values.acknowledged, values.acknowledged + 1})
                self.assertEqual(values.steps(clients[1]), steps)
            for client in clients:
                self.assert_trees_are_right(client)


if __name__ == "__main__":
    main()
