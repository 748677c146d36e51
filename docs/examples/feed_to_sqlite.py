#!/usr/bin/env python3
"""Keeps the SQLite table `users` equal to the hashes that a feed watches.

Usage: feed_to_sqlite.py DATABASE FEED [options of `syntropy feed tail`]
"""

import json
import sqlite3
import subprocess
import sys
from binascii import crc_hqx


def slot_of(key: str) -> int:
    tag, end, _ = key.partition("{")[2].partition("}")
    return crc_hqx((tag if tag and end else key).encode(), 0) % 16384


database = sqlite3.connect(sys.argv[1])
database.create_function("slot_of", 1, slot_of)
database.execute("CREATE TABLE IF NOT EXISTS users (key, field, value, PRIMARY KEY (key, field))")
command = ["syntropy", "feed", "tail", *sys.argv[2:], "--group", "sqlite", "--confirm"]
with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as tail:
    assert tail.stdin and tail.stdout
    for entry in map(json.loads, tail.stdout):
        event, key = entry["event"], entry.get("key")
        if event == "gap":
            tail.terminate()
            sys.exit("entries were trimmed unread: empty the table, and make the feed anew")
        if event == "checkpoint":  # the tail stores its place once the table has the entries
            database.commit()
            print(file=tail.stdin, flush=True)
        if event == "flush":
            for ends in (slots.split("-") for slots in entry["slots"].split()):
                database.execute("DELETE FROM users WHERE slot_of(key) BETWEEN ? AND ?",
                                 (int(ends[0]), int(ends[-1])))
        if event in ("set", "del", "expired", "evicted"):
            database.execute("DELETE FROM users WHERE key = ?", (key,))
        for field, value in entry.get("written", {}).items():
            database.execute("REPLACE INTO users VALUES (?, ?, ?)", (key, field, value))
        for field in entry.get("removed", ()):
            database.execute("DELETE FROM users WHERE key = ? AND field = ?", (key, field))
sys.exit(tail.returncode)
