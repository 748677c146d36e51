"""Nodes with a dashboard, and plain HTTP requests to it."""

import base64
import http.client
import json

from harness.case import E2ETest, wait_until
from harness.cluster import NODE_TIMEOUT_MS, SETTLE_TIMEOUT_S, Cluster, Node
from harness.server import ServerFailure, free_port


def eventually(condition, what):
    return wait_until(condition, SETTLE_TIMEOUT_S, what)


def basic(user, password):
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


class WebNode(Node):
    web_port = None
    tls = None  # an SSLContext, for HTTPS

    @property
    def address(self):
        return f"127.0.0.1:{self.port}"

    def http(self, path, body=None, method=None, **headers):
        """(status, JSON or text). With a body it is a POST. In a header's name, _ stands for -."""
        place = {"host": "127.0.0.1", "port": self.web_port, "timeout": SETTLE_TIMEOUT_S}
        link = (http.client.HTTPSConnection(**place, context=self.tls) if self.tls
                else http.client.HTTPConnection(**place))
        headers = {"content_type": "application/json", **headers}
        try:
            link.request(method or ("GET" if body is None else "POST"), path,
                         json.dumps(body) if isinstance(body, dict) else body,
                         {name.replace("_", "-"): value for name, value in headers.items()})
            response = link.getresponse()
            text = response.read().decode()
            is_json = response.getheader("content-type") == "application/json"
            return response.status, json.loads(text) if is_json else text
        finally:
            link.close()

    def overview(self):
        return self.http("/api/cluster")[1]

    def log(self):
        with open(self.server.log_path, encoding="utf-8", errors="replace") as file:
            return file.read()


class DashboardCase(E2ETest):
    def start_node(self, *options, clustered=False):
        try:
            return self._start_node(options, clustered)
        except ServerFailure as failure:
            if "in use" not in str(failure):
                raise
            return self._start_node(options, clustered)  # another process took a port

    def _start_node(self, options, clustered):
        web_port, bus_port = free_port(), free_port()
        if clustered:
            options = ("--cluster-enabled", "yes", "--cluster-port", bus_port,
                       "--cluster-node-timeout", NODE_TIMEOUT_MS, *options)
        node = WebNode(self.start_server("--dashboard-port", web_port, *options), bus_port)
        node.web_port = web_port
        self.addCleanup(node.disconnect)
        eventually(lambda: "dashboard: serving" in node.log() or node.server.process.poll(),
                   "the dashboard listens")
        if node.server.process.poll():
            raise ServerFailure(node.log())
        return node

    def start_nodes(self, count, *options):
        """A Cluster that is yet to be created."""
        cluster = Cluster(self, 0)
        cluster.nodes = [self.start_node(*options, clustered=True) for _ in range(count)]
        return cluster
