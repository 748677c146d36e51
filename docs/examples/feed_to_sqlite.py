#!/usr/bin/env python3
"""Keeps the SQLite table `users` equal to the hashes that a feed watches.

Usage: feed_to_sqlite.py DATABASE FEED [options of `syntropy feed tail`]

A key, a field or a value is TEXT if it is UTF-8, and a BLOB otherwise.
"""

import base64
import json
import secrets
import sqlite3
import subprocess
import sys
from binascii import crc_hqx

SCHEMA = """
CREATE TABLE IF NOT EXISTS users (key, field, value, PRIMARY KEY (key, field));
CREATE TABLE IF NOT EXISTS reader (consumer_group, feed_id);
"""


def slot_of(key: bytes) -> int:
    tag, end, _ = key.partition(b"{")[2].partition(b"}")
    return crc_hqx(tag if tag and end else key, 0) % 16384


def decoded(entry: dict, text: str) -> str | bytes:
    """One binary text puts all texts of its line in base64. A name must not depend on that."""
    if entry.get("encoding") != "base64":
        return text
    data = base64.b64decode(text)
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data


def apply(database: sqlite3.Connection, entry: dict) -> None:
    if entry["event"] == "flush":
        for ends in (slots.split("-") for slots in entry["slots"].split()):
            database.execute("DELETE FROM users WHERE slot_of(CAST(key AS BLOB)) BETWEEN ? AND ?",
                             (int(ends[0]), int(ends[-1])))
    if "key" not in entry:
        return
    key = decoded(entry, entry["key"])
    if entry["event"] in ("set", "del", "expired", "evicted"):
        database.execute("DELETE FROM users WHERE key = ?", (key,))
    if entry.get("type") != "hash":
        return
    # A long value is None if its field was removed before the tail could read it.
    changes = entry.get("written", {}) | dict.fromkeys(entry.get("removed", ()))
    for field, value in changes.items():
        if value is None:
            database.execute("DELETE FROM users WHERE key = ? AND field = ?",
                             (key, decoded(entry, field)))
        else:
            database.execute("REPLACE INTO users VALUES (?, ?, ?)",
                             (key, decoded(entry, field), decoded(entry, value)))


def main() -> int:
    database = sqlite3.connect(sys.argv[1])
    database.create_function("slot_of", 1, slot_of)
    database.executescript(SCHEMA)
    # A new database gets a group of its own, and so reads the feed from its beginning.
    if not database.execute("SELECT * FROM reader").fetchone():
        with database:
            database.execute("DELETE FROM users")
            database.execute("INSERT INTO reader VALUES (?, '')",
                             ("sqlite-" + secrets.token_hex(4),))
    group, feed_id = database.execute("SELECT * FROM reader").fetchone()
    command = ["syntropy", "feed", "tail", *sys.argv[2:], "--group", group, "--confirm",
               "--long-values", *(["--feed-id", feed_id] if feed_id else [])]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          encoding="utf-8") as tail:
        assert tail.stdin and tail.stdout
        for entry in map(json.loads, tail.stdout):
            if entry["event"] == "gap":
                tail.kill()
                sys.exit(f"the table has missed changes, because the feed was {entry['cause']}: "
                         "delete the database, and make the feed anew with SNAPSHOT")
            apply(database, entry)
            if entry["event"] == "checkpoint":  # the tail stores its place once the table has it
                database.execute("UPDATE reader SET feed_id = ?", (entry["feed_id"],))
                database.commit()
                print(file=tail.stdin, flush=True)
    return tail.returncode


if __name__ == "__main__":
    sys.exit(main())
