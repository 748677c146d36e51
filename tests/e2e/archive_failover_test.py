#!/usr/bin/env python3
"""An archive of long rows goes on over failovers, also with the nodes or the tool of 1.1.0.
SYNTROPY_E2E_RELEASE_1_1 names the server of that release, and its tool lies beside it."""

import contextlib
import os
import random
import re
import signal
import threading

from backup_test import FORMAT, BackupCase, at, moment, now_ms, run
from harness.case import main, wait_until
from harness.cli import CLI, FAR
from harness.cluster import SETTLE_TIMEOUT_S
from harness.quick import quick_share
from harness.replica_set import ReplicaSet
from harness.resp import Connection, ConnectionClosed
from harness.server import SANITIZER


def random_change(draw):
    """Few keys, so that elements come and go within one commit of a replica."""
    key, name = draw.randrange(3), draw.randrange(40)
    text = draw.randbytes(draw.randrange(60))
    if draw.randrange(300) == 0:
        return ["DEL", f"{draw.choice('hlzxsp')}{key}"]
    return draw.choice([
        ["HSET", f"h{key}", name, text], ["HSET", f"h{key}", name, text], ["HDEL", f"h{key}", name],
        ["HINCRBY", f"h{key}", "count", 1], ["HPEXPIREAT", "h0", FAR, "FIELDS", 1, name],
        ["RPUSH", f"l{key}", text, text], ["LPOP", f"l{key}"], ["LTRIM", f"l{key}", -50, -1],
        ["ZINCRBY", f"z{key}", 1, name], ["ZREM", f"z{key}", name],
        ["XADD", f"x{key}", "MAXLEN", 30, "*", "a", text], ["PFADD", f"p{key}", text],
        ["SETRANGE", f"s{key}", 100 * name, text], ["PEXPIREAT", f"z{key}", FAR + name]])


class ArchiveFailover(BackupCase):
    def release(self, program):
        server = os.environ.get("SYNTROPY_E2E_RELEASE_1_1")
        if not server:
            self.skipTest("needs SYNTROPY_E2E_RELEASE_1_1, the server of that release")
        return os.path.join(os.path.dirname(server), program)

    def begin(self, server=None, tool=CLI):
        self.members = ReplicaSet(lambda *options: self.new_server(*options, binary=server))
        self.addCleanup(self.members.disconnect)
        self.members.start()
        self.target, self.answered = self.start_server(), 0
        self.archiver = self.archive(self.members.primary().server, tool=tool)

    def write(self, port, stop):
        draw = random.Random()
        while not stop.is_set():
            with contextlib.suppress(OSError, ConnectionClosed), Connection(port) as client:
                while not stop.is_set():
                    self.answered += client.call(*random_change(draw))[0] != "-"

    def await_writes(self):
        goal = self.answered + (100 if SANITIZER else 1000)
        wait_until(lambda: self.answered > goal, SETTLE_TIMEOUT_S, "writes go on")

    def await_standbys(self):
        def keeps(one):
            return re.findall(r"cmdstat_backup.keep:calls=\d+", one.text("INFO", "commandstats"))

        before = {one: keeps(one) for one in self.members.replicas()}
        wait_until(lambda: all(keeps(one) != calls for one, calls in before.items()),
                   SETTLE_TIMEOUT_S, "the replicas stand by")

    def fail_over(self):
        """Kills the primary under load, while the archiver stands still. Then compares."""
        self.await_standbys()
        old, stop = self.members.primary(), threading.Event()
        writers = [threading.Thread(target=self.write, args=(one.port, stop))
                   for one in 3 * self.members.replicas()]
        for writer in writers:
            writer.start()
        try:
            self.await_writes()
            self.await_archived()
            self.archiver.send_signal(signal.SIGSTOP)
            moments = [now_ms() - 50]
            self.await_writes()
            moments.append(now_ms())
            old.kill()
            self.await_writes()
            moments.append(now_ms())
        finally:
            self.archiver.send_signal(signal.SIGCONT)
            stop.set()
            for writer in writers:
                writer.join()
        self.await_archived()
        self.assertEqual(len(self.listed()), 1)
        for time_ms in moments:
            self.restore(self.target, at(time_ms), "--dry-run", "--replace")
        run(self.connect(self.target), "FLUSHALL")
        self.restore(self.target)
        self.assert_same(self.members.primary().server, self.target)
        self.members.start()

    def test_random_changes_over_three_failovers(self):
        self.begin()
        for _ in range(quick_share(3)):
            self.fail_over()

    def test_the_tool_is_upgraded_before_the_nodes(self):
        self.begin(server=self.release("syntropyd"))
        self.fail_over()

    def test_this_tool_goes_on_in_the_folder_of_the_releases_archiver(self):
        self.begin(tool=self.release("syntropy"))
        primary, draw = self.members.primary(), random.Random(1)
        self.connect(primary.server).pipeline([random_change(draw) for _ in range(3000)])
        self.await_archived()
        self.restore(self.target)
        self.assert_same(primary.server, self.target)
        self.archiver.terminate()
        self.archiver.wait()
        self.archive(primary.server)
        run(primary, "SET later 1")
        self.await_archived()
        self.assertEqual(len(self.listed()), 2)
        self.tool("backup", "verify", self.folder)
        self.restore(self.target, "--replace")
        self.assert_same(primary.server, self.target)


class Standby(BackupCase):
    def test_it_goes_on_with_patches_only_from_a_point_and_slots_that_it_knows(self):
        members = self.new_set().start()
        primary, replicas = members.primary(), members.replicas()
        client = self.connect(primary.server)

        def change(count):
            run(client, *(["HSET", "hash", "short", moment()] for _ in range(count)), "WAIT 2 0")

        run(client, ["HSET", "hash", "long", os.urandom(3000)], "WAIT 2 0")
        _, (_, slots), _, (_, too_early), _ = client.call("BACKUP", "OPEN", "FOLLOW", "FORMAT",
                                                          FORMAT)[1]
        change(1)
        links = {one: self.connect(one.server) for one in replicas}
        for link in links.values():
            run(link, f"BACKUP OPEN STANDBY FORMAT {FORMAT}")
        change(3)
        point = client.call("BACKUP", "CHANGES")[1][3][1]
        change(10)
        members.demote(primary)
        link = links[members.primary()]
        for refused in ([too_early, slots], [point, bytes(1)]):
            self.assert_error(link, ["BACKUP", "RESUME", *refused], "TRYAGAIN this node's log")
        run(link, ["BACKUP", "RESUME", point, slots])
        self.assertIn(len(link.call("BACKUP", "CHANGES")[1][0][1]), range(100, 3000))


if __name__ == "__main__":
    main()
