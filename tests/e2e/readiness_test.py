#!/usr/bin/env python3
"""/readyz: a write through a member can commit, and the next member may be stopped."""

import http.client

from harness.case import E2ETest, main, wait_until
from harness.cli import cli
from harness.cluster import SETTLE_TIMEOUT_S
from harness.quick import heavy
from harness.server import free_port

OK = ("+", b"OK")


class Readiness(E2ETest):
    def start_set(self, *options, **shape):
        members = self.new_set(*options, **shape)
        self.ports = {node: free_port() for node in members.nodes}
        for node, port in self.ports.items():
            node.server.args += ["--probe-port", str(port)]
        members.start()
        for node in members.nodes:
            self.await_ready(node)
        return members

    def readyz(self, node, path="/readyz"):
        connection = http.client.HTTPConnection("127.0.0.1", self.ports[node])
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()
        finally:
            connection.close()

    def await_ready(self, node):
        wait_until(lambda: self.readyz(node)[0] == 200, SETTLE_TIMEOUT_S, "it is ready")

    def test_the_metrics_need_no_login_and_count_the_wait_for_replicas(self):
        primary = self.start_set().primary()
        for number in range(5):
            primary.text("SET", number, "v")
        primary.text("CONFIG", "SET", "requirepass", "secret")
        status, text = self.readyz(primary, "/metrics")
        self.assertEqual(status, 200)
        self.assertIn('syntropy_command_duration_seconds_bucket{cmd="set",le="+Inf"} 5\n', text)
        self.assertRegex(text, r"\nsyntropy_write_wait_seconds_count ([5-9]|\d\d+)\n")

    def test_each_disk_may_be_emptied_as_soon_as_the_last_member_is_ready(self):
        members = self.start_set()
        for turn, node in enumerate(members.nodes):
            old_id = node.id()
            node.kill()
            other = members.nodes[turn - 1]
            wait_until(lambda: other.call("SET", turn, "v") == OK, SETTLE_TIMEOUT_S, "it writes")
            node.server.renew()
            self.await_ready(node)
            self.assertNotIn(old_id, node.fields("INFO", "replication")["shard_voters"])
        self.assertEqual(members.nodes[0].text("EXISTS", 0, 1, 2), "3")

    @heavy
    def test_the_majority_stays_ready_and_warns_of_its_margin(self):
        members = self.start_set("--cluster-node-timeout", 500, count=5)
        primary = members.primary()
        stays, last, *gone = members.replicas()
        ids = [node.id() for node in gone]
        for node in gone:
            node.kill()
        wait_until(
            lambda: "stop if one more member fails" in cli("cluster", "status", "-p", stays.port)[
                1], SETTLE_TIMEOUT_S, "status warns")
        for node in (primary, stays, last):
            self.await_ready(node)
        last.kill()
        for node in (primary, stays):
            wait_until(lambda node=node: "no-quorum" in self.readyz(node)[1], SETTLE_TIMEOUT_S,
                       "it is not ready")
        last.start()
        self.await_ready(last)
        for node_id in ids:
            self.assertEqual(cli("cluster", "remove", node_id, "-p", primary.port, "--yes")[0], 0)
        wait_until(lambda: "no-margin" not in primary.text("INFO", "problems"), SETTLE_TIMEOUT_S,
                   "the warning ends")


if __name__ == "__main__":
    main()
