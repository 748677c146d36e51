#!/usr/bin/env python3
"""All backups have one format. A tool or a node that is too old for it is told to upgrade."""

import struct

from backup_test import FORMAT, BackupCase, run
from harness.case import main
from harness.refusing_relay import RefusingRelay
from harness.waiting import plain


class Formats(BackupCase):
    def setUp(self):
        super().setUp()
        self.source = self.start_server()
        self.client = self.connect(self.source)

    def format_of(self, number):
        block = self.file(number, "manifest").read_bytes()
        stored, content = struct.unpack_from("<II", block, 8)
        return block[16 if stored == content else 17]  # LZF begins with a run of plain bytes

    def test_a_backup_and_an_archive_have_the_same_format(self):
        run(self.client, "SET a 1")
        self.create(self.source)
        self.archive(self.source)
        self.assertEqual([self.format_of(1), self.format_of(2)], [FORMAT, FORMAT])

    def test_an_older_tool_is_told_to_upgrade(self):
        for words in ([], ["FOLLOW"], ["FORMAT", FORMAT - 1], ["FOLLOW", "FORMAT", 4]):
            self.assertIn("upgrade the tool", plain(self.client.call("BACKUP", "OPEN", *words)))

    def test_the_tool_says_that_a_node_is_too_old(self):
        with RefusingRelay(self.source, lambda command: (
                b"ERR syntax error" if b"FORMAT" in command else None)) as relay:
            self.assertIn("too old for this tool: upgrade it", self.create(relay, code=2))
        self.assertEqual(self.listed(), [])

    def test_the_syntax(self):
        run(self.client, f"BACKUP OPEN FORMAT {FORMAT}", "BACKUP OPEN FOLLOW FORMAT 99")
        for wrong in ("FORMAT", "FOLLOW FORMAT", "STANDBY FOLLOW", "STANDBY FOLLOW FORMAT 99"):
            self.assert_error(self.client, ["BACKUP", "OPEN", *wrong.split()], "ERR syntax")


if __name__ == "__main__":
    main()
