"""tools/bench --memory: resident memory and the time of a restart, beside the peers'."""

import time
from typing import Any

from bench_support.shared import report
from bench_support.shared.generator import once_each
from bench_support.shared.servers import Server
from bench_support.throughput.contenders import BUILDS, OURS
from bench_support.throughput.turns import Bench
from bench_support.throughput.workloads import STRINGS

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


def measure_memory(bench: Bench, server: Server, keys: int) -> dict[str, float]:
    """Resident bytes when empty, after the load, and after reading has filled the caches."""
    empty = server.resident_bytes()
    bench.generator.run(server, once_each(STRINGS.fill, keys, value_bytes=VALUE_BYTES))
    loaded = settled_bytes(server)
    bench.generator.run(server, once_each("GET k:{k}", keys))
    return {"empty": empty, "loaded": loaded, "read": settled_bytes(server)}


def measure_restart(bench: Bench, server: Server, keys: int) -> dict[str, float]:
    """Seconds until PING is answered after SIGTERM and after kill -9."""
    bench.generator.run(server, once_each(STRINGS.fill, keys, value_bytes=VALUE_BYTES))
    figures = {}
    for name, end in (("after_stop_s", server.stop), ("after_kill_s", server.kill)):
        end()
        begin = time.monotonic()
        server.start()
        figures[name] = time.monotonic() - begin
    return {**figures, "keys": server.ask("DBSIZE")}


def measure(bench: Bench) -> dict[str, Any]:
    """Prints both tables. Returns their figures."""
    keys, memory, restart = bench.options.keys, {}, {}
    for contender in bench.contenders:
        report.progress(contender.name)
        cache = ["--block-cache-size", CACHE] if contender.name in BUILDS else []
        with contender.server(bench.folder, *cache) as server:
            memory[server.name] = measure_memory(bench, server, keys)
        with contender.server(bench.folder, *cache) as server:
            restart[server.name] = measure_restart(bench, server, keys * RESTART_FACTOR)
    print(f"\n{keys:,} keys of {VALUE_BYTES} B, block cache {CACHE}:\n")
    report.print_table(["resident MiB", *memory])
    for moment in memory[OURS]:
        report.print_row([moment, *(f"{figures[moment] / MIB:.1f}" for figures in memory.values())])
    print(f"\n{keys * RESTART_FACTOR:,} keys:\n")
    report.print_table(["restart, s", *restart])
    for moment, text in (("after_stop_s", "after SIGTERM"), ("after_kill_s", "after kill -9")):
        report.print_row([text, *(f"{figures[moment]:.2f}" for figures in restart.values())])
    return {"memory": memory, "restart": restart}
