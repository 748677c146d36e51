"""Unchanged applications at two sites that are 80 ms apart. Needs what far_network.py needs."""

import os
import random
import subprocess
import time

from harness import netns
from harness.case import main
from harness.certificates import Certificate
from harness.far_network import FarNetwork
from harness.jobs import SOURCE
from harness.node import install
from harness.quick import heavy
from harness.sites import await_links, await_writes
from harness.sites_case import SitesCase

TROUBLE_S = 35
WINDOW_S = 2  # of the limiter


class FarApplications(SitesCase):
    def setUp(self):
        super().setUp()
        try:
            self.network = self.enterContext(FarNetwork(80))
        except netns.NetworkFailure as failure:
            self.skipTest(f"{failure}: see tools/test --applications")
        self.packages = os.environ["SYNTROPY_E2E_NODE"] + "-applications"
        install(self.packages, SOURCE)
        certificate = Certificate(self.new_server().home)
        self.sites = []
        for name in ("eu", "us"):
            place = self.network.add(name)
            self.sites.append(self.site(
                name, "--bind", "127.0.0.1", place.address, "--site-channels", "socket.io*",
                "--site-tls-cert-file", certificate.cert, "--site-tls-key-file", certificate.key,
                "--site-tls-ca-cert-file", certificate.cert, place=place))
        self.sites[1].join(self.sites[0].create())
        await_links(*self.sites)

    def launch(self, site, program, *arguments):
        environment = {**os.environ, "NODE_PATH": os.path.join(self.packages, "node_modules")}
        with site.inside():
            process = subprocess.Popen(
                ["node", os.path.join(SOURCE, program), *map(str, arguments)],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment)
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def number_from(self, process):
        output = process.communicate(timeout=60)[0]
        self.assertEqual(process.returncode, 0)
        return int(output)

    @heavy
    def test_socket_io_delivers_all_events(self):
        servers = [self.launch(site, "far_rooms.js", site.name, site.port) for site in self.sites]
        self.assertEqual([server.stdout.readline() for server in servers], ["ready\n"] * 2)
        for server in servers:
            print("go", file=server.stdin, flush=True)
        self.assertEqual(list(map(self.number_from, servers)), [2000, 2000])

    @heavy
    def test_a_limiter_locks_nobody_out_after_cuts_and_kills(self):
        limiters = [self.launch(site, "far_limiter.js", site.port) for site in self.sites]
        chance, began, faults = random.Random(1), time.monotonic(), 0
        while time.monotonic() < began + TROUBLE_S:
            if faults % 3 != 2:
                self.network.cut(self.network.places, self.network.places)
            time.sleep(chance.uniform(0.2, 3))
            if faults % 3 != 0:
                victim = chance.choice(self.sites)
                victim.nodes[0].kill()
                victim.start()
            self.network.heal()
            time.sleep(chance.uniform(0.2, 2))
            faults += 1
        refused = list(map(self.number_from, limiters))
        self.assertGreater(min(refused), 0)
        await_links(*self.sites)
        await_writes(*self.sites)
        time.sleep(WINDOW_S + 0.1)
        self.assertEqual([site.text("DBSIZE") for site in self.sites], ["0", "0"])
        self.assertEqual([self.number_from(self.launch(site, "far_limiter.js", site.port, "check"))
                          for site in self.sites], [0, 0])
        print(f"{faults} faults, {sum(refused)} requests refused, nobody locked out")


if __name__ == "__main__":
    main()
