"""For tests that move data between a node and another server."""

import hashlib
import random
import threading

from harness.case import E2ETest, wait_until
from harness.contents import FAR_MS, differences, read_contents
from harness.resp import Connection

TIMEOUT_S = 120
# Each server runs what it has of these, and refuses the rest. K is a key of the command's own.
WRITES = """
SET K N; SET K N EX 9000; SETEX K 9000 N; PSETEX K 9000000 N; SET K N PX 9000000 NX; SET K x KEEPTTL
SET K N; EXPIRE K 9000; GETEX K PX 9000000; PEXPIRE K 8000000; APPEND K x; PERSIST K; EXPIRE K 7000
SET K 1; SET K 2 IFEQ 1; SET K 3 IFNE 1; SET K 4 IFDNE 0000000000000000; SET K2 1; DELEX K2 IFEQ 1
SET K 1; DELIFEQ K 1; INCREX K BYINT N EX 9000; INCRBY K N; INCRBYFLOAT K 0.5; MSETEX 1 K2 v EX 9000
SET K N; COPY K K2 DB 1 REPLACE; RENAME K K2; SETRANGE K2 N z; SETBIT K N 1; BITOP OR K3 K K2
HSET K a 1 b 2 N 3; HINCRBYFLOAT K a 1.5; HEXPIRE K 9000 FIELDS 1 a; HINCRBY K a1 N; HDEL K b
HSETEX K EX 9000 FIELDS 2 a 1 N 2; HSETEX K FIELDS 1 c 1 EX 8000; HGETEX K PERSIST FIELDS 1 a
HSETEX K EX 9000 FIELDS 2 a 1 b 2; HINCRBY K a 1; HINCRBYFLOAT K a 0.5; HGETDEL K FIELDS 1 b
SADD K a b N; SPOP K; SUNIONSTORE K2 K; SMOVE K K2 a; PFADD K3 N; PFCOUNT K3
RPUSH K a b N; LPOP K; LMOVE K K2 LEFT RIGHT; BRPOPLPUSH K K2 1; SORT K2 ALPHA STORE K3
ZADD K N a 2 b N N; ZINCRBY K 0.1 a; ZPOPMIN K; ZUNIONSTORE K2 1 K; ZRANGESTORE K3 K 0 1
XADD K MAXLEN ~ 5 * f N; XGROUP CREATE K g 0; XREADGROUP GROUP g c STREAMS K >; XAUTOCLAIM K g d 0 0
XADD K IDMP p N * f v; XADD K IDMP p N * f v; XADD K IDMPAUTO q * f N; XCFGSET K IDMP-MAXSIZE 500
EVAL redis.call('setex',KEYS[1],9000,ARGV[1]) 1 K N; SCRIPT LOAD return(N); PUBLISH K N
MULTI; INCR K; EXPIRE K 9000; EXEC
"""
_READ_STREAM = ("DEL K;" + "".join(f"XADD K {i}-1 f v;" for i in range(1, 9)) +
                "XGROUP CREATE K g 0;"
                "XGROUP CREATE K h 0; XREADGROUP GROUP g c COUNT 6 STREAMS K >;"
                "XREADGROUP GROUP h c COUNT 5 STREAMS K >; XACK K g 1-1 3-1; XACK K h 1-1 2-1 3-1;")
STREAM_WRITES = [_READ_STREAM + more for more in (
    "XDELEX K ACKED IDS 4 1-1 2-1 4-1 8-1; XDELEX K DELREF IDS 1 5-1; XDELEX K IDS 1 7-1",
    "XACKDEL K g ACKED IDS 3 2-1 4-1 7-1; XACKDEL K g DELREF IDS 2 5-1 8-1",
    "XTRIM K MAXLEN 2 ACKED", "XTRIM K MINID 3 ACKED", "XTRIM K MAXLEN 3 DELREF",
    "XADD K ACKED MAXLEN 8 9-1 f v; XADD K DELREF MINID 5 10-1 f v; XADD K KEEPREF 11-1 f v",
    "XNACK K g FAIL IDS 1 2-1; XNACK K g SILENT IDS 1 4-1; XNACK K g FATAL IDS 1 5-1;"
    "XNACK K h FAIL IDS 2 7-1 9-9 RETRYCOUNT 4 FORCE; XNACK K h FAIL IDS 1 8-1 FORCE")]


def write_round(connection, chance):
    """All sorts of writes, to keys and in a database that `chance`, a random.Random, picks."""
    connection.call("SELECT", chance.choice((0, 2, 9)))
    for at, line in enumerate(WRITES.strip().splitlines() + STREAM_WRITES):
        key, number = f"live:{at}:{chance.randrange(3)}", str(chance.randrange(100))
        names = {"K": key, "K2": key + "b", "K3": key + "c", "N": number,
                 "return(N)": f"return {number}"}
        connection.pipeline([names.get(word, word) for word in command.split()]
                            for command in line.split(";"))


class Writer(threading.Thread):
    """Writes round after round while it is entered."""

    def __init__(self, server):
        super().__init__()
        self.port = server.port
        self.rounds = 0
        self.ending = threading.Event()

    def run(self):
        chance = random.Random(1)
        with Connection(self.port) as connection:
            while not self.ending.wait(0.02):  # so that it can't outrun a slow follower for long
                write_round(connection, chance)
                self.rounds += 1

    def wait_rounds(self, count):
        wanted = self.rounds + count
        wait_until(lambda: self.rounds >= wanted, TIMEOUT_S, "more writes")

    def __enter__(self):
        self.start()
        self.wait_rounds(1)
        return self

    def __exit__(self, *_):
        self.ending.set()
        self.join()


def _canonical(value):
    if isinstance(value, dict):
        return sorted((name, _canonical(one)) for name, one in value.items())
    return sorted(value) if isinstance(value, set) else value


def digests(contents):
    """A digest for each key and library of read_contents(); None if it expires before 2100."""
    found = {}
    for name, held in contents.items():
        is_lasting = True
        if name[0] != "library":
            times = [held["expiry"] or FAR_MS, *held["field expiry"].values()]
            is_lasting = min(times) > FAR_MS - 10**6
            held = {**held, "expiry": held["expiry"] and round(held["expiry"], -3)}
        digest = hashlib.sha256(repr(_canonical(held)).encode()).hexdigest()[:12]
        found[repr(name)] = digest if is_lasting else None
    return found


class MovingCase(E2ETest):
    maxDiff = None

    def info(self, server, section="replication"):
        with Connection(server.port) as connection:
            text = connection.text("INFO", section)
        return dict(line.split(":", 1) for line in text.splitlines() if ":" in line)

    def wait_for_field(self, server, name, holds=bool):
        wait_until(lambda: holds(self.info(server).get(name, "")), TIMEOUT_S, name)
        return self.info(server)

    def follow(self, follower, source):
        self.assertEqual(self.connect(follower).text("REPLICAOF", "127.0.0.1", source.port), "OK")
        self.wait_for_offset(follower, 0)

    def wait_for_offset(self, follower, offset):
        def is_there():
            info = self.info(follower)
            self.assertNotEqual(info.get("redis_link"), "stopped", info.get("redis_error"))
            return info["master_link_status"] == "up" and int(info["slave_repl_offset"]) >= offset
        wait_until(is_there, TIMEOUT_S, "it has caught up")

    def catch_up(self, follower, source):
        self.wait_for_offset(follower, int(self.info(source)["master_repl_offset"]))

    def assert_same_contents(self, source, target, slack_ms=0):
        expected = read_contents(source.port)
        self.assertTrue(expected)
        self.assertEqual(differences(expected, read_contents(target.port), slack_ms), [])
