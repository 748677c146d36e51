#!/usr/bin/env python3
"""Scripts and functions are answered byte for byte as Redis 7.4 answers them."""

import hashlib
import os

from differential_test import NO_REFERENCE, reference_server
from harness.case import E2ETest, main
from harness.scripts import library

ARGUMENTS = (2, "k", "h", "a", 2)
DUMP_FOOTER_BYTES = 10


def lines_of(name):
    with open(os.path.join(os.path.dirname(__file__), "scripts", name), encoding="utf-8") as file:
        return [line.replace("<LF>", "\n") for line in file.read().splitlines()
                if line and not line.startswith("--")]


class BesideRedis(E2ETest):
    maxDiff = None

    def setUp(self):
        if not reference_server():
            self.skipTest(NO_REFERENCE)
        self.servers = [self.start_server(), self.start_server(binary=reference_server())]
        self.ours, self.redis = map(self.connect, self.servers)

    def same(self, *command):
        expected = self.redis.call(*command)
        with self.subTest(command=command):
            self.assertEqual(self.ours.call(*command), expected)
        return expected

    def same_dump(self, *command):
        """Our payload. Its footer names an older version of the format, which more servers read."""
        ours, theirs = (server.call(*command)[1] for server in (self.ours, self.redis))
        self.assertEqual(ours[:-DUMP_FOOTER_BYTES], theirs[:-DUMP_FOOTER_BYTES])
        return ours

    def in_both_protocols(self):
        for protocol in (2, 3):
            self.ours.call("HELLO", protocol)
            self.redis.call("HELLO", protocol)
            yield

    def test_scripts(self):
        for _ in self.in_both_protocols():
            for code in lines_of("eval.lua"):
                self.same("EVAL", code, *ARGUMENTS)
                self.same("EVALSHA_RO", hashlib.sha1(code.encode()).hexdigest(), *ARGUMENTS)

    def test_libraries(self):
        for _ in self.in_both_protocols():
            for code in lines_of("libraries.lua"):
                self.same("FUNCTION", "LOAD", "REPLACE", "#!lua name=lib\n" + code)
                self.same("FUNCTION", "LIST", "WITHCODE")
                self.same("FUNCTION", "STATS")
                self.same("FCALL", "f", *ARGUMENTS)
                self.same("FCALL_RO", "f", *ARGUMENTS)

    def test_arguments_and_the_cache(self):
        sha = self.same("SCRIPT", "LOAD", "return 1")[1].decode()
        self.same("FUNCTION", "LOAD", library("f"))
        for count in (0, 1, 2, -1, "x"):
            for call in (("EVAL", "return 1"), ("EVALSHA", sha.upper()), ("EVALSHA", "0" * 40),
                         ("EVALSHA", "short"), ("FCALL", "F"), ("FCALL", "nosuch")):
                self.same(*call, count, "k")
                self.same("COMMAND", "GETKEYS", *call, count, "k")
        for words in ("LOAD (", f"EXISTS {sha} x {sha.upper()}", "FLUSH x", "FLUSH SYNC x", "KILL",
                      "FLUSH ASYNC", f"EXISTS {sha}", "DEBUG NO", "DEBUG x", "nosuch"):
            self.same("SCRIPT", *words.split())

    def test_managing_libraries(self):
        for first in ("", "#!lua", "#!lua name=a name=b", "#!lua x=1", "#!js name=a", "#!lua name=",
                      "#!lua name=a-b", '#!lua "', '#!LUA NAME="a"', "#!lua name=a",
                      "#!lua name=A"):
            self.same("FUNCTION", "LOAD", first + "\nredis.register_function('f', function() end)")
        self.same("FUNCTION", "LOAD", "#!lua name=a")
        self.same("FUNCTION", "LOAD", "#!lua name=slow\nwhile true do end")
        payload = self.same_dump("FUNCTION", "DUMP")
        for words in ("LOAD x y", "LIST LIBRARYNAME A*", "LIST LIBRARYNAME b", "LIST LIBRARYNAME",
                      "LIST x", "KILL", "FLUSH x", "FLUSH SYNC x", "RESTORE x", "DELETE A",
                      "DELETE a"):
            self.same("FUNCTION", *words.split())
        self.same_dump("FUNCTION", "DUMP")
        self.same("FUNCTION", "LOAD", library("b", function="f"))
        for policy in ("", "REPLACE", "FLUSH", "APPEND", "REPLACE", "x", "FLUSH x"):
            self.same("FUNCTION", "RESTORE", payload, *policy.split())
            self.same("FUNCTION", "LIST")
        self.same("SET", "k", 1)
        self.same("FUNCTION", "RESTORE", self.same_dump("DUMP", "k"))
        for words in ("FLUSHALL", "DBSIZE", "KEYS *", "FCALL f 0", "FUNCTION FLUSH", "FCALL f 0"):
            self.same(*words.split())

    def test_transactions(self):
        for middle in (["PING"], ["DBSIZE"], ["FUNCTION", "LOAD", library("f")], ["nosuch"],
                       ["EVAL", "for i = 1, 5e6 do end error('late')", 0]):
            for command in (["MULTI"], ["INCR", "n"], ["EVAL", "return redis.call('INCR', 'n')", 0],
                            middle, ["FCALL", "f", 0], ["EVALSHA", "0" * 40, 0], ["EXEC"]):
                self.same(*command)

    def test_monitor_and_statistics_see_a_long_script_once(self):
        seen = []
        for server, client in zip(self.servers, (self.ours, self.redis)):
            monitor = self.connect(server)
            monitor.call("MONITOR")
            client.call("EVAL", "redis.call('SET', 'k', 'v') redis.pcall('GET') "
                        "for i = 1, 5e6 do end redis.call('INCR', 'k')", 0)
            errors = client.text("INFO", "errorstats")
            lines = [monitor.read()[1].split(b"] ") for _ in range(4)]
            seen.append((errors, [(source.endswith(b"lua"), words) for source, words in lines]))
        self.assertEqual(*seen)


if __name__ == "__main__":
    main()
