"""Measures a stream under XADD with MAXLEN: speed, disk use and memory for each tenth of the run.

  tools/bench_streams                      ten million entries: a few minutes
  tools/bench_streams --entries 1000000

tools/bench --filter xadd,xreadgroup,xrange compares the speed of streams with other servers'.
"""

import os

from bench_support.shared.generator import Generator, Load
from bench_support.shared.program import Flags, Options, execute
from bench_support.shared.servers import Server

XADD = "XADD s MAXLEN ~ 10000 * field 0123456789a;"


def run(options: Options) -> None:
    load = Load((XADD,), requests=max(1, options.entries // 10))
    with Server(options.syntropyd) as server:
        generator = Generator(os.path.dirname(server.binary))
        for tenth in range(1, 11):
            rate = generator.run(server, load)["rps"]
            print(f"{tenth * load.requests:,} entries: {rate:,.0f} a second, "
                  f"{server.disk_text()}, {server.memory_text()}", flush=True)


def main() -> None:
    flags = Flags(__doc__)
    flags.add("--entries", 10_000_000, "of the whole run")
    flags.add_syntropyd()
    execute(run, flags.parse_args())
