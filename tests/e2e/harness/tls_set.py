"""A replica set whose members have a TLS port beside the plain one."""

import tempfile

from harness.case import E2ETest
from harness.certificates import Certificate
from harness.cluster import Node
from harness.resp import Connection
from harness.server import free_port


class TlsSet:
    """It is formed. The members speak plain TCP with each other, so the plain port is the usual
    one. `test` ends the processes."""

    def __init__(self, test: E2ETest, *options: object) -> None:
        folder = tempfile.TemporaryDirectory(prefix="syntropy-e2e-")
        test.addCleanup(folder.cleanup)
        self.test = test
        self.certificate = Certificate(folder.name)
        self.members = test.new_set(*self.certificate.server_options, "--tls-auth-clients", "no",
                                    *options)
        self.ports = {node: free_port() for node in self.members.nodes}
        for node, port in self.ports.items():
            node.server.args += ["--tls-port", str(port)]
        self.members.start()

    def connect(self, node: Node) -> Connection:
        """To the node's TLS port."""
        connection = Connection(self.ports[node], tls=self.certificate.context())
        self.test.addCleanup(connection.close)
        return connection
