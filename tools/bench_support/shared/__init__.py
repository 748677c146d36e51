"""What all benchmarks share: flags, servers, clusters, load, repeats and reports."""
