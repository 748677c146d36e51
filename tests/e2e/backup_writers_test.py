#!/usr/bin/env python3
"""Several backups that write to one bucket, and what Amazon's buckets ask of a client.

With SYNTROPY_SOAK=1, three backups start together in 200 rounds.
"""

import concurrent.futures
import itertools
import os
import re
import threading
import unittest
import unittest.mock

from backup_test import BackupCase, run
from harness import buckets
from harness.case import main, wait_until
from harness.cli import cli, fill
from harness.cluster import SETTLE_TIMEOUT_S

IS_SOAK = bool(os.environ.get("SYNTROPY_SOAK"))
LOCK = "db/backup.lock"


class BucketCase(BackupCase):
    def setUp(self):
        super().setUp()
        self.source = self.start_server()
        self.client = self.connect(self.source)
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(3))
        fill(self.client, 200)

    def new_bucket(self, **options):
        self.bucket, self.folder = buckets.MemoryBucket(self, **options), "s3://shop/db"
        self.enterContext(unittest.mock.patch.dict(os.environ, {
            **buckets.CREDENTIALS, "AWS_ENDPOINT_URL": f"http://127.0.0.1:{self.bucket.port}"}))

    def start_backup(self, *args):
        return self.pool.submit(cli, "backup", "create", self.folder, "-p", self.source.port, *args)

    def verified(self):
        """The numbers of the backups. All must be whole."""
        report = self.tool("backup", "verify", self.folder)
        return [int(number) for number in re.findall(r"backup (\d+): ok", report)]

    def hold_first(self, method, pattern):
        """Holds the first such request back. Returns the events "it is held" and "it may go on"."""
        is_held, goes_on = threading.Event(), threading.Event()
        self.addCleanup(goes_on.set)

        def hold(asked, key):
            if asked == method and re.search(pattern, key) and not is_held.is_set():
                is_held.set()
                goes_on.wait()
        self.bucket.before = hold
        return is_held, goes_on


class Writers(BucketCase):
    def race(self, rounds, **options):
        self.new_bucket(latency_s=0.01, **options)
        successes = 0
        for number in range(rounds):
            # An empty folder, one with a backup, and one whose last writer was killed.
            if number % 3 == 0:
                self.bucket.objects.clear()
                reported = []
            if number % 3 == 2:
                self.bucket.objects[LOCK] = b"1 0123456789abcdef\n"
            run(self.client, ["SET", "round", number])
            for done in [self.start_backup() for _ in range(3)]:
                code, text, error = done.result()
                if code == 0:
                    reported.append(int(re.match(r"backup (\d+) .* and verified", text)[1]))
                    successes += 1
                else:
                    self.assertIn("another 'syntropy backup'", error)
            self.assertEqual(self.verified(), sorted(reported))
        self.assertGreaterEqual(successes, rounds)
        print(f"{rounds} rounds: all {successes} backups that reported success verify")

    def test_of_three_at_once_each_that_reports_success_verifies(self):
        self.race(200 if IS_SOAK else 3)

    def test_one_of_two_that_found_the_lock_free_gets_it(self):
        self.new_bucket()
        is_held, goes_on = self.hold_first("PUT", "lock")
        slow = self.start_backup()
        self.assertTrue(is_held.wait(SETTLE_TIMEOUT_S))
        self.archive(self.source)
        holder = self.bucket.objects[LOCK].split()[1]
        goes_on.set()
        self.assertIn("is writing to", slow.result()[2])
        self.assertEqual(self.bucket.objects[LOCK].split()[1], holder)

    def stall(self, pattern, **options):
        """A backup stalls at that write until its lock has run out and another backup is done."""
        self.new_bucket(**options)
        is_held, goes_on = self.hold_first("PUT", pattern)
        stalled = self.start_backup()
        self.assertTrue(is_held.wait(SETTLE_TIMEOUT_S))
        self.bucket.objects[LOCK] = b"1 " + self.bucket.objects[LOCK].split()[1] + b"\n"
        self.create(self.source)
        written = dict(self.bucket.objects)
        goes_on.set()
        code, _, error = stalled.result()
        self.assertEqual(code, 2, error)
        self.assertEqual({key: self.bucket.objects.get(key) for key in written}, written)
        self.assertEqual(self.verified(), [1])
        self.create(self.source, "--full", "--keep-days", 0)
        self.assertEqual([key for key in self.bucket.objects if "000001" in key], [])

    def test_a_writer_that_has_lost_its_lock_harms_no_backup(self):
        for pattern in ("rows", "coverage", "manifest"):
            with self.subTest(pattern):
                self.stall(pattern)

    def test_a_service_without_conditional_writes(self):
        for conditions in ("ignored", "refused"):
            with self.subTest(conditions):
                self.stall("rows", conditions=conditions)

    def test_a_repeated_release_leaves_the_next_writers_lock(self):
        self.new_bucket(conditions="ignored")
        other = b"9999999999999 0123456789abcdef\n"

        def lose_the_reply(method, key):
            if (method, key) == ("DELETE", LOCK) and self.bucket.objects[LOCK] != other:
                self.bucket.objects[LOCK] = other
                return buckets.failure(500, "InternalError")
            return None
        self.bucket.before = lose_the_reply
        self.create(self.source)
        self.assertEqual(self.bucket.objects.get(LOCK), other)

    def test_the_next_backup_removes_what_a_killed_one_has_left(self):
        self.new_bucket()
        left = ["db/backup-000001.rows/0000000000000000", "db/backup-000001.00000000000000ab.users"]
        self.bucket.objects.update(dict.fromkeys([*left, "db/backup-000001.mine.rows"], b"x"))
        self.create(self.source)
        self.assertEqual([key for key, data in self.bucket.objects.items() if data == b"x"],
                         ["db/backup-000001.mine.rows"])

    def test_segments_of_any_size_are_read(self):
        self.create(self.source)
        files = {path.name: path.read_bytes() for path in self.folder.glob("backup-*")}
        name = self.file(1, "rows").name
        rows = files.pop(name)
        files |= {f"{name}/{at:016x}": rows[at:at + 999] for at in range(0, len(rows), 999)}
        self.new_bucket()
        self.bucket.objects.update({f"db/{name}": data for name, data in files.items()})
        self.assertIn("incremental", self.create(self.source))
        self.assertEqual(self.verified(), [1, 2])


