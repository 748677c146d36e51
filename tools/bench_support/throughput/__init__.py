"""tools/bench: main.py measures the workloads of workloads.py, and tables.py prints them."""
