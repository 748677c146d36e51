#!/usr/bin/env python3
"""Streams: waiting readers, restarts, clusters. ordered_types_test.py checks the replies."""

import itertools

from harness.case import main, wait_until
from harness.cli import cli
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.streams import load_stream, whole_stream
from harness.waiting import WaitingCase, plain

GROUP_READ = "XREADGROUP GROUP g c BLOCK 99000 STREAMS s >"


def run(client, command):
    return plain(client.call(*command.split()))


def ids(reply):
    return [entry[0] for entry in reply[0][1]]


class StreamCase(WaitingCase):
    def check_that_consumers_stop_waiting(self, server, *more_commands):
        """When the group or the key goes. Readers without a group wait on."""
        client = self.connect(server)
        commands = ("XGROUP DESTROY s g", "DEL s", "SET s v", "FLUSHALL", "RENAME s {s}t",
                    "PEXPIRE s 1", "PEXPIRE s 200", *more_commands)
        short, long = "x", "x" * 100_000
        for value, command in itertools.product((short, long), commands):
            last_ms = int(plain(client.call("XADD", "s", "*", "a", value)).split("-")[0])
            run(client, "XGROUP SETID s g $")
            consumer, reader = self.waiters(server, GROUP_READ, "XREAD BLOCK 99000 STREAMS s $")
            run(client, command)
            self.assertRegex(plain(consumer.read()),
                             "^WRONGTYPE " if command == "SET s v" else "^NOGROUP ", command)
            # The reader waits for a greater ID. In the same millisecond, * would not give one.
            for again in ("DEL s", f"XADD s {last_ms + 1} a b", "XGROUP CREATE s g $"):
                run(client, again)
            self.assertEqual(len(ids(plain(reader.read()))), 1)


class Alone(StreamCase):
    def setUp(self):
        self.server = self.start_server("--io-threads", 2)
        self.client = self.connect(self.server)
        run(self.client, "XGROUP CREATE s g $ MKSTREAM")

    def test_an_entry_goes_to_all_readers_and_to_one_consumer(self):
        ahead, first, second, *readers = self.waiters(
            self.server, "XREAD BLOCK 99000 STREAMS s 5", GROUP_READ, GROUP_READ,
            "XREAD BLOCK 99000 STREAMS s $", "XREAD BLOCK 99000 STREAMS other s $ $")
        run(self.client, "XADD s MAXLEN 0 1 trimmed at-once")
        run(self.client, "XADD s 2 a b")
        for client in (first, *readers):
            self.assertEqual(plain(client.read()), [["s", [["2-0", ["a", "b"]]]]])
        run(self.client, "XADD s 6 a b")
        for client in (ahead, second):
            self.assertEqual(ids(plain(client.read())), ["6-0"])
        self.assertIsNone(run(self.client, "XREAD BLOCK 1 STREAMS s $"))

    def test_a_consumer_stops_waiting_when_its_group_or_key_goes(self):
        self.check_that_consumers_stop_waiting(self.server, "SWAPDB 0 1")

    def test_an_id_has_at_most_127_bytes(self):
        self.assertEqual(run(self.client, f"XADD s {'1-1'.zfill(127)} a b"), "1-1")
        long = "2-2".zfill(128)
        for command in f"XADD s {long} a b", f"XRANGE s {long} +", f"XACK s g {long}":
            self.assertRegex(run(self.client, command), "Invalid stream ID")

    def test_a_script_may_read_but_not_wait(self):
        script = ["EVAL", "return redis.call('XREAD', unpack(ARGV))", 0]
        self.assertIsNone(plain(self.client.call(*script, "STREAMS", "s", "$")))
        self.assertIsNone(plain(self.client.call(*script, "BLOCK", 0, "STREAMS", "s", "$")))

    def test_approximate_trimming_goes_by_hundreds(self):
        self.client.pipeline([["XADD", "s", n, "a", "b"] for n in range(1, 451)])
        trims = ["MAXLEN ~ 351", "MAXLEN ~ 0 LIMIT 199", "MINID ~ 333", "MAXLEN ~ 0 LIMIT 0"]
        self.assertEqual([run(self.client, "XTRIM s " + trim) for trim in trims],
                         ["0", "100", "200", "150"])

    def test_a_large_one_survives_a_kill_and_is_read_from_the_disk(self):
        load_stream(self.client, "large")
        self.client.pipeline([["XADD", "large", "*", "a", "x" * 300]] * 10_000)
        expected = whole_stream(self.client, "large")
        self.server.kill()
        client = self.connect(self.server.start())
        self.assertTrue(whole_stream(client, "large") == expected)
        self.assertEqual(len(ids(run(client, "XREAD BLOCK 0 STREAMS large 0"))), 10_499)
        client = self.connect(self.server.restart())
        read = ids(run(client, "XREADGROUP GROUP idle c STREAMS large >"))
        self.assertEqual(client.integer("XACK", "large", "idle", *read), 10_000)
        self.assertEqual(client.integer("XTRIM", "large", "MAXLEN", 9), 10_490)
        self.server.stop()
        code, text, error = cli("verify", self.server.directory)
        self.assertEqual(code, 0, text + error)


class InACluster(StreamCase):
    def test_a_consumer_stops_waiting_when_its_group_or_key_goes(self):
        primary = Cluster(self, 2, 20_000).create(1).nodes[0]
        run(primary, "XGROUP CREATE s g $ MKSTREAM")
        self.check_that_consumers_stop_waiting(primary.server)

    def test_replicas_serve_readers_and_a_successor_has_the_group(self):
        cluster = Cluster(self, 3, 1000).create(1)
        old, replica, _ = cluster.nodes
        run(old, "XGROUP CREATE s g $ MKSTREAM")
        reader = self.connect(replica.server)
        reader.text("READONLY")
        reader.send(*"XREAD BLOCK 99000 STREAMS s $".split())
        self.await_waiters(replica, 1)
        run(old, "XADD s 1 a b")
        self.assertEqual(ids(plain(reader.read())), ["1-0"])
        for command in ("XADD s 2 a b", GROUP_READ, "XACK s g 1", "XADD s 3 a b"):
            run(old, command)
        old.kill()
        new = wait_until(lambda: next((one for one in cluster.nodes[1:]
                                       if run(one, "XADD s 4 a b") == "4-0"), None),
                         SETTLE_TIMEOUT_S, "a replica takes over")
        self.assertEqual(ids(run(new, GROUP_READ)), ["3-0", "4-0"])
        self.assertEqual(run(new, "XPENDING s g")[:3], ["3", "2-0", "4-0"])


if __name__ == "__main__":
    main()
