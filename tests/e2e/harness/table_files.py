"""The table files of a server's store."""

import glob
import os
import re

from harness.cluster import SETTLE_TIMEOUT_S
from harness.resp import Connection
from harness.server import wait_until


def _table_paths(server):
    return glob.glob(os.path.join(glob.escape(server.directory), "*.sst"))


def tables(server):
    """The smallest first."""
    return sorted(_table_paths(server), key=os.path.getsize)


def await_compactions(server):
    """Waits until the table files stay as they are, and the store needs each of them.

    A start writes its log back in the background, and that may begin a compaction. A compaction's
    new file exists before the store uses it, and its old files exist for a moment afterwards."""
    busy = ("write_back_in_progress", "rocksdb_running_flushes", "pending_compaction_bytes",
            "rocksdb_running_compactions")
    with Connection(server.port) as connection:
        def figures():
            lines = connection.text("INFO", "storage").splitlines()
            fields = dict(line.split(":", 1) for line in lines if ":" in line)
            return [int(fields["storage_" + name]) for name in ("files", *busy)]

        def is_settled():
            # The figures of one reply are not of one moment, so they must hold twice.
            before = figures()
            return before == [len(_table_paths(server))] + [0] * len(busy) and before == figures()
        wait_until(is_settled, SETTLE_TIMEOUT_S, "the table files have settled")


def write_back(primary, *replicas):
    """Puts all that these servers have into their table files. Only the primary can end a segment
    of the log, so neither SAVE at a replica nor its restart does that."""
    with Connection(primary.port) as connection:
        def offset(pattern):
            found = re.search(pattern, connection.text("INFO", "replication"))
            return int(found[1]) if found else -1

        connection.text("SAVE")
        end = offset(r"master_repl_offset:(\d+)")
        for replica in replicas:
            acknowledged = rf"port={replica.port},state=online,offset=(\d+)"
            wait_until(lambda pattern=acknowledged: offset(pattern) >= end, SETTLE_TIMEOUT_S,
                       "the replica has the next segment")
            with Connection(replica.port) as reader:
                # A read waits until the replica has replayed what it has acknowledged.
                reader.pipeline([("READONLY",), ("EXISTS", "any")])
    for server in (primary, *replicas):
        await_compactions(server)


def outrun_the_log(primary, key):
    """For a primary with a small repl-backlog-size: it then lacks the log that an absent replica
    needs. The log goes by whole segments, once they are written back. `key` is absent afterwards.
    """
    def figure(name):
        return int(primary.fields("INFO", "replication")[name])

    missed = figure("master_repl_offset")

    def is_gone():
        primary.text("SET", key, os.urandom(200_000))
        primary.text("SAVE")  # a write-back
        return figure("repl_backlog_first_byte_offset") > missed + 1
    wait_until(is_gone, SETTLE_TIMEOUT_S, "the log has moved on")
    primary.text("DEL", key)


def damage_largest_table(server, part=2):
    """A block in the middle of its rows, or elsewhere. The path."""
    path = tables(server)[-1]
    with open(path, "r+b") as file:
        file.seek(os.path.getsize(path) // part)
        file.write(b"damaged" * 9)
    return path
