#!/usr/bin/env python3
"""An application builds a large value again and again, and renames it over the old one. Its readers
always see one whole edition, and never an older one than was acknowledged."""

import concurrent.futures
import os

from harness.case import E2ETest, main
from harness.quick import heavy
from harness.waiting import plain

MEMBERS = 6000  # more than one commit takes
EDITIONS = 200 if os.environ.get("SYNTROPY_SOAK") else 12
PATIENCE_S = 60


class RenameReaders(E2ETest):
    def publish(self, client, edition):
        client.text("ZADD", "next", *(w for i in range(MEMBERS) for w in (i, f"{edition}:{i}")))
        self.assertEqual(client.text("RENAME", "next", "live"), "OK")
        self.acknowledged = edition

    def read_until_the_last_edition(self, client):
        seen = 0
        while seen != EDITIONS and not self.is_stopped:
            oldest = max(seen, self.acknowledged)
            size, members = map(plain, client.pipeline([("ZCARD", "live"),
                                                        ("ZRANGE", "live", -50, -1)]))
            seen = int(members[0].partition(":")[0])
            self.assertGreaterEqual(seen, oldest)
            self.assertEqual(int(size), MEMBERS)
            self.assertEqual(members, [f"{seen}:{i}" for i in range(MEMBERS - 50, MEMBERS)])

    def check(self, servers):
        writer, *readers = (self.connect(server, timeout_s=PATIENCE_S) for server in servers)
        self.publish(writer, 1)
        self.is_stopped = False
        with concurrent.futures.ThreadPoolExecutor() as pool:
            reading = [pool.submit(self.read_until_the_last_edition, one) for one in readers]
            try:
                for edition in range(2, EDITIONS + 1):
                    self.publish(writer, edition)
                for reader in reading:
                    reader.result(PATIENCE_S)
            finally:
                self.is_stopped = True

    def test_on_one_node(self):
        self.check([self.start_server()] * 4)

    @heavy
    def test_through_each_member_of_a_replica_set(self):
        servers = [node.server for node in self.new_set().start().nodes]
        self.check(servers[:1] + servers)


if __name__ == "__main__":
    main()
