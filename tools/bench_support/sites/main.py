"""Measures sites between real processes (docs/sites.md). Each site has a network namespace, and a
round trip between two of them takes 80 ms. Needs root, nftables, vde-switch and vde-wirefilter.

  cut       Sites of 1, 2 and 3 shards are written to on all sides, with 1% of the packets lost.
            They are cut apart for ten minutes, with a failover and a slot move meanwhile. Ends with
            1 unless they are equal afterwards, counters are exact and nothing deleted is back.
  rate      SET at a site whose peer is up, or down, against a primary with one replica; on loopback
            and with a far peer
  lag       from a write until a client at another site has it; also the sends for each write
  bytes     what one command costs on the wire; on loopback
  catch-up  bytes and time until a site has the writes that it has missed
  failover  time until a peer follows again after a failover and after a slot move
  idle      bytes of an idle link, and how long deleted keys stay
  edges     memory and processor time of a hub with many edges; on loopback

  tools/bench_sites cut --cut-seconds 30
  tools/bench_sites catch-up --keys 100000
"""

from bench_support.shared.program import Flags, execute_parts
from bench_support.sites import figures
from bench_support.sites.cut import survive_cut
from bench_support.sites.edges import measure_hub


def main() -> None:
    flags = Flags(__doc__)
    flags.add_folders("syntropyd, syntropy and syntropy_bench_load")
    flags.add("--cut-seconds", 600, "for how long the sites are apart")
    flags.add("--keys", 1_000_000, "for catch-up and failover")
    flags.add("--seconds", 10.0, "of one measurement")
    flags.add("--repeats", 5, "of rate")
    flags.add("--edges", 100, "each is a process")
    execute_parts(flags, {"cut": survive_cut, "rate": figures.rate, "lag": figures.lag,
                          "bytes": figures.wire_bytes, "catch-up": figures.catch_up,
                          "failover": figures.failover, "idle": figures.idle,
                          "edges": measure_hub})