class Requests(BucketCase):
    def test_a_refusal_that_passes_is_repeated(self):
        self.new_bucket()
        refusals = [(409, "OperationAborted"), (409, "ConditionalRequestConflict"),
                    (400, "BadDigest"), (400, "IncompleteBody"), (400, "KMS.ThrottlingException"),
                    (307, "TemporaryRedirect")]
        turns = itertools.count()
        self.bucket.before = lambda *_: (
            buckets.failure(*refusals.pop()) if refusals and next(turns) % 2 else None)
        self.create(self.source)
        self.assertEqual((refusals, self.verified()), ([], [1]))

    def test_a_wrong_region_names_the_right_one(self):
        self.new_bucket()
        self.bucket.before = lambda *_: (*buckets.failure(301, "PermanentRedirect"),
                                         {"x-amz-bucket-region": "eu-west-1"})
        self.assertIn("AWS_REGION=eu-west-1", self.create(self.source, code=2))

    def segments(self):
        return sorted(key for key in list(self.bucket.objects) if ".changes/" in key)

    def archive_segments(self, count):
        """Returns how many bytes of changes were uploaded for each that is in the archive."""
        self.new_bucket()
        archiver = self.archive(self.source)

        def write():
            run(self.client, ["RPUSH", "log", os.urandom(100)])
            return len({key for key, _ in self.bucket.uploads if ".changes/" in key}) > count
        wait_until(write, SETTLE_TIMEOUT_S + 5 * count, "the archive has its segments")
        archiver.terminate()
        self.assertEqual(archiver.wait(), 0)
        target = self.start_server()
        self.restore(target)
        self.assert_same(self.source, target)
        # The bucket loses some replies, and those requests come twice.
        uploaded = sum(size for key, size in set(self.bucket.uploads) if ".changes/" in key)
        return uploaded / self.listed()[0]["changes_bytes"]

    def test_a_change_is_uploaded_once_and_found_after_a_join(self):
        self.assertEqual(self.archive_segments(3), 1)
        small = [key for key in self.segments() if self.bucket.objects[key]]

        def join(method, key):
            if (method, key) == ("GET", small[1]) and key in self.bucket.objects:
                self.bucket.objects[small[0] + ".joined"] = b"".join(
                    map(self.bucket.objects.pop, small))
        self.bucket.before = join
        self.assertEqual(self.verified(), [1])
        self.assertNotIn(small[1], self.bucket.objects)

    @unittest.skipUnless(IS_SOAK, "archives for more than two minutes")
    def test_small_segments_are_joined(self):
        ratio = self.archive_segments(140)
        print(f"each archived byte was uploaded {ratio:.2f} times")
        self.assertLessEqual(ratio, 2)
        self.assertEqual(sum(key.endswith(".joined") for key in self.segments()), 2)
        self.assertLess(len(self.segments()), 135)


if __name__ == "__main__":
    main()
