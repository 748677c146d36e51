#!/usr/bin/env python3
"""Each number of a request, at the limits of its type, gets the reply of Redis 7.4.

It needs that server: `tools/test --peers`. current/redis-7.4.txt records a few of the cases.
"""

from current_test import text_of
from harness.case import E2ETest, main
from harness.streams import steady

NUMBERS = [sign * 2**bits + step for bits in (31, 32, 62, 63, 64) for sign in (1, -1)
           for step in (-1, 0, 1)] + [2**63 // 1000, -(2**63 // 1000) - 1, -1, 0]
DATA = ("FLUSHALL; SET str foobar; SET n 1; RPUSH l a b a; SADD set a; HSET h a 1; "
        "ZADD z 1 a 2 b; ZADD one 1 a; GEOADD geo 1 1 a; XADD s 1 a 1; XADD s 2 a 1; "
        "XGROUP CREATE s g 0; XREADGROUP GROUP g c COUNT 1 STREAMS s >")
# The number stands in the place of each # in turn, and 1 in that of the others.
REQUESTS = """
LPOS l a RANK # COUNT # MAXLEN #; LINDEX l #; LSET l # x; LRANGE l # #; LTRIM l # #; LREM l # a
LPOP l #; RPOP l #; LMPOP # l LEFT COUNT #; BLMPOP # # l LEFT COUNT #; BLPOP l #
GETRANGE str # #; INCRBY n #; DECRBY n #; INCRBYFLOAT n #; SETRANGE l # x; SETRANGE str # ""
GETBIT str #; SETBIT l # #; BITCOUNT str # #; BITCOUNT str # # BIT; BITPOS str # # #
BITPOS str 1 # # BIT; BITFIELD str GET i8 #; BITFIELD str SET i64 0 #; BITFIELD str SET u63 0 #
BITFIELD str INCRBY i8 0 #; BITFIELD str OVERFLOW SAT INCRBY i64 0 #; BITFIELD_RO str GET u8 ##
BITFIELD str OVERFLOW FAIL INCRBY u8 0 #; LCS str str IDX MINMATCHLEN #
SET k v EX #; SET k v PX #; SET k v EXAT #; SET k v PXAT #; SETEX k # v; PSETEX k # v
GETEX str EX #; GETEX str PX #; GETEX str EXAT #; GETEX str PXAT #
EXPIRE str #; PEXPIRE str #; EXPIREAT str #; PEXPIREAT str #
SELECT #; MOVE str #; COPY str k DB #; SWAPDB # #; SCAN 0 MATCH none COUNT # TYPE none
SORT l ALPHA LIMIT # #; SORT z BY nosort LIMIT # #; SORT l BY nosort DESC LIMIT # #
RESTORE k # x; RESTORE k 0 x IDLETIME #; RESTORE k 0 x FREQ #; MEMORY USAGE none SAMPLES #
SPOP set #; SRANDMEMBER none #; SINTERCARD # set LIMIT #; SSCAN set 0 COUNT #; SSCAN none #
HINCRBY h a #; HRANDFIELD none #; HRANDFIELD none # WITHVALUES; HSCAN h 0 COUNT #
HEXPIRE h # FIELDS # a; HPEXPIRE h # FIELDS 1 a; HEXPIREAT h # FIELDS 1 a
HPEXPIREAT h # FIELDS 1 a; HTTL h FIELDS # a; HPERSIST h FIELDS # a
ZRANGE z # #; ZREVRANGE z # #; ZRANGE z -inf inf BYSCORE LIMIT # #; ZRANGEBYLEX z - + LIMIT # #
ZRANGE z 0 -1 LIMIT # #; ZRANGESTORE k z # #; ZREMRANGEBYRANK z # #; ZPOPMIN z #; ZPOPMAX z #
ZMPOP # z MIN COUNT #; BZMPOP # # z MIN COUNT #; ZRANDMEMBER none #; ZRANDMEMBER none # WITHSCORES
ZINTERCARD # z LIMIT #; ZUNION # z WEIGHTS # WITHSCORES; ZDIFFSTORE k # z; ZINCRBY z # a
GEOSEARCH geo FROMMEMBER a BYRADIUS # m COUNT #; GEORADIUS geo 1 1 # m COUNT # ANY
XADD s #-# a 1; XADD s MAXLEN # 3 a 1; XTRIM s MAXLEN #; XTRIM s MAXLEN ~ 0 LIMIT #; XTRIM s MINID #
XRANGE s # # COUNT #; XREVRANGE s + - COUNT #; XREAD COUNT # BLOCK # STREAMS s 0
XREADGROUP GROUP g c COUNT # STREAMS s >; XSETID s 5 ENTRIESADDED #
XGROUP CREATE s h 0 ENTRIESREAD #; XGROUP SETID s g 0 ENTRIESREAD #; XPENDING s g - + #
XPENDING s g IDLE # 5 + 1; XCLAIM s g d 0 1 IDLE # RETRYCOUNT # JUSTID; XCLAIM s g d # 5 TIME #
XAUTOCLAIM s g d 0 0 COUNT # JUSTID; XAUTOCLAIM s g d # 5; XINFO STREAM none FULL COUNT #
EVAL return # k; FCALL none # k; WAIT 0 #; WAIT # -1; WAITAOF 0 0 #; WAITAOF # 0 -1; WAITAOF 0 # -1
SLOWLOG GET #; ACL LOG #; CLIENT UNBLOCK #; CLIENT KILL ID # USER none
CLIENT KILL MAXAGE # ID 999999; CLIENT TRACKING OFF REDIRECT #; HELLO # X
COMMAND GETKEYS LMPOP # l LEFT
"""
# Differences that stay: the beginning of a request, and the error of the one that refuses it.
KNOWN = [
    # Redis cuts the number to 32 bits, or lets it overflow.
    ("LSET", "index out of range"),
    ("BITFIELD_RO", "bit offset is not an integer"),
    ("XADD s 1--", "Invalid stream ID"),
    ("COMMAND GETKEYS", "Invalid arguments specified"),
    # The limit on repeated elements (docs/commands.md) holds for a missing key too.
    ("SRANDMEMBER none -", "value is out of range"),
    ("HRANDFIELD none -", "value is out of range"),
    ("ZRANDMEMBER none -", "value is out of range"),
    ("XAUTOCLAIM", "Insufficient memory"),
]


def requests():
    for template in REQUESTS.strip().replace("\n", "; ").split("; "):
        template = template.replace("##", "\0#")  # BITFIELD's own sign
        places = template.count("#")
        for place in range(places):
            for number in NUMBERS:
                values = [number if at == place else 1 for at in range(places)]
                yield template.replace("#", "{}").format(*values).replace("\0", "#")


def answer(client, request):
    commands = [[word.strip('"') for word in command.split()]
                for command in ["SELECT 0", *DATA.split("; "), request]]
    return text_of(steady(client.pipeline(commands)[-1]))


def is_as_known(request, ours, theirs):
    if ours == theirs:
        return True
    return any(request.startswith(start) and f"-ERR {error}" in ours + theirs
               for start, error in KNOWN)


class ExtremeNumbers(E2ETest):
    maxDiff = None

    def test_they_are_answered_as_by_redis(self):
        options = ("--slowlog-log-slower-than", "-1")
        theirs = self.connect(self.start_peer("redis-7.4", *options))
        ours = self.connect(self.start_server(*options))
        replies = [(request, answer(ours, request), answer(theirs, request))
                   for request in requests()]
        self.assertEqual([reply for reply in replies if not is_as_known(*reply)], [])


if __name__ == "__main__":
    main()
