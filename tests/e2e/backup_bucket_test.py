#!/usr/bin/env python3
"""Encrypted backups in a bucket, over links that break: before a FLUSHALL, across a failover."""

import contextlib
import os
import re
import threading
import unittest.mock

from backup_test import BackupCase, at, moment, now_ms, run
from harness import buckets
from harness.case import main, wait_until
from harness.cli import cli, fill
from harness.cluster import SETTLE_TIMEOUT_S
from harness.resp import Connection, ConnectionClosed
from harness.waiting import plain


class InABucket(BackupCase):
    def use(self, port):
        self.folder = f"s3://{buckets.BUCKET}/db"
        self.key = self.temp / "backup.key"
        self.key.write_text(os.urandom(32).hex() + "\r\n")
        self.enterContext(unittest.mock.patch.dict(os.environ, {
            **buckets.CREDENTIALS, "SYNTROPY_BACKUP_KEY_FILE": str(self.key),
            "AWS_ENDPOINT_URL": f"http://127.0.0.1:{buckets.start_breaking_proxy(self, port)}"}))

    def push_across_a_failover(self, members):
        """When each number of the list was sent and acknowledged, and when the primary died."""
        member, pushes, stop = members.replicas()[0], {}, threading.Event()

        def push():
            number = 0
            while not stop.is_set():
                with (contextlib.suppress(OSError, ConnectionClosed),
                      Connection(member.port) as client):
                    while not stop.wait(0.002):
                        number, sent = number + 1, now_ms()
                        if client.call("RPUSH", "log", number)[0] == ":":
                            pushes[number] = sent, now_ms()
        writer = threading.Thread(target=push)
        writer.start()
        try:
            self.await_archived()
            members.primary().kill()
            killed, count = now_ms(), len(pushes)
            wait_until(lambda: len(pushes) > count + 100, SETTLE_TIMEOUT_S, "writes go on")
        finally:
            stop.set()
            writer.join()
        return pushes, killed

    def restore_before_a_flush(self):
        members, target = self.new_set().start(), self.start_server()
        client, copy = self.connect(members.replicas()[0].server), self.connect(target)
        fill(client, 3000)
        run(client, "ACL SETUSER shop on >secret ~shop:* +@read (~log +rpush)")
        archiver = self.archive(members.replicas()[1].server)
        pushes, killed = self.push_across_a_failover(members)
        client = self.connect(members.primary().server)
        second = moment(1000)
        run(client, "FLUSHALL")
        self.await_archived()
        self.assertIn("another 'syntropy backup'", self.create(target, code=2))
        archiver.terminate()
        self.assertEqual(archiver.wait(), 0)
        listing = self.tool("backup", "list", self.folder)
        self.assertRegex(listing, r"event 1\.1 .* flush of 16 databases")
        self.assertNotIn("gap", listing)
        members.primary().server.await_log("The flush of 16 databases was at")
        for option, time_ms in ((at(killed - 5), killed - 5), (at(killed + 100), killed + 100),
                                (at(second), second), ("--before=last", second)):
            run(copy, "FLUSHALL")
            self.restore(target, option, "--users")
            found = set(map(int, plain(copy.call("LRANGE", "log", 0, -1))))
            self.assertEqual({n for n, (_, done) in pushes.items() if done < time_ms} - found,
                             set())
            self.assertEqual({n for n, (sent, _) in pushes.items() if sent > time_ms} & found,
                             set())
            self.assertEqual(copy.integer("DBSIZE"), 3001)
        self.assertEqual(copy.call("ACL", "GETUSER", "shop"), client.call("ACL", "GETUSER", "shop"))
        self.create(members.primary().server, "--full", "--keep-days", 0)
        report = self.tool("backup", "verify", self.folder)
        self.assertEqual(re.findall(r"backup \d+: \w+", report)[1:], [])

    def test_in_memory(self):
        bucket = buckets.MemoryBucket(self)
        objects = bucket.objects
        self.use(bucket.port)
        self.restore_before_a_flush()
        self.assertEqual([key for key in objects if "000001" in key or "lock" in key], [])
        self.assertEqual([key for key, data in objects.items()
                          if b"value of" in data or b"shop" in data], [])
        for environment, text in (({"AWS_ACCESS_KEY_ID": "other"}, "InvalidAccessKeyId"),
                                  ({"AWS_ACCESS_KEY_ID": ""}, "set AWS_ACCESS_KEY_ID"),
                                  ({"SYNTROPY_BACKUP_KEY_FILE": ""}, "is encrypted")):
            self.assertIn(text, cli("backup", "list", self.folder, **environment)[2])
        self.key.write_text(f" {self.key.read_text().strip()}  \r\n\r\n", encoding="utf-16")
        self.tool("backup", "list", self.folder)
        for secret, text in (("short", "at least 32"), ("x" * 32, "another key")):
            self.key.write_text(secret)
            self.assertIn(text, self.tool("backup", "list", self.folder, code=2))

    def test_seaweedfs(self):
        (self.temp / "weed").mkdir()
        self.use(buckets.start_seaweedfs(self, self.temp / "weed"))
        self.restore_before_a_flush()
        self.assertIn("HTTP 403",
                      cli("backup", "list", self.folder, AWS_SECRET_ACCESS_KEY="wrong")[2])


if __name__ == "__main__":
    main()
