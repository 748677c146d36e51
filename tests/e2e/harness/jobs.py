"""Runs the programs in applications/, and judges what their queues do.

A program finds its server in PORT; CLUSTER is set if that is a node of a cluster. A queue's program
is called with `produce`, to enqueue the jobs of jobs.json, or with `work`, to run CONCURRENCY jobs
at a time. If the queue hands out a job again that nobody works on, it does so after LEASE_MS.

A job appends "<what> <id>" to the file `journal`:

    early    it runs before its delay has passed
    held     the file `hold` exists, and it waits until that is gone
    failed   it has `fails` set and this is its first try, so it raises an error
    done     it has ended
"""

import collections
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

from harness.case import E2ETest, wait_until
from harness.cluster import Cluster
from harness.node import install
from harness.server import free_port

SOURCE = pathlib.Path(__file__).resolve().parent.parent / "applications"
INTERPRETERS = {".java": "java", ".js": "node", ".php": "php", ".py": sys.executable, ".rb": "ruby"}
TIMEOUT_S = 120
CONCURRENCY = 2
KILLS = 2


def kill_with_children(process):
    if process.returncode is None:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


class ApplicationTest(E2ETest):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="syntropy-e2e-")
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.environment = {"CONCURRENCY": CONCURRENCY, "LEASE_MS": 600_000}

    def install_packages(self):
        if not all(map(shutil.which, ("node", "npm", "php"))):
            self.skipTest("needs node, npm and php (tools/install-packages test)")
        folder = os.environ["SYNTROPY_E2E_NODE"] + "-applications"
        install(folder, SOURCE)
        self.environment["NODE_PATH"] = os.path.join(folder, "node_modules")

    def use_one_node(self, **options):
        server = self.start_server(**options)
        self.environment["PORT"] = server.port
        return server

    def use_a_cluster(self):
        cluster = Cluster(self, 3, node_timeout_ms=60_000).create(3)
        self.environment.update(PORT=cluster[0].port, CLUSTER=1)
        return cluster[0].server

    def use_a_proxy(self):
        """Of a node without slots, so that it forwards everything."""
        cluster = Cluster(self, 3, node_timeout_ms=60_000)
        port = free_port()
        cluster.nodes += Cluster(self, 1, 60_000, options=("--proxy-port", port)).nodes
        cluster.create(3)
        self.environment.update(PORT=port, CLUSTER=1)

    def use_a_set(self):
        """Through a member that isn't the primary. Returns what kills the primary, and restarts it
        when another member has taken over."""
        members = self.new_set().start()
        entry = members.replicas()[0]
        self.environment["PORT"] = entry.port

        def fail_over():
            members.kill_primary_and_return()
            members.demote(entry)
        return fail_over

    def launch(self, program, *arguments, **options):
        """It ends with the test, and so do its children."""
        path = SOURCE / program
        environment = {**os.environ, **{key: str(value) for key, value in self.environment.items()}}
        process = subprocess.Popen([INTERPRETERS[path.suffix], path, *arguments], cwd=self.folder,
                                   env=environment, start_new_session=True, text=True, **options)
        self.addCleanup(kill_with_children, process)
        return process

    def run_program(self, *command):
        """Its standard output. It must succeed."""
        process = self.launch(*command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        output, errors = process.communicate(timeout=TIMEOUT_S)
        self.assertEqual(process.returncode, 0, output + errors)
        return output

    def produce(self, queue, ids, failing=(), delayed=()):
        jobs = [{"id": n, "fails": n in failing, "delay_ms": 300 * (n in delayed)} for n in ids]
        (self.folder / "jobs.json").write_text(json.dumps(jobs))
        self.run_program(*queue, "produce")

    def start_worker(self, queue):
        (self.folder / "journal").touch()
        with open(self.folder / "worker.log", "wb") as log:
            return self.launch(*queue, "work", stdout=log, stderr=log)

    def noted(self, what):
        """The ids in the journal, sorted, each as often as it is there."""
        lines = (self.folder / "journal").read_text().split("\n")[:-1]
        return sorted(int(line.split()[1]) for line in lines if line.startswith(what))

    def wait_for(self, what, count):
        try:
            wait_until(lambda: len(set(self.noted(what))) >= count, TIMEOUT_S, what)
        except AssertionError:
            log = (self.folder / "worker.log").read_text(errors="replace")
            self.fail(f"fewer than {count} jobs are {what}: {self.noted(what)}\n{log[-3000:]}")

    def check_retries_and_delays(self, *queue):
        """First jobs wait for the worker, then the worker waits for jobs."""
        failing, delayed = range(21, 40, 4), range(21, 40, 3)
        self.produce(queue, range(20))
        self.start_worker(queue)
        self.wait_for("done", 20)
        self.produce(queue, range(20, 40), failing, delayed)
        self.wait_for("done", 40)
        self.assertEqual([self.noted(what) for what in ("done", "failed", "early")],
                         [list(range(40)), list(failing), []])

    def check_kill_at_any_moment(self, *queue):
        """For queues that keep a job on the server until it is done. The worker dies too, because
        bee-queue loads its scripts only when it starts."""
        server = self.use_one_node(appendfsync="always")
        self.environment["LEASE_MS"] = 2000
        self.produce(queue, range(150))
        for kill in range(KILLS):
            worker = self.start_worker(queue)
            self.wait_for("done", 40 * (kill + 1))
            server.kill()
            kill_with_children(worker)
            server.start()
        self.start_worker(queue)
        self.wait_for("done", 150)
        # Those that were being worked on may come again, after a kill or a stall of the machine.
        again = [n for n, times in collections.Counter(self.noted("done")).items() if times > 1]
        self.assertLessEqual(len(again), 2 * KILLS * CONCURRENCY, again)

    def check_kill_within_jobs(self, *queue):
        """For queues that pop a job. On Redis too they lose it if the server dies before its reply
        leaves, so here it dies while every worker is inside a job."""
        server = self.use_one_node(appendfsync="always")
        self.produce(queue, range(50))
        self.start_worker(queue)
        self.wait_for("done", 50)
        (self.folder / "hold").touch()
        self.produce(queue, range(50, 100))
        self.wait_for("held", CONCURRENCY)
        server.kill()
        server.start()
        (self.folder / "hold").unlink()
        self.wait_for("done", 100)
        again = collections.Counter(self.noted("done")) - collections.Counter(range(100))
        self.assertLessEqual(set(again), set(self.noted("held")))

    def check_failovers(self, *queue):
        """The same worker goes on after the primary has died: first while it waits for jobs, then
        while it takes them as fast as it can."""
        fail_over = self.use_a_set()
        self.environment["LEASE_MS"] = 5000
        self.check_retries_and_delays(*queue)
        fail_over()
        for first in range(40, 40 + 100 * KILLS, 100):
            (self.folder / "hold").touch()
            self.produce(queue, range(first, first + 100))
            (self.folder / "hold").unlink()
            self.wait_for("done", first + 10)
            fail_over()
            self.wait_for("done", first + 100)

    def check_across_a_failover(self, *command):
        """With PAUSE set, the program prints a line halfway, and goes on when it reads one."""
        fail_over = self.use_a_set()
        self.environment["PAUSE"] = 1
        process = self.launch(*command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.assertEqual(process.stdout.readline(), "halfway\n")
        fail_over()
        process.communicate("\n", timeout=TIMEOUT_S)
        self.assertEqual(process.returncode, 0)
