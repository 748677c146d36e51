"""tools/bench. main.py names its modes, and turns.py says how it measures."""
