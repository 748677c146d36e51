"""tools/bench_wide: each interface beside its best peer."""
