#!/usr/bin/env python3
"""Scripts that don't end, scripts beside each other, and functions as data of one node."""

import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

from harness.case import E2ETest, main, wait_until
from harness.cli import cli, node
from harness.scripts import OK, library, library_names
from harness.server import find_redis_server

SPIN = "while true do redis.pcall('GET', 'k') end"


class Busy(E2ETest):
    def start_spinning(self, *commands, threads=1):
        """Returns the server, the script's connection, and another one that has got BUSY."""
        server = self.start_server("--io-threads", threads, "--busy-reply-threshold", 20)
        runner, other = self.connect(server), self.connect(server)
        runner.pipeline(commands[:-1])
        runner.send(*commands[-1])
        wait_until(lambda: other.call("SET", "other", 1)[1].startswith(b"BUSY "), 60, "BUSY")
        return server, runner, other

    def test_script_kill(self):
        for threads in (1, 3):
            server, runner, other = self.start_spinning(["EVAL", SPIN, 0], threads=threads)
            for command in (["PING"], ["FUNCTION", "KILL"], ["FUNCTION", "STATS"], ["SHUTDOWN"]):
                self.assert_error(self.connect(server), command, "BUSY Redis is busy")
            self.assertEqual(other.pipeline([["SCRIPT", "KILL"], ["SET", "k", 1]]), [OK, OK])
            self.assertRegex(runner.read()[1], b"^ERR Script killed by user .* on @user_script:1.$")
            self.assert_error(other, ["SCRIPT", "KILL"], "NOTBUSY")

    def test_function_kill_within_a_transaction(self):
        _, runner, other = self.start_spinning(
            ["FUNCTION", "LOAD", library("spin", SPIN)],
            ["MULTI"], ["INCR", "n"], ["FCALL", "spin", 0], ["INCR", "n"], ["EXEC"])
        self.assertEqual(other.call("FUNCTION", "STATS")[1][1][1][1], ("$", b"spin"))
        self.assert_reply(other, ["FUNCTION", "KILL"], OK)
        self.assertEqual([text[:10] for _, text in runner.read()[1]], [b"1", b"ERR Script", b"2"])

    def test_a_shutdown_rolls_back_a_script_that_has_written(self):
        for by_signal in (False, True):
            server, _, other = self.start_spinning(
                ["SET", "k", "before"], ["MULTI"], ["SET", "k", "queued"],
                ["EVAL", "redis.call('SET', 'k', 'half') redis.log(3, 'wrote') " + SPIN, 0],
                ["EXEC"])
            server.await_log("wrote")
            self.assert_error(other, ["SCRIPT", "KILL"], "UNKILLABLE")
            if not by_signal:
                other.send("SHUTDOWN", "NOSAVE")
            self.assertEqual(server.stop() if by_signal else server.wait_exit(), 0)
            self.assertEqual(server.log_tail().count("wrote"), 1)
            self.assertEqual(self.connect(server.start()).text("GET", "k"), "before")

    def test_a_waiting_client_gets_what_a_script_leaves(self):
        server = self.start_server()
        waiter, runner = self.connect(server), self.connect(server)
        push = ("redis.call('RPUSH', 'l', 'taken', 'left') for i = 1, ARGV[1] do end "
                "return redis.call('LPOP', 'l')")
        for rounds in (0, 1e7):
            waiter.send("BLPOP", "l", 0)
            wait_until(lambda: "blocked_clients:1" in runner.text("INFO", "clients"), 60, "BLPOP")
            self.assertEqual(runner.text("EVAL", push, 0, rounds), "taken")
            self.assertEqual(waiter.read()[1][1], ("$", b"left"))

    def test_long_and_short_scripts_are_atomic(self):
        server = self.start_server("--io-threads", 3, "--busy-reply-threshold", 0)
        add = ("local n = redis.call('GET', 'n') or 0 for i = 1, ARGV[1] do end "
               "redis.call('SET', 'n', n + 1) return tonumber(n)")

        def work(client):
            return [client.integer("EVAL", add, 0, 0 if i % 50 else 4e6) for i in range(100)]

        with ThreadPoolExecutor(4) as pool:
            seen = sum(pool.map(work, [self.connect(server) for _ in range(4)]), [])
        self.assertEqual(sorted(seen), list(range(400)))


class FunctionsAreData(E2ETest):
    def test_they_outlast_flushall_and_a_crash(self):
        server = self.start_server(appendfsync="always")
        large = library("large", f"return #'{'x' * 400_000}'")
        client = self.connect(server)
        for commands in ([["FUNCTION", "LOAD", large], ["FUNCTION", "LOAD", library("gone")]],
                         [["SET", "k", 1], ["FUNCTION", "DELETE", "gone"], ["FLUSHALL"]]):
            client.pipeline(commands)
        self.assertEqual(cli("verify", node(server))[0], 0)
        server.kill()
        client = self.connect(server.start())
        self.assertEqual(library_names(client), ["large"])
        self.assertEqual(client.integer("FCALL", "large", 0), 400_000)
        self.assertIn("number_of_libraries:1", client.text("INFO", "memory"))
        server.stop()
        self.assertEqual(cli("verify", server.directory)[0], 0)

    def test_they_come_from_redis_and_go_back(self):
        redis = self.start_server("--appendonly", "no", "--repl-diskless-sync-delay", 0,
                                  binary=find_redis_server())
        server = self.start_server()
        source, client = self.connect(redis), self.connect(server)
        client.text("FUNCTION", "LOAD", library("replaced"))
        source.text("FUNCTION", "LOAD", library("copied"))
        client.text("REPLICAOF", "127.0.0.1", redis.port)
        wait_until(lambda: library_names(client) == ["copied"], 60, "the copy")
        source.text("EVAL", "redis.call('SET', 'k', 1) redis.call('INCR', 'k')", 0)
        source.text("FUNCTION", "LOAD", library("streamed", "return redis.call('GET', 'k')"))
        source.text("FUNCTION", "DELETE", "copied")
        wait_until(lambda: library_names(client) == ["streamed"], 60, "the stream")
        self.assert_error(client, ["EVAL", "redis.call('DEL', 'k')", 0], "READONLY")

        dump = os.path.join(redis.directory, "dump.rdb")
        client.text("REPLICAOF", "NO", "ONE")
        for option, value in (("--rdb", "2"), ("--functions-rdb", None)):
            redis.kill()
            subprocess.run(["redis-cli", "-p", str(server.port), option, dump], check=True,
                           capture_output=True)
            self.assertEqual(self.connect(redis.start()).text("FCALL", "streamed", 0), value)
        client.text("FUNCTION", "FLUSH")
        for said in ("1 loaded", "1 already existed"):
            self.assertIn(said, cli("import", dump, "-p", server.port)[1])
        self.assertEqual(library_names(client), ["streamed"])


if __name__ == "__main__":
    main()
