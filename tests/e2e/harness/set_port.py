"""The second client port of a replica set's members."""

from harness.server import Server, free_port


class SetPort:
    """Gives a server that isn't started a replica-set-port, and stands for it on that port."""

    def __init__(self, server):
        self.server = server
        self.port = free_port()
        server.args += ["--replica-set-port", str(self.port)]

    def __getattr__(self, name):
        return getattr(self.server, name)


def server_with_set_port(binary, args):
    """A Server whose `set_port` is its SetPort."""
    server = Server(binary, args)
    server.set_port = SetPort(server)
    return server
