"""A replica set or a declared cluster in network namespaces, whose seeds are names."""

import os
import pathlib
import socket
import socketserver
import struct
import threading

from harness.netns import Network
from harness.partitions import BUS_PORT, PlacedCluster, PlacedNode, PlacedServer
from harness.replica_set import SET_NAME, wait_formed

TYPE_A = b"\0\1"
NAME_ERROR = 3
# Runs a command with the resolv.conf of its working folder.
WITH_OWN_DNS = ("unshare", "--mount", "sh", "-c",
                'mount --bind resolv.conf /etc/resolv.conf && exec "$@"', "-")


class DnsQuestion(socketserver.BaseRequestHandler):
    """Answers from `server.addresses`, as RFC 1035 says."""

    def handle(self):
        packet, sender = self.request
        labels, end = [], 12
        while size := packet[end]:
            labels.append(packet[end + 1:end + 1 + size].decode())
            end += 1 + size
        address = self.server.addresses.get(".".join(labels))
        record = b""
        if address and packet[end + 1:end + 3] == TYPE_A:
            record = struct.pack("!HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(address)
        head = struct.pack("!5H", 0x8180 | (0 if address else NAME_ERROR), 1, bool(record), 0, 0)
        sender.sendto(packet[:2] + head + packet[12:end + 5] + record, self.client_address)


class DnsServer(socketserver.UDPServer):
    """Serves in `place` from the start. `addresses` maps names to addresses."""

    def __init__(self, place):
        with place.inside():
            super().__init__((place.address, 53), DnsQuestion)
        self.place = place
        self.addresses = {}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def close(self):
        self.shutdown()
        self.server_close()


class NamedServer(PlacedServer):
    """Like a pod, it asks the test's DNS server, and its name leads to where it started last."""

    def __init__(self, binary, place, args, dns, name):
        super().__init__(binary, place, args)
        self.dns, self.name = dns, name
        home = pathlib.Path(self.home)
        (home / "resolv.conf").write_text(f"nameserver {dns.server_address[0]}\n")
        (home / "secret").write_text("a secret that all members know\n")
        os.chmod(home / "secret", 0o600)

    def command_line(self):
        return [*WITH_OWN_DNS, *super().command_line()]

    def launch(self):
        self.host = self.dns.addresses[self.name] = self.place.address
        super().launch()


class PlacedSet(PlacedCluster):
    """Its nodes aren't started yet. With `shards` it is a cluster, of three nodes to a shard."""

    def __init__(self, binary, options=(), shards=0, has_witness=False):
        self.nodes = []
        self.shards = shards or 1
        self.network = Network()
        self.near, self.far, hub = map(self.network.add, ("near", "far", "dns"))
        self.dns = DnsServer(hub)
        names = [f"node{index}.example" for index in range(3 * self.shards)]
        args = ["--seeds", ",".join(names), "--cluster-secret-file", "secret",
                *(("--cluster-shards", shards) if shards else ("--replica-set", SET_NAME)),
                "--protected-mode", "no", *options]
        for name in names:
            server = NamedServer(binary, self.network.add(name), args, self.dns, name)
            self.nodes.append(PlacedNode(server, BUS_PORT))
        if has_witness:
            self.nodes[-1].server.args += ["--replica-set-witness", "yes"]

    def start(self):
        for node in self.nodes:
            if node.server.process is None:
                node.server.launch()
        self.wait_at_rest()

    def wait_at_rest(self):
        wait_formed(self.nodes, self.shards)

    def close(self):
        self.dns.close()
        super().close()
