"""redis-py finds the primary by the Sentinels in SENTINELS, and speaks TLS with all of them. It
prints the process id of the member to which it writes, before and after a failover."""

import contextlib
import os
import sys

import redis
from redis.sentinel import Sentinel, SentinelManagedSSLConnection


def write(client: redis.Redis, count: int) -> None:
    while True:
        with contextlib.suppress(redis.ConnectionError, redis.TimeoutError):
            client.ping()
            break
    assert client.incr("count") == count
    print(client.info("server")["process_id"], flush=True)


def main() -> None:
    authority = os.environ["CERTIFICATE"]
    sentinels = [("127.0.0.1", int(port)) for port in os.environ["SENTINELS"].split(",")]
    sentinel = Sentinel(sentinels, sentinel_kwargs={"ssl": True, "ssl_ca_certs": authority})
    client = sentinel.master_for(os.environ["MASTER_NAME"], ssl_ca_certs=authority,
                                 connection_class=SentinelManagedSSLConnection)
    write(client, 1)
    print("halfway", flush=True)
    sys.stdin.readline()
    write(client, 2)


main()
