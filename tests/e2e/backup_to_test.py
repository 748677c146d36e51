#!/usr/bin/env python3
"""`backup-to`: the members archive by themselves, over failovers, power cuts and outages."""

import contextlib
import datetime
import http.server
import os
import pathlib
import random
import subprocess
import threading
import time
import unittest.mock
import urllib.parse

from backup_test import BackupCase, at, moment, now_ms, run, write_all_types
from harness import buckets
from harness.case import main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S
from harness.quick import heavy, IS_QUICK, quick_share
from harness.resp import Connection, ConnectionClosed
from harness.server import power_can_fail, server_under_test
from harness.waiting import plain

# A reply may come before the commit of the member that archives it, which dates it.
LATE_MS = 250


class Pusher:
    """Appends numbers to one list through any member, and notes when each was sent and answered."""

    def __init__(self, test, ports):
        self.sent, self.acknowledged, self.stopped = {}, {}, threading.Event()
        self.thread = threading.Thread(target=self.push, args=(ports,))
        self.thread.start()
        test.addCleanup(self.stop)

    def push(self, ports):
        while not self.stopped.wait(0.01):
            with (contextlib.suppress(OSError, ConnectionClosed),
                  Connection(random.choice(ports)) as client):
                while not self.stopped.wait(0.002):
                    number = len(self.sent)
                    self.sent[number] = now_ms()
                    if client.call("RPUSH", "log", number)[0] == ":":
                        self.acknowledged[number] = now_ms()

    def await_more(self):
        goal = len(self.acknowledged) + 200
        wait_until(lambda: len(self.acknowledged) > goal, SETTLE_TIMEOUT_S, "writes go on")

    def stop(self):
        self.stopped.set()
        self.thread.join()


class BackupToCase(BackupCase):
    def start_set(self, *options, environment=()):
        self.members = self.new_set("--backup-to", self.folder, *options)
        for one in self.members.nodes:
            one.server.environment += environment
        self.members.start()
        self.pusher = Pusher(self, [one.port for one in self.members.nodes])
        self.pusher.await_more()
        self.await_standbys()

    def await_standbys(self):
        def roles():
            return sorted(one.fields("INFO", "persistence")["backup_role"]
                          for one in self.members.nodes)
        wait_until(lambda: roles() == ["archiving", "standby", "standby"], SETTLE_TIMEOUT_S,
                   "each replica could go on with the archive")

    def use_bucket(self, credentials):
        bucket = buckets.MemoryBucket(self)
        self.folder = f"s3://{buckets.BUCKET}/db"
        self.enterContext(unittest.mock.patch.dict(os.environ, {
            **credentials, "AWS_ENDPOINT_URL": f"http://127.0.0.1:{bucket.port}"}))
        return bucket

    def assert_restores(self, moments):
        """At each moment, the list has what was acknowledged, and nothing that was sent later."""
        self.pusher.stop()
        self.await_archived()
        self.assertEqual(len(self.listed()), 1, self.tool("backup", "list", self.folder))
        self.assertNotIn("gap", self.tool("backup", "list", self.folder))
        target = self.start_server()
        copy = self.connect(target)
        whole = [int(n) for n in plain(self.members.primary().call("LRANGE", "log", 0, -1))]
        for time_ms in moments:
            run(copy, "FLUSHALL", "FUNCTION FLUSH")
            self.restore(target, at(time_ms))
            got = [int(number) for number in plain(copy.call("LRANGE", "log", 0, -1))]
            self.assertEqual(got, whole[:len(got)], time_ms)
            due = {n for n, ms in self.pusher.acknowledged.items() if ms < time_ms - LATE_MS}
            self.assertEqual(due - set(got), set(), time_ms)
            self.assertLessEqual(max(self.pusher.sent[number] for number in got), time_ms + 1)
        run(copy, "FLUSHALL", "FUNCTION FLUSH")
        self.restore(target)
        self.assert_same(self.members.primary().server, target)


