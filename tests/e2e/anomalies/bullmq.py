"""BullMQ as a workload: a process on each side adds jobs and works on them."""

import os
import subprocess
import tempfile

from anomalies.workloads import TWO_STATES, Workload
from harness.jobs import SOURCE
from harness.node import install

LISTS = ("wait", "active")
SORTED_SETS = ("completed", "failed", "delayed")


def install_bullmq():
    """The folder of its packages."""
    folder = os.environ["SYNTROPY_E2E_NODE"] + "-applications"
    install(folder, SOURCE)
    return os.path.join(folder, "node_modules")


class BullMq(Workload):
    def __init__(self, prefix, packages):
        super().__init__(prefix + ":bull")
        self.packages = packages
        self.running = []

    def start(self, place, address):
        output = tempfile.TemporaryFile("w+")
        name = f"job{self.prefix.split(':')[1]}x{len(self.running)}x"
        with place.inside():
            process = subprocess.Popen(
                ["node", SOURCE / "busy_queue.js", address[0], str(address[1]), self.prefix, name],
                env={**os.environ, "NODE_PATH": self.packages}, stdout=output,
                stderr=subprocess.DEVNULL)
        self.running.append((process, output))

    def stop(self):
        for process, output in self.running:
            process.kill()
            process.wait()
            output.seek(0)
            self.acknowledged.update(output.read().split("\n")[:-1])
            output.close()

    def judge(self, client):
        jobs = [job for command, names in (("LRANGE", LISTS), ("ZRANGE", SORTED_SETS))
                for name in names for job in client.call(command, self.key("jobs:" + name), 0, -1)]
        found = self.account(jobs)
        found[TWO_STATES] = len(jobs) - len(set(jobs))
        return found
