"""Runs bullmq.js, with the packages that the tests of applications install."""

import os
import shutil
import subprocess

import harness.node
from bench_support import ROOT
from bench_support.shared.generator import Load, Refused, sample_of
from bench_support.shared.load import Sample
from bench_support.shared.program import BUILD, BenchError
from bench_support.shared.servers import Server

PROGRAM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "bullmq.js")
PACKAGES = (os.environ.get("SYNTROPY_E2E_NODE", os.path.join(BUILD, "tests", "e2e", "node"))
            + "-applications")


def install() -> bool:
    """Installs BullMQ unless it is there. If that fails, says so and returns False."""
    if not (shutil.which("node") and shutil.which("npm")):
        print("BullMQ is left out: it needs node and npm.")
        return False
    try:
        harness.node.install(PACKAGES, os.path.join(ROOT, "tests", "e2e", "applications"))
    except (AssertionError, subprocess.TimeoutExpired) as error:
        raise BenchError(f"BullMQ could not be installed: {error}") from error
    return True


def run(server: Server, limit: Load) -> Sample:
    """One turn, as long as `limit` says. A request is a job. Raises Refused."""
    environment = {**os.environ, "NODE_PATH": os.path.join(PACKAGES, "node_modules")}
    command = ["node", PROGRAM, *map(str, (server.port, limit.seconds, limit.requests))]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          env=environment) as process:
        try:
            sample = sample_of(server, process)
        finally:
            process.kill()
    if sample["errors"]:
        raise Refused(f"{server.name} refuses BullMQ: {sample['first_error']}")
    return sample
