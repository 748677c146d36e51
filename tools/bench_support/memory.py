"""tools/bench --memory: resident memory and the time of a restart, beside Redis'."""

import os
import time
from typing import Any

from bench_support.shared import load, report
from bench_support.shared.program import Options
from bench_support.shared.servers import Server

VALUE_BYTES = 100
CACHE = "64mb"
SETTLE_INTERVAL_S = 1.5
RESTART_FACTOR = 5  # so many times the keys for the restart
MIB = 1 << 20


def settled_bytes(server: Server) -> int:
    """Resident bytes once they stop falling: freed memory returns to the system within seconds."""
    before: int = server.resident_bytes()
    while True:
        time.sleep(SETTLE_INTERVAL_S)
        now: int = server.resident_bytes()
        if now > before * 0.99:
            return now
        before = now


def measure_memory(server: Server, keys: int) -> dict[str, float]:
    """Resident bytes when empty, after the load, and after reading has filled the caches."""
    empty = server.resident_bytes()
    load.fill_strings(server, keys, VALUE_BYTES)
    loaded = settled_bytes(server)
    load.pipe(server, (b"*2\r\n$3\r\nGET\r\n$16\r\nkey:%012d\r\n" % n for n in range(keys)))
    return {"empty": empty, "loaded": loaded, "read": settled_bytes(server)}


def measure_restart(server: Server, keys: int) -> dict[str, float]:
    """Seconds until PING is answered after SIGTERM and after kill -9."""
    load.fill_strings(server, keys, VALUE_BYTES)
    figures = {}
    for name, end in (("after_stop_s", server.stop), ("after_kill_s", server.kill)):
        end()
        begin = time.monotonic()
        server.start()
        figures[name] = time.monotonic() - begin
    return {**figures, "keys": server.ask("DBSIZE")}


def measure(options: Options, folder: str) -> dict[str, Any]:
    """Prints both tables. Returns their figures."""
    peers = [("redis", options.redis_server, []),
             ("syntropy", os.path.join(options.binaries, "syntropyd"),
              ["--block-cache-size", CACHE, *options.server_option])]
    memory, restart = {}, {}
    for name, binary, extra in peers:
        with Server(binary, extra, name, parent=folder) as server:
            memory[name] = measure_memory(server, options.keys)
        with Server(binary, extra, name, parent=folder) as server:
            restart[name] = measure_restart(server, options.keys * RESTART_FACTOR)
    print(f"\n{options.keys:,} keys of {VALUE_BYTES} B, block cache {CACHE}:\n")
    report.print_table(["resident memory", "Redis MiB", "Syntropy MiB", "ratio"])
    for moment, theirs in memory["redis"].items():
        ours = memory["syntropy"][moment]
        report.print_row([moment, f"{theirs / MIB:.1f}", f"{ours / MIB:.1f}",
                          f"{ours / theirs:.2f}"])
    print(f"\n{options.keys * RESTART_FACTOR:,} keys:\n")
    report.print_table(["restart", "Redis s", "Syntropy s"])
    for moment, text in (("after_stop_s", "after SIGTERM"), ("after_kill_s", "after kill -9")):
        report.print_row([text, *(f"{figures[moment]:.2f}" for figures in restart.values())])
    return {"memory": memory, "restart": restart}
