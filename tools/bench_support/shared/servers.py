"""A server under measurement, and what it costs in processor time, memory and disk."""

import contextlib
import ctypes
import functools
import os
import shutil
import signal
import sys
import tempfile
import time
from typing import Any, Iterable, Iterator, Optional

import harness.server
from bench_support.shared.client import Client
from bench_support.shared.program import BenchError

START_TIMEOUT_S = 120
REST_TIMEOUT_S = 300
REST_PROBE_S = 0.1
REST_SHARE = 0.05  # of a processor: what an idle server takes at most
# The options that a peer needs to be as durable as syntropyd, by the peer's name.
# Redis doesn't rewrite its log in the middle of a measurement, which is to its advantage.
AOF_OPTIONS = ("--appendonly", "yes", "--save", "", "--auto-aof-rewrite-percentage", "0")
PEER_OPTIONS = {"redis": AOF_OPTIONS, "valkey": AOF_OPTIONS}


def cpu_seconds_in(info: dict[str, str]) -> float:
    return float(info["used_cpu_sys"]) + float(info["used_cpu_user"])


@functools.cache
def name_policy(server: str, option: str, value: str) -> None:
    """Says once when the server syncs its log. No rate of writes means much without that."""
    print(f"{server} runs with {option.removeprefix('--')} {value}", file=sys.stderr)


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
        policy = ["--appendfsync", self.appendfsync]
        if self.name == "kvrocks":  # it syncs each write, or leaves all syncing to the system
            policy = ["--rocksdb.write_options.sync", "yes" if "always" in policy else "no"]
        name_policy(self.name, *policy)
        return [*self.launcher, self.binary, "--port", str(self.port), "--dir", self.directory,
                *policy, *self.args]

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

    def process_cpu_seconds(self) -> float:
        """The processor time of all threads, also of those that have ended. Costs the server
        nothing, so it may be stopped."""
        clock = ctypes.c_int()
        if ctypes.CDLL(None).clock_getcpuclockid(self.pid(), ctypes.byref(clock)) != 0:
            raise BenchError(f"{self.name} has ended")
        return time.clock_gettime(clock.value)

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

    def proc_file(self, name: str) -> str:
        with open(f"/proc/{self.pid()}/{name}", encoding="utf-8") as file:
            return file.read()

    def spent(self) -> tuple[float, int]:
        """Processor seconds, and bytes written to files, since the start. The kernel counts both,
        and includes the threads and children that have ended."""
        ticks = self.proc_file("stat").rpartition(")")[2].split()[11:15]
        written = self.proc_file("io").partition("\nwrite_bytes:")[2].split()[0]
        return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"), int(written)

    def rest(self, share: float = REST_SHARE) -> None:
        """Waits until the server has done what it put off, like flushing and compacting, and has
        no child that rewrites its log. It may still take `share` of a processor."""
        begin = time.monotonic()
        spent = self.process_cpu_seconds()
        while time.monotonic() - begin < REST_TIMEOUT_S:
            time.sleep(REST_PROBE_S)
            before, spent = spent, self.process_cpu_seconds()
            if spent - before < share * REST_PROBE_S and not self.has_work():
                return
        raise BenchError(f"{self.name} was still busy {REST_TIMEOUT_S} s after the last request")

    def has_work(self) -> bool:
        """Whether it has a child, or a thread that waits for a processor or for the disk."""
        for task in os.listdir(f"/proc/{self.pid()}/task"):
            with contextlib.suppress(OSError):  # the thread has ended
                state = self.proc_file(f"task/{task}/stat").rpartition(")")[2].split()[0]
                if state in "RD" or self.proc_file(f"task/{task}/children"):
                    return True
        return False

    def files(self) -> Iterator[str]:
        for folder, _, names in os.walk(self.directory):
            yield from (os.path.join(folder, name) for name in names)

    def sync_files(self) -> None:
        """Leaves the kernel nothing to write for this server."""
        for path in self.files():
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                os.fsync(file.fileno())

    def disk_bytes(self, endings: tuple[str, ...] = ("",)) -> int:
        """The space of the files whose names have one of these endings."""
        total = 0
        for path in self.files():
            with contextlib.suppress(FileNotFoundError):
                total += os.stat(path).st_blocks * 512 if path.endswith(endings) else 0
        return total

    def pause(self) -> None:
        """Stops all its threads, so that none works while another server is measured."""
        os.kill(self.pid(), signal.SIGSTOP)

    def resume(self) -> None:
        os.kill(self.pid(), signal.SIGCONT)

    def memory_text(self) -> str:
        return f"{self.resident_bytes() >> 20} MiB RSS"

    def disk_text(self) -> str:
        return f"{self.disk_bytes() >> 20} MiB on disk"
