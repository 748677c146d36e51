"""Random commands from templates.

A word in lower case stands for a value of that kind, `a|b` for one of both, and `?a,b` for these
words or none. Now and then a word is dropped or spoiled.
"""

TEMPLATES = """
LPUSH|RPUSH|LPUSHX|RPUSHX list names; LPUSH|RPUSH list names; LPOP|RPOP list ?int; LLEN list
LINDEX list int; LSET list int name; LRANGE list int int; LTRIM list int int; LREM list int name
LINSERT list BEFORE|AFTER name name; LPOS list name ?RANK,int ?COUNT,int ?MAXLEN,int
LMOVE list list LEFT|RIGHT LEFT|RIGHT; RPOPLPUSH list list; BRPOPLPUSH list list timeout
BLMOVE list list LEFT|RIGHT LEFT|RIGHT timeout; BLPOP|BRPOP list list timeout
LMPOP 2 list list LEFT|RIGHT ?COUNT,int; BLMPOP timeout 2 list list LEFT|RIGHT ?COUNT,int
ZADD zset scored; ZADD zset ?NX|XX ?GT|LT ?CH scored; ZADD zset ?NX|XX|GT|LT INCR score name
ZINCRBY zset score name; ZREM|ZMSCORE zset names; ZCARD zset; ZSCORE|ZRANK|ZREVRANK zset name
ZPOPMIN|ZPOPMAX zset ?int; BZPOPMIN|BZPOPMAX zset zset timeout
ZMPOP 2 zset zset MIN|MAX ?COUNT,int; BZMPOP timeout 1 zset MIN|MAX ?COUNT,int
ZRANGE|ZREVRANGE zset int int ?REV ?WITHSCORES; ZCOUNT|ZREMRANGEBYSCORE zset bound bound
ZRANGE zset bound bound BYSCORE ?REV ?LIMIT,int,int ?WITHSCORES; ZREMRANGEBYRANK zset int int
ZRANGEBYSCORE|ZREVRANGEBYSCORE zset bound bound ?WITHSCORES ?LIMIT,int,int
ZRANGESTORE zset zset int int ?REV ?BYSCORE; ZADD LEX level; ZLEXCOUNT|ZREMRANGEBYLEX LEX lex lex
ZRANGEBYLEX|ZREVRANGEBYLEX LEX lex lex ?LIMIT,int,int; ZRANGE LEX lex lex BYLEX ?REV ?WITHSCORES
ZUNION|ZINTER|ZDIFF 2 zset zset|set ?WEIGHTS,weight,weight ?AGGREGATE,SUM|MIN|MAX ?WITHSCORES
ZUNIONSTORE|ZINTERSTORE|ZDIFFSTORE zset 2 zset|set zset ?WEIGHTS,weight,weight
ZINTERCARD 2 zset set ?LIMIT,int; ZADD ONE score 1; ZRANDMEMBER ONE ?int ?WITHSCORES; ZSCAN ONE 0
SORT|SORT_RO list|zset|set ?ALPHA ?DESC ?LIMIT,int,int ?GET,# ?GET,S*|H*->1 ?STORE,list
SORT list|zset BY NOSORT|S*|H*->1 ?DESC ?LIMIT,int,int
GEOADD GEO ?NX|XX ?CH places; GEOPOS|GEOHASH GEO name name; GEODIST GEO name name ?unit
GEORADIUS|GEORADIUS_RO GEO point length unit ASC ASC|DESC ?WITHDIST ?WITHHASH ?COUNT,int ?STORE,NEAR
GEORADIUSBYMEMBER GEO name length unit ASC ASC ?WITHCOORD ?STOREDIST,NEAR; ZRANGE NEAR 0 -1
GEOSEARCH GEO FROMLONLAT point BYBOX length length unit ASC ASC ?WITHDIST
GEOSEARCHSTORE NEAR GEO FROMMEMBER name BYRADIUS length unit ?STOREDIST ?COUNT,int
PFADD hll ?names; PFADD hll noise; PFCOUNT|PFMERGE hll ?hll|list
SADD|SREM set names; SMOVE set set name; SUNIONSTORE|SINTERSTORE|SDIFFSTORE set set set
HSET|HSETNX|HINCRBY|HINCRBYFLOAT hash 1|2 int; HDEL hash 1|2; GETDEL|INCR|DECR string
SET string int ?NX|XX ?EXAT,4000000000; SETNX|GETSET|APPEND|INCRBYFLOAT string int
MSET|MSETNX string int string int; GETEX string ?PERSIST ?EXAT,1|4000000000
SETRANGE|SETBIT string 7 1; BITOP OR string string; BITFIELD string SET i5 3 int
DEL|TYPE|PERSIST|EXPIRETIME key; EXPIREAT key 1|4000000000; RENAME|RENAMENX|COPY key key
MOVE key 1; LRANGE list 0 -1; ZRANGE zset 0 -1 WITHSCORES
""".strip().replace("\n", "; ").split("; ")

