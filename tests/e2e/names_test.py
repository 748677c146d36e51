#!/usr/bin/env python3
"""Members that announce names go on while DNS is down, and one name stands for several seeds.

The program runs in network and mount namespaces of its own. Its DNS is a mock in there."""

import os
import socket
import subprocess
import sys
import tempfile
import threading

from harness.case import E2ETest, main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S, Node
from harness.replica_set import wait_formed

INSIDE = "SYNTROPY_E2E_OWN_NAMESPACES"
UNSHARE = ["unshare", "--map-root-user", "--mount", "--net"]
SKIPPED = 77


class MockDns:
    """Every name has the `addresses`. `state` is "up", "fails" or "hangs"."""

    def __init__(self):
        self.state = "up"
        self.addresses = ["127.0.0.1"]
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            query, asker = self.socket.recvfrom(512)
            question = query[12:query.index(b"\0", 12) + 5]
            has_answer = self.state == "up" and question[-4:-2] == b"\0\1"
            flags = b"\x81\x80" if self.state == "up" else b"\x81\x82"
            addresses = self.addresses if has_answer else []
            reply = query[:2] + flags + bytes([0, 1, 0, len(addresses), 0, 0, 0, 0]) + question
            for address in addresses:
                reply += b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton(address)
            if self.state != "hangs":
                self.socket.sendto(reply, asker)


class DnsIsDown(E2ETest):
    @classmethod
    def setUpClass(cls):
        cls.dns = MockDns()

    def start_named(self, *options, **shape):
        self.dns.state = "up"
        members = self.new_set(*options, **shape)
        for number, node in enumerate(members.nodes):
            node.server.args += ["--cluster-announce-ip", f"node{number}.test"]
        members.start()
        for node in members.nodes:
            node.server.await_log(f"the addresses of {len(members.nodes)} host names are stored")
        return members

    def assert_writes(self, node, key):
        wait_until(lambda: node.call("SET", key, "v") == ("+", b"OK"), SETTLE_TIMEOUT_S,
                   f"{key} is written")

    def test_a_set_fails_over_and_restarts(self):
        members = self.start_named()
        for state in ("fails", "hangs"):
            self.dns.state = state
            members.primary().kill()
            survivors = [node for node in members.nodes if node.server.process]
            for node in survivors:
                self.assert_writes(node, f"after the failover, while DNS {state}")
            for node in survivors:
                node.kill()
            members.start()
            self.assert_writes(members.replicas()[0], f"after the restart, while DNS {state}")
        members.primary().server.await_log("its last good answer is used")

    def test_one_name_with_three_addresses_founds_one_set(self):
        self.dns.state = "up"
        self.addCleanup(setattr, self.dns, "addresses", self.dns.addresses)
        self.dns.addresses = ["127.0.0.2", "127.0.0.3", "127.0.0.4"]
        nodes = []
        for host in self.dns.addresses:
            server = self.new_server("--bind", host, "--replica-set", "shop",
                                     "--seeds", "shop.test")
            server.host, server.port = host, 7379
            nodes.append(Node(server, 17379))
            self.addCleanup(nodes[-1].disconnect)
        # While the others are down, only this node answers at the name.
        nodes[2].start()
        nodes[2].server.await_log("has not joined its replica set yet")
        nodes[2].server.await_log("the seed shop.test:7379 at 127.0.0.")
        nodes[1].start()
        nodes[0].start()
        wait_formed(nodes)

    def test_the_proxy_reaches_another_shard(self):
        members = self.start_named("--cluster-replicas", 0, "--cluster-routing", "proxy",
                                   count=2, shards=2)
        self.dns.state = "hangs"
        for key in ("a", "b"):  # of different shards
            self.assertEqual(members.nodes[0].call("SET", key, "v"), ("+", b"OK"))


def enter_namespaces():
    if INSIDE not in os.environ:
        if subprocess.run([*UNSHARE, "ip", "link", "set", "lo", "up"], check=False).returncode != 0:
            sys.exit(SKIPPED)
        os.execvpe(UNSHARE[0], [*UNSHARE, sys.executable, *sys.argv], {**os.environ, INSIDE: "1"})
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for path, text in (("/etc/resolv.conf", "nameserver 127.0.0.1\noptions timeout:30\n"),
                       ("/etc/nsswitch.conf", "hosts: files dns\n")):
        with tempfile.NamedTemporaryFile("w") as file:
            file.write(text)
            file.flush()
            subprocess.run(["mount", "--bind", file.name, path], check=True)


if __name__ == "__main__":
    enter_namespaces()
    main()
