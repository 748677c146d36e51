"""A steady writer at each member. A write sets two new keys at once, so a torn write shows."""

import itertools
import threading
import time

from harness.workload import longest_gap_s

TAG = "{f}"  # all keys of a row have this hash tag
PREFIX = f"{TAG}written:"
HALVES = (":a", ":b")
PAUSE_S = 0.01
TIMEOUT_S = 0.5  # a writer then gives up its request, and sends the next on a new connection


def keys_of(name):
    return [name + half for half in HALVES]


class Writers:
    """A writer stays with its member, and follows no redirection. Use them from one thread."""

    def __init__(self, group):
        self.group = group
        self.timeout_s = TIMEOUT_S
        self.numbers = itertools.count()
        self.acknowledged = []  # (time, name)
        self.threads = []
        self.is_stopping = threading.Event()

    def start(self):
        self.is_stopping.clear()
        self.threads = [threading.Thread(target=self._write, args=(member,))
                        for member in self.group.members]
        for thread in self.threads:
            thread.start()

    def stop(self):
        """No request is open afterwards."""
        self.is_stopping.set()
        for thread in self.threads:
            thread.join()

    def _write(self, member):
        client = self.group.client(member, self.timeout_s)
        while not self.is_stopping.wait(PAUSE_S):
            name = f"{PREFIX}{next(self.numbers):07}"
            if client.write(keys_of(name)):
                self.acknowledged.append((time.monotonic(), name))
        client.close()

    def longest_pause_s(self, since):
        """The longest time without an acknowledgement, from `since` to the last one."""
        times = sorted(at for at, _ in self.acknowledged)
        return longest_gap_s(times, since, times[-1])

    def lost(self, stored):
        """The acknowledged writes that the keys `stored` lack, wholly or in part."""
        return [name for _, name in self.acknowledged if not stored.issuperset(keys_of(name))]

    @staticmethod
    def torn(stored):
        """The writes, acknowledged or not, of which `stored` has only one key."""
        names = {key.rpartition(":")[0] for key in stored}
        return [name for name in names if not stored.issuperset(keys_of(name))]
