#!/usr/bin/env python3
"""The server as a process of its machine: in the background, its log, signals and arguments."""

import json
import os
import re
import signal
import subprocess

from harness.case import E2ETest, main
from harness.server import free_port, wait_until

DEBIAN = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "server", "config",
                      "redis-7.0.conf")


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


def has_ended(pid):
    """Also when nobody has asked for its exit code yet."""
    try:
        return ") Z " in read(f"/proc/{pid}/stat")
    except OSError:
        return True


class ProcessTest(E2ETest):
    def run_server(self, server, *args):
        """Runs the server's binary until it, or its first process, ends."""
        return subprocess.run([server.binary, *map(str, args)], capture_output=True, text=True,
                              timeout=60, cwd=server.home)

    def debian_file(self, server, *lines):
        """The path of Debian's file with paths below the server's home."""
        text = re.sub(r"(?<= )/(run|var/log|var/lib)/redis", server.home, read(DEBIAN))
        text = text.replace("port 6379", f"port {server.port}")
        path = os.path.join(server.home, "redis.conf")
        with open(path, "w", encoding="utf-8") as file:
            file.write(text + "".join(line + "\n" for line in lines))
        return path

    def end_daemon(self, server):
        """Ends the server that its pidfile names, and waits until it has gone."""
        pid = int(read(os.path.join(server.home, "redis-server.pid")))
        os.kill(pid, signal.SIGTERM)
        wait_until(lambda: has_ended(pid), 30, "the end of the daemon")

    def test_debians_file_starts_at_the_first_attempt_in_the_background(self):
        server = self.new_server()
        server.port = free_port()
        path = self.debian_file(server)
        started = self.run_server(server, path)
        self.assertEqual((started.returncode, started.stderr), (0, ""))
        try:
            self.assertTrue(server.answers(), "the terminal is free only when it serves")
            client = self.connect(server)
            self.assertEqual(client.call("CONFIG", "GET", "appendonly")[1][1], ("$", b"no"))
            self.assertEqual(client.call("CONFIG", "GET", "dbfilename")[1][1], ("$", b"dump.rdb"))
            self.assertEqual(client.call("CONFIG", "REWRITE"), ("+", b"OK"))
            pid = int(read(os.path.join(server.home, "redis-server.pid")))
            self.assertEqual(os.getsid(pid), pid)
            self.assertEqual(os.readlink(f"/proc/{pid}/fd/2"), "/dev/null")
            log = read(os.path.join(server.home, "redis-server.log"))
            self.assertEqual(log.count("no effect here: "), 1)
        finally:
            self.end_daemon(server)
        self.assertFalse(os.path.exists(os.path.join(server.home, "redis-server.pid")))

    def test_valkeys_file_starts_a_node(self):
        server = self.new_server()
        server.port = free_port()
        text = read(DEBIAN.replace("redis-7.0",
                                   "valkey-9.1")).replace("valkey-server", "redis-server")
        path = os.path.join(server.home, "valkey.conf")
        with open(path, "w", encoding="utf-8") as file:
            file.write(re.sub(r"(?<= )/(run|var/log|var/lib)/valkey", server.home, text))
        started = self.run_server(server, path, "--port", server.port)
        self.assertEqual((started.returncode, started.stderr), (0, ""))
        try:
            self.assertTrue(server.answers())
        finally:
            self.end_daemon(server)

    def test_a_json_log_keeps_a_clients_bytes_within_one_text(self):
        server = self.start_server("--log-format", "json")
        self.connect(server).call("DEBUG", "LOG", b'a"}\xff')
        server.stop()
        lines = [json.loads(line) for line in read(server.log_path).splitlines()]
        self.assertEqual({tuple(line)
                          for line in lines}, {("pid", "timestamp", "level", "message")})
        self.assertRegex(lines[0]["timestamp"], r"^\d{4}-\d\d-\d\dT[\d:]{8}\.\d{3}Z$")
        self.assertRegex(lines[0]["message"], r"^syntropyd \d+\.\d+\.\d+ \(commit .*store format 4")
        self.assertEqual(len([line for line in lines if "DEBUG LOG: " in line["message"]]), 1)

    def test_a_daemon_that_cant_start_says_so_at_the_terminal(self):
        running = self.start_server()
        server = self.new_server()
        server.port = running.port
        started = self.run_server(server, self.debian_file(server))
        self.assertEqual(started.returncode, 1)
        self.assertIn(f"cannot listen on 127.0.0.1 port {running.port}", started.stderr)

    def test_all_that_is_wrong_is_told_at_once(self):
        server = self.new_server()
        server.port = free_port()
        path = self.debian_file(server, "maxmemory-policy oldest", "loadmodule /x.so",
                                "cluster-announce-hostname 'my host'")
        for args in ([path], ["--check-config", path]):
            refused = self.run_server(server, *args)
            self.assertEqual(refused.returncode, 1)
            for word in ("maxmemory-policy", "loadmodule", "Hostnames may only contain"):
                self.assertIn(word, refused.stderr)
        good = self.run_server(server, "--check-config", self.debian_file(server))
        self.assertEqual((good.returncode, good.stderr), (0, ""))
        self.assertIn("is valid", good.stdout)
        removed = self.run_server(server, "--check-config", "--rename-command", "FLUSAL", "")
        self.assertIn("there is no such command", removed.stderr)

    def test_a_second_server_is_told_that_the_directory_is_in_use(self):
        server = self.start_server()
        second = self.run_server(server, "--port", "0", "--dir", server.directory)
        self.assertEqual(second.returncode, 1)
        self.assertIn(f"{server.directory} is in use by another process", second.stderr)
        self.assertEqual(self.connect(server).call("SET", "still", "works"), ("+", b"OK"))

    def test_a_start_without_enough_descriptors_names_the_limit(self):
        server = self.new_server()
        for limit in (8, 12, 16):
            with self.subTest(limit=limit):
                command = [server.binary, "--port", "0", "--dir", server.directory]
                started = subprocess.run(
                    ["sh", "-c", f'ulimit -n {limit}; exec "$@"', "sh", *command],
                    capture_output=True, text=True, timeout=60, cwd=server.home)
                self.assertEqual(started.returncode, 1)
                self.assertIn(f"This process may have {limit} open files", started.stderr)
                self.assertNotIn("in use", started.stderr)

    def test_the_log_goes_on_in_a_new_file_after_a_rotation(self):
        server = self.new_server()
        log = os.path.join(server.home, "node.log")
        server.args += ["--logfile", log]
        server.start()
        client = self.connect(server)
        os.rename(log, log + ".1")
        client.call("CONFIG", "SET", "dynamic-hz", "no")  # writes a line
        self.assertIn("dynamic-hz", read(log))
        os.remove(log)
        os.kill(server.pid(), signal.SIGHUP)
        wait_until(lambda: os.path.exists(log) and "SIGHUP" in read(log), 30, "a new log")
        self.assertEqual(client.call("PING"), ("+", b"PONG"))
        self.assertNotIn("SIGHUP", read(log + ".1"))

    def test_secrets_are_kept_out_of_the_list_of_processes(self):
        server = self.start_server("--requirepass", "hunter2", "--masterauth hunter2")
        shown = read(f"/proc/{server.pid()}/cmdline")
        self.assertNotIn("hunter2", shown)
        self.assertIn("--requirepass\0*******\0", shown)

    def test_an_announced_name_that_is_none_is_refused(self):
        server = self.start_server("--cluster-enabled", "yes", "--cluster-port", free_port())
        client = self.connect(server)
        for name in ("cluster-announce-hostname", "cluster-announce-ip"):
            self.assertEqual(client.call("CONFIG", "SET", name, "my host")[0], "-")
        self.assertEqual(client.call("CONFIG", "SET", "cluster-announce-hostname", "a.b"),
                         ("+", b"OK"))


if __name__ == "__main__":
    main()
