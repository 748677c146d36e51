"""Shows what doing nothing costs: a replica set beside three redis-servers with their Sentinels,
and an embedded node. All run at once. The embedded node is the tests' program embedded_edge.

  tools/bench_idle                           a minute, after 20 s in which all come to rest
"""

import contextlib
import os
import pathlib
import subprocess
import time

from bench_support.shared.program import Flags, Options, data_folder, execute
from harness.replica_set import running_set
from harness.server import Server, find_redis_server, free_port

REST_S = 20


def start_redis(stack: contextlib.ExitStack, folder: str) -> list[int]:
    """Returns the process ids."""
    binary = find_redis_server()
    primary = stack.enter_context(Server(binary))
    replicas = [stack.enter_context(Server(binary, ["--replicaof", "127.0.0.1", primary.port]))
                for _ in range(2)]
    pids = [server.process.pid for server in (primary, *replicas)]
    for number in range(3):
        config = pathlib.Path(folder, f"sentinel{number}.conf")
        config.write_text(f"port {free_port()}\nbind 127.0.0.1\n"
                          f"sentinel monitor set 127.0.0.1 {primary.port} 2\n")
        sentinel = stack.enter_context(
            subprocess.Popen([binary, config, "--sentinel"], stdout=subprocess.DEVNULL))
        stack.callback(sentinel.kill)
        pids.append(sentinel.pid)
    return pids


def threads_of(pids: list[int]) -> dict[str, int]:
    """How often each thread has gone to sleep."""
    counts = {}
    for pid in pids:
        for status in pathlib.Path(f"/proc/{pid}/task").glob("*/status"):
            with contextlib.suppress(OSError):
                count = status.read_text().split("\nvoluntary_ctxt_switches:")[1].split()[0]
                counts[status.parent.name] = int(count)
    return counts


def processor_ms(pids: list[int]) -> float:
    """Also of the threads that have ended. The number is Linux's id of a process's clock."""
    return sum(time.clock_gettime((~pid << 3) | 2) for pid in pids) * 1000


def measure(groups: dict[str, list[int]], seconds: int) -> None:
    """A thread that ends is counted as of the last look, which is five times a second."""
    before = {name: (threads_of(pids), processor_ms(pids)) for name, pids in groups.items()}
    seen = {name: dict(before[name][0]) for name in groups}
    threads: dict[str, list[int]] = {name: [] for name in groups}
    began = time.monotonic()
    while (elapsed := time.monotonic() - began) < seconds:
        time.sleep(0.2)
        for name, pids in groups.items():
            now = threads_of(pids)
            seen[name].update(now)
            threads[name].append(len(now))
    print(f"{'':24} {'threads':>8} {'wake-ups/s':>11} {'ms/min':>8}")
    for name, pids in groups.items():
        wakeups = sum(seen[name].values()) - sum(before[name][0].values())
        used_ms = processor_ms(pids) - before[name][1]
        median = sorted(threads[name])[len(threads[name]) // 2]
        print(f"{name:24} {median:8} {wakeups / elapsed:11.1f} {used_ms * 60 / elapsed:8.0f}")


def run(options: Options) -> None:
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(data_folder(options))
        members = stack.enter_context(running_set(os.path.join(options.binaries, "syntropyd")))
        members.primary().text("SET", "key", "value")
        members.disconnect()
        groups = {"a set of three": [node.server.process.pid for node in members.nodes],
                  "three Redis, Sentinels": start_redis(stack, folder)}
        if os.path.exists(program := os.path.join(options.binaries, "embedded_edge")):
            embedded = stack.enter_context(subprocess.Popen(
                [program, os.path.join(folder, "embedded")], stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL, text=True))
            print("put 1", file=embedded.stdin, flush=True)
            groups["an embedded node"] = [embedded.pid]
        time.sleep(REST_S)
        measure(groups, options.seconds)


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--seconds", 60, "for how long it measures")
    flags.add_folders("syntropyd and embedded_edge")
    execute(run, flags.parse_args())
