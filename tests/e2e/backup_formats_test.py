#!/usr/bin/env python3
"""A backup tool that names no format, as those of earlier versions, at a node of this version."""

import contextlib
import os
import struct

from backup_test import PATIENT_MS, BackupCase, run
from harness.case import main
from harness.cli import FAR, fill
from harness.cluster import Cluster
from harness.refusing_relay import RefusingRelay
from harness.waiting import plain


class OlderTool(BackupCase):
    def setUp(self):
        super().setUp()
        self.source, self.target = self.start_server(), self.start_server()
        self.client, self.copy = self.connect(self.source), self.connect(self.target)

    @contextlib.contextmanager
    def without_formats(self):
        """The tool falls back to what an older one sends."""
        with RefusingRelay(self.source, lambda command: (
                b"ERR syntax error" if b"FORMAT" in command else None)) as relay:
            yield relay

    def format_of(self, number):
        """The tool writes format 1 only if it has got no newer row."""
        block = (self.folder / f"backup-{number:06}.manifest").read_bytes()
        stored, content = struct.unpack_from("<II", block, 8)
        return block[16 if stored == content else 17]  # LZF begins with a run of plain bytes

    def write_streams(self):
        fill(self.client, 100)
        # The short stream takes the place of one in parts.
        self.client.pipeline([("XADD", "short", f"{n + 9}-1", "a", "b" * 200) for n in range(900)])
        run(self.client, "DEL short", "XADD short 1-1 a b", "XADD short 2-1 c d",
            f"PEXPIREAT short {FAR}", "XGROUP CREATE short group 0",
            "XREADGROUP GROUP group reader COUNT 1 STREAMS short >",
            "XGROUP CREATECONSUMER short group idle", "XGROUP CREATE empty group 0 MKSTREAM")
        # Their parts fill several pages.
        self.client.pipeline([("XADD", f"{{tag}}{n}", "1-1", "a", os.urandom(3000))
                              for n in range(800)])

    def test_a_backup_gets_streams_in_their_older_form(self):
        self.write_streams()
        for number in (1, 2):
            run(self.client, f"XADD short 3-{number} e f", f"XDEL short {number}-1")
            with self.without_formats() as relay:
                self.create(relay)
            self.assertEqual(self.format_of(number), 1)
            self.restore(self.target, "--replace")
            self.assert_same(self.source, self.target)
            self.assertEqual(*(one.call("XPENDING", "short", "group")
                               for one in (self.copy, self.client)))
        self.create(self.source)
        self.assertEqual(self.format_of(3), 2)
        self.restore(self.target, "--replace")
        self.assert_same(self.source, self.target)

    def test_a_backup_gets_expiries_in_their_older_form(self):
        self.source = Cluster(self, 2, PATIENT_MS).create(1)[0]
        run(self.connect(self.source), "SET a 1", f"PEXPIREAT a {FAR}", "HSET h f v",
            f"HPEXPIREAT h {FAR} FIELDS 1 f")
        rows = []
        for command in ("BACKUP OPEN", "BACKUP OPEN FORMAT 2"):
            client = self.connect(self.source)
            run(client, command)
            rows.append(client.call("BACKUP", "ROWS", "", "@", "")[1][1][1])
        self.assertEqual(len(rows[1]) - len(rows[0]), 2 * 16)  # the versions of two expiries
        self.assertEqual(*(items.count(struct.pack("<Q", FAR)) for items in rows))

    def test_an_archiver_is_told_to_upgrade(self):
        run(self.client, "BACKUP OPEN RECORD", "SET a 1", "BACKUP CHANGES", "XADD stream * a b")
        self.assertIn("upgrade the tool", plain(self.client.call("BACKUP", "CHANGES")))
        with self.without_formats() as relay:
            self.assertIn("upgrade the tool",
                          self.tool("backup", "archive", self.folder, "-p", relay.port, code=2))

    def test_the_syntax(self):
        run(self.client, "BACKUP OPEN FORMAT 2", "BACKUP OPEN RECORD FORMAT 99")
        for wrong in ("FORMAT", "RECORD FORMAT", "RECORD FOLLOW", "RECORD FOLLOW FORMAT 2"):
            self.assert_error(self.client, ["BACKUP", "OPEN", *wrong.split()], "ERR syntax")


if __name__ == "__main__":
    main()
