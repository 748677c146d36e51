"""Faults of disks, links and names on real processes. Start reading with rows.py."""