class OfASet(BackupToCase):
    def test_every_second_is_restored_over_failovers_and_a_restart_of_all(self):
        self.start_set()
        write_all_types(self.connect(self.members.primary().server))
        began = moment(1000)
        for turn in range(quick_share(5)):
            self.members.kill_primary_and_return(is_killed=turn != 1)
            self.pusher.await_more()
            self.await_standbys()
        for one in self.members.nodes:
            one.kill()
        self.members.start()
        self.pusher.await_more()
        seconds = range(began, moment(1000), 1000)
        self.assert_restores(random.sample(seconds, 3) if IS_QUICK else seconds)

    def test_a_power_cut_of_all_members_leaves_no_gap(self):
        self.start_set("--appendfsync", "always", environment=[power_can_fail()])
        began = moment()
        self.pusher.await_more()
        for one in self.members.nodes:
            one.server.begin_power_cut()
        for one in self.members.nodes:
            one.server.wait_exit()
            one.disconnect()
        cut = now_ms()
        self.members.start()
        self.pusher.await_more()
        self.assert_restores([began, cut])

    @heavy
    def test_a_bucket_that_is_away_gives_a_problem_and_then_no_gap(self):
        bucket = self.use_bucket(buckets.CREDENTIALS)
        self.start_set()
        bucket.before = lambda *_: buckets.failure(503, "ServiceUnavailable")
        began = now_ms()
        primary = self.members.primary()
        wait_until(lambda: "backup-failing" in primary.text("INFO", "problems"), SETTLE_TIMEOUT_S,
                   "the primary reports it")
        self.assertIn("ServiceUnavailable", primary.text("INFO", "problems"))
        self.members.kill_primary_and_return()
        wait_until(lambda: IS_QUICK or now_ms() > began + 60_000, 90, "a minute has passed")
        ended = now_ms()
        bucket.before = lambda *_: None
        self.assert_restores([began + 1000, (began + ended) // 2, ended])
        wait_until(lambda: "backup" not in self.members.primary().text("INFO", "problems"),
                   SETTLE_TIMEOUT_S, "the problem ends")


class TokenRequest(http.server.BaseHTTPRequestHandler):
    """AssumeRoleWithWebIdentity, with keys that last `life_s`. It fails while `is_down`."""

    def log_message(self, *_):
        pass

    def do_POST(self):
        request = self.rfile.read(int(self.headers["Content-Length"]))
        form = dict(urllib.parse.parse_qsl(request.decode()))
        self.server.forms.append(form)
        if self.server.is_down:
            self.send_error(503)
            return
        expiry = datetime.datetime.fromtimestamp(time.time() + self.server.life_s,
                                                 datetime.timezone.utc)
        access, secret, _ = buckets.CREDENTIALS.values()
        body = ("<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>"
                f"<AccessKeyId>{access}</AccessKeyId><SecretAccessKey>{secret}</SecretAccessKey>"
                "<SessionToken>t</SessionToken>"
                f"<Expiration>{expiry:%Y-%m-%dT%H:%M:%SZ}</Expiration>"
                "</Credentials></AssumeRoleWithWebIdentityResult>"
                "</AssumeRoleWithWebIdentityResponse>")
        self.send_response(200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body.encode())


class OfOneNode(BackupToCase):
    def use_web_identity(self, life_s):
        service = http.server.ThreadingHTTPServer(("127.0.0.1", 0), TokenRequest)
        service.forms, token = [], self.temp / "token"
        service.life_s, service.is_down = life_s, False
        token.write_text("first\n")
        self.use_bucket({"AWS_WEB_IDENTITY_TOKEN_FILE": str(token), "AWS_ROLE_ARN": "arn:role/a",
                         "AWS_ENDPOINT_URL_STS": f"http://127.0.0.1:{buckets.serve(self, service)}",
                         "no_proxy": "*"})
        return service, token

    def test_valid_keys_serve_while_the_token_service_fails(self):
        service, _ = self.use_web_identity(life_s=16)
        client = self.connect(self.start_server("--backup-to", self.folder))
        wait_until(lambda: "backup_age" in client.text("INFO", "persistence"), SETTLE_TIMEOUT_S,
                   "the node has a backup")
        service.is_down, asked = True, len(service.forms)
        wait_until(lambda: len(service.forms) > asked, SETTLE_TIMEOUT_S, "a renewal fails")
        run(client, "SET key value")
        with unittest.mock.patch.dict(os.environ, buckets.CREDENTIALS):
            self.await_archived()

    def test_the_endpoint_of_s3_comes_before_that_of_all_services(self):
        other, bucket = buckets.MemoryBucket(self), self.use_bucket(buckets.CREDENTIALS)
        os.environ.update(AWS_ENDPOINT_URL_S3=f"http://127.0.0.1:{bucket.port}",
                          AWS_ENDPOINT_URL=f"http://127.0.0.1:{other.port}")
        source = self.start_server("--backup-to", self.folder)
        self.await_archived()
        self.assertEqual(other.requests, 0)
        self.create(source, "--s3-endpoint", os.environ["AWS_ENDPOINT_URL"])
        self.assertIn("db/backup-000001.manifest", other.objects)

    def test_the_tool_takes_no_url_for_a_folder(self):
        port = self.start_server().port
        for url in ("gs://x", "S3://shop/db", "s3:/shop", "file:///x"):
            for command in (["backup", "create", url, "-p", port], ["backup", "list", url],
                            ["restore", url, "-p", port],
                            ["compare", f"backup:{url}", f"127.0.0.1:{port}"]):
                self.assertIn("neither a folder nor s3://", self.tool(*command, code=2))

    def test_a_web_identity_is_renewed_with_the_present_token(self):
        service, token = self.use_web_identity(life_s=2)
        source, target = self.start_server("--backup-to", self.folder), self.start_server()
        run(self.connect(source), "SET key value")
        wait_until(lambda: service.forms, SETTLE_TIMEOUT_S, "the node asks for keys")
        token.write_text("second")
        wait_until(lambda: service.forms[-1]["WebIdentityToken"] == "second", SETTLE_TIMEOUT_S,
                   "the node reads the token again")
        self.assertEqual(service.forms[0]["RoleArn"], "arn:role/a")
        self.await_archived()
        self.restore(target)
        self.assert_same(source, target)

    def test_a_restart_a_kill_and_a_power_cut_leave_no_gap(self):
        source = self.start_server("--backup-to", self.folder, appendfsync="no",
                                   environment=[power_can_fail()])
        target, moments = self.start_server(), []
        self.await_archived()
        for end in (source.stop, source.kill, source.cut_power, source.cut_power):
            client = self.connect(source)
            run(client, *(["RPUSH", "log", number] for number in range(200)))
            moments.append((moment(), client.integer("LLEN", "log")))
            client.text("SAVE")  # these writes are synced, and their segment is written back
            run(client, *(["RPUSH", "log", number] for number in range(200)))
            end()
            source.start()
        self.await_archived()
        self.assertEqual(len(self.listed()), 1, self.tool("backup", "list", self.folder))
        copy = self.connect(target)
        for time_ms, length in moments:
            self.restore(target, at(time_ms), "--replace")
            self.assertEqual(copy.integer("LLEN", "log"), length)
        self.restore(target, "--replace")
        self.assert_same(source, target)

    def test_writes_of_a_start_without_the_option_get_a_new_backup(self):
        source, target = self.start_server("--backup-to", self.folder), self.start_server()
        self.await_archived()
        source.stop()
        without = self.start_server(directory=source.directory)
        run(self.connect(without), "SET key value")
        without.stop()
        # Earlier versions kept unarchived writes there.
        journal = pathlib.Path(source.directory, "backup-journal")
        journal.mkdir()
        (journal / "0000000000000000").write_bytes(b"entries")
        source.start()
        source.await_log("the archive of backup 1 ends at")
        source.await_log("backup-journal of an earlier version")
        self.assertFalse(journal.exists())
        self.await_archived()
        self.restore(target)
        self.assert_same(source, target)

    def test_a_new_store_leaves_the_backups_of_another_alone(self):
        source = self.start_server("--backup-to", self.folder)
        run(self.connect(source), "SET key value")
        self.await_archived()
        source.stop()
        empty = self.start_server("--backup-to", self.folder)
        empty.await_log("has the backups of another store")
        self.restore(empty)
        self.assertEqual(self.connect(empty).text("GET", "key"), "value")

    def test_options_that_cannot_work_stop_the_start(self):
        for options, text in ((["--backup-to", "s3://shop/db"], "AWS_ACCESS_KEY_ID"),
                              (["--backup-to", "gs://x"], "neither a folder nor s3://"),
                              (["--backup-to", "x", "--cluster-enabled", "yes"], "backup archive"),
                              (["--backup-to", "x", "--backup-encryption-key-file", "no"], "no")):
            done = subprocess.run([server_under_test(), "--check-config", "--port", "0", *options],
                                  capture_output=True, text=True, cwd=self.temp, env={})
            self.assertEqual(done.returncode, 1)
            self.assertIn(text, done.stderr)


if __name__ == "__main__":
    main()
