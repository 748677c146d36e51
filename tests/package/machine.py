"""A booted Debian system with a place in a network, as its operator uses it."""

import itertools
import shlex

from debian_root import wait_for


class Machine:
    """Commands run as root in /root. `shell` is what debian_root.booted() yields."""

    def __init__(self, shell, place):
        self.shell = shell
        self.place = place
        self.units = itertools.count()

    def sh(self, script):
        """What it has printed. Fails the test if a command fails."""
        return self.shell(f"cd /root; set -o pipefail\n{script}")

    def attempt(self, script):
        """The exit code, and what it has printed to both streams."""
        printed = self.sh(f"bash -ec {shlex.quote(script)} 2>&1 && code=0 || code=$?\n"
                          "echo; echo $code")
        output, _, code = printed.rpartition("\n")
        return int(code), output.strip()

    def await_output(self, script, wanted):
        wait_for(lambda: wanted in self.attempt(script)[1], f"{script!r} to print {wanted!r}")

    def start(self, script, folder="/root"):
        """Runs it in the background, and returns the name of its unit."""
        unit = f"example{next(self.units)}"
        self.sh(f"mkdir -p {folder}; printf '%s\\n' {shlex.quote(script)} >/run/{unit}.sh\n"
                f"systemd-run --quiet --unit={unit} --working-directory=$(cd {folder}; pwd) "
                f"bash -e /run/{unit}.sh")
        return unit

    def serve(self, script, port=7379, folder=None):
        """Starts a server, and waits until its port is open."""
        unit = self.start(script, folder or f"/root/{port}")
        self.await_output(f"ss -Hltn sport = :{port}", "LISTEN")
        return unit

    def stop(self, unit):
        self.sh(f"systemctl stop {unit}")

    def kill(self, unit):
        self.sh(f"systemctl kill --signal=KILL {unit}; systemctl stop {unit} || true")

    def write(self, path, text):
        self.sh(f"mkdir -p $(dirname {path}); printf '%s\\n' {shlex.quote(text)} >{path}")

    def ask(self, request, port=7379):
        return self.sh(f"redis-cli -c -p {port} {request}")

    def fill(self, port=7379, keys=100):
        replies = self.sh(f"seq -f 'SET user:%g value' {keys} | redis-cli -c -p {port}")
        assert replies.count("OK") == keys, replies
