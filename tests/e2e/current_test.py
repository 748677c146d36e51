#!/usr/bin/env python3
"""A node answers as Redis 7.4, and has what later servers have added (current/README.md)."""

import fnmatch
import pathlib
import re
import subprocess
import sys

from differential.current import without_newer_fields
from differential.table import arguments
from harness.case import E2ETest, main, wait_until
from harness.peers import Peer, peer_binary
from harness.resp import Connection
from harness.streams import steady

HERE = pathlib.Path(__file__).resolve().parent
PEERS = ("redis-7.4", "redis-8.8", "valkey-9.1")
LISTED = PEERS[1:]


def text_of(reply):
    if reply is None:  # it depends on the moment
        return "..."
    kind, content = reply
    if content is None:
        return f"{kind}nil"
    if isinstance(content, list):
        return f"{kind}[{' '.join(map(text_of, content))}]"
    return ("" if kind == "$" and content else kind) + repr(content)[2:-1]


def answered(port, peer):
    """The lines of the peer's record, with the replies of the server at `port`."""
    lines, connection = [], Connection(port)
    for line in (HERE / "current" / f"{peer}.txt").read_text().splitlines():
        if line.startswith("--- "):
            connection.close()
            connection = Connection(port)
            connection.text("FLUSHALL")
        elif line:
            request = line.split(" => ")[0]
            reply = connection.call(*arguments(request))
            if request.startswith(("XINFO", "XPENDING", "XREADGROUP")):
                reply = steady(without_newer_fields(reply))
            line = f"{request} => {text_of(reply)}"
        lines.append(line)
    connection.close()
    return lines


def as_map(reply):
    return {name[1].decode(): value for name, value in zip(reply[1][::2], reply[1][1::2])}


def keywords_of(described):
    found = set()
    for argument in map(as_map, described.get("arguments", ("*", []))[1]):
        found |= keywords_of(argument) | {argument.get("token", ("$", b""))[1].decode().upper()}
    return {word for word in found if re.search("[A-Z]", word)}


def commands_of(port):
    """{"CLIENT KILL": {"ID", "MAXAGE", ...}}"""
    with Connection(port) as connection:
        found = {name: as_map(docs)
                 for name, docs in as_map(connection.call("COMMAND", "DOCS")).items()}
    for described in list(found.values()):
        for name, docs in as_map(described.get("subcommands", ("*", []))).items():
            found[name] = as_map(docs)
    return {name.upper().replace("|", " "): keywords_of(docs) for name, docs in found.items()}


def listed(port):
    return [f"{name}: {' '.join(sorted(words))}".strip()
            for name, words in sorted(commands_of(port).items())]


def recorded(name):
    return (HERE / "current" / f"{name}.txt").read_text().splitlines()


def excused():
    """The names in the first column of the table of what is missing."""
    page = (HERE / "../../docs/commands.md").read_text()
    rows = re.findall(r"^\| (`.*?) \| \S.* \|$",
                      page.split("## What is missing")[1].split("\n## ")[0], re.M)
    return [name for row in rows for name in re.findall("`(.*?)`", row)]


class Current(E2ETest):
    maxDiff = None

    def assert_same_lines(self, found, expected):
        self.assertEqual([pair for pair in zip(found, expected) if pair[0] != pair[1]], [])
        self.assertEqual(len(found), len(expected))

    def test_replies(self):
        server = self.start_server()
        for peer in PEERS:
            with self.subTest(peer):
                self.assert_same_lines(answered(server.port, peer), recorded(peer))

    def test_each_missing_command_has_its_reason(self):
        server = self.start_server()
        ours, client, patterns = commands_of(server.port), self.connect(server), excused()
        missing = set()
        for line in (line for peer in LISTED for line in recorded(f"{peer}-commands")):
            name, words = line.split(":")
            if name in ours:
                missing |= {f"{name} {word}" for word in set(words.split()) - ours[name]}
            else:
                missing.add(name)
                self.assertIn(b"(Syntropy has ", client.call(*name.split())[1], name)
        self.assertGreater(len(missing), 10)
        self.assertEqual([name for name in sorted(missing)
                          if not any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)],
                         [])
        self.assertEqual([name for name in ours if name in patterns], [])

    def test_a_waiting_reader(self):
        server = self.start_server()
        reader, other = self.connect(server), self.connect(server)
        other.pipeline([("XADD", "s", 1, "a", 1), ("XGROUP", "CREATE", "s", "g", 0),
                        ("XREADGROUP", "GROUP", "g", "slow", "STREAMS", "s", ">")])
        wait = ("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0)
        claimed = steady(reader.call(*wait, "CLAIM", 200, "STREAMS", "s", ">"))
        self.assertEqual(text_of(claimed), "*[*[s *[*[1-0 *[a 1] :1]]]]")
        reader.send(*wait, "STREAMS", "s", ">")
        wait_until(lambda: "blocked_clients:1" in other.text("INFO", "clients"), 10, "it waits")
        other.text("DEL", "s")
        self.assertTrue(text_of(reader.read()).startswith("-NOGROUP"))

    def test_a_message_is_remembered_across_a_failover(self):
        members = self.new_set().start()
        client = self.connect(members.replicas()[0].server)
        message = ("IDMP", "p", "m", "*", "a", 1)
        first = client.text("XADD", "s", *message)
        members.primary().server.stop()
        self.assertEqual((client.text("XADD", "s", *message), client.text("XLEN", "s")),
                         (first, "1"))

    def test_what_operators_see(self):
        client = self.connect(self.start_server("--commandlog-reply-larger-than", 1000))
        client.text("HOTKEYS", "START", "METRICS", 1, "NET", "COUNT", 1)
        client.pipeline([("SET", "hot", "x" * 2000), ("SET", "cold", 1), ("GET", "hot")])
        self.assertIn("by-net-bytes *[hot :", text_of(client.call("HOTKEYS", "GET")))
        self.assertIn(":2009 *[GET hot]",
                      text_of(client.call("COMMANDLOG", "GET", 1, "large-reply")))
        client.call("AUTH", "nobody", "wrong")
        self.assertLessEqual({"entry-id", "timestamp-created", "timestamp-last-updated"},
                             as_map(client.call("ACL", "LOG")[1][0]).keys())
        self.assertIn("acl_access_denied_auth:1", client.text("INFO", "stats"))

    def test_the_records_are_true(self):
        for peer in PEERS:
            port = self.start_peer(peer).port
            self.assert_same_lines(answered(port, peer), recorded(peer))
            if peer in LISTED:
                self.assert_same_lines(listed(port), recorded(f"{peer}-commands"))

    def test_the_cache_of_redis_py(self):
        program = [peer_binary("redis-py"), HERE / "applications" / "cache.py"]
        members = self.new_set().start()
        for server in (self.start_server(), members.primary().server, members.replicas()[0].server):
            subprocess.run([*program, str(server.port)], check=True, timeout=60)


def record():
    for peer in PEERS:
        with Peer(peer) as server:
            files = {peer: answered(server.port, peer)}
            if peer in LISTED:
                files[f"{peer}-commands"] = listed(server.port)
        for name, lines in files.items():
            (HERE / "current" / f"{name}.txt").write_text("\n".join(lines) + "\n")


if __name__ == "__main__":
    record() if sys.argv[1:] == ["--record"] else main()
