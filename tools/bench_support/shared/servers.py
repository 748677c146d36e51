"""A server under measurement, and what it costs in processor time, memory and disk."""

import os
import shutil
import subprocess
import tempfile
import time
from typing import Any, Iterable, Optional

import harness.server
from bench_support.shared.client import Client
from bench_support.shared.program import BenchError

START_TIMEOUT_S = 120
REST_TIMEOUT_S = 300
REST_PROBE_S = 0.3
REST_SHARE = 0.05  # of a processor: what an idle server takes at most
# The options that a peer needs to be as durable as syntropyd, by the peer's name.
# Redis doesn't rewrite its log in the middle of a measurement, which is to its advantage.
PEER_OPTIONS = {
    "redis": ("--appendonly", "yes", "--save", "", "--auto-aof-rewrite-percentage", "0"),
}


def cpu_seconds_in(info: dict[str, str]) -> float:
    return float(info["used_cpu_sys"]) + float(info["used_cpu_user"])


class Server(harness.server.Server):
    """One process on 127.0.0.1. As a context it starts, and in the end is killed and loses its
    data. The data lies below `parent`, or in the system's temporary folder. Not thread-safe."""

    def __init__(self, binary: str, options: Iterable[object] = (), name: str = "syntropy",
                 policy: str = "everysec", parent: Optional[str] = None) -> None:
        path = shutil.which(binary)
        if path is None:
            raise BenchError(f"{binary} can't be started: there is no such program")
        super().__init__(os.path.abspath(path), [*PEER_OPTIONS.get(name, ()), *options],
                         tempfile.mkdtemp(prefix=f"bench-{name}-", dir=parent), policy)
        self.name = name
        self.launcher: list[str] = []  # stands before the command, and must exec it

    def command_line(self) -> list[str]:
        return [*self.launcher, self.binary, "--port", str(self.port), "--dir", self.directory,
                "--appendfsync", self.appendfsync, *self.args]

    def start(self, timeout_s: float = START_TIMEOUT_S) -> "Server":
        super().start(timeout_s)
        return self

    def __enter__(self) -> "Server":
        try:
            return self.start()
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        super().close()
        shutil.rmtree(self.directory, ignore_errors=True)

    def clone_into(self, other: "Server", timeout_s: float = START_TIMEOUT_S) -> None:
        """Stops, and gives the stopped `other` the same rows and versions. Then starts both."""
        self.stop()
        shutil.rmtree(other.directory)
        shutil.copytree(self.directory, other.directory)
        self.start(timeout_s)
        other.start(timeout_s)

    def ask(self, *command: object) -> Any:
        """Client.ask() on a connection of its own."""
        with Client(self.port) as client:
            return client.ask(*command)

    def info(self, section: str) -> dict[str, str]:
        with Client(self.port) as client:
            return client.info(section)

    def offset(self) -> int:
        return int(self.info("replication")["master_repl_offset"])

    def cpu_seconds(self) -> float:
        """The processor time of the whole process, as INFO tells it."""
        return cpu_seconds_in(self.info("cpu"))

    def thread_cpu_seconds(self) -> dict[str, float]:
        """The processor time of the living threads, by their name. Costs the server nothing."""
        spent: dict[str, float] = {}
        tasks = f"/proc/{self.pid()}/task"
        for task in os.listdir(tasks):
            try:
                with open(f"{tasks}/{task}/comm", encoding="utf-8") as file:
                    name = file.read().strip()
                with open(f"{tasks}/{task}/schedstat", encoding="ascii") as file:
                    nanoseconds = int(file.read().split()[0])
            except OSError:  # the thread has ended
                continue
            spent[name] = spent.get(name, 0.0) + nanoseconds / 1e9
        return spent

    def rest(self) -> None:
        """Waits until the server has done what it put off, like flushing and compacting."""
        begin = time.monotonic()
        spent = sum(self.thread_cpu_seconds().values())
        while time.monotonic() - begin < REST_TIMEOUT_S:
            time.sleep(REST_PROBE_S)
            before, spent = spent, sum(self.thread_cpu_seconds().values())
            if spent - before < REST_SHARE * REST_PROBE_S:
                return
        raise BenchError(f"{self.name} was still busy {REST_TIMEOUT_S} s after the last request")

    def memory_text(self) -> str:
        return f"{self.resident_bytes() >> 20} MiB RSS"

    def disk_text(self) -> str:
        disk = subprocess.run(["du", "-sm", self.directory], capture_output=True, check=False)
        return f"{int(disk.stdout.split()[0])} MiB on disk"
