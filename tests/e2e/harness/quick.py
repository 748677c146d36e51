"""A plain `tools/test` is a quick run: it leaves out the heavy cases, and runs fewer seeds.

Every other run is whole, also that of one file by hand. tests/README.md says what is heavy.
"""

import math
import os
import unittest

IS_QUICK = bool(os.environ.get("SYNTROPY_QUICK"))

heavy = unittest.skipIf(IS_QUICK, "heavy: tools/test --all runs it")


def quick_share(count):
    """How many of `count` seeds, rounds or steps this run does: all, or a fifth."""
    return math.ceil(count / 5) if IS_QUICK else count
