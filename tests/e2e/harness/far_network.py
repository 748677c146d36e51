"""A network of namespaces that are far apart. Needs what netns.py needs, and Debian's vde-switch
and vde-wirefilter, which delay packets without traffic control in the kernel.

    place ── its switch ── wirefilter ── the central switch ── wirefilter ── its switch ── place
"""

import os
import shutil
import subprocess
import tempfile

from harness.netns import Network, NetworkFailure, end_with_parent
from harness.server import wait_until


class FarNetwork(Network):
    """A round trip between any two places takes `round_trip_ms`."""

    def __init__(self, round_trip_ms):
        for tool, package in (("vde_switch", "vde-switch"), ("wirefilter", "vde-wirefilter")):
            if shutil.which(tool) is None:
                raise NetworkFailure(f"there is no {tool} (package {package})")
        self.delay_ms = round_trip_ms / 4
        self.folder = tempfile.mkdtemp(prefix="syntropy-vde-")
        self.processes = []
        super().__init__()
        self.centre = self._switch("centre")

    def _start(self, *command):
        # Both programs end when their input does.
        self.processes.append(
            subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                             stderr=subprocess.DEVNULL, preexec_fn=end_with_parent))

    def _switch(self, name, *options):
        path = os.path.join(self.folder, name)
        self._start("vde_switch", "--sock", path, *options)
        wait_until(lambda: os.path.exists(os.path.join(path, "ctl")), 10, "a switch listens")
        return path

    def _connect(self, place):
        with place.inside():
            switch = self._switch(place.address, "--tap", "eth0")
            wait_until(lambda: b"eth0" in subprocess.check_output(["ip", "link"]), 10,
                       "there is a tap")
        self._start("wirefilter", "-v", f"{switch}:{self.centre}", "-d", str(self.delay_ms))

    def close(self):
        for process in self.processes:
            process.kill()
            process.communicate()
        shutil.rmtree(self.folder, ignore_errors=True)
        super().close()
