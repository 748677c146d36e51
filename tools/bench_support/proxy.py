"""Measures what a client that knows no cluster pays: forwarded requests against direct access.

A cluster of six nodes on this machine, three primaries and a replica each. 50 connections of
redis-benchmark set and get rows at random, in turn

  direct   as a client that knows the cluster: each request goes to the owner (--cluster)
  proxy    as one that doesn't: all connections go to one primary, with cluster-routing proxy

One connection of python3-redis does the same: direct, with keys that the node owns, and proxy, with
keys that lie everywhere.

Prints requests a second, medians of the rounds (least - greatest), and their ratio.

  tools/bench_proxy                                  about 2 minutes
  tools/bench_proxy --pipelines 1,16,64 --repeats 3

Needs redis-benchmark, redis-cli and python3-redis.
"""

import itertools
import random
import time

from bench_support.shared import load, report
from bench_support.shared.cluster import HOST, LocalCluster, lies_in, slots_of
from bench_support.shared.program import Flags, Options, execute
from bench_support.shared.repeats import in_turn
from harness.cluster import Node

NODES = 6
NODE_TIMEOUT_MS = 5000
ROUTING = {"direct": "redirect", "proxy": "proxy"}
WAYS = tuple(ROUTING)
TESTS = ("set", "get")
# Requests at pipeline 1 and above, so that each measurement takes some seconds.
REQUESTS_FACTOR = 8
PYTHON_S = 2  # for which python3-redis writes or reads
# Of its keys, where the node owns them all: as many hash tags as it takes.
OWN_TAGS = 1000


def benchmark_rate(options: Options, node: Node, way: str, test: str, pipeline: int) -> float:
    requests = options.requests * (1 if pipeline == 1 else REQUESTS_FACTOR)
    return float(load.run(node.server, requests, pipeline, "-t", test, "-d", options.value_bytes,
                          "-r", options.keys, *(["--cluster"] if way == "direct" else []))["rps"])


def python_rate(options: Options, node: Node, way: str, test: str, pipeline: int) -> float:
    import redis  # type: ignore[import]
    slots = slots_of(node)
    tags = [f"{{{tag}}}" for tag in range(10 * OWN_TAGS) if lies_in(slots, str(tag))][:OWN_TAGS]
    client = redis.Redis(host=HOST, port=node.port)
    value = "x" * options.value_bytes
    chance = random.Random(1)
    requests, begin = 0, time.monotonic()
    while time.monotonic() - begin < PYTHON_S:
        pipe = client.pipeline(transaction=False)
        for _ in range(pipeline):
            number = chance.randrange(options.keys)
            key = f"{tags[number % len(tags)]}:{number}" if way == "direct" else f"key:{number}"
            if test == "set":
                pipe.set(key, value)
            else:
                pipe.get(key)
        pipe.execute()
        requests += pipeline
    client.close()
    return requests / (time.monotonic() - begin)


def run(options: Options) -> None:
    report.print_machine()
    pipelines = [int(word) for word in options.pipelines.split(",")]
    clients = {"redis-benchmark": benchmark_rate, "redis-py": python_rate}
    results: dict[tuple[str, str, int], dict[str, list[float]]] = {
        row: {way: [] for way in WAYS} for row in itertools.product(clients, TESTS, pipelines)}
    with LocalCluster(options.syntropyd, NODES, NODE_TIMEOUT_MS) as cluster:
        cluster.create_by_redis_cli()
        node = cluster[0]  # redis-cli makes a primary of it
        for repeat, test, pipeline in itertools.product(range(options.repeats), TESTS, pipelines):
            for way in in_turn(WAYS, repeat):
                node.call("CONFIG", "SET", "cluster-routing", ROUTING[way])
                rates = {client: measure(options, node, way, test, pipeline)
                         for client, measure in clients.items()}
                for client, rate in rates.items():
                    results[client, test, pipeline][way].append(rate)
                report.say(f"round {repeat + 1} of {options.repeats}, {test}, pipeline {pipeline}, "
                           f"{way}: " + ", ".join(f"{name} {rates[name]:,.0f}" for name in rates))
    report.print_table(["client", "", "pipeline", "direct, requests/s", "proxy, requests/s",
                        "ratio"])
    for (client, test, pipeline), by_way in sorted(results.items()):
        report.print_row([client, test.upper(), pipeline,
                          *(report.spread(by_way[way], ",.0f") for way in WAYS),
                          report.ratio(by_way["proxy"], by_way["direct"])])


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--pipelines", "16", metavar="N,...")
    flags.add("--repeats", 5, "rounds of measurements")
    flags.add("--requests", 50_000, f"at pipeline 1; {REQUESTS_FACTOR} times as many above")
    flags.add("--keys", 1_000_000, "drawn from")
    flags.add("--value-bytes", 100, "size of a value")
    flags.add_syntropyd()
    execute(run, flags.parse_args())
