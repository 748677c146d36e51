"""tools/bench. workloads.py names its rows, and turns.py says how it measures."""
