"""The table files of a server's store."""

import glob
import os

from harness.cluster import SETTLE_TIMEOUT_S
from harness.resp import Connection
from harness.server import wait_until


def tables(server):
    return sorted(glob.glob(os.path.join(server.directory, "*.sst")), key=os.path.getsize)


def await_compactions(server):
    """Before a kill. At the end of a compaction, files are left that the store no longer needs."""
    with Connection(server.port) as connection:
        wait_until(lambda: "rocksdb_running_compactions:0" in connection.text("INFO", "storage"),
                   SETTLE_TIMEOUT_S, "no compaction runs")


def damage_largest_table(server, part=2):
    """A block in the middle of its rows, or elsewhere. The path."""
    path = tables(server)[-1]
    with open(path, "r+b") as file:
        file.seek(os.path.getsize(path) // part)
        file.write(b"damaged" * 9)
    return path
