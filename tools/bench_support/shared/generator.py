"""Load from syntropy_bench_load. load/request_maker.h explains its templates of commands."""

import contextlib
import json
import os
import subprocess
from typing import Iterator, NamedTuple

from bench_support.shared.load import CLIENTS, Sample
from bench_support.shared.program import BenchError
from bench_support.shared.servers import Server

PROGRAM = "syntropy_bench_load"
MAX_BATCH = 100  # elements in one command that fills a server
FILL_CLIENTS = 4


class Refused(BenchError):
    """A server has answered a command with an error."""


class Load(NamedTuple):
    """The generator's commands. Each other field is its flag of that name."""
    commands: tuple[str, ...]
    keys: int = 1
    elements: int = 1
    value_bytes: int = 100
    batch: int = 1
    order: str = "uniform"
    clients: int = CLIENTS
    pipeline: int = 16
    seconds: float = 0
    requests: int = 0
    seed: int = 0
    pause_ms: int = 0
    ack_group: str = ""


def once_each(command: str, keys: int, elements: int = 1, value_bytes: int = 100) -> Load:
    """The load that names each element of each key once. If the command has a "[", each request
    names many: elements, or keys if there are no elements."""
    count = elements if elements > 1 else keys
    batch = max(n for n in range(1, MAX_BATCH + 1) if count % n == 0) if "[" in command else 1
    return Load((command,), keys, elements, value_bytes, batch, "serial", FILL_CLIENTS,
                pipeline=max(4, 128 // batch), requests=keys * elements // batch)


class Generator:
    """Runs the program. Any number of threads may use it."""

    def __init__(self, folder: str) -> None:
        self.path = os.path.join(folder, PROGRAM)
        if not os.access(self.path, os.X_OK):
            raise BenchError(f"{self.path} is missing: build it, and keep it beside syntropyd")

    @contextlib.contextmanager
    def running(self, server: Server, load: Load) -> Iterator["subprocess.Popen[str]"]:
        """Runs the load in the background, at most until the context ends."""
        flags = [word for name, value in load._asdict().items() if value and name != "commands"
                 for word in ("--" + name.replace("_", "-"), str(value))]
        with subprocess.Popen([self.path, "--port", str(server.port), *flags, *load.commands],
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            try:
                yield process
            finally:
                process.kill()

    def run(self, server: Server, load: Load) -> Sample:
        """Runs the load to its limit, and returns sample_of() it. Raises Refused."""
        with self.running(server, load) as process:
            sample = sample_of(server, process)
        if sample["errors"]:
            raise Refused(f"{server.name} refuses {load.commands[0]}: {sample['first_error']}")
        return sample


def sample_of(server: Server, process: "subprocess.Popen[str]") -> Sample:
    """Waits for a program that prints its figures as the generator does, and adds "rps"."""
    output, complaint = process.communicate()
    if process.returncode != 0:
        raise BenchError(f"load on {server.name}: {complaint.strip()}\n{server.log_tail()[-1000:]}")
    sample: Sample = json.loads(output)
    return {**sample, "rps": sample["requests"] / sample["seconds"] if sample["requests"] else 0.0}
