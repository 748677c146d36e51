"""Three members of etcd with its default settings, to stand beside a replica set."""

import base64
import glob
import http.client
import json

from faults.groups import ANSWER_TIMEOUT_S, NO_ANSWER
from faults.scene import eventually
from faults.writers import PREFIX
from harness.netns import Network
from harness.partitions import BUS_PORT, PlacedNode
from harness.placed_set import DnsServer, NamedServer
from harness.server import Server, ServerFailure


def _encoded(text):
    return base64.b64encode(text.encode()).decode()


class EtcdProcess(Server):
    def command_line(self):
        # An empty environment has no proxy and no settings of etcd.
        return ["env", "-i", self.binary, "--data-dir", self.directory, *self.args]


class EtcdServer(NamedServer, EtcdProcess):
    """The functions of NamedServer run the command line of EtcdProcess."""


class Client:
    """Speaks to etcd's JSON gateway."""

    def __init__(self, member, timeout_s=ANSWER_TIMEOUT_S):
        self.place = member.place
        self.link = http.client.HTTPConnection(member.server.host, member.port, timeout=timeout_s)

    def post(self, path, body):
        with self.place.inside():
            self.link.request("POST", f"/v3/{path}", json.dumps(body).encode())
        response = self.link.getresponse()
        text = response.read()
        if response.status != 200:
            raise ServerFailure(f"etcd answered {text}")
        return json.loads(text)

    def write(self, keys):
        puts = [{"request_put": {"key": _encoded(key), "value": _encoded(key)}} for key in keys]
        try:
            return self.post("kv/txn", {"success": puts}).get("succeeded", False)
        except NO_ANSWER:
            self.close()
            return False

    def close(self):
        self.link.close()


def _post(member, path, **body):
    client = Client(member)
    try:
        return client.post(path, body)
    finally:
        client.close()


class EtcdGroup:
    """Has the first functions of SyntropyGroup. Leave it by `with`."""

    client = Client
    witness = None

    def __init__(self, binary):
        self.network = Network()
        self.dns = DnsServer(self.network.add("dns"))
        self.members = self.nodes = []
        self.has_names = False
        for name in (f"node{index}.example" for index in range(3)):
            server = EtcdServer(binary, self.network.add(name), (), self.dns, name)
            self.dns.addresses[name] = server.host
            self.nodes.append(PlacedNode(server, BUS_PORT))

    def form(self):
        servers = [node.server for node in self.nodes]
        peers = {server.name: f"http://{server.name if self.has_names else server.host}:{BUS_PORT}"
                 for server in servers}
        for server in servers:
            clients = f"http://{server.host}:{server.port}"
            server.args = ["--name", server.name, "--initial-cluster",
                           ",".join(f"{name}={url}" for name, url in peers.items()),
                           "--listen-client-urls", clients, "--advertise-client-urls", clients,
                           "--listen-peer-urls", f"http://{server.host}:{BUS_PORT}",
                           "--initial-advertise-peer-urls", peers[server.name]]
            server.launch()
        self.wait_at_rest()

    def wait_at_rest(self):
        """Until each member that runs answers a linearizable read."""
        eventually(lambda: all(_post(node, "kv/range", key=_encoded("any")) for node in self.nodes
                               if node.server.process.poll() is None), "the members have a leader")

    @staticmethod
    def is_primary(member):
        status = _post(member, "maintenance/status")
        return status.get("leader") == status["header"]["member_id"]

    @staticmethod
    def term(member):
        return int(_post(member, "maintenance/status")["raftTerm"])

    @staticmethod
    def log_files(member):
        return glob.glob(f"{member.server.directory}/member/wal/*.wal")

    @staticmethod
    def stored(member):
        found = _post(member, "kv/range", key=_encoded(PREFIX), range_end=_encoded(PREFIX + "~"))
        return {base64.b64decode(pair["key"]).decode() for pair in found.get("kvs", ())
                if pair["key"] == pair["value"]}

    def announce_names(self):
        self.has_names = True

    @staticmethod
    def start_damaged(member):
        """A member that refuses its log stays down."""
        member.server.launch()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in self.nodes:
            node.server.close()
        self.dns.close()
        self.network.close()
