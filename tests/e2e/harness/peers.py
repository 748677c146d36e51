"""Other servers that speak the Redis protocol. `tools/test --peers` installs them.

SYNTROPY_PEERS names a folder with one folder for each peer of tests/e2e/peers.txt. Without it, a
test that asks for a peer is skipped.
"""

import os
import unittest

from harness.server import Server

LIST = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "peers.txt")


def peer_binary(name):
    """The program of the peer `name`, such as "redis-8.8"."""
    folder = os.environ.get("SYNTROPY_PEERS")
    if not folder:
        raise unittest.SkipTest("needs other servers: run tools/test --peers")
    with open(LIST, encoding="utf-8") as file:
        programs = dict(line.split()[:2] for line in file if not line.startswith("#"))
    return os.path.join(folder, name, "bin", programs[name])


class Peer(Server):
    """A peer's process. It keeps no append-only file and saves no dump, unless `args` say so."""

    def __init__(self, name, args=(), **options):
        super().__init__(peer_binary(name), args, **options)
        self.name = name
        self.is_redis = not name.startswith("kvrocks")

    def command_line(self):
        line = [self.binary, "--port", str(self.port), "--bind", self.host, "--dir", self.directory]
        if self.is_redis:
            line += ["--save", "", "--repl-diskless-sync-delay", "0"]
            if not self.name.startswith("redis-6"):
                line += ["--enable-debug-command", "yes"]
        return self.wrapper + line + self.args
