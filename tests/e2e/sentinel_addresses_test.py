#!/usr/bin/env python3
"""A Sentinel client gets addresses that it can dial, and only from the nodes themselves."""

import socket

from anomalies.client import plain
from harness.case import E2ETest, main
from harness.certificates import Certificate
from harness.cluster import Cluster
from harness.replica_set import SET_NAME
from harness.resp import Connection
from harness.server import free_port
from harness.tls_set import TlsSet

CHANNEL = "+switch-master"
REFUSAL = "ERR only the node itself publishes on +switch-master"


def address_of(connection, name):
    return plain(connection.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name))


class Addresses(E2ETest):
    def test_a_switch_names_the_host_and_the_port_of_each_client(self):
        tls = TlsSet(self, "--cluster-announce-hostname", "localhost",
                     "--cluster-preferred-endpoint-type", "hostname")
        former, entry = tls.members.primary(), tls.members.replicas()[0]
        secure, usual = tls.connect(entry), self.connect(entry.server)
        self.assertEqual(address_of(secure, SET_NAME), ["localhost", str(tls.ports[former])])
        replica = plain(secure.call("SENTINEL", "REPLICAS", SET_NAME))[0]
        self.assertEqual(replica[:2], ["name", f"localhost:{replica[5]}"])
        for listener in (secure, usual):
            listener.call("SUBSCRIBE", CHANNEL)
        former.kill()
        primary = tls.members.primary()
        self.assertEqual(plain(secure.read())[-1],
                         f"{SET_NAME} localhost {tls.ports[former]} localhost {tls.ports[primary]}")
        self.assertEqual(plain(usual.read())[-1],
                         f"{SET_NAME} localhost {former.port} localhost {primary.port}")

    def test_a_switch_has_the_name_that_is_set_now(self):
        cluster = Cluster(self, 2).create(1)
        cluster[1].text("CONFIG", "SET", "sentinel-master-name", "later")
        listener = self.connect(cluster[1].server)
        listener.call("PSUBSCRIBE", "+*")
        cluster[1].text("CLUSTER", "FAILOVER")
        self.assertEqual(plain(listener.read())[-1],
                         f"later 127.0.0.1 {cluster[0].port} 127.0.0.1 {cluster[1].port}")

    def test_a_lone_node_gives_a_tls_client_its_tls_port(self):
        server, port = self.new_server("--sentinel-master-name", "m"), free_port()
        certificate = Certificate(server.home)
        server.args += [*certificate.server_options, "--tls-port", str(port)]
        server.start()
        with Connection(port, tls=certificate.context(certificate)) as connection:
            self.assertEqual(address_of(connection, "m"), ["127.0.0.1", str(port)])

    def test_a_lone_node_names_an_ipv6_host_without_brackets(self):
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError:
            self.skipTest("needs IPv6 on the loopback interface")
        server = self.start_server("--sentinel-master-name", "m", "--bind", "127.0.0.1", "::1")
        self.assertEqual(address_of(self.connect(server, host="::1"), "m"),
                         ["::1", str(server.port)])


class Publishing(E2ETest):
    def test_no_client_of_a_set_publishes_a_switch(self):
        for node in self.new_set().start().nodes:
            connection = self.connect(node.server)
            self.assert_error(connection, ["PUBLISH", CHANNEL, "m"], REFUSAL)
            self.assert_error(connection, ["EVAL", "return redis.call('PUBLISH', ARGV[1], 'm')", 0,
                                           CHANNEL], REFUSAL)
            replies = connection.pipeline([("MULTI",), ("PUBLISH", CHANNEL, "m"), ("EXEC",)])
            self.assertIn(REFUSAL, plain(replies[-1])[0])

    def test_a_sentinel_passes_on_no_switch_from_a_node_that_is_none(self):
        sentinel, other = Cluster(self, 2).create(2).nodes
        sentinel.text("CONFIG", "SET", "sentinel-master-name", "m")
        self.assert_error(sentinel, ["PUBLISH", CHANNEL, "m"], REFUSAL)
        listener = self.connect(sentinel.server)
        listener.call("PSUBSCRIBE", "*")
        self.assertEqual(plain(other.call("PUBLISH", CHANNEL, "forged")), 0)
        other.text("PUBLISH", "news", "behind it")
        self.assertEqual(plain(listener.read())[-2:], ["news", "behind it"])


if __name__ == "__main__":
    main()
