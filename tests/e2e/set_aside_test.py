#!/usr/bin/env python3
"""What becomes of writes that a failover leaves out, and what an operator does with those that are
set aside (docs/internals/consistency.md)."""

import socketserver

from harness.case import E2ETest, main, wait_until
from harness.cli import cli
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.refusing_relay import RefusingRelay, encode_reply, read_command
from harness.resp import Connection


class SetAsideCase(E2ETest):
    def tool(self, port, action, *ids, exit_code=0):
        code, output, errors = cli("set-aside", action, "-p", port, *ids)
        self.assertEqual(code, exit_code, output + errors)
        return output + errors


class EarlyReplies(SetAsideCase):
    def test_those_that_a_failover_loses_are_shown_and_dropped(self):
        # The primary's lease, a third of the timeout, must outlast the writes.
        cluster = Cluster(self, 3, node_timeout_ms=4500).create(1)
        old, *replicas = cluster.nodes
        client = self.connect(old.server)
        client.text("MSET", "{t}deleted", "old", "{t}kept", "old")
        client.text("HSET", "hash", *(word for number in range(3000) for word in (number, "v")))
        self.assertEqual(client.integer("WAIT", 2, 0), 2)
        client.text("CLIENT", "WRITE-ACKS", 1)
        for replica in replicas:
            replica.server.suspend()
        replies = client.pipeline([("SET", "new", "\x1b[2J"), ("DEL", "{t}deleted"),
                                   ("HDEL", "hash", 7)])
        self.assertEqual([kind for kind, _ in replies], ["+", ":", ":"])
        for node in cluster.nodes:
            node.kill()
        for replica in replicas:
            replica.start()
        new = wait_until(lambda: next((one for one in replicas if one.is_primary()), None),
                         SETTLE_TIMEOUT_S, "a replica is elected")
        old.start()
        wait_until(lambda: old.is_linked() and new.fields("INFO")["set_aside_entries"] == "1",
                   SETTLE_TIMEOUT_S, "the old primary follows, and its writes are set aside")

        self.assertEqual([new.text("GET", key) for key in ("new", "{t}deleted")], [None, "old"])
        problems = new.text("INFO", "everything")
        self.assertIn("set-aside", problems)
        self.assertNotIn("writes-rolled-back", problems)
        name = self.tool(old.port, "list").splitlines()[1].split()[0]
        shown = self.tool(old.port, "show", name)
        for line in (r'string "new" = "\x1b[2J"', '"{t}deleted" = (deleted)',
                     'hash "hash" "7" = (deleted)'):
            self.assertIn(line, shown)
        self.assertNotIn("kept", shown)
        self.assertIn("no requests", self.tool(old.port, "replay", name, exit_code=2))
        self.tool(old.port, "drop", "--all")
        self.assertIn("Nothing is set aside", self.tool(old.port, "list"))
        self.assertIn("no entry has the id", self.tool(old.port, "show", name, exit_code=2))


def as_reply(value):
    if isinstance(value, list):
        return "*", [as_reply(element) for element in value]
    return (":", b"%d" % value) if isinstance(value, int) else ("$", value.encode())


class WithOldEntry(socketserver.StreamRequestHandler):
    """Passes requests on to a standalone node, and shows the relay's `entry` as if it were stored
    there. Only version 1.x has set transactions aside."""

    def handle(self):
        with Connection(self.server.onward_port) as onward:
            while command := read_command(self.rfile):
                canned = {b"GETSETASIDE": self.server.entry, b"LISTSETASIDE": []}.get(
                    command[1] if command[0] == b"CLUSTER" else None)
                reply = onward.call(*command) if canned is None else as_reply(canned)
                self.wfile.write(encode_reply(reply))


class TransactionsOfVersion1(SetAsideCase):
    def test_they_are_shown_and_replayed_once_their_script_is_loaded(self):
        server = self.start_server()
        client = self.connect(server)
        script = "return redis.call('INCR', KEYS[1])"
        digest = client.text("SCRIPT", "LOAD", script)
        client.text("SCRIPT", "FLUSH")
        relay = RefusingRelay(server, refuse=None)
        relay.RequestHandlerClass = WithOldEntry
        relay.entry = [[[1000, ["n"], [["EVALSHA", digest, "1", "n"]], ":1\r\n", 0]], []]
        with relay:
            self.assertIn(f'"EVALSHA" "{digest}"', self.tool(relay.port, "show", "id"))
            self.assertIn("SCRIPT LOAD", self.tool(relay.port, "replay", "id", exit_code=2))
            client.text("SCRIPT", "LOAD", script)
            self.tool(relay.port, "replay", "id")
            self.assertRegex(self.tool(relay.port, "replay", "id", exit_code=1),
                             r'reply: "1"\s+reply now: +"2"')


if __name__ == "__main__":
    main()
