#!/usr/bin/env python3
"""What takes several clients or some time to see is as in Redis 7.4: waits, counts and logs.

Each test of AsRedis runs against a node, and with `tools/test --peers` also against Redis 7.4.
"""

import hashlib
import pathlib
import random
import re

from harness.case import main, wait_until
from harness.waiting import WaitingCase, plain

HERE = pathlib.Path(__file__).resolve().parent
WAIT_S = 60
LONG = "x" * 20_000  # a hash with this value is in parts
WRONGTYPE = "WRONGTYPE Operation against a key holding the wrong kind of value"
NOGROUP = "NOGROUP No such key 'b' or consumer group 'g' in XREADGROUP with GROUP option"
GROUPS = "XGROUP CREATE a g $ MKSTREAM; XGROUP CREATE b g $ MKSTREAM"


def entries(*ids):
    return [[f"{number}-0", ["f", "v"]] for number in ids]


# What is there before, the wait, the transaction that ends it, and the reply.
WAITS = [
    ("", "BLPOP high low 99", "RPUSH low 1; RPUSH high 2", ["high", "2"]),
    ("", "BRPOP a b c 99", "RPUSH c 1; RPUSH b 2 3", ["b", "3"]),
    ("", "BLMPOP 99 2 a b LEFT COUNT 2", "RPUSH b 1; RPUSH a 2 3 4", ["a", ["2", "3"]]),
    ("", "BZPOPMIN a b 99", "ZADD b 1 m; ZADD a 2 n", ["a", "n", "2"]),
    ("", "BZPOPMAX a b 99", "ZADD b 1 m; ZADD a 2 n", ["a", "n", "2"]),
    ("", "BZMPOP 99 2 a b MIN", "ZADD b 1 m; ZADD a 2 n", ["a", [["n", "2"]]]),
    ("", "BLPOP a b 99", "EVAL redis.call('rpush','b',1);redis.call('rpush','a',2) 0", ["a", "2"]),
    ("", "BLPOP a b 99", "RPUSH a 1; RPUSH b 2; DEL a", ["b", "2"]),
    ("SELECT 1; RPUSH z 1; RPUSH a 2; SELECT 0", "BLPOP z a 99", "SWAPDB 0 1", ["z", "1"]),
    ("", "BLPOP a b 99", "SET a x; RPUSH b 1", WRONGTYPE),
    ("", "BLPOP a b 99", "SET b x; RPUSH a 1", ["a", "1"]),
    ("", "XREAD BLOCK 99000 STREAMS a b $ $", "XADD b 1 f v; XADD a 2 f v",
     [["a", entries(2)], ["b", entries(1)]]),
    ("", "XREAD BLOCK 99000 STREAMS a b + +", "XADD a 1 f v; XADD a 2 f v; XADD b 3 f v",
     [["a", entries(2)], ["b", entries(3)]]),
    ("", "XREAD BLOCK 99000 STREAMS a a 100 0", "XADD a 1 f v", [["a", entries(1)]]),
    ("", "XREAD BLOCK 99000 STREAMS a b $ $", "SET a x; XADD b 1 f v", WRONGTYPE),
    ("", "XREAD BLOCK 99000 STREAMS a $", "; ".join(f"XADD a {n} f v" for n in range(1, 1101)),
     [["a", entries(*range(1, 1101))]]),
    (GROUPS, "XREADGROUP GROUP g c BLOCK 99000 STREAMS a b > >", "XADD b 1 f v; XADD a 2 f v",
     [["a", entries(2)], ["b", entries(1)]]),
    (GROUPS, "XREADGROUP GROUP g c BLOCK 99000 STREAMS a b > >", "XADD a 1 f v; DEL b", NOGROUP),
]


def sha_of(code):
    return hashlib.sha1(code.encode()).hexdigest()


def generated(first, count):
    return [("EVAL", f"return {number}", 0) for number in range(first, first + count)]


class RepliesCase(WaitingCase):
    def use(self, server):
        self.server = server
        self.client = self.connect(server)

    def run_all(self, commands):
        return [plain(reply) for reply in self.client.pipeline(
            [command.split() for command in commands.split("; ") if command])]

    def info(self, section):
        return dict(re.findall(r"^([^#:\r]+):(.*)\r$", self.client.text("INFO", section), re.M))

    def slow_commands(self):
        logged = [" ".join(entry[3]) for entry in plain(self.client.call("SLOWLOG", "GET", 100))]
        return [command for command in logged if not command.startswith(("INFO", "SLOWLOG"))]

    def keyspace(self, db=0):
        """keys, expires and subexpiry"""
        counts = dict(re.findall(r"(\w+)=(\d+)", self.info("keyspace").get(f"db{db}", "")))
        return tuple(int(counts.get(name, 0)) for name in ("keys", "expires", "subexpiry"))

    def expired(self):
        stats = self.info("stats")
        return int(stats["expired_keys"]), int(stats["expired_subkeys"])


