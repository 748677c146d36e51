#!/usr/bin/env python3
"""An archive holds what writes change: patches of long rows, and the spools of long writes."""

import os
import signal
import subprocess

from backup_test import BackupCase, at, moment, run
from harness.case import main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S

HASHES, FIELDS = 20, 100


def fill_hashes(client, hashes=HASHES):
    for number in range(hashes):
        pairs = (word for field in range(FIELDS) for word in (field, os.urandom(100)))
        run(client, ["HSET", number, *pairs])


def change_of(step, hashes=HASHES):
    return ["HSET", step % hashes, step % FIELDS, os.urandom(step % 50)]


class OneNode(BackupCase):
    def setUp(self):
        super().setUp()
        self.source, self.target = self.start_server(), self.start_server()
        self.client = self.connect(self.source)

    def test_a_change_of_one_field_takes_little_room(self):
        fill_hashes(self.client)
        self.archive(self.source)
        run(self.client, *map(change_of, range(500)))
        self.await_archived()
        self.tool("backup", "verify", self.folder)
        self.restore(self.target)
        self.assert_same(self.source, self.target)
        self.assertLess(self.file(1, "changes").stat().st_size / 500, 200)

    def test_that_holds_over_many_segments_of_the_log(self):
        source = self.start_server("--write-buffer-size", "1mb")
        client = self.connect(source)
        fill_hashes(client, hashes=200)
        self.archive(source)
        for turn in range(4):
            client.text("SAVE")  # a write-back
            run(client, *(change_of(turn * 500 + step, hashes=200) for step in range(500)))
        self.await_archived()
        self.restore(self.target)
        self.assert_same(source, self.target)
        self.assertLess(self.file(1, "changes").stat().st_size / 2000, 200)

    def test_a_stopped_archiver_tells_what_has_ended_its_archive_before(self):
        archiver = self.archive(self.source, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                text=True)
        archiver.send_signal(signal.SIGSTOP)
        run(self.client, "CLIENT KILL TYPE normal SKIPME yes", "SET missed 1")
        archiver.terminate()
        archiver.send_signal(signal.SIGCONT)
        self.assertRegex(archiver.communicate()[0],
                         rf"backup 1 ends at .* UTC: .*{self.source.port}")

    def test_a_moment_within_a_long_write_has_the_whole_value(self):
        run(self.client, ["ZADD", "a", *(word for i in range(20_000) for word in (i, i))],
            "ZADD b -1 old")
        self.archive(self.source)
        names = ["a", "b"]

        def rename():
            """A moment after the reply, at which rows were yet to be written."""
            run(self.client, ["RENAME", *names])
            names.reverse()
            then = moment()
            return "storage_pending_spools:1" in self.client.text("INFO", "storage") and then

        within = wait_until(rename, SETTLE_TIMEOUT_S, "a RENAME goes on after its reply")
        self.await_archived()
        self.restore(self.target, at(within))
        self.assert_same(self.source, self.target)


if __name__ == "__main__":
    main()
