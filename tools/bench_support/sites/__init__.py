"""tools/bench_sites."""
