"""The benchmarks that tools/bench and tools/bench_* launch. README.md says where things are."""

import os
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
# The package `harness` of the end-to-end tests runs the processes and speaks RESP.
sys.path.append(os.path.join(ROOT, "tests", "e2e"))