class AsRedis(RepliesCase):
    def setUp(self):
        self.use(self.start_server("--io-threads", 2))

    def test_a_wait_ends_as_if_its_request_had_just_come(self):
        for before, wait, transaction, expected in WAITS:
            with self.subTest(wait=wait, transaction=transaction[:60]):
                self.run_all(f"FLUSHALL; {before}")
                (waiter,) = self.waiters(self.server, wait)
                self.run_all(f"MULTI; {transaction}; EXEC")
                self.assertEqual(plain(waiter.read()), expected)

    def test_the_key_that_ended_a_wait_goes_to_the_next_client(self):
        clients = self.waiters(self.server, "BLPOP high low 99", "BLPOP high 99", "BLPOP low 99")
        self.run_all("MULTI; RPUSH low 1; RPUSH high 2; EXEC; RPUSH high 3")
        self.assertEqual([plain(client.read()) for client in clients],
                         [["high", "2"], ["high", "3"], ["low", "1"]])

    def test_a_user_that_loses_its_right_during_a_wait_gets_nothing(self):
        self.run_all("ACL SETUSER worker on nopass ~* +@all; CONFIG RESETSTAT")
        waiter = self.connect(self.server)
        waiter.text("AUTH", "worker", "any")
        waiter.send("BLPOP", "q", 99)
        self.await_waiters(self.client, 1)
        self.run_all("ACL SETUSER worker resetkeys; RPUSH q a")
        self.assertEqual(plain(waiter.read()), "NOPERM No permissions to access a key")
        self.assertEqual(self.run_all("LPOP q"), ["a"])
        self.assertRegex(self.info("commandstats")["cmdstat_blpop"],
                         "^calls=0,.*rejected_calls=1,failed_calls=0")
        self.assertLessEqual({"key", "q", "worker"}, set(self.run_all("ACL LOG")[0][0]))

    def test_a_wait_is_logged_and_counted_when_it_ends(self):
        self.run_all("CONFIG SET slowlog-log-slower-than 0")
        for wait, end in (("BLPOP q 99", "RPUSH q a"), ("BZPOPMIN z 99", "CLIENT UNBLOCK {}"),
                          ("XREAD BLOCK 99000 STREAMS s $", "XADD s 1 f v"),
                          ("BLMOVE q r LEFT LEFT 99", "CLIENT UNBLOCK {} ERROR")):
            waiter = self.connect(self.server)
            end = end.format(waiter.integer("CLIENT", "ID"))
            stat = f"cmdstat_{wait.split()[0].lower()}"
            waiter.send(*wait.split())
            self.await_waiters(self.client, 1)
            self.assertNotIn(wait, self.slow_commands())
            self.assertNotIn(stat, self.info("commandstats"))
            self.run_all(end)
            waiter.read()
            self.assertEqual(self.slow_commands().count(wait), 1, wait)
            self.assertRegex(self.info("commandstats")[stat],
                             f"^calls=1,.*failed_calls={int('ERROR' in end)}")
        self.run_all("SLOWLOG RESET; BRPOP none 0.01; WAIT 1 10")
        self.assertEqual(self.slow_commands(), ["WAIT 1 10", "BRPOP none 0.01"])

    def test_a_wait_for_replicas_is_not_logged_before_it_ends(self):
        self.run_all("CONFIG SET slowlog-log-slower-than 0; SLOWLOG RESET")
        self.connect(self.server).send("WAIT", 1, 0)
        wait_until(lambda: "cmd=wait" in self.client.text("CLIENT", "LIST"), WAIT_S, "it waits")
        self.assertNotIn("WAIT 1 0", self.slow_commands())
        self.assertNotIn("cmdstat_wait", self.info("commandstats"))

    def test_the_slow_log_shows_no_name_of_a_user(self):
        self.run_all("CONFIG SET slowlog-log-slower-than 0; SLOWLOG RESET; ACL GETUSER ann; "
                     "ACL DELUSER ann bob")
        self.assertEqual(self.slow_commands(),
                         ["ACL DELUSER (redacted) (redacted)", "ACL GETUSER (redacted)"])

    def test_keys_that_clients_wait_for_are_counted(self):
        self.run_all(GROUPS)
        self.waiters(self.server, "XREADGROUP GROUP g c BLOCK 99000 STREAMS a b > >",
                     "XREADGROUP GROUP g d BLOCK 99000 STREAMS a >",
                     "XREAD BLOCK 99000 STREAMS a c $ $", "BLPOP d 99")
        other = self.connect(self.server)
        other.text("SELECT", 1)
        other.send("BLPOP", "d", 99)
        self.await_waiters(self.client, 5)

        def counts():
            clients = self.info("clients")
            return clients["total_blocking_keys"], clients["total_blocking_keys_on_nokey"]
        self.assertEqual(counts(), ("5", "2"))
        self.run_all("DEL b")
        self.assertEqual(counts(), ("4", "1"))

    def test_hashes_with_fields_that_expire_are_counted(self):
        for value in ("v", LONG):
            self.run_all(f"FLUSHALL; HSET h a {value} b 1 c 1; HSET g a {value}")
            for commands, expected in (
                    ("HEXPIRE h 999 FIELDS 2 a b", (2, 0, 1)),
                    ("HEXPIRE h 99 FIELDS 1 c", (2, 0, 1)),
                    ("HEXPIRE g 999 FIELDS 1 a", (2, 0, 2)),
                    ("EXPIRE g 9999", (2, 1, 2)),
                    ("COPY h copy; RENAME g moved", (3, 1, 3)),
                    ("SET copy x; DEL moved", (2, 0, 1)),
                    ("MOVE h 1", (1, 0, 0)),
                    ("SWAPDB 0 1", (1, 0, 1)),
                    ("HSET h d 1; HDEL h a b c", (1, 0, 0))):
                self.run_all(commands)
                self.assertEqual(self.keyspace(), expected, (len(value), commands))

    def test_fields_that_expire_are_counted(self):
        for value in ("v", LONG):
            self.run_all(f"FLUSHALL; CONFIG RESETSTAT; HSET h a {value} b 1 c 1 d 1; "
                         "HEXPIRE h 0 FIELDS 1 d")
            self.assertEqual(self.expired(), (0, 1))
            for commands, keyspace, expired in (
                    ("HPEXPIRE h 50 FIELDS 2 a b", (1, 0, 0), (0, 3)),
                    ("HPEXPIRE h 50 FIELDS 1 c", (0, 0, 0), (0, 4)),
                    (f"HSET h a {value}; HEXPIRE h 999 FIELDS 1 a; PEXPIRE h 50",
                     (0, 0, 0), (1, 4))):
                self.run_all(commands)
                wait_until(lambda wanted=(keyspace, expired):
                           (self.keyspace(), self.expired()) == wanted, WAIT_S, commands[-30:])

    def test_the_least_recently_used_scripts_of_eval_are_evicted(self):
        loaded = self.client.text("SCRIPT", "LOAD", "return 'loaded'")
        self.client.pipeline(generated(0, 500))
        self.client.pipeline([("EVALSHA", sha_of("return 0"), 0),
                              ("SCRIPT", "EXISTS", sha_of("return 1")), *generated(500, 499)])
        shas = [loaded, *(sha_of(f"return {number}") for number in (0, 1, 499, 500))]
        self.assertEqual(plain(self.client.call("SCRIPT", "EXISTS", *shas)), list("11001"))
        self.assertEqual(self.info("memory")["number_of_cached_scripts"], "501")
        self.assertEqual(self.info("stats")["evicted_scripts"], "499")
        self.run_all("CONFIG RESETSTAT")
        self.assertEqual(self.info("stats")["evicted_scripts"], "0")