STREAM_TEMPLATES = """
XADD stream ?NOMKSTREAM next pairs; XADD stream next pairs; XADD stream next|id pairs
XADD stream MAXLEN ?= int next pairs; XTRIM stream MAXLEN int ?LIMIT,int; XTRIM stream MINID ?= id
XRANGE|XREVRANGE stream end end ?COUNT,int; XLEN stream; XDEL stream id ?id; XADD stream next pairs
XSETID stream id ?ENTRIESADDED,int ?MAXDELETEDID,1-1; XADD stream next pairs
XREAD ?COUNT,int ?BLOCK,int STREAMS stream stream id|$ id|>; XREAD STREAMS stream id
XREADGROUP GROUP group who ?COUNT,int ?NOACK STREAMS stream >|>|id|$
XREADGROUP GROUP group who COUNT 2 ?BLOCK,int STREAMS stream stream > >|0
XGROUP CREATE stream group id|$|0 ?MKSTREAM ?ENTRIESREAD,int; XGROUP CREATE stream group 0
XGROUP SETID stream group end|$ ?ENTRIESREAD,int; XGROUP DESTROY stream G2
XGROUP CREATECONSUMER|DELCONSUMER stream group who; XACK stream group id ?id,id
XPENDING stream group; XPENDING stream group ?IDLE,idle end end int ?who
XCLAIM stream group who idle id ?id,id ?TIME,5 ?RETRYCOUNT,int ?FORCE ?JUSTID ?LASTID,id
XAUTOCLAIM stream group who idle end ?COUNT,int ?JUSTID; XINFO CONSUMERS stream group
XINFO STREAM|GROUPS stream; XINFO STREAM stream FULL ?COUNT,int
TYPE|SORT|PERSIST|DEL X2; COPY X1 X2 ?REPLACE; EXPIREAT stream 4000000000; SET S1 1
""".strip().replace("\n", "; ").split("; ")

CHOICES = {
    "stream": ["X1", "X1", "X2"] * 9 + ["S1"], "group": ["G1", "G1", "G2"], "who": ["A", "B"],
    "idle": [0, 0, -1, 9_000_000], "references": ["KEEPREF", "DELREF", "ACKED"],
    "digest": ["1982e3a7bb241055", "65cd25028f98f158", "fb95a117c0f31a73", "12"],  # of 0, 1 and 2
    "list": ["L1", "L2"] * 12 + ["Z1"], "zset": ["Z1", "Z2"] * 12 + ["L1"], "set": ["T1", "T2"],
    "hash": ["H1", "H2"], "string": ["S1", "S2"], "hll": ["P1", "P2", "P3"],
    "key": ["L1", "L2", "Z1", "Z2", "S1"], "unit": ["m", "KM", "km", "mi", "ft"],
    "timeout": [0, 1, 0.5, -1], "weight": [1, 2, 0.5, "inf"], "length": [0, 70, 900, 3000]}


def words_of(word, draw, step=0):
    def some(*kinds):
        count = draw.choice([1, 1, 3, 30, 200])
        return [one for _ in range(count) for kind in kinds for one in words_of(kind, draw)]

    def name():
        number = draw.randrange(draw.choice([4, 300]))
        return f"{number:0300}" if number % 41 == 40 else str(number)

    def score():
        return draw.choice([draw.randint(-9, 9), draw.uniform(-9, 9)] * 6 + ["inf", "-inf", 1e20])

    def size():
        limit = draw.choice([3, 3, 70, 2048, 3840, 8192, 16384] * 3 + [262144])
        return max(0, limit + draw.randint(-9, 9))

    def recent_id():
        return f"{max(0, step // 60 - draw.randrange(2))}" + draw.choice(["", "-0", "-1", "-2"])

    if word.startswith("?"):
        parts = word[1:].split(",") if draw.random() < 0.4 else []
        return [one for part in parts for one in words_of(part, draw, step)]
    word = draw.choice(word.split("|"))
    return {
        "name": lambda: [name()], "names": lambda: some("name"), "score": lambda: [score()],
        "small": lambda: [draw.randint(-40, 40) for _ in range(draw.choice([1, 3, 9]))],
        "scored": lambda: some("score", "name"), "level": lambda: some("0", "name"),
        "int": lambda: [draw.choice([draw.randint(-3, 5), draw.randint(-150, 300)])],
        "bound": lambda: [draw.choice(["", "("]) + str(score())],
        "lex": lambda: [draw.choice(["-", "+", "[" + name(), "(" + name()])],
        "point": lambda: [draw.uniform(-180, 180), draw.uniform(-40, 40)],
        "next": lambda: [f"{step // 60}-*"], "id": lambda: [recent_id()],
        "end": lambda: [draw.choice(["-", "+", recent_id(), "(" + recent_id()])],
        "pairs": lambda: [name() for _ in range(draw.choice([2, 2, 6]))],
        "text": lambda: [name()[-1] * size()], "offset": lambda: [size()],
        "bit": lambda: [8 * size()], "fields": lambda: some("name", "name"),
        "future": lambda: [4_000_000_000_000 + 100_000 * draw.randrange(1000)],
        "places": lambda: some("point", "name"), "noise": lambda: some("point"),
    }.get(word, lambda: [draw.choice(CHOICES.get(word, [word]))])()


def any_command(draw, templates=TEMPLATES, step=0):
    """The ids of streams grow with `step`."""
    words = draw.choice(templates).split()
    command = [one for word in words for one in words_of(word, draw, step)]
    if len(command) > 2 and draw.random() < 0.1:
        at = draw.randrange(2, len(command))
        if command[1] != "ONE":
            command[at:at + 1] = draw.choice([[], ["nan"], [""]])
    return command


def without_count_of_reads(command):
    """Redis 7.4 lets a group have read more entries than were added, and shows a negative lag."""
    return [0 if before == "ENTRIESREAD" and str(word).isdigit() else word
            for before, word in zip([None, *command], command)]
