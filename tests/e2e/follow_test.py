#!/usr/bin/env python3
"""`syntropy follow` from Redis, a Sentinel and clusters, under load and through failures."""

import contextlib
import itertools
import os
import pathlib
import subprocess
import tempfile
import threading
import time
import types
import unittest

from backup_test import change_all_types, run, write_all_types
from harness.case import main, wait_until
from harness.cli import CLI, CompareCase, fill, node
from harness.cluster import SETTLE_TIMEOUT_S, Cluster, Node
from harness.contents import LIBRARY
from harness.quick import heavy
from harness.resp import Connection, ConnectionClosed
from harness.server import SANITIZER, find_redis_server, free_port
from harness.waiting import plain

NO_DELAY = ("--repl-diskless-sync-delay", 0, "--appendonly", "no", "--repl-backlog-size", "64mb")
TAGS = ("{a}", "{b}", "{c}")  # one in each of three shards
LONG = 5000  # elements of a list that is too large to be read again for each change


def offset_of(member):
    return int(member.fields("INFO", "replication")["master_repl_offset"])


class Load:
    """Numbered transactions, each sent to the node that takes it. A paused node holds it up."""

    def __init__(self, cluster):
        self.ports, self.connections = [one.port for one in cluster.nodes], {}
        self.acknowledged, self.is_stopped = [], False
        for tag in TAGS:
            assert self.send(tag,
                             ["RPUSH", tag + "log", *(os.urandom(8).hex() for _ in range(LONG))])
        self.thread = threading.Thread(target=self.write)
        self.thread.start()

    def send(self, tag, *commands):
        for port in [None] * (tag in self.connections) + self.ports:
            try:
                if port:
                    self.connections[tag] = Connection(port, timeout_s=2)
                if self.connections[tag].pipeline([["MULTI"], *commands, ["EXEC"]])[-1][0] == "*":
                    return True
                self.connections.pop(tag).close()
            except ConnectionRefusedError:
                pass
            except (OSError, ConnectionClosed):
                self.connections.pop(tag).close()
                break
        time.sleep(0.05)
        return False

    def write(self):
        for number in itertools.takewhile(lambda _: not self.is_stopped, itertools.count()):
            tag = TAGS[number % 3]
            if self.send(tag, ["SET", f"{tag}{number}", number, "EX", 9000],
                         ["INCR", tag + "count"],
                         ["RPUSH", tag + "log", number]):
                self.acknowledged.append(number)
            if SANITIZER:  # or the source would take more writes than the target can follow
                time.sleep(0.01)
        for connection in self.connections.values():
            connection.close()

    def go_on(self, count=200):
        goal = len(self.acknowledged) + count
        wait_until(lambda: len(self.acknowledged) >= goal, SETTLE_TIMEOUT_S, "the load goes on")

    def stop(self):
        self.is_stopped = True


@unittest.skipUnless(find_redis_server(), "needs redis-server")
class FollowCase(CompareCase):
    def setUp(self):
        self.temp = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.log = self.temp / "output"

    def start_redis(self, *args):
        return self.start_server(*NO_DELAY, *args, binary=find_redis_server())

    def follow(self, source, target, *args):
        with open(self.log, "a") as log:
            tool = subprocess.Popen([CLI, "follow", f"redis://{node(source)}", node(target), *args],
                                    stdout=log, stderr=log,
                                    env={**os.environ, "XDG_STATE_HOME": str(self.temp)})
        self.addCleanup(tool.wait)
        self.addCleanup(tool.kill)
        return tool

    def await_output(self, text, count=1):
        try:
            wait_until(lambda: self.log.read_text().count(text) >= count, SETTLE_TIMEOUT_S, text)
        except AssertionError:
            print(self.log.read_text())
            raise

    def await_saved(self):
        """Until the tool has saved its place twice."""
        for _ in range(2):
            path, = self.temp.glob("syntropy/*.json")
            before = path.stat().st_mtime_ns
            wait_until(lambda: path.stat().st_mtime_ns != before, SETTLE_TIMEOUT_S, "it saves")

    def assert_ends(self, tool, code, text):
        with contextlib.suppress(subprocess.TimeoutExpired):
            tool.wait(timeout=120)
        self.assertEqual(tool.returncode, code, self.log.read_text())
        self.assertIn(text, self.log.read_text())

    def switch(self, source, target, *args):
        self.assert_ends(self.follow(source, target, "--switch", *args), 0, "SWITCHED")
        self.assert_equal(f"redis://{node(source)}", f"redis://{node(target)}")

    def await_equal(self, source, target):
        """Without the comparison and the repairs of a switch."""
        sides = f"redis://{node(source)}", f"redis://{node(target)}"
        wait_until(lambda: self.compare(*sides)[0] == 0,
                   SETTLE_TIMEOUT_S, "the target is level")


