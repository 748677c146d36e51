"""Containers under runc, without an engine. Needs root."""

import itertools
import json
import os
import subprocess
import tempfile
from pathlib import Path

from harness import netns

numbers = itertools.count()


class Containers:
    """Runs programs in one read-only root, at one place of a network, without capabilities.

    `mounts` maps a path in the container to one of this machine. All ends with the test."""

    def __init__(self, test, root, place, mounts, user=0,
                 environment=("PATH=/usr/local/bin:/usr/bin:/bin",)):
        self.test, self.root, self.place, self.user = test, root, place, user
        self.mounts, self.environment = mounts, list(environment)

    def specification(self, arguments, folder):
        process = {"args": arguments, "cwd": folder, "env": self.environment, "capabilities": {},
                   "user": {"uid": self.user, "gid": self.user}, "noNewPrivileges": True}
        mounts = [{"destination": "/proc", "type": "proc", "source": "proc"},
                  {"destination": "/dev", "type": "tmpfs", "source": "tmpfs"},
                  *({"destination": inside, "source": str(outside), "options": ["bind"]}
                    for inside, outside in self.mounts.items())]
        network = {"type": "network", "path": f"{netns.NETNS_FOLDER}/{self.place.namespace}"}
        return {"ociVersion": "1.0.2", "root": {"path": str(self.root), "readonly": True},
                "process": process, "mounts": mounts,
                "linux": {"namespaces": [{"type": "pid"}, {"type": "mount"}, network]}}

    def start(self, arguments, folder="/", **streams):
        bundle = Path(self.test.enterContext(tempfile.TemporaryDirectory()))
        (bundle / "config.json").write_text(json.dumps(self.specification(arguments, folder)))
        name = f"syntropy-test-{os.getpid()}-{next(numbers)}"
        process = subprocess.Popen(["runc", "run", "--bundle", bundle, name],
                                   stdin=subprocess.DEVNULL, text=True, **streams)
        self.test.addCleanup(process.wait)
        self.test.addCleanup(subprocess.run, ["runc", "delete", "--force", name],
                             capture_output=True)
        return process

    def attempt(self, arguments, folder="/"):
        """The exit code, and what it has printed."""
        process = self.start(arguments, folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        output = process.communicate(timeout=120)[0]
        return process.returncode, output

    def sh(self, script, folder="/"):
        code, output = self.attempt(["bash", "-ec", script], folder)
        assert code == 0, f"{script}:\n{output}"
        return output
