#!/usr/bin/env python3
"""The secret of a cluster changes while its nodes serve."""

import contextlib
import pathlib
import subprocess
import threading

from harness.case import E2ETest, main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.quick import heavy
from harness.replica_set import ReplicaSet

OLD, NEW = "the-old-secret", "the-new-secret"
PATIENT = ("--cluster-node-timeout", 15_000)


class Load:
    """Increments keys of many slots through a node. Each reply must be the next number."""

    def __init__(self, connection, name):
        self.connection, self.name = connection, name
        self.rounds, self.failure, self.is_stopped = 0, None, False
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self):
        try:
            while not self.is_stopped:
                replies = self.connection.pipeline([["INCR", f"{self.name}:{i}"] for i in range(8)])
                if any(kind != ":" or int(value) != self.rounds + 1 for kind, value in replies):
                    raise AssertionError(replies)
                self.rounds += 1
        except Exception as error:  # the test's thread reports it
            self.failure = error

    def await_progress(self):
        before = self.rounds
        wait_until(lambda: self.failure or self.rounds > before + 2, SETTLE_TIMEOUT_S, "it goes on")
        if self.failure:
            raise self.failure

    def stop(self):
        self.is_stopped = True
        self.thread.join()


class SecretCase(E2ETest):
    def form(self, *options, shards=0):
        self.members = ReplicaSet(self.new_server, *options, shards=shards)
        self.addCleanup(self.members.disconnect)
        return self.members.start().nodes

    def secret(self, node, *args):
        self.assertEqual(node.text("CLUSTER", "SECRET", *args), "OK")

    def refusal(self, node, *args):
        kind, text = node.call("CLUSTER", "SECRET", *args)
        self.assertEqual(kind, "-", text)
        return text.decode()

    @contextlib.contextmanager
    def load_on(self, nodes):
        """Yields a function that waits for more requests, and fails if one has failed."""
        loads = [Load(self.connect(node.server), node.port) for node in nodes]

        def goes_on():
            for load in loads:
                load.await_progress()
        try:
            goes_on()
            yield goes_on
        finally:
            for load in loads:
                load.stop()

    def change(self, nodes, after_step=lambda: None, secret=NEW):
        for step in ("ROTATE", "FINISH"):
            for node in nodes:
                self.secret(node, step, secret)
                after_step()

    def assert_refused(self, secret, nodes):
        for node in nodes:
            stranger = Cluster(self, 1, options=["--cluster-secret", secret])
            stranger.meet(stranger[0], node)
            stranger[0].server.await_log("cluster-secrets differ")
            stranger[0].kill()


class UnderLoad(SecretCase):
    def test_a_replica_set_with_a_configured_secret(self):
        nodes = self.form("--cluster-secret", OLD, *PATIENT)
        listener = self.connect(self.members.replicas()[0].server)
        listener.call("SUBSCRIBE", "news")
        with self.load_on(nodes) as goes_on:
            self.change(nodes, goes_on)
        self.assertEqual(self.members.primary().call("PUBLISH", "news", "hello"), (":", b"1"))
        self.assertIn("'cluster-secret'", self.refusal(nodes[0]))
        self.members.replicas()[1].kill()  # its option still has the old secret
        self.members.start()
        self.assertIn("former secret", self.members.replicas()[1].server.log_tail())
        self.assert_refused(OLD, nodes)

    def test_a_cluster_with_a_generated_secret_and_a_proxy(self):
        cluster = Cluster(self, 3, 15_000, ["--cluster-routing", "proxy"])
        for node in cluster.nodes:
            self.secret(node, OLD)
        cluster.create(3)
        numbers = iter(range(1 << 30))

        def after_step():
            goes_on()
            # A request that waits has a link of its own, so the nodes log in to each other anew.
            for node in cluster.nodes:
                for tag in "abc":
                    reply = node.call("BLPOP", f"{{{tag}}}{next(numbers)}", 0.001)
                    self.assertNotEqual(reply[0], "-", reply)
        for node in cluster.nodes:  # so that only the secret lets nodes in
            node.text("ACL", "SETUSER", "default", "-client|routing")
        with self.load_on(cluster.nodes) as goes_on:
            self.change(cluster.nodes, after_step)
        for node in cluster.nodes:
            self.assertEqual(node.text("CLUSTER", "SECRET"), NEW)
            self.assertEqual(pathlib.Path(node.server.directory, "cluster-secret").read_text(), NEW)
        self.assert_refused(OLD, cluster.nodes[:1])


