#!/usr/bin/env python3
"""A node finds a damaged block that no client reads, and gets its keys back from another member."""

import os

from harness.case import E2ETest, main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.table_files import damage_largest_table, write_back

KEYS = 5000


def figure(client, name):
    return int(client.text("INFO", "merkle").split(f"{name}:")[1].split()[0])


def value_of(number):
    return f"value {number} " * 20


class ColdCheck(E2ETest):
    def fill(self, server):
        client = self.connect(server)
        client.pipeline([("SET", f"key{i}", value_of(i)) for i in range(KEYS)])
        return client

    def damage(self, server):
        """Returns the file, which nothing has read since."""
        client = self.connect(server)
        damaged = damage_largest_table(server, part=3)
        self.assertEqual(figure(client, "cold_check_rows_read"), 0)
        self.assertNotIn(os.path.basename(damaged), server.log_tail())
        return damaged

    def test_each_member_finds_and_mends_a_block_that_nobody_reads(self):
        primary, replica = Cluster(self, 2, 20_000).create(1).nodes
        self.assertEqual(self.fill(primary.server).integer("WAIT", 1, 20_000), 1)
        write_back(primary.server, replica.server)
        for node in (replica, primary):
            damaged = self.damage(node.server)
            client = self.connect(node.server)
            client.text("CONFIG", "SET", "cold-check-interval", 1)
            node.server.await_log("is replaced")
            self.assertFalse(os.path.exists(damaged))
            self.assertGreater(figure(client, "restored_records"), 0)
            wait_until(lambda: figure(client, "cold_check_wrong_slots") == 0, SETTLE_TIMEOUT_S,
                       "no slot is wrong")
            client.text("READONLY")
            self.assertEqual(client.pipeline([("GET", f"key{i}") for i in range(KEYS)]),
                             [("$", value_of(i).encode()) for i in range(KEYS)])

    def test_a_single_node_reports_the_damage(self):
        server = self.start_server()
        client = self.fill(server)
        write_back(server)
        damaged = self.damage(server)
        client.text("CONFIG", "SET", "cold-check-interval", 1)
        server.await_log(os.path.basename(damaged))
        server.await_log("not what was written")
        self.assertGreater(figure(client, "cold_check_wrong_slots"), 0)

    def test_the_check_goes_on_after_a_restart(self):
        server = self.start_server()
        client = self.fill(server)
        client.text("CONFIG", "SET", "cold-check-interval", 1)
        wait_until(lambda: figure(client, "cold_check_passes") > 0, SETTLE_TIMEOUT_S, "a pass ends")
        self.assertGreaterEqual(figure(client, "cold_check_rows_read"), KEYS)
        self.assertEqual(figure(client, "cold_check_wrong_slots"), 0)
        server.restart()
        client = self.connect(server)
        self.assertGreater(figure(client, "cold_check_passes"), 0)
        self.assertEqual(figure(client, "cold_check_rows_read"), 0)


if __name__ == "__main__":
    main()
