#!/usr/bin/env python3
"""WAITAOF, on real processes."""

import os

from harness.case import E2ETest, main
from harness.cluster import Cluster
from harness.server import POWER_LIBRARY, power_can_fail

OK = ("+", b"OK")


def counts(*numbers):
    return ("*", [(":", b"%d" % number) for number in numbers])


class WaitAof(E2ETest):
    def test_the_write_survives_the_loss_of_power(self):
        if not os.path.exists(os.environ.get(POWER_LIBRARY, "")):
            self.skipTest(f"no {POWER_LIBRARY}")
        server = self.start_server(appendfsync="no", environment=[power_can_fail()])
        client = self.connect(server)
        self.assertEqual(client.pipeline([("SET", "k", 1), ("WAITAOF", 1, 0, 0)]),
                         [OK, counts(1, 0)])
        self.assertEqual(client.call("WAITAOF", 1, 1, 30), counts(1, 0))
        server.cut_power()
        server.start()
        self.assertEqual(self.connect(server).text("GET", "k"), "1")

    def test_it_counts_the_replicas_that_have_synced(self):
        primary, replica, other = Cluster(self, 3, options=("--appendfsync", "no")).create(1).nodes
        primary.text("SET", "k", 1)
        self.assertEqual(primary.call("WAITAOF", 1, 2, 0), counts(1, 2))
        other.kill()
        primary.text("SET", "k", 2)
        self.assertEqual(primary.call("WAITAOF", 1, 1, 0), counts(1, 1))
        self.assertEqual(primary.call("WAITAOF", 1, 2, 50), counts(1, 1))
        self.assert_error(replica, ("WAITAOF", 1, 0, 0), "ERR WAITAOF cannot be used with replica")

    def test_arguments_are_checked(self):
        client = self.connect(self.start_server())
        for arguments, error in (((2, 0, 0), "ERR value is out of range, value must between 0"),
                                 ((0, -1, 0), "ERR value is out of range, must be positive"),
                                 ((0, 0, -1), "ERR timeout is negative")):
            self.assert_error(client, ("WAITAOF", *arguments), error)


if __name__ == "__main__":
    main()
