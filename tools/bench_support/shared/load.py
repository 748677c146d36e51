"""Load from Redis' own tools: redis-cli --pipe fills a server, and redis-benchmark measures it.

They serve the benchmarks that need TLS, users or a cluster's client. tools/bench has generator.py.
"""

import re
import subprocess
from typing import Any, Iterable

from bench_support.shared.client import chunks
from bench_support.shared.program import BenchError
from bench_support.shared.servers import Server

CLIENTS = 50
PIPE_CHUNK = 20_000
PAYLOAD_CHARACTERS = bytes(range(48, 112))
RATE = re.compile(r"throughput summary: ([\d.]+) requests per second")
SUMMARY = re.compile(r"avg\s+min\s+p50\s+p95\s+p99\s+max\s+([\d. ]+)")
PERCENTILE = re.compile(r"^([\d.]+)% <= ([\d.]+) milliseconds", re.MULTILINE)
# One measurement: "rps" is in requests a second, and "p50", "p99" and "p99.9" in milliseconds.
Sample = dict[str, Any]


def payload(size: int) -> bytes:
    """Text of 64 different characters, as compressible as redis-benchmark's own."""
    state, data = 1234, bytearray()
    for _ in range(size):
        state = (state * 6364136223846793005 + 1442695040888963407) & (2**64 - 1)
        data.append(PAYLOAD_CHARACTERS[state >> 58])
    return bytes(data)


def pipe(server: Server, commands: Iterable[bytes]) -> None:
    """Sends encoded commands through redis-cli --pipe. An error reply raises BenchError."""
    with subprocess.Popen(["redis-cli", "-p", str(server.port), "--pipe"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdin
        process.stdin.writelines(map(b"".join, chunks(commands, PIPE_CHUNK)))
        output = process.communicate()[0].decode()
    if process.returncode != 0 or "errors: 0" not in output:
        raise BenchError(f"load of {server.name}: {output}")


def fill_strings(server: Server, keys: int, value_bytes: int) -> None:
    """Sets every key that redis-benchmark -r `keys` draws from."""
    tail = b"\r\n$%d\r\n%s\r\n" % (value_bytes, payload(value_bytes))
    pipe(server, (b"*3\r\n$3\r\nSET\r\n$16\r\nkey:%012d%s" % (n, tail) for n in range(keys)))
    stored = server.ask("DBSIZE")
    if stored != keys:
        raise BenchError(f"preload of {server.name}: {stored} keys instead of {keys}")


def command_line(port: int, requests: int, pipeline: int, *arguments: object,
                 clients: int = CLIENTS) -> list[str]:
    """The call of redis-benchmark. `arguments` are its further flags, then the command."""
    return ["redis-benchmark",
            *map(str, ("-p", port, "-n", requests, "-c", clients, "-P", pipeline, *arguments))]


def parse(output: str) -> Sample:
    rate, summary = RATE.search(output), SUMMARY.search(output)
    if not rate or not summary:
        raise BenchError(f"redis-benchmark printed no summary: {output[-500:]}")
    _, _, p50, _, p99, _ = map(float, summary.group(1).split())
    # The first list is by percentile; the first entry that reaches 99.9 holds the latency.
    p999 = next(float(latency) for percent, latency in PERCENTILE.findall(output)
                if float(percent) >= 99.9)
    return {"rps": float(rate.group(1)), "p50": p50, "p99": p99, "p99.9": p999}


def run(server: Server, requests: int, pipeline: int, *arguments: object) -> Sample:
    return run_at(server.port, requests, pipeline, *arguments)


def run_at(port: int, requests: int, pipeline: int, *arguments: object) -> Sample:
    """Runs the command_line() to its end."""
    done = subprocess.run(command_line(port, requests, pipeline, *arguments),
                          capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise BenchError(f"redis-benchmark at port {port}: "
                         f"{done.stdout[-500:]}{done.stderr[-500:]}")
    return parse(done.stdout)
