#!/usr/bin/env python3
"""The administration of clients covers every connection of a replica set."""

import os
import select
import signal

from harness.case import E2ETest, main, wait_until

OK = ("+", b"OK")
PONG = ("+", b"PONG")


def address_of(connection):
    return "%s:%d" % connection.socket.getsockname()


def listed(node, *filters):
    """The lines of CLIENT LIST by address."""
    lines = [dict(field.split("=", 1) for field in line.split())
             for line in node.text("CLIENT", "LIST", *filters).splitlines()]
    return {line["addr"]: line for line in lines}


def denied_objects(node):
    return sorted(dict(zip(entry[1][::2], entry[1][1::2]))[("$", b"object")][1].decode()
                  for entry in node.call("ACL", "LOG")[1])


class Formed(E2ETest):
    def setUp(self):
        self.members = self.new_set().start()
        self.primary = self.members.primary()
        self.replica, self.other = self.members.replicas()

    def log_in_everywhere(self, *rules):
        self.primary.text("ACL", "SETUSER", "ann", "on", ">pw", *rules)
        clients = [self.connect(node.server) for node in self.members.nodes]
        for client in clients:
            client.text("AUTH", "ann", "pw")
        return clients

    def await_listed(self, clients, *filters):
        wanted = set(map(address_of, clients))
        wait_until(lambda: wanted <= set(listed(self.other, *filters)), 30, "they are listed")

    def test_kill_finds_the_idle_clients_after_a_failover(self):
        clients = self.log_in_everywhere("~*", "+@all")
        ids = [client.integer("CLIENT", "ID") for client in clients]
        self.members.demote(self.primary)
        self.await_listed(clients, "USER", "ann")
        lines = listed(self.replica, "USER", "ann")
        self.assertEqual([int(lines[address_of(client)]["id"]) for client in clients], ids)
        self.primary.text("ACL", "SETUSER", "ann", "off")
        self.assertEqual(self.primary.call("CLIENT", "KILL", "USER", "ann"), (":", b"3"))
        self.assertEqual([client.expect_close() for client in clients], [[], [], []])

    def test_deluser_closes_them_too(self):
        clients = self.log_in_everywhere("~*", "+@all")
        self.members.demote(self.primary)
        self.await_listed(clients)
        self.primary.text("ACL", "DELUSER", "ann")
        self.assertEqual([client.expect_close() for client in clients], [[], [], []])

    def test_clients_that_send_the_primary_nothing(self):
        silent, reader, listener = (self.connect(self.replica.server) for _ in range(3))
        reader.pipeline([("READONLY",), ("GET", "k")])
        listener.call("SUBSCRIBE", "+switch-master")
        self.await_listed([silent])
        self.await_listed([listener], "TYPE", "pubsub")
        self.await_listed([reader], "FLAGS", "r")
        wait_until(lambda: listed(self.other)[address_of(reader)]["cmd"] == "get", 30, "its GET")
        self.assertEqual(int(self.primary.fields("INFO")["connected_clients"]),
                         len(listed(self.primary)))
        self.other.text("CLIENT", "KILL", address_of(silent))
        self.other.text("CLIENT", "KILL", "ID", listed(self.other)[address_of(reader)]["id"])
        self.other.text("CLIENT", "KILL", "TYPE", "pubsub")
        self.assertEqual([one.expect_close() for one in (silent, reader, listener)], [[], [], []])

    def test_a_kill_reaches_a_member_that_was_away(self):
        clients = self.log_in_everywhere("~*", "+@all")
        victim = clients[self.members.nodes.index(self.replica)]
        bystander = self.connect(self.replica.server)
        self.await_listed([victim, bystander])
        self.replica.server.suspend()
        wait_until(lambda: address_of(victim) not in listed(self.primary), 60, "its link has ended")
        self.assertEqual(self.primary.call("CLIENT", "KILL", "USER", "ann"), (":", b"2"))
        os.kill(self.replica.server.pid(), signal.SIGCONT)
        self.assertEqual(victim.expect_close(), [])
        self.assertEqual(bystander.call("SET", "k", 1), OK)

    def test_ids_name_the_same_clients_after_a_failover(self):
        waiter, listener, tracker = (self.connect(self.replica.server) for _ in range(3))
        waiter_id, listener_id = (one.integer("CLIENT", "ID") for one in (waiter, listener))
        self.members.demote(self.primary)
        waiter.send("BLPOP", "none", 0)
        wait_until(lambda: self.other.call("CLIENT", "UNBLOCK", waiter_id, "ERROR") == (":", b"1"),
                   30, "it waits")
        self.assertIn(b"UNBLOCKED", waiter.read()[1])
        listener.call("SUBSCRIBE", "__redis__:invalidate")
        tracker.text("CLIENT", "TRACKING", "ON", "REDIRECT", listener_id)
        self.assertEqual(tracker.integer("CLIENT", "GETREDIR"), listener_id)
        tracker.call("GET", "k")
        self.other.text("SET", "k", 1)
        self.assertEqual(listener.read()[1][2], ("*", [("$", b"k")]))

    def test_acl_log_has_the_denials_of_all_members_and_outlives_the_primary(self):
        clients = self.log_in_everywhere("~a", "+get", "+readonly")
        for number, client in enumerate(clients):
            client.text("READONLY")
            self.assert_error(client, ["GET", f"k{number}"], "NOPERM")
        wanted = ["k0", "k1", "k2"]
        wait_until(lambda: denied_objects(self.replica) == wanted, 30, "the log has all three")
        # The log goes out on the timer that also sends scripts.
        self.primary.text("SCRIPT", "LOAD", "return 1")
        wait_until(lambda: all(node.fields("INFO")["number_of_cached_scripts"] == "1"
                               for node in self.members.nodes), 30, "the timer has run")
        self.members.demote(self.primary)
        self.assertEqual(denied_objects(self.replica), wanted)
        self.replica.text("ACL", "LOG", "RESET")
        self.assertEqual(denied_objects(self.other), [])

    def test_a_pause_holds_the_readers_of_a_copy(self):
        reader = self.connect(self.replica.server)
        reader.text("READONLY")
        self.other.text("CLIENT", "PAUSE", 3_600_000, "ALL")

        def is_held():
            reader.send("GET", "k")
            if not select.select([reader.socket], [], [], 1)[0]:
                return True
            return reader.read() is None
        wait_until(is_held, 30, "the read waits")
        for node in self.members.nodes:
            node.kill()

    def test_a_pause_of_writes_outlives_the_primary(self):
        writer = self.connect(self.replica.server)
        self.other.text("CLIENT", "PAUSE", 3_600_000, "WRITE")
        self.members.demote(self.primary)
        writer.send("SET", "k", 1)
        self.await_listed([writer], "FLAGS", "b")
        self.assertEqual(self.other.call("EXISTS", "k"), (":", b"0"))
        self.primary.text("CLIENT", "UNPAUSE")
        self.assertEqual(writer.read(), OK)

    def test_idle_clients_of_members_take_no_places_at_the_primary(self):
        idle = [self.connect(node.server) for node in (self.replica, self.other) for _ in range(15)]
        self.await_listed(idle)
        self.primary.text("CONFIG", "SET", "maxclients", 20)
        self.assertEqual(self.connect(self.primary.server).call("SET", "k", 1), OK)
        self.assertEqual({client.call("PING") for client in idle}, {PONG})
        replies = {client.call("SET", "k", 1) for client in idle}
        self.assertEqual(replies, {OK, ("-", b"ERR max number of clients reached")})

    def test_a_health_check_does_not_wait_for_the_primary(self):
        client = self.connect(self.replica.server)
        self.await_listed([client])
        self.primary.text("CONFIG", "RESETSTAT")
        self.assertEqual(client.call("PING"), PONG)
        self.assertNotIn("cmdstat_ping", self.primary.fields("INFO", "commandstats"))

    def test_a_transaction_at_a_member_changes_the_listed_client(self):
        client = self.connect(self.replica.server)
        client.text("CLIENT", "CAPA", "redirect")
        client.pipeline([("MULTI",), ("SELECT", 3), ("EXEC",)])
        self.assertIn(" db=3 ", client.text("CLIENT", "INFO"))

    def test_a_sentinel_subscriber_uses_data_in_resp3(self):
        client = self.connect(self.other.server)
        client.call("HELLO", 3)
        client.call("SUBSCRIBE", "+switch-master")
        self.assertEqual(client.call("SET", "k", "v"), OK)
        self.assertEqual(client.call("GET", "k"), ("$", b"v"))
        self.primary.text("FAILOVER", "TO", "127.0.0.1", self.replica.port)
        self.assertEqual(client.read()[1][1], ("$", b"+switch-master"))
        self.assertEqual(client.call("GET", "k"), ("$", b"v"))
        self.assertEqual(client.call("UNSUBSCRIBE")[1][2], (":", b"0"))

    def test_a_sentinel_subscriber_gets_other_messages_too(self):
        for protocol in (2, 3):
            client = self.connect(self.other.server)
            client.pipeline([("HELLO", protocol), ("SUBSCRIBE", "+switch-master")])
            self.assertEqual(client.call("SUBSCRIBE", f"news{protocol}")[1][2], (":", b"2"))
            self.assertEqual(self.replica.call("PUBLISH", f"news{protocol}", "m"), (":", b"1"))
            self.assertEqual(client.read()[1][2], ("$", b"m"))

    def test_reset_ends_all_of_a_sentinel_subscriber(self):
        client = self.connect(self.other.server)
        client.pipeline([("SELECT", 3), ("SET", "k", 1), ("SUBSCRIBE", "+switch-master")])
        client.text("RESET")
        self.assertEqual(client.call("EXISTS", "k"), (":", b"0"))


if __name__ == "__main__":
    main()
