#!/usr/bin/env python3
"""Hashes that outgrow the write buffer: a write logs its change, and survives a crash.

SYNTROPY_SOAK=1 runs 50 rounds of each crash.
"""

import os
import random

from harness.case import E2ETest, main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.resp import is_error
from harness.server import power_can_fail
from harness.table_files import await_compactions, damage_largest_table

ROUNDS = 50 if os.environ.get("SYNTROPY_SOAK") == "1" else 3
HASHES = 400
FIELDS = 60
OPTIONS = ("--write-buffer-size", "1mb")
FAR_MS = 4_000_000_000_000


def storage_figure(client, name):
    return int(client.text("INFO", "storage").split(f"storage_{name}:")[1].split()[0])


class Hashes:
    """What the server has acknowledged: three times as many bytes as its write buffer holds."""

    def __init__(self, client):
        self.random = random.Random(1)
        self.fields = {f"h{number}": {f"f{i}": self.any_value() for i in range(FIELDS)}
                       for number in range(HASHES)}
        for key, fields in self.fields.items():
            client.text("HSET", key, *(word for pair in fields.items() for word in pair))

    def any_value(self):
        return self.random.randbytes(self.random.randint(45, 55)).hex()

    def change(self, client, keys):
        commands = []
        for key in keys:
            field, value = f"f{self.random.randrange(FIELDS)}", self.any_value()
            self.fields[key][field] = value
            commands.append(("HSET", key, field, value))
            if self.random.random() < 0.1:
                commands.append(("PEXPIREAT", key, FAR_MS + self.random.randrange(1000)))
        replies = client.pipeline(commands)
        assert not any(map(is_error, replies)), replies

    def change_some(self, client, pipelines):
        for _ in range(pipelines):
            self.change(client, self.random.sample(list(self.fields), 50))

    def differing(self, client):
        replies = client.pipeline([("HGETALL", key) for key in self.fields])
        found = ([word[1].decode() for word in reply[1]] for reply in replies)
        return [key for (key, fields), words in zip(self.fields.items(), found)
                if dict(zip(words[::2], words[1::2])) != fields]


class PatchChains(E2ETest):
    def test_a_write_logs_a_small_share_of_its_hash(self):
        client = self.connect(self.start_server(*OPTIONS))
        hashes = Hashes(client)
        before = storage_figure(client, "log_written_bytes")
        hashes.change_some(client, 200)
        logged = storage_figure(client, "log_written_bytes") - before
        self.assertLess(logged / (200 * 50), FIELDS * 100 / 10)

    def change_until_chained(self, client, hashes):
        for _ in range(100):
            if storage_figure(client, "dirty_chained_bytes") != 0:
                return
            hashes.change_some(client, 1)
        self.fail("no row gets a patch chain")

    def run_rounds(self, server, end):
        client = self.connect(server)
        hashes = Hashes(client)
        for _ in range(ROUNDS):
            hashes.change_some(client, hashes.random.randrange(100))
            self.change_until_chained(client, hashes)
            end()
            client = self.connect(server.start())
            self.assertEqual(hashes.differing(client), [])

    def test_kill(self):
        server = self.start_server(*OPTIONS)
        self.run_rounds(server, server.kill)

    def test_loss_of_power(self):
        server = self.start_server(*OPTIONS, appendfsync="always", environment=[power_can_fail()])
        self.run_rounds(server, server.cut_power)

    def test_a_primary_whose_bases_are_damaged_is_mended(self):
        primary, replica = Cluster(self, 2, 20_000, options=OPTIONS).create(1).nodes
        client = self.connect(primary.server)
        hashes = Hashes(client)
        client.text("SAVE")  # a write-back
        await_compactions(primary.server)
        damaged = damage_largest_table(primary.server)
        client.text("SET", "more than half of the buffer", os.urandom(275_000).hex())
        hashes.change(client, hashes.fields)
        self.assertGreater(storage_figure(client, "dirty_chained_bytes"), HASHES * FIELDS * 100)
        self.assertEqual(client.integer("WAIT", 1, 20_000), 1)
        client.text("SAVE")  # a write-back
        wait_until(lambda: not os.path.exists(damaged), SETTLE_TIMEOUT_S, "the file is replaced")
        primary.server.await_log("is replaced")
        primary.kill()
        primary.start()
        wait_until(lambda: primary.is_ok() and replica.is_linked(), SETTLE_TIMEOUT_S, "it serves")
        self.assertEqual(hashes.differing(self.connect(primary.server)), [])


if __name__ == "__main__":
    main()
