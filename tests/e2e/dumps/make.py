#!/usr/bin/env python3
"""Lets the peers write the archives in this folder, for tests/e2e/moving_test.py.

    SYNTROPY_PEERS=... python3 tests/e2e/dumps/make.py

An archive has dump.rdb, an AOF, payloads.json (DUMP of each key of database 0, in hex) and
expected.json (harness.moving.digests() of what the peer held).
"""

import json
import os
import random
import sys
import tarfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.dirname(HERE))

from harness.contents import FAR_MS, fill_all_types, read_contents  # noqa: E402
from harness.moving import digests, write_round  # noqa: E402
from harness.peers import Peer  # noqa: E402
from harness.resp import Connection  # noqa: E402
from harness.server import wait_until  # noqa: E402

# Whether the AOF has a preamble.
PEERS = {"redis-6.2": "yes", "redis-7.0": "yes", "redis-8.6": "yes", "redis-8.8": "no",
         "valkey-9.1": "yes"}


def fill(peer, client):
    fill_all_types(peer.port, databases=(0,), many=140)
    write_round(client, random.Random(1))
    # When the AOF is imported, the expiry in its base is long past.
    client.text("SET", "session", "v", "EX", 60)
    client.text("BGREWRITEAOF")
    wait_until(lambda: "aof_rewrite_in_progress:0" in client.text("INFO"), 60, "a new AOF")
    client.text("PEXPIREAT", "session", FAR_MS)
    write_round(client, random.Random(2))
    client.text("SAVE")


def make(name, preamble):
    options = ["--appendonly", "yes", "--appendfsync", "always", "--aof-use-rdb-preamble", preamble]
    if name != "redis-6.2":
        options += ["--aof-timestamp-enabled", "yes"]
    with Peer(name, options) as peer, Connection(peer.port) as client:
        fill(peer, client)
        client.text("SELECT", 0)
        payloads = {key.hex(): client.call("DUMP", key)[1].hex()
                    for _, key in client.call("KEYS", "*")[1]}
        for file, text in (("payloads.json", json.dumps(payloads)),
                           ("expected.json", json.dumps(digests(read_contents(peer.port))))):
            with open(os.path.join(peer.directory, file), "w", encoding="utf-8") as out:
                out.write(text)
        with tarfile.open(os.path.join(HERE, name + ".tar.gz"), "w:gz") as archive:
            archive.add(peer.directory, ".")


if __name__ == "__main__":
    for one in PEERS.items():
        make(*one)
