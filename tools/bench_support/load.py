"""One measurement: redis-benchmark against a server, or the raw RocksDB figures."""

import hashlib
import json
import re
import subprocess

from bench_support.servers import SCRIPT, BenchError

CLIENTS = 50
# What redis-benchmark has no test for: hashes and sets of ten elements (Server.preload_collections()).
COMMANDS = {
    "hset": ("HSET", "hash:__rand_int__", "field5", "0123456789"),
    "hget": ("HGET", "hash:__rand_int__", "field5"),
    "hgetall": ("HGETALL", "hash:__rand_int__"),
    "sadd": ("SADD", "set:__rand_int__", "member:__rand_int__"),
    "sismember": ("SISMEMBER", "set:__rand_int__", "member5"),
}
# Scripts, sorted sets and lists (Server.preload_ordered()). LPOP takes what RPUSH has left.
ORDERED_COMMANDS = {
    "evalsha": ("EVALSHA", hashlib.sha1(SCRIPT).hexdigest(), "1", "key:__rand_int__", "0123456789ab"),
    "zadd": ("ZADD", "scores:__rand_int__", "__rand_int__", "member5"),
    "zadd-million": ("ZADD", "ranking", "__rand_int__", "__rand_int__"),
    "zrange": ("ZRANGE", "ranking", "__rand_int__", "+inf", "BYSCORE", "LIMIT", "0", "10"),
    "zrank": ("ZRANK", "ranking", "__rand_int__"),
    "rpush": ("RPUSH", "queue", "0123456789ab"),
    "lpop": ("LPOP", "queue"),
    "lrange": ("LRANGE", "list", "0", "99"),
}
RATE = re.compile(r"throughput summary: ([\d.]+) requests per second")
SUMMARY = re.compile(r"avg\s+min\s+p50\s+p95\s+p99\s+max\s+([\d. ]+)")
PERCENTILE = re.compile(r"^([\d.]+)% <= ([\d.]+) milliseconds", re.MULTILINE)


def run_benchmark(server, test, pipeline, value_bytes, requests, keys):
    """{"rps", "p50", "p99", "p99.9", "cpu"}; latencies in milliseconds, processor time in
    microseconds a request, by thread, with what the server does only afterwards."""
    before = server.cpu_seconds()
    what = (COMMANDS | ORDERED_COMMANDS).get(test, ("-t", test))
    finished = subprocess.run(
        ["redis-benchmark", "-p", str(server.port), "-n", str(requests),
         "-c", str(CLIENTS), "-P", str(pipeline), "-d", str(value_bytes), "-r", str(keys), *what],
        capture_output=True, text=True, check=False)
    if finished.returncode != 0 or "throughput summary" not in finished.stdout:
        raise BenchError(f"redis-benchmark against {server.name}: "
                         f"{finished.stdout[-500:]}{finished.stderr[-500:]}")
    server.rest()
    after = server.cpu_seconds()
    spent = {name: (seconds - before.get(name, 0.0)) * 1e6 / requests
             for name, seconds in after.items()}
    return {**parse(finished.stdout), "cpu": spent}


def parse(output):
    summary = [float(number) for number in SUMMARY.search(output).group(1).split()]
    # The first list is by percentile; the first entry that reaches 99.9 holds the latency.
    p999 = next(float(latency) for percent, latency in PERCENTILE.findall(output)
                if float(percent) >= 99.9)
    return {"rps": float(RATE.search(output).group(1)), "p50": summary[2], "p99": summary[4],
            "p99.9": p999}


def run_raw(binary, directory, policy, value_bytes, keys, batches, repeats, seconds):
    """[{"what", "batch", "threads", "operations_per_second"}] of RocksDB alone."""
    finished = subprocess.run(
        [binary, "--dir", directory, "--policy", policy, "--value-bytes", str(value_bytes),
         "--keys", str(keys), "--batches", ",".join(map(str, batches)), "--repeats", str(repeats),
         "--seconds", str(seconds)],
        capture_output=True, text=True, check=False)
    if finished.returncode != 0:
        raise BenchError(f"{binary}: {finished.stderr}")
    return [json.loads(line) for line in finished.stdout.splitlines()]
