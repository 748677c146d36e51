"""Compares a server with Redis 7.4, command by command.

steps.py runs the same steps on both, rules.py says what may differ, generator.py and growth.py invent
steps, table.py reads hand-written ones, shrink.py makes a failing sequence short.
"""
