"""Measures what TLS and a restricted user cost: GET of 100 bytes, 50 clients, pipelines of 16.

Three redis-benchmarks stay connected to one server, and take turns of a quarter of a second. So
handshakes don't count, and a machine whose speed changes treats all three alike. Prints medians, as
ratios to the default user without TLS.
"""

import contextlib
import itertools
import signal
import statistics
import subprocess
import tempfile
import time
from typing import Iterator

from bench_support.shared import load
from bench_support.shared.client import Client
from bench_support.shared.program import BenchError, Flags, Options, execute
from bench_support.shared.repeats import median
from bench_support.shared.servers import Server, cpu_seconds_in
from harness.certificates import Certificate
from harness.server import free_port

USER = "--user app on >pw ~session:* ~key:* +@all -@dangerous +config|get".split()
ROWS = "-r 100000 -d 100".split()
PIPELINE = 16
TURN_S = 0.25
Turn = dict[str, float]  # "rate" in requests a second, and the server's "cpu_us" for each


@contextlib.contextmanager
def paused_load(port: int, *flags: str) -> Iterator[subprocess.Popen[bytes]]:
    command = load.command_line(port, 2_000_000_000, PIPELINE, "--csv", *ROWS, "-t", "get", *flags)
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        try:
            time.sleep(1)  # until it is connected
            process.send_signal(signal.SIGSTOP)
            yield process
        finally:
            process.kill()


def take_turn(process: subprocess.Popen[bytes], observer: Client) -> Turn:
    def counters() -> list[float]:
        info = observer.info("stats", "cpu")
        return [time.perf_counter(), int(info["keyspace_hits"]), cpu_seconds_in(info)]

    process.send_signal(signal.SIGCONT)
    time.sleep(TURN_S / 10)
    before = counters()
    time.sleep(TURN_S)
    seconds, requests, cpu_seconds = (end - begin for begin, end in zip(before, counters()))
    process.send_signal(signal.SIGSTOP)
    if requests == 0:
        raise BenchError(f"no GET was answered for {process.args!r}")
    return {"rate": requests / seconds, "cpu_us": 1e6 * cpu_seconds / requests}


def run(options: Options) -> None:
    with contextlib.ExitStack() as stack:
        own = Certificate(stack.enter_context(tempfile.TemporaryDirectory()))
        tls_port = free_port()
        server = stack.enter_context(
            Server(options.syntropyd, ["--tls-port", tls_port, *own.server_options, *USER]))
        load.run(server, 1_000_000, PIPELINE, *ROWS, "-t", "set")
        ways = {"plain": [server.port], "ACL": [server.port, "--user", "app", "-a", "pw"],
                "TLS": [tls_port, *own.client_options]}
        loads = {name: stack.enter_context(paused_load(*way)) for name, way in ways.items()}
        observer = Client(server.port)
        turns: dict[str, list[Turn]] = {name: [] for name in ways}
        orders = itertools.islice(itertools.cycle(itertools.permutations(ways)), options.repeats)
        for name in itertools.chain(*orders):
            turns[name].append(take_turn(loads[name], observer))
    for name, own_turns in turns.items():
        low, middle, high = statistics.quantiles(
            turn["rate"] / plain["rate"] for turn, plain in zip(own_turns, turns["plain"]))
        print(f"{name}: {median(own_turns, 'rate'):,.0f} a second, "
              f"{middle:.3f} (quartiles {low:.2f} and {high:.2f}); "
              f"{median(own_turns, 'cpu_us'):.2f} us of the server each")


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--repeats", 60, "turns of each")
    flags.add_syntropyd()
    options = flags.parse_args()
    if options.repeats < 2:
        flags.error("--repeats must be at least 2")
    execute(run, options)