class FromOneServer(FollowCase):
    def test_all_types_and_commands_over_slots_reach_a_cluster(self):
        source, target = self.start_server(), Cluster(self, 2, 30000).create(2)[0]
        client = self.connect(source)
        write_all_types(client)
        self.follow(source, target)
        self.await_equal(source, target)
        change_all_types(client)
        run(client, "MSET a 1 b 2", "RENAME a c", "SUNIONSTORE b set300", "SET short 1 PX 1")
        self.await_equal(source, target)
        run(client, "FLUSHALL", "FUNCTION FLUSH", "SET after 1")
        self.await_equal(source, target)
        self.switch(source, target)
        self.assertIn("stopped; run it again", self.log.read_text())
        self.assert_ends(self.follow(source, target), 2, "the target is not empty")

    def test_it_resumes_after_a_kill_and_reads_a_long_list_once(self):
        source, target = self.start_redis(), self.start_server()
        client = self.connect(source)
        run(client, "SELECT 3", "SET other 1", "SELECT 0",
            ["RPUSH", "long", *(os.urandom(8).hex() for _ in range(LONG))])
        tool = self.follow(source, target)
        self.await_output("changes follow")
        for number in range(20):
            run(client, f"RPUSH long {number}", "LPOP long")
        self.await_saved()
        self.assertNotIn("cmdstat_dump", client.text("INFO", "commandstats"))
        run(client, "RPUSH long unsaved", "SWAPDB 3 4")
        self.assert_ends(self.follow(source, target), 2, "another 'syntropy follow'")
        tool.kill()
        tool.wait()
        run(client, "RPUSH long missed")
        self.follow(source, target)
        self.await_equal(source, target)
        self.assertEqual(self.log.read_text().count("copying all keys"), 1)
        self.assertEqual(client.integer("WAIT", 1, 1200), 0)

    def test_a_new_copy_removes_what_the_source_has_deleted(self):
        source, target = self.start_redis("--repl-backlog-size", 16384), self.start_server()
        client = self.connect(source)
        run(client, "MSET stays 1 goes 1")
        tool = self.follow(source, target)
        self.await_equal(source, target)
        tool.terminate()
        self.assert_ends(tool, 0, "stopped")
        run(client, "DEL goes")
        fill(client, 3000)
        self.follow(source, target)
        self.await_equal(source, target)
        self.await_output("copying all keys", 2)

    def test_a_sentinels_primary_into_a_replica_set(self):
        primary = self.start_redis()
        replica = self.start_redis("--replicaof", "127.0.0.1", primary.port)
        fill(self.connect(primary), 100)
        sentinel = types.SimpleNamespace(port=free_port())
        (self.temp / "sentinel.conf").write_text(
            f"port {sentinel.port}\nsentinel monitor shop 127.0.0.1 {primary.port} 1\n"
            "sentinel down-after-milliseconds shop 1000\n")
        wait_until(lambda: "link_status:up" in self.connect(replica).text("INFO", "replication"),
                   SETTLE_TIMEOUT_S, "the replica follows")
        watcher = subprocess.Popen([find_redis_server(), self.temp / "sentinel.conf", "--sentinel"],
                                   stdout=subprocess.DEVNULL, cwd=self.temp)
        self.addCleanup(watcher.wait)
        self.addCleanup(watcher.kill)
        target = self.new_set().start().replicas()[0]
        self.follow(sentinel, target)
        self.await_equal(primary, target)
        primary.kill()
        promoted = Node(replica, None)
        self.addCleanup(promoted.disconnect)
        wait_until(lambda: promoted.call("SET", "after", 1)[0] == "+", SETTLE_TIMEOUT_S, "failover")
        self.await_equal(replica, target)
        self.assert_ends(self.follow(sentinel, target, "--switch"), 0, "SWITCHED")

    def test_it_warns_once_that_the_source_counts_it_as_a_replica(self):
        source, target = self.start_redis(), self.start_server()
        self.follow(source, target)
        self.await_output("the copy is complete")
        self.assertNotIn("min-replicas-to-write", self.log.read_text())
        run(self.connect(source), "CONFIG SET min-replicas-to-write 1")
        self.await_output("counts this tool as a replica for its min-replicas-to-write")
        self.await_saved()
        self.assertEqual(self.log.read_text().count("min-replicas-to-write"), 1)

    def test_it_names_the_users_and_options_that_stay_behind(self):
        source, target = self.start_redis(), self.start_server()
        for server in (source, target):
            run(self.connect(server), "ACL SETUSER same on >secret ~* +@read")
        run(self.connect(source), "ACL SETUSER shop on >secret ~* +@read",
            "CONFIG SET maxmemory-policy allkeys-lru")
        self.follow(source, target)
        self.await_output('or has with other rules: "shop"\n')
        self.await_output('maxmemory-policy "allkeys-lru"')

    def test_a_set_moves_back_to_a_redis(self):
        members, target = self.new_set().start(), self.start_redis()
        source = members.replicas()[0].server
        client = self.connect(source)
        write_all_types(client)
        run(self.connect(target), "SET stale 1")
        self.assert_ends(self.follow(source, target, "--to-redis", "--replace"), 2, "can't hold")
        run(client, *(f"DEL hash{size}" for size in (3, 200, 300, 600)),  # their fields expire
            *(["RPUSH", "pieces", os.urandom(1 << 20)] for _ in range(10)))
        self.follow(source, target, "--to-redis")
        self.await_equal(source, target)
        old = members.primary()
        old.text("FAILOVER")
        wait_until(lambda: not old.is_primary(), SETTLE_TIMEOUT_S, "it hands over")
        change_all_types(client)
        self.await_equal(source, target)
        self.switch(source, target, "--to-redis")

    def test_a_library_of_the_target_is_deleted_only_with_replace(self):
        source, target = self.start_redis(), self.start_server()
        self.connect(target).text("FUNCTION", "LOAD", LIBRARY.format("theirs"))
        self.assert_ends(self.follow(source, target), 2, 'the library of functions "theirs"')
        self.assertEqual(len(self.connect(target).call("FUNCTION", "LIST")[1]), 1)
        self.switch(source, target, "--replace")
        # The source would acknowledge writes again that the target never gets.
        until = self.log.read_text().split("stay paused until\n")[1]
        self.assertGreater(int(until[:4]), time.gmtime().tm_year)

    def test_refusals_say_why(self):
        source, target = self.start_redis(), self.start_server("--databases", 2)
        self.assert_ends(self.follow(target, source), 2, "the target is not Syntropy")
        self.assert_ends(self.follow(source, target, "--to-redis"), 2, "the target is Syntropy")
        self.assert_ends(self.follow(target, target), 2, "are the same")
        run(self.connect(source), "SELECT 5", "SET k 1")
        self.assert_ends(self.follow(source, target), 2, "has no database 5")
        (self.temp / "notes").write_text("[1]")
        self.assert_ends(self.follow(source, target, "--state", self.temp / "notes"), 2,
                         "not a state")