class Steps(SecretCase):
    @heavy
    def test_finish_names_a_member_that_would_be_locked_out(self):
        self.form("--cluster-secret", OLD)
        primary, (second, late) = self.members.primary(), self.members.replicas()
        self.assertIn("ROTATE first", self.refusal(primary, "FINISH", NEW))
        self.secret(primary, "ROTATE", NEW)
        self.secret(second, "ROTATE", f"\ufeff{NEW} \r\n".encode())
        refusal = self.refusal(primary, "FINISH", NEW)
        self.assertIn(late.id(), refusal)
        self.assertNotIn(second.id(), refusal)
        self.assertIn("two secrets already", self.refusal(primary, "ROTATE", "a-third"))

        for node in (primary, second):
            self.secret(node, "FINISH", "FORCE", NEW)
        wait_until(lambda: "fail" in primary.nodes()[late.id()]["flags"], SETTLE_TIMEOUT_S,
                   "its open connections are cut")
        self.assertEqual(late.call("SET", "k", "v")[0], "-")
        self.change([late])
        self.members.start()

    def test_a_forced_finish_ends_the_logins_of_a_node_with_the_old_secret(self):
        cluster = Cluster(self, 2, 60_000, ["--cluster-routing", "proxy", "--cluster-secret", OLD])
        cluster.create(2)
        late, owner = cluster.nodes  # of the slot of "a"

        def clients():
            return {line.split()[0] for line in owner.text("CLIENT", "LIST").splitlines()}
        before = clients()
        late.text("SET", "a", "v")
        links = clients() - before
        self.assertTrue(links)
        self.secret(owner, "ROTATE", NEW)
        self.secret(owner, "FINISH", "FORCE", NEW)
        wait_until(lambda: not links & clients(), 10, "the link is closed")
        late.server.await_log("cluster-secrets differ")

    def test_a_change_survives_restarts_and_can_be_cancelled(self):
        path = pathlib.Path(self.new_server().home, "secret")
        path.write_text(OLD)
        first, second, third = nodes = self.form("--cluster-secret-file", path)
        for node in nodes:
            self.secret(node, "ROTATE", "a-mistake")
        for node in nodes:
            self.secret(node, "FINISH", OLD)
        self.assert_refused("a-mistake", [first])

        for node in nodes:
            self.secret(node, "ROTATE", NEW)
        self.secret(first, "FINISH", NEW)
        second.kill()
        self.members.start()  # it has both again
        path.write_text(NEW)
        third.kill()
        self.members.start()  # it has only the new one
        for node in nodes:
            self.secret(node, "FINISH", NEW)

        self.change(nodes, secret="the-third-secret")
        path.write_text(OLD)
        for node in nodes:
            node.kill()
        self.members.start()
        self.assert_refused(OLD, [first])
        self.assert_refused(NEW, [first])

    def test_bad_input(self):
        node, = Cluster(self, 1).nodes
        self.assertIn("no secret to change", self.refusal(node, "ROTATE", NEW))
        self.secret(node, OLD)
        for args, why in ((("ROTATE", " \n"), "empty"), (("ROTATE", "two words"), "white space"),
                          (("ROTATE", "x" * 1025), "1024"), (("FINISH", ""), "ROTATE first"),
                          (("FINISH", NEW, "FORCE"), "syntax"), (("KEEP", NEW), "syntax")):
            self.assertIn(why, self.refusal(node, *args))
        self.secret(node, "ROTATE", NEW)
        path = pathlib.Path(node.server.directory, "cluster-secret-changes")
        self.assertEqual(path.stat().st_mode & 0o077, 0)
        node.kill()
        path.write_text(path.read_text()[:40])
        started = subprocess.run(node.server.command_line(), capture_output=True, timeout=60)
        self.assertIn(b"-changes: the file is damaged", started.stdout + started.stderr)


if __name__ == "__main__":
    main()
