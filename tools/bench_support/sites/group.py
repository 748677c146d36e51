"""The sites of one measurement, and their network."""

import contextlib
import os
from typing import Iterator, Optional

from bench_support.shared.client import Client
from bench_support.shared.program import BenchError, Options, data_folder
from bench_support.shared.servers import Server
from harness.certificates import Certificate
from harness.far_network import FarNetwork
from harness.netns import NetworkFailure
from harness.sites import Site

ROUND_TRIP_MS = 80
LONGEST_S = 600


class Group:
    """The first site founds the group, and the others join it. Not thread-safe."""

    def __init__(self, options: Options, folder: str, network: Optional[FarNetwork]) -> None:
        self.binaries = options.binaries
        self.folder = folder
        self.network = network
        self.certificate = Certificate(folder)
        self.servers: list[Server] = []
        self.sites: list[Site] = []

    def new_server(self, *options: object) -> Server:
        self.servers.append(Server(os.path.join(self.binaries, "syntropyd"), map(str, options),
                                   parent=self.folder))
        return self.servers[-1]

    def start(self, name: str, *options: object, shards: int = 0, nodes: int = 1) -> Site:
        """A site that runs, and is not linked."""
        place = self.network.add(name) if self.network else None
        if place:
            options += ("--bind", "127.0.0.1", place.address, "--site-tls-cert-file",
                        self.certificate.cert, "--site-tls-key-file", self.certificate.key,
                        "--site-tls-ca-cert-file", self.certificate.cert)
        self.sites.append(
            Site(self.new_server, name, *options, shards=shards, nodes=nodes, place=place,
                 program=os.path.join(self.binaries, "syntropy")))
        return self.sites[-1].start()

    def add(self, name: str, *options: object, shards: int = 0, nodes: int = 1) -> Site:
        site = self.start(name, *options, shards=shards, nodes=nodes)
        return site.create() if site is self.sites[0] else site.join(self.sites[0])

    def lose(self, percent: int) -> None:
        """Ends all cuts too."""
        assert self.network
        self.network.heal()
        if percent:
            self.network.lose(percent)

    def cut(self) -> None:
        """Each site from all others."""
        assert self.network
        self.network.cut(self.network.places, self.network.places)


def client_of(site: Site) -> Client:
    with site.inside():
        return Client(site.port)


@contextlib.contextmanager
def running_group(options: Options, is_far: bool = True) -> Iterator[Group]:
    with contextlib.ExitStack() as stack:
        try:
            network = stack.enter_context(FarNetwork(ROUND_TRIP_MS)) if is_far else None
        except NetworkFailure as failure:
            raise BenchError(str(failure)) from failure
        group = Group(options, stack.enter_context(data_folder(options)), network)
        try:
            yield group
        finally:
            for site in group.sites:
                site.disconnect()
            for server in group.servers:
                server.close()
