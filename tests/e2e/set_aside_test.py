#!/usr/bin/env python3
"""What becomes of a replaced primary's writes, and what an operator does with those that are set
aside (docs/internals/consistency.md)."""

from harness.case import E2ETest, main, wait_until
from harness.cli import cli
from harness.cluster import SETTLE_TIMEOUT_S
from harness.parting import Parting

MOVE_ALL = """local amount = redis.call('GETSET', KEYS[1], 0)
              return redis.call('INCRBY', KEYS[2], amount)"""


class PartingTest(E2ETest):
    def write_apart(self, common, old, new):
        """A request is a text or a tuple of words."""
        self.shard = Parting(self)
        self.send(self.shard.old, common)
        self.shard.part()
        self.send(self.shard.old, old)
        self.shard.fail_over()
        self.send(self.shard.new, new)
        self.shard.rejoin()

    @staticmethod
    def send(node, requests):
        return [node.text(*(one.split() if isinstance(one, str) else one)) for one in requests]

    def assert_data(self, expected):
        for node in (self.shard.new, self.shard.old):
            node.call("READONLY")
            self.assertEqual(dict(zip(expected, self.send(node, expected))), expected)

    def tool(self, action, *ids, exit_code=0):
        code, output, errors = cli("set-aside", action, "-p", self.shard.old.port, *ids)
        self.assertEqual(code, exit_code, output + errors)
        return output + errors

    def await_entries(self, count):
        wait_until(lambda: self.shard.new.fields("INFO")["set_aside_entries"] == str(count),
                   SETTLE_TIMEOUT_S, f"INFO counts {count} entries")


class Transactions(PartingTest):
    def test_a_conflict_is_set_aside_shown_replayed_and_dropped(self):
        self.write_apart(["SET {x}a 100", "SET {y}a 7"],
                         [("EVAL", MOVE_ALL, 2, "{x}a", "{x}b"),
                          ("EVAL", MOVE_ALL, 2, "{y}a", "{y}b")],
                         [("EVAL", MOVE_ALL, 2, "{x}a", "{x}c")])
        self.assert_data({"GET {x}a": "0", "GET {x}b": None, "GET {x}c": "100", "GET {y}a": "0",
                          "GET {y}b": "7", "DBSIZE": "4", "FUNCTION LIST": []})
        (name,) = self.shard.set_aside()
        self.await_entries(1)
        self.assertIn("set-aside", self.shard.new.text("INFO", "everything"))
        self.assertIn(name, self.tool("list", exit_code=1))
        self.assertIn('string "{x}b" = "100"', self.tool("show", name))
        self.assertRegex(self.tool("replay", name, exit_code=1), r'reply: "100"\s+reply now: +"0"')
        self.shard.new.text("SET", "{x}a", 100)
        self.tool("replay", name)
        self.assertEqual(self.shard.new.text("GET", "{x}b"), "100")
        self.tool("drop", name)
        self.assertIn("Nothing is set aside", self.tool("list"))
        self.assertIn("no entry has the id", self.tool("show", name, exit_code=2))
        self.await_entries(0)

    def test_keys_that_were_only_watched_or_read_conflict_too(self):
        script = "redis.call('GET', '{y}undeclared') redis.call('SET', KEYS[1], '\\27[2J')"
        self.write_apart([], ["WATCH {x}a", "MULTI", "SET {x}b 1", "ACL SETUSER u >secret", "EXEC",
                              ("EVAL", script, 1, "{y}b")], ["SET {x}a 1", "SET {y}undeclared 1"])
        self.assert_data({"GET {x}b": None, "GET {y}b": None})
        shown = self.tool("show", "--all")
        self.assertIn(r'"\x1b[2J"', shown)
        self.assertNotIn("secret", shown)
        self.shard.old.text("CLUSTER", "FAILOVER")
        wait_until(self.shard.new.is_linked, SETTLE_TIMEOUT_S, "the roles have changed")
        self.assertEqual(len(self.tool("list", exit_code=1).splitlines()), 3)
        self.tool("drop", "--all")
        self.shard.old.text("WAIT", 1, 0)
        self.tool("list")

    def test_a_script_that_was_called_by_its_digest_must_be_loaded_for_a_replay(self):
        self.shard = Parting(self)
        self.shard.part()
        digest = self.shard.old.text("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])")
        self.shard.old.text("EVALSHA", digest, 1, "n")
        self.shard.fail_over()
        self.shard.new.text("SET", "n", 0)
        self.shard.rejoin()
        self.assertIn("SCRIPT LOAD", self.tool("replay", *self.shard.set_aside(), exit_code=2))
        self.shard.new.text("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])")
        self.tool("replay", *self.shard.set_aside())


class PlainWrites(PartingTest):
    def test_an_expiry_and_a_write_do_not_undo_each_other(self):
        self.write_apart(
            ["SET out 1", "SET set old", "HSET h a 1 b 1", "EXPIRE h 1000", "HSET short a 1"],
            ["DEL out", "SET set new PX 1", "PERSIST h", "HDEL h b", "PEXPIRE short 1"],
            ["GETEX out EX 1000", "EXPIREAT set 4000000000", "HSET h c 1",
             "HEXPIRE h 1000 FIELDS 1 b", "HSET short b 1"])
        self.assert_data({"GET out": None, "GET set": "new", "EXPIRETIME set": "4000000000",
                          "TTL h": "-1", "HLEN h": "2", "HKEYS short": [("$", b"b")],
                          "TTL short": "-1"})
        self.assertEqual(self.shard.set_aside(), [])

    def test_an_older_write_erases_no_increments(self):
        self.write_apart(["SET n 5", "SET m 5", "HSET h n 5", "HSET g n 5 x 1", "PFADD p a"],
                         ["SET n 0", "DEL m", "HSET h n 0", "DEL g", "DEL p"],
                         ["INCRBY n 300", "INCR m", "HINCRBY h n 1", "HINCRBY g n 1", "PFADD p b"])
        self.assert_data({"GET n": "305", "GET m": "6", "HGET h n": "6", "HVALS g": [("$", b"6")],
                          "PFCOUNT p": "2"})
        shown = self.tool("show", *self.shard.set_aside())
        for line in ('string "n" = "0"', '"m" = (deleted)', 'hash "h" "n" = "0"'):
            self.assertIn(line, shown)
        self.assertIn("plain writes", self.tool("replay", *self.shard.set_aside(), exit_code=2))

    def test_an_older_flush_erases_no_increments(self):
        self.write_apart(["SET k 1", "HSET h x 1"], ["FLUSHALL"],
                         ["INCRBY n 300", "HINCRBY h n 3", "PFADD p a", "EXPIRE k 1000"])
        self.assert_data({"GET n": "300", "HVALS h": [("$", b"3")], "PFCOUNT p": "1",
                          "DBSIZE": "3"})


if __name__ == "__main__":
    main()
