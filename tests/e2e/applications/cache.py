"""The client-side cache of redis-py serves reads, and drops what another client changes."""

import sys
import time

import redis
from redis.cache import CacheConfig

PORT = int(sys.argv[1])


def gets(client):
    return client.info("commandstats")["cmdstat_get"]["calls"]


reader = redis.Redis(port=PORT, protocol=3, cache_config=CacheConfig())
writer = redis.Redis(port=PORT)
for price in range(20):
    writer.set("price", price)
    while reader.get("price") != b"%d" % price:
        time.sleep(0.005)
    assert reader.get_cache().size == 1
    before = gets(writer) if writer.info("replication")["role"] == "master" else None
    assert [reader.get("price") for _ in range(5)] == [b"%d" % price] * 5
    assert before is None or gets(writer) == before
