#!/usr/bin/env python3
"""What changes a running server: CONFIG SET of port and bind, BGREWRITEAOF, DEBUG."""

import os
import socket

from harness.case import E2ETest, main, wait_until
from harness.cluster import Cluster
from harness.server import free_port

OK = ("+", b"OK")
WAIT_S = 60


def figure(client, name):
    return int(client.text("INFO").split(f"\n{name}:")[1].split()[0])


def move_port(client):
    """To a free one; another process may take it first."""
    def attempt():
        port = free_port()
        return client.call("CONFIG", "SET", "port", port) == OK and port
    return wait_until(attempt, WAIT_S, "the port changes")


class Administration(E2ETest):
    def test_port_and_bind_change_and_clients_stay(self):
        server = self.start_server("--bind", "127.0.0.1")
        client = self.connect(server)
        server.port = move_port(client)
        self.assertEqual(figure(self.connect(server), "tcp_port"), server.port)
        self.assert_reply(client, ["CONFIG", "SET", "bind", "127.0.0.2 127.0.0.3"], OK)
        self.assertEqual(self.connect(server, host="127.0.0.2").text("PING"), "PONG")
        self.assert_reply(client, ["CONFIG", "SET", "bind", "127.0.0.3"], OK)
        with self.assertRaises(ConnectionRefusedError):
            self.connect(server, host="127.0.0.2")

    def test_a_port_that_is_taken_changes_nothing(self):
        server = self.start_server()
        with socket.create_server(("127.0.0.1", 0)) as taken:
            self.assert_error(self.connect(server),
                              ["CONFIG", "SET", "port", taken.getsockname()[1]],
                              "ERR CONFIG SET failed (possibly related to argument 'port') - "
                              "Unable to listen on this port")
        self.assertEqual(figure(self.connect(server), "tcp_port"), server.port)

    def test_the_cluster_learns_the_new_port(self):
        first, second = Cluster(self, 2).create(2).nodes
        self.assert_error(second, ["CONFIG", "SET", "port", 0], "ERR CONFIG SET failed")
        second.server.port = move_port(second)
        moved = ("-", b"MOVED 12182 127.0.0.1:%d" % second.port)
        wait_until(lambda: first.call("GET", "foo") == moved, WAIT_S, "clients are sent there")

    def test_bgrewriteaof_gives_space_back(self):
        client = self.connect(self.start_server())
        client.pipeline(("SET", i, os.urandom(10000)) for i in range(200))
        self.assert_reply(client, ["DEBUG", "RELOAD"], OK)
        self.assertEqual(figure(client, "row_cache_rows"), 0)
        self.assertGreater(figure(client, "storage_disk_bytes"), 2_000_000)
        self.assertEqual(client.integer("DEL", *range(1, 200)), 199)
        client.text("BGREWRITEAOF")
        wait_until(lambda: figure(client, "aof_rewrite_in_progress") == 0, WAIT_S, "it ends")
        self.assertLess(figure(client, "storage_disk_bytes"), 100_000)
        self.assertEqual(client.integer("STRLEN", 0), 10000)

    def test_active_expiry_stops_and_starts(self):
        client = self.connect(self.start_server("--hz", 500))
        client.text("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        client.pipeline([("SET", "a", 1, "PX", 500), ("SET", "b", 1, "PX", 700)])
        wait_until(lambda: client.integer("EXISTS", "b") == 0, WAIT_S, "both expire")
        self.assertEqual(figure(client, "expired_keys"), 0)
        client.text("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        wait_until(lambda: figure(client, "expired_keys") == 2, WAIT_S, "both are found")

    def test_debug_object_and_log(self):
        server = self.start_server()
        client = self.connect(server)
        client.call("SET", "k", "hello")
        self.assertIn("encoding:embstr serializedlength:6 ", client.text("DEBUG", "OBJECT", "k"))
        client.text("DEBUG", "LOG", "a mark")
        server.await_log("DEBUG LOG: a mark")


if __name__ == "__main__":
    main()
