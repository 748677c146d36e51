#!/usr/bin/env python3
"""Health is what a restore needs: files that vanish, lost mounts, and members that don't share."""

import os
import pathlib
import shutil
import signal
import subprocess

from backup_test import run
from backup_to_test import BackupToCase
from harness import buckets
from harness.case import main, wait_until
from harness.cli import cli, fill
from harness.cluster import SETTLE_TIMEOUT_S
from harness.quick import heavy


def info(client, field):
    lines = (line.partition(":") for line in client.text("INFO", "persistence").splitlines())
    return next((value for name, _, value in lines if name == field), None)


def await_problem(client, kind):
    wait_until(lambda: kind in client.text("INFO", "problems"), SETTLE_TIMEOUT_S, f"{kind} shows")


def cut_in_half(path):
    os.truncate(path, path.stat().st_size // 2)


def flip_a_byte(path):
    with path.open("r+b") as file:
        file.seek(20)
        byte = file.read(1)[0]
        file.seek(20)
        file.write(bytes([byte ^ 1]))


class OneNodeCase(BackupToCase):
    def begin(self, *options):
        self.source, self.target = (self.start_server("--backup-to", self.folder, *options),
                                    self.start_server())
        self.client = self.connect(self.source)
        fill(self.client, 50)
        self.await_archived()

    def newest(self, kind):
        return max(self.folder.glob(f"backup-*.{kind}"))

    def assert_whole(self):
        run(self.client, "INCR writes")
        self.await_archived()
        run(self.connect(self.target), "FLUSHALL")
        self.restore(self.target)
        self.assert_same(self.source, self.target)

    def assert_mends(self, damage):
        run(self.client, "INCR writes")
        self.await_archived()
        losses = int(info(self.client, "backup_losses"))
        damage()
        wait_until(lambda: run(self.client, "INCR writes")
                   or int(info(self.client, "backup_losses")) > losses,
                   SETTLE_TIMEOUT_S, "the node notices the loss")
        self.assertIn("backup-lost", self.client.text("INFO", "problems"))
        wait_until(lambda: info(self.client, "backup_age_seconds"), SETTLE_TIMEOUT_S,
                   "the node has a backup again")
        self.assert_whole()


class LostFiles(OneNodeCase):
    def test_a_folder_that_is_emptied_or_removed_gets_a_new_backup(self):
        self.begin()
        self.assert_mends(lambda: [path.unlink(missing_ok=True) for path in self.folder.iterdir()])
        self.assert_mends(lambda: self.folder.rename(self.temp / "gone"))

    def test_a_lost_manifest_and_changes_that_are_cut(self):
        self.begin()
        self.assert_mends(lambda: self.newest("manifest").unlink())
        self.assertTrue(self.file(1, "rows").exists())
        self.assert_mends(lambda: cut_in_half(self.newest("changes")))

    @heavy
    def test_each_other_file_that_a_restore_needs(self):
        self.begin()
        for kind, damage in (("changes", pathlib.Path.unlink), ("rows", cut_in_half),
                             ("users", pathlib.Path.unlink), ("manifest", flip_a_byte),
                             ("rows", flip_a_byte), ("changes", flip_a_byte)):
            with self.subTest(kind=kind, damage=damage.__name__):
                self.assert_mends(lambda kind=kind, damage=damage: damage(self.newest(kind)))
        wait_until(lambda: "backup" not in self.client.text("INFO", "problems"), SETTLE_TIMEOUT_S,
                   "the problem ends")

    def test_a_lost_mount_gets_no_backup_also_after_a_restart(self):
        self.begin()
        self.folder.rename(self.temp / "volume")
        self.folder.mkdir()
        for restarts in (True, False):
            await_problem(self.client, "Mount that volume again")
            self.assertIsNone(info(self.client, "backup_age_seconds"))
            self.assertEqual(list(self.folder.iterdir()), [])
            if restarts:
                self.source.restart()
                self.client = self.connect(self.source)
        (self.temp / "volume").rename(self.folder)
        self.assert_whole()

    def test_a_new_volume_is_used_after_one_backup_by_the_tool(self):
        self.begin()
        self.folder.rename(self.temp / "volume")
        self.folder.mkdir()
        await_problem(self.client, f"syntropy backup create {self.folder}")
        self.create(self.source)
        self.assert_whole()

    def test_a_segment_in_the_middle_of_a_bucket_and_then_all_objects(self):
        objects = self.use_bucket(buckets.CREDENTIALS).objects
        self.begin()
        self.assert_mends(lambda: objects.pop(sorted(
            key for key in list(objects) if ".changes/" in key and objects[key])[0]))
        self.assert_mends(objects.clear)

    @heavy
    def test_a_bucket_that_was_deleted(self):
        bucket = self.use_bucket(buckets.CREDENTIALS)
        self.begin()
        bucket.before = lambda *_: buckets.failure(404, "NoSuchBucket")
        await_problem(self.client, "backup-lost")
        self.assertIsNone(info(self.client, "backup_age_seconds"))

    def test_the_archiver_of_the_tool_takes_back_what_it_has_announced(self):
        source = self.start_server()
        client = self.connect(source)
        for damage in (lambda: self.newest("rows").unlink(), lambda: shutil.rmtree(self.folder)):
            archiver = self.archive(source, stderr=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
            wait_until(lambda: info(client, "backup_age_seconds"), SETTLE_TIMEOUT_S, "it is told")
            damage()
            self.assertEqual(archiver.wait(SETTLE_TIMEOUT_S), 2)
            self.assertIsNone(info(client, "backup_age_seconds"))
            self.assertIn("backup-lost", client.text("INFO", "problems"))


class Members(BackupToCase):
    def test_no_member_reports_a_backup_while_the_mount_is_lost_and_then_there_is_no_gap(self):
        self.start_set()
        self.folder.rename(self.temp / "volume")
        self.folder.mkdir()
        for one in self.members.nodes:
            await_problem(one, "backup-lost")
            self.assertIsNone(info(one, "backup_age_seconds"))
        self.members.demote(self.members.primary())
        await_problem(self.members.primary(), "Mount that volume again")
        (self.temp / "volume").rename(self.folder)
        self.assert_restores([])

    def test_a_stopped_primary_does_not_keep_its_successor_from_archiving(self):
        self.start_set()
        self.pusher.stop()
        stopped, others = self.members.primary(), self.members.replicas()
        stopped.server.suspend()
        try:
            successor = wait_until(lambda: next((one for one in others if one.is_primary()), None),
                                   SETTLE_TIMEOUT_S, "a replica takes over")
            wait_until(lambda: successor.call("SET", "later", 1)[0] == "+", SETTLE_TIMEOUT_S,
                       "it takes a write")
            self.await_archived()
        finally:
            os.kill(stopped.server.pid(), signal.SIGCONT)
        self.members.start()
        self.await_standbys()
        self.assert_restores([])
        self.tool("backup", "verify", self.folder)

    def test_a_folder_of_each_members_own_is_reported_and_restored_only_by_a_named_moment(self):
        members, target = self.new_set("--backup-to", "backups").start(), self.start_server()
        first = members.primary()
        run(first, "SET early 1")
        for one in members.nodes:
            await_problem(one, "backup-not-shared")
        self.assertEqual({info(one, "backup_role") for one in members.replicas()}, {"waiting"})
        for member in (first, None):
            if member is None:
                members.demote(first)
                member = members.primary()
            self.folder = pathlib.Path(member.server.directory, "backups")
            self.await_archived()
            wait_until(lambda: cli("backup", "list", self.folder)[0] == 1, SETTLE_TIMEOUT_S,
                       "the folder says that it isn't shared")
            refusal = self.restore(target, code=2)
            self.assertIn("not all members of the set see", refusal)
        self.restore(target, "--at", refusal.split("'")[-2])
        self.assertEqual(self.connect(target).text("GET", "early"), "1")

    @heavy
    def test_a_member_with_another_key_is_reported_until_it_has_the_right_one(self):
        members = self.new_set("--backup-to", self.folder)
        for one in members.nodes:
            one.key = pathlib.Path(one.server.home, "key")
            one.key.write_text("k" * 32)
            one.server.args += ["--backup-encryption-key-file", str(one.key)]
        self.members = members.start()
        run(members.primary(), "SET key value")
        self.await_standbys()
        odd = members.replicas()[0]
        odd.key.write_text("x" * 32)
        await_problem(odd, "another key")
        await_problem(members.primary(), f":{odd.port}")
        odd.key.write_text("k" * 32)
        wait_until(lambda: not (self.folder / "backup.unshared").exists() and not any(
            "backup" in one.text("INFO", "problems") for one in members.nodes),
            SETTLE_TIMEOUT_S, "the problem ends")


if __name__ == "__main__":
    main()
