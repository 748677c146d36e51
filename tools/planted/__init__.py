"""The parts of tools/test --planted: faults.py reads the faults, workshop.py links a program with
one, programs.py runs the tests, report.py prints, __main__.py goes through the list."""
