#!/usr/bin/env python3
"""A damaged file stops the start with an error that names it and says what can be done.

The failed start must not make it worse: with the old bytes back the server starts with all its data.
"""

import glob
import os
import shutil

from harness.case import E2ETest, main, wait_until
from harness.resp import encode
from harness.table_files import await_compactions

KEYS = 3000
ADVICE = r"(?i)restore|backup|repair|check-aof|replica"


def flip(path, position, count=8):
    """Inverts `count` bytes at `position` (from the end when negative)."""
    with open(path, "r+b") as file:
        file.seek(position, os.SEEK_END if position < 0 else os.SEEK_SET)
        data = file.read(count)
        file.seek(-len(data), os.SEEK_CUR)
        file.write(bytes(byte ^ 0xFF for byte in data))


class Corruption(E2ETest):
    def loaded_server(self):
        """A server that was killed with its data in table files and in the log."""
        server = self.start_server(appendfsync="always")
        self.write(server, 0)
        server.kill()
        server.start()  # recovery writes table files
        if not server.is_redis:
            await_compactions(server)
        self.write(server, 1)
        server.kill()
        return server

    def write(self, server, generation):
        connection = self.connect(server)
        for begin in range(0, KEYS, 100):
            connection.send_raw(b"".join(
                encode("SET", f"g{generation}:{i}", f"value {i} " * 20)
                for i in range(begin, begin + 100)))
            for _ in range(100):
                self.assertEqual(connection.read(), ("+", b"OK"))

    def newest(self, server, pattern):
        found = glob.glob(os.path.join(server.directory, "**", pattern), recursive=True)
        found = [path for path in found if os.path.getsize(path) > 0]
        self.assertTrue(found, f"no {pattern} in {os.listdir(server.directory)}")
        return max(found, key=lambda path: (os.path.getmtime(path), path))

    def assert_start_stops(self, server, path):
        """Damaged at `path`: the start ends with an error that names the file."""
        open(server.log_path, "wb").close()
        server.launch()
        self.assertNotEqual(server.wait_exit(), 0)
        log = server.log_tail()
        self.assertIn(os.path.basename(path), log)
        self.assertRegex(log, ADVICE)

    def damage_and_mend(self, pattern, damage):
        server = self.loaded_server()
        path = self.newest(server, pattern)
        shutil.copy2(path, server.home)
        damage(path)
        self.assert_start_stops(server, path)
        self.assert_start_stops(server, path)  # not a matter of the first start alone
        shutil.copy2(os.path.join(server.home, os.path.basename(path)), path)
        server.start()
        connection = self.connect(server)
        self.assertEqual(connection.integer("DBSIZE"), 2 * KEYS)
        for generation in (0, 1):
            for i in range(0, KEYS, 97):
                self.assert_reply(connection, ["GET", f"g{generation}:{i}"],
                                  ("$", f"value {i} ".encode() * 20))

    def only(self, redis):
        if self.new_server().is_redis != redis:
            self.skipTest("names files of the other server")


class RedisFiles(Corruption):
    """That a damaged log stops the start is Redis' behaviour too."""

    def setUp(self):
        self.only(redis=True)

    def test_middle_of_the_append_only_file(self):
        self.damage_and_mend("*.incr.aof", lambda path: flip(path, os.path.getsize(path) // 2, 300))


class SyntropyFiles(Corruption):
    def setUp(self):
        self.only(redis=False)

    def test_table_file_footer(self):
        self.damage_and_mend("*.sst", lambda path: flip(path, -8))

    def test_table_file_missing(self):
        self.damage_and_mend("*.sst", os.remove)

    def test_table_file_truncated(self):
        self.damage_and_mend("*.sst", lambda path: os.truncate(path, os.path.getsize(path) // 2))

    def test_manifest(self):
        self.damage_and_mend("MANIFEST-*", lambda path: flip(path, 20))

    def test_manifest_missing(self):
        self.damage_and_mend("MANIFEST-*", os.remove)

    def test_current(self):
        self.damage_and_mend("CURRENT", lambda path: flip(path, 0))

    def test_current_empty(self):
        self.damage_and_mend("CURRENT", lambda path: os.truncate(path, 0))

    def test_block_of_a_running_server(self):
        """Walks over the keys fail and say why; what isn't in the block is read, and writes go on."""
        server = self.start_server("--target-file-size", "1mb", "--compression", "none")
        connection = self.connect(server)
        for i in range(KEYS):
            connection.call("SET", f"k{i}", f"{i}" * 500)
        server.restart()  # what was in the log is in table files then
        await_compactions(server)
        server.stop()
        path = max(glob.glob(os.path.join(server.directory, "*.sst")), key=os.path.getsize)
        flip(path, os.path.getsize(path) // 2, 64)
        server.start()
        connection = self.connect(server)
        self.assert_error(connection, ["KEYS", "*"], "ERR reading the database failed")
        name = os.path.basename(path)
        wait_until(lambda: name in server.log_tail(), 10, "the log names the file")
        self.assertIn(name.encode(), connection.call("INFO", "storage")[1])
        replies = [connection.call("GET", f"k{i}") for i in range(KEYS)]
        unread = [text for kind, text in replies if kind == "-"]
        self.assertGreater(len(unread), 0)
        self.assertLess(len(unread), 50)
        self.assertTrue(all(name in str(text) for text in unread), unread[0])
        self.assert_reply(connection, ["SET", "new", "value"], ("+", b"OK"))
        self.assert_reply(connection, ["GET", "new"], ("$", b"value"))

    def test_other_files_in_the_folder_are_no_store(self):
        """The log of the server itself, as in Debian's redis.conf, and as redis' create-cluster does."""
        for name in ("redis-server.log", "6379.log"):
            server = self.new_server()
            os.makedirs(server.directory, exist_ok=True)
            log = os.path.join(server.directory, name)
            server.args += ["--logfile", log]
            server.start()
            self.connect(server).call("SET", "k", "v")
            server.restart()
            self.assert_reply(self.connect(server), ["GET", "k"], ("$", b"v"))
            with open(log, encoding="utf-8") as text:
                self.assertEqual(text.read().count("ready to accept connections"), 2)

    def test_middle_of_the_log(self):
        self.damage_and_mend("*.log", lambda path: flip(path, os.path.getsize(path) // 2))

    def test_start_of_the_log(self):
        self.damage_and_mend("*.log", lambda path: flip(path, 0))


if __name__ == "__main__":
    main()
