"""A server process under test: start, wait until it answers, stop, kill, restart.

The binary is a parameter, so that the same tests run on Redis (which shows that a test describes
Redis' real behaviour) and on Syntropy. Every process is ended by its own id.
"""

import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time

from harness.quick import IS_QUICK

POLL_INTERVAL_S = 0.005
# Of the wait so far. A quick run polls less, to save processor time; benchmarks need exact times.
POLL_SHARE = 0.05 if IS_QUICK else 0
MAX_POLL_INTERVAL_S = 0.05
START_TIMEOUT_S = 60
STOP_TIMEOUT_S = 60
COVERAGE_EXIT_S = 3
LOG_TAIL_BYTES = 6000
LOG_TIMEOUT_S = 60
SANITIZER = os.environ.get("SYNTROPY_E2E_SANITIZER", "")  # makes the server several times as slow
POWER_LIBRARY = "SYNTROPY_E2E_POWER_CUT"  # the variable that names what is preloaded (power_cut.c)


class ServerFailure(AssertionError):
    """The server did not do what was asked of its process."""


def wait_until(condition, timeout_s, what):
    """Polls `condition` until it is true; its value. Raises ServerFailure after `timeout_s`."""
    began = time.monotonic()
    while True:
        value = condition()
        if value:
            return value
        waited_s = time.monotonic() - began
        if waited_s > timeout_s:
            raise ServerFailure(f"not within {timeout_s} s: {what}")
        time.sleep(min(max(POLL_INTERVAL_S, waited_s * POLL_SHARE), MAX_POLL_INTERVAL_S))


def thread_states(pid):
    """The letters that ps shows for the threads of a process."""
    states = set()
    for thread in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/task/{thread}/stat") as stat:
            states.add(stat.read().rpartition(")")[2].split()[0])
    return states


def free_port():
    """A TCP port that the kernel says is free (another process may still take it: start retries).
    No other test gets it while this one runs, or it would talk to this one's server."""
    while True:
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", 0))
            port = probe.getsockname()[1]
        claim = socket.socket(socket.AF_UNIX)
        try:
            claim.bind(f"\0syntropy-e2e-port-{port}")
        except OSError:
            claim.close()
            continue
        claim.detach()  # it stays open until this process ends
        return port


def find_redis_server():
    """The path of redis-server, or None."""
    return shutil.which("redis-server")


def server_under_test():
    """The binary that SYNTROPY_E2E_SERVER names; redis-server without it."""
    path = os.environ.get("SYNTROPY_E2E_SERVER") or find_redis_server()
    if not path or not os.access(path, os.X_OK):
        raise ServerFailure(f"no server to test: {path} (set SYNTROPY_E2E_SERVER)")
    return path


def power_can_fail():
    """For a server's environment: it can lose its power."""
    return f"LD_PRELOAD={os.environ[POWER_LIBRARY]}"


