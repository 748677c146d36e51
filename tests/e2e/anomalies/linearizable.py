"""Whether the history of a register is linearizable, if no value is written twice.

Gibbons and Korach, "Testing Shared Memories", SIAM Journal on Computing 26(4), 1997. The write of a
value and its reads have a *zone*, between their earliest end and their latest start. If that end
comes first, the register must hold the value all through the zone. Otherwise it must hold the value
at some moment of the zone.
"""

import collections
import math

Operation = collections.namedtuple("Operation", "value start end")


def is_linearizable(writes, reads):
    """The register begins as None. A write with an unknown outcome ends at math.inf. A refused
    write is not listed."""
    written = {write.value: write for write in [Operation(None, -math.inf, -math.inf), *writes]}
    zones = {value: [write.end, write.start] for value, write in written.items()}
    for read in reads:
        if read.value not in written or read.end < written[read.value].start:
            return False
        zone = zones[read.value]
        zone[:] = min(zone[0], read.end), max(zone[1], read.start)
    held = sorted(zone for zone in zones.values() if zone[0] < zone[1])
    if any(later[0] < earlier[1] for earlier, later in zip(held, held[1:])):
        return False
    return not any(first < start and end < last
                   for end, start in zones.values() if end >= start for first, last in held)