class FromACluster(FollowCase):
    def move_with_failovers(self, start):
        owner = types.SimpleNamespace(start_server=start, addCleanup=self.addCleanup)
        source, target = Cluster(owner, 6, 1500).create(3), Cluster(self, 5, 1500).create(2)
        load = Load(source)
        self.addCleanup(load.thread.join)
        self.addCleanup(load.stop)
        self.follow(source[1], target[1])
        self.await_output("changes follow", 3)
        load.go_on()
        for cluster in (target, source):
            replicas = cluster.replica_of(cluster[0])
            if cluster is source:  # otherwise the source itself would lose its last writes
                source[0].text("CLIENT", "PAUSE", 60000, "WRITE")
                offset = offset_of(source[0])
                wait_until(lambda: offset_of(replicas[0]) >= offset, SETTLE_TIMEOUT_S,
                           "the replica is level")
            cluster[0].kill()
            wait_until(lambda: any(map(Node.is_primary, replicas)), SETTLE_TIMEOUT_S, "failover")
            load.go_on()
            cluster[0].start()
            load.go_on()
        self.await_saved()
        self.switch(source[1], target[1])
        load.stop()
        load.thread.join()
        moved = self.connect(target[1])
        run(moved, "CLIENT ROUTING PROXY")
        logged = [int(number) for tag in TAGS
                  for number in plain(moved.call("LRANGE", tag + "log", LONG, -1))]
        missing = set(load.acknowledged) - set(logged)
        print(f"{len(load.acknowledged)} acknowledged transactions, {len(missing)} missing")
        self.assertEqual((missing, len(logged)), (set(), len(set(logged))))
        self.assertFalse(load.send(TAGS[0], ["SET", TAGS[0], "paused"]))
        wait_until(target[0].is_linked, SETTLE_TIMEOUT_S, "the target has its replicas")

    @heavy
    def test_redis(self):
        self.move_with_failovers(self.start_redis)

    def test_valkey(self):
        self.move_with_failovers(lambda *args: self.start_peer("valkey-9.1", *NO_DELAY, *args))


if __name__ == "__main__":
    main()
