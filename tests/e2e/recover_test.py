#!/usr/bin/env python3
"""`syntropy cluster recover` is the way back after a majority is lost."""

import glob
import subprocess

from faults.disks import flip_in_the_last_write
from harness.case import E2ETest, main, wait_until
from harness.cli import CLI, cli, fill
from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.replica_set import wait_formed

OK = ("+", b"OK")
KEYS = 200
OTHER_CAUSES = ("free disk space", "write-ahead log damaged")
QUICK = ("--cluster-node-timeout", 500, "--cluster-write-acks-timeout", 500)


def kill_without_election(nodes, primary):
    """The primary goes last, or the others might elect a new one before the next kill."""
    for node in sorted(nodes, key=lambda node: node is primary):
        node.kill()


class Recover(E2ETest):
    def start_set(self, has_witness=False):
        members = self.new_set(*QUICK)
        if has_witness:
            members.nodes[2].server.args += ["--replica-set-witness", "yes"]
        primary = members.start().primary()
        fill(self.connect(primary.server), KEYS)
        self.await_copies(members.nodes[:3 - has_witness], KEYS)
        return members

    def await_copies(self, nodes, keys):
        for node in nodes:
            wait_until(lambda node=node: f"keys={keys}," in node.text("INFO", "keyspace"),
                       SETTLE_TIMEOUT_S, "it has the keys")

    def await_advice(self, node):
        """Until the cause is the one problem that both kinds of status print."""
        for command in (("cluster", "status"), ("status",)):
            def names_the_cause(command=command):
                code, text, _ = cli(*command, "-p", node.port)
                lines = [line for line in text.splitlines()
                         if line.startswith(("PROBLEM", "WARNING"))
                         and not any(cause in line for cause in OTHER_CAUSES)]
                return code == 1 and len(lines) == 1 and "has no majority" in lines[0]
            wait_until(names_the_cause, SETTLE_TIMEOUT_S, f"{command} names the cause")
        self.assertIn("'syntropy cluster recover'", cli("cluster", "status", "-p", node.port)[1])

    def recover(self, entry, heir):
        self.await_advice(entry)
        code, text, error = cli("cluster", "recover", "-p", entry.port, "--yes")
        self.assertEqual(code, 0, error)
        self.assertRegex(text, f"go on with [^ ]*:{heir.port} as the primary")
        return text

    def assert_whole_again(self, members, keys):
        for node in members.nodes:
            if node.server.process is None:
                node.server.renew()
        wait_formed(members.nodes)
        primary = members.primary()
        wait_until(lambda: primary.call("DBSIZE") == (":", str(keys).encode()), SETTLE_TIMEOUT_S,
                   "it has the keys")
        self.assertEqual(primary.call("SET", "after", "v"), OK)

    def test_it_refuses_while_a_majority_is_sound(self):
        members = self.start_set()
        members.replicas()[0].kill()
        primary = members.primary()
        code, _, error = cli("cluster", "recover", "-p", primary.port, "--yes")
        self.assertEqual(code, 2)
        self.assertIn("a majority of the members is sound", error)
        self.assert_error(primary, ("CLUSTER", "RECOVER"), "ERR a majority")

    def test_a_replica_goes_on_alone_but_only_when_confirmed(self):
        members = self.start_set()
        primary, (heir, other) = members.primary(), members.replicas()
        kill_without_election([primary, other], primary)
        self.await_advice(heir)
        asked = subprocess.run([CLI, "cluster", "recover", "-p", str(heir.port)], input="",
                               capture_output=True, text=True, check=False)
        self.assertIn("writes that no survivor has are lost", asked.stdout)
        self.assertIn("pass --yes", asked.stderr)
        self.assertFalse(heir.is_primary())
        self.assertIn("back to 3 members", self.recover(heir, heir))
        self.assertEqual(heir.call("SET", "alone", "v"), OK)
        self.assert_whole_again(members, KEYS + 1)

    def test_the_lost_members_are_back_with_empty_folders(self):
        for is_primary_lost in (True, False):
            members = self.start_set()
            heir = members.replicas()[0] if is_primary_lost else members.primary()
            lost = [node for node in members.nodes if node is not heir]
            kill_without_election(lost, members.primary())
            for node in lost:
                node.server.renew()
            self.recover(lost[0], heir)
            self.assert_whole_again(members, KEYS)
            for node in members.nodes:
                node.kill()

    def test_the_only_survivors_have_damaged_logs(self):
        members = self.start_set()
        primary, (ahead, behind) = members.primary(), members.replicas()
        self.assertEqual(primary.call("SET", "first damaged", "v"), OK)
        self.await_copies([behind], KEYS + 1)
        behind.kill()
        for key in ("sound", "second damaged"):
            self.assertEqual(primary.call("SET", key, "v"), OK)
        ahead.kill()
        primary.kill()
        for node, key in ((behind, b"first damaged"), (ahead, b"second damaged")):
            flip_in_the_last_write(glob.glob(f"{node.server.directory}/changes-*.log"), key)
            node.server.args += ["--wal-recovery", "salvage"]
            node.start()
        for node in (behind, ahead):  # a node that has just started takes all members for alive
            wait_until(lambda node=node: "master,fail" in node.text("CLUSTER", "NODES"),
                       SETTLE_TIMEOUT_S, "it takes the primary for down")
        self.assertIn("may lack writes", self.recover(behind, ahead))
        self.assert_whole_again(members, KEYS + 2)

    def test_a_witness_knows_of_writes_that_the_replica_lacks(self):
        members = self.start_set(has_witness=True)
        primary, witness = members.primary(), members.nodes[2]
        replica, = set(members.nodes) - {primary, witness}
        replica.kill()
        wait_until(lambda: primary.call("SET", "one copy", "v") == OK, SETTLE_TIMEOUT_S,
                   "it writes")
        primary.kill()
        replica.start()
        self.assertIn("the witness knows of later writes", self.recover(witness, replica))
        self.assertEqual(replica.call("SET", "one copy", "again"), OK)
        self.assert_whole_again(members, KEYS + 1)

    def test_the_witness_and_the_primary_are_back_with_empty_folders(self):
        members = self.start_set(has_witness=True)
        lost = [members.primary(), members.nodes[2]]
        replica, = set(members.nodes) - set(lost)
        kill_without_election(lost, members.primary())
        for node in lost:
            node.server.renew()
        self.recover(replica, replica)
        self.assert_whole_again(members, KEYS)

    def test_a_set_of_two_goes_on_with_either_member(self):
        for is_primary_lost in (True, False):
            members = self.new_set(*QUICK, count=2).start()
            primary, (replica,) = members.primary(), members.replicas()
            self.assertEqual(primary.call("SET", "before", "v"), OK)
            lost, heir = (primary, replica) if is_primary_lost else (replica, primary)
            lost.kill()
            self.assertIn("back to 2 members", self.recover(heir, heir))
            self.assertEqual(heir.call("SET", "alone", "v"), OK)
            self.assert_whole_again(members, 2)
            for node in members.nodes:
                node.kill()

    def test_a_shard_of_two_is_recovered_only_without_its_witness(self):
        cluster = Cluster(self, 6, node_timeout_ms=500).create(3)
        primary, heir = cluster[0], cluster[3]
        self.assertEqual(primary.call("SET", "b", "v"), OK)
        heir.kill()
        primary.await_suspicion(1)
        code, _, error = cli("cluster", "recover", "-p", primary.port, "--yes")
        self.assertEqual(code, 2)
        self.assertIn("a majority of the members is sound", error)
        # The witness knows of a write that the replica lacks, so it won't elect the replica.
        self.assertEqual(primary.call("SET", "{b}lost", "v"), OK)
        primary.kill()
        heir.start()
        heir.await_suspicion(1)
        self.assertIn("knows of writes", self.recover(cluster[1], heir))
        wait_until(lambda: heir.call("GET", "b") == ("$", b"v"), SETTLE_TIMEOUT_S, "it serves")

    def test_a_shard_of_a_cluster(self):
        cluster = self.new_set(*QUICK, count=6, shards=2).start()
        owner = next(node for node in cluster.nodes if node.call("SET", "b", "v") == OK
                     and node.is_primary() and "db0" in node.text("INFO", "keyspace"))
        heir, other = [node for node in cluster.nodes
                       if node.nodes()[node.id()]["primary"] == owner.id()]
        self.await_copies([heir], 1)
        kill_without_election([owner, other], owner)
        entry = next(node for node in cluster.nodes if node not in (owner, heir, other))
        self.recover(entry, heir)
        wait_until(lambda: heir.call("GET", "b") == ("$", b"v"), SETTLE_TIMEOUT_S, "it serves")
        owner.server.renew()
        other.server.renew()
        wait_formed(cluster.nodes, shards=2)


if __name__ == "__main__":
    main()