class Server:
    """One server process and its data directory. Not thread-safe."""

    def __init__(self, binary, args=(), directory=None, appendfsync="everysec", wrapper=(),
                 environment=()):  # pylint: disable=too-many-arguments
        """`args`: further command line options. `directory`: the data's place; a temporary one
        when None. `wrapper`: a command to run the server under (strace). `environment`: further
        variables, as NAME=VALUE."""
        self.binary = binary
        self.is_redis = "redis" in os.path.basename(binary)
        self.home = tempfile.mkdtemp(prefix="syntropy-e2e-")
        self.directory = directory or os.path.join(self.home, "data")
        os.makedirs(self.directory, exist_ok=True)
        self.log_path = os.path.join(self.home, "server.log")
        self.args = [str(arg) for arg in args]
        self.appendfsync = appendfsync
        self.wrapper = list(wrapper)
        self.environment = list(environment)
        self.host = "127.0.0.1"
        self.port = None
        self.password = None
        self.process = None

    # --- its process

    def command_line(self):
        line = self.wrapper + (["env", *self.environment] if self.environment else [])
        line += [self.binary, "--port", str(self.port), "--dir", self.directory]
        line += ["--appendfsync", self.appendfsync] if self.appendfsync else []
        line += ["--enable-debug-command", "yes"]
        if self.is_redis:
            line += ["--appendonly", "yes", "--save", "",
                     "--auto-aof-rewrite-percentage", "0"]
        return line + self.args

    def launch(self):
        """Starts the process without waiting for it to answer."""
        assert self.process is None, "already running"
        if self.port is None:
            self.port = free_port()
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                self.command_line(), stdout=log, stderr=log, stdin=subprocess.DEVNULL, cwd=self.home)

    def start(self, timeout_s=START_TIMEOUT_S):
        """Starts and waits until PING is answered. Another port is tried when one was taken."""
        for _ in range(5):
            first_start = self.port is None
            self.launch()
            if self._wait_answering(timeout_s):
                return self
            taken = "in use" in self.log_tail()
            self.process = None
            if not (first_start and taken):
                break
            self.port = None
        raise ServerFailure(f"{self.binary} did not start:\n{self.log_tail()}")

    def refused_start(self):
        """Starts a process that must refuse to serve; what it has printed as its error."""
        ended = subprocess.run(self.command_line(), cwd=self.home, capture_output=True, text=True,
                               stdin=subprocess.DEVNULL, timeout=START_TIMEOUT_S, check=False)
        assert ended.returncode == 1, ended
        return ended.stderr

    def _wait_answering(self, timeout_s):
        deadline = time.monotonic() + timeout_s
        while time.monotonic() < deadline:
            if self.process.poll() is not None:
                return False
            if self.answers():
                return True
            time.sleep(POLL_INTERVAL_S)
        self.process.kill()
        self.process.wait()
        return False

    def answers(self):
        """Whether PING gets PONG (or a demand for a password) now."""
        try:
            with socket.create_connection((self.host, self.port), timeout=1) as probe:
                probe.sendall(b"PING\r\n")
                reply = probe.recv(64)
                return reply.startswith(b"+PONG") or reply.startswith(b"-NOAUTH")
        except OSError:
            return False

    def wait_exit(self, timeout_s=STOP_TIMEOUT_S):
        """Waits until the process has ended by itself; its exit code."""
        try:
            code = self.process.wait(timeout_s)
        except subprocess.TimeoutExpired as expired:
            raise ServerFailure(f"still running after {timeout_s} s:\n{self.log_tail()}") from expired
        self.process = None
        return code

    def stop(self):
        """Asks the process to end (SIGTERM) and waits; its exit code."""
        self._signal(signal.SIGTERM)
        return self.wait_exit()

    def shut_down(self):
        """By SHUTDOWN, before which a primary doesn't hand over; its exit code."""
        with socket.create_connection((self.host, self.port)) as connection:
            connection.sendall(b"SHUTDOWN\r\n")
            return self.wait_exit()

    def kill(self):
        """kill -9, and waits until the process is gone."""
        self._signal(signal.SIGKILL)
        return self.wait_exit()

    def suspend(self):
        """SIGSTOP, and waits for its effect. On a busy machine, threads run on for a while after
        the signal is sent. A thread that waits for a disk stops when it returns from there."""
        pid = self.pid()
        os.kill(pid, signal.SIGSTOP)
        wait_until(lambda: thread_states(pid).isdisjoint("RS"), STOP_TIMEOUT_S,
                   "the server is suspended")

    def begin_power_cut(self):
        """Of a server with power_can_fail() in its environment."""
        self._signal(signal.SIGUSR2)

    def cut_power(self):
        self.begin_power_cut()
        return self.wait_exit()

    def bytes_not_synced(self):
        """What the last power cut took."""
        with open(self.log_path, encoding="utf-8", errors="replace") as log:
            return int(re.findall(r"power cut: (\d+) bytes", log.read())[-1])

    def restart(self):
        self.stop()
        return self.start()

    def renew(self):
        """Starts a stopped server with an empty data directory."""
        shutil.rmtree(self.directory)
        os.makedirs(self.directory)
        open(self.log_path, "wb").close()
        return self.start()

    def pid(self):
        """The server's own id, below a wrapper too."""
        if not self.wrapper:
            return self.process.pid
        with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children") as children:
            return int(children.read().split()[0])

    def _signal(self, number):
        os.kill(self.pid(), number)

    def end(self):
        """Ends the process if it runs. Its files and its log stay."""
        if self.process is not None:
            if self.process.poll() is None and os.environ.get("SYNTROPY_E2E_COVERAGE"):
                # A process writes its counters only when it ends by itself.
                with contextlib.suppress(OSError, IndexError, subprocess.TimeoutExpired):
                    self._signal(signal.SIGTERM)
                    self.process.wait(COVERAGE_EXIT_S)
            if self.process.poll() is None:
                try:
                    self._signal(signal.SIGKILL)
                except (OSError, IndexError):
                    self.process.kill()
            self.process.wait()
            self.process = None

    def close(self):
        """Ends the process if it runs, and removes its files."""
        self.end()
        shutil.rmtree(self.home, ignore_errors=True)

    # --- what can be seen from outside

    def log_tail(self):
        try:
            with open(self.log_path, "rb") as log:
                log.seek(0, os.SEEK_END)
                log.seek(max(0, log.tell() - LOG_TAIL_BYTES))
                return log.read().decode("utf-8", "replace")
        except FileNotFoundError:
            return "(no log)"

    def await_log(self, text):
        """Until the end of the log has `text`. A line may come later than the event that it reports."""
        wait_until(lambda: text in self.log_tail(), LOG_TIMEOUT_S, f"the log says: {text}")

    def resident_bytes(self):
        """VmRSS of the process."""
        return self._status_bytes("VmRSS")

    def peak_bytes(self):
        """The most resident memory since the start, or since reset_peak_bytes()."""
        return self._status_bytes("VmHWM")

    def reset_peak_bytes(self):
        """Returns the new peak, which is the resident memory of this moment."""
        with open(f"/proc/{self.pid()}/clear_refs", "w") as file:
            file.write("5")
        return self.peak_bytes()

    def _status_bytes(self, name):
        with open(f"/proc/{self.pid()}/status") as status:
            for line in status:
                if line.startswith(name + ":"):
                    return int(line.split()[1]) * 1024
        raise ServerFailure(f"no {name}")

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.close()