class RedisItself(AsRedis):
    def setUp(self):
        self.use(self.start_peer("redis-7.4"))

    def test_the_recorded_fields_of_info_are_its_own(self):
        fields = {name for name in self.info("default") if not name.startswith("errorstat")}
        self.assertEqual(fields, set((HERE / "current/redis-7.4-info.txt").read_text().split()))


class OnlyHere(RepliesCase):
    def test_each_field_of_info_is_there_or_the_manual_says_why_not(self):
        self.use(self.start_server())
        page = (HERE /
                "../../docs/internals/monitoring.md").read_text().split("## Fields of Redis")[1]
        excused = set(re.findall(r"`(\w+)`", page.split("Omitted")[1].split("\n## ")[0]))
        theirs = set((HERE / "current/redis-7.4-info.txt").read_text().split())
        # A build with a sanitizer has no figures of the allocator.
        missing = {name for name in theirs - self.info("default").keys() - excused
                   if not name.startswith(("allocator_", "rss_overhead_"))}
        self.assertEqual(missing, set())
        stats = self.info("stats")
        self.assertGreater(int(stats["eventloop_cycles"]), 0)
        self.assertGreater(int(stats["eventloop_duration_sum"]), 0)

    def test_a_member_of_a_set_gives_the_same_replies_after_a_wait(self):
        members = self.new_set().start()
        primary = members.primary().server
        self.use(primary)
        for before, wait, transaction, expected in WAITS:
            with self.subTest(wait=wait, transaction=transaction[:60]):
                self.run_all(f"FLUSHALL; {before}")
                waiter = self.connect(members.replicas()[0].server)
                waiter.send(*wait.split())
                self.await_waiters(self.client, 1)
                self.run_all(f"MULTI; {transaction}; EXEC")
                self.assertEqual(plain(waiter.read()), expected)

    def test_a_script_in_use_stays_at_the_members_while_others_are_evicted(self):
        members = self.new_set().start()
        self.use(members.primary().server)
        member = members.replicas()[0]

        def received():
            fields = member.fields("INFO", "default")
            return int(fields["evicted_scripts"]) + int(fields["number_of_cached_scripts"])
        self.client.call("EVAL", "return 'used'", 0)
        for first in range(0, 1000, 100):
            self.client.pipeline([("EVALSHA", sha_of("return 'used'"), 0), *generated(first, 100)])
            wait_until(lambda sent=first + 101: received() == sent, WAIT_S, "the member has them")
        self.assertEqual(member.fields("INFO", "memory")["number_of_cached_scripts"], "500")
        members.primary().server.stop()
        self.use(members.primary().server)
        self.assertEqual(self.client.text("EVALSHA", sha_of("return 'used'"), 0), "used")

    def test_hashes_are_counted_again_after_a_start_while_they_change(self):
        self.use(self.start_server())
        self.client.text("EVAL", "for i = 1, 3000 do redis.call('hset', i, 'a', 1, 'b', 1) "
                         "redis.call('hexpire', i, 9000 + i, 'fields', 1, 'a') end return 1", 0)
        self.run_all(f"HSET large a {LONG}; HEXPIRE large 9999 FIELDS 1 a")
        self.server.stop()
        self.use(self.server.start())
        self.run_all("DEL 1 3000; HEXPIRE 2 99999 FIELDS 1 a; HEXPIRE 2999 999 FIELDS 1 a")
        wait_until(lambda: self.keyspace() == (2999, 0, 2999), WAIT_S, "all are counted")

    def test_the_counts_of_all_members_follow_random_commands(self):
        members = self.new_set().start()
        for servers in ([self.start_server()],
                        [node.server for node in (members.primary(), *members.replicas())]):
            self.use(servers[0])
            draw = random.Random(1)
            for _ in range(8):
                self.run_all("; ".join(self.random_command(draw) for _ in range(60)))
                expected = self.count_hashes()
                for server in reversed(servers):
                    self.use(server)
                    wait_until(lambda wanted=expected: self.keyspace() == wanted, WAIT_S,
                               f"the counts are {expected}")

    @staticmethod
    def random_command(draw):
        key, other, field = draw.choice("ghijkl"), draw.choice("ghijkl"), draw.choice("abc")
        ms = draw.choice((1, 1, 999_000, 9_999_000))
        return draw.choice(
            3 * [f"HSET {key} {field} 1", f"HPEXPIRE {key} {ms} FIELDS 1 {field}",
                 f"HSETEX {key} PX {ms} FIELDS 1 {field} {draw.choice(('1', LONG))}"]
            + [f"HDEL {key} {field}", f"HPERSIST {key} FIELDS 1 {field}", f"PEXPIRE {key} {ms}",
               f"COPY {key} {other} REPLACE", f"RENAME {key} {other}", f"DEL {key}", "DBSIZE"])

    def count_hashes(self):
        """As keyspace(), by asking for each key, once no key or field is about to expire."""
        def settled_times():
            times = [[int(time) for time in (key_ms, *fields_ms)] for key_ms, fields_ms in
                     (self.run_all(f"PTTL {key}; HPTTL {key} FIELDS 3 a b c") for key in "ghijkl")]
            return not any(0 <= time < 1000 for of_key in times for time in of_key) and times
        times = wait_until(settled_times, WAIT_S, "the short times have passed")
        return (sum(of_key[0] != -2 for of_key in times), sum(of_key[0] > 0 for of_key in times),
                sum(max(of_key[1:]) > 0 for of_key in times))


if __name__ == "__main__":
    main()
