"""A shard of two whose nodes write apart from each other, one after the other."""

from harness.cluster import SETTLE_TIMEOUT_S, Cluster
from harness.server import wait_until


class Parting:
    """`old` is the primary until fail_over(), and `new` from then on."""

    def __init__(self, test):
        self.old, self.new = Cluster(test, 2, node_timeout_ms=1000).create(1).nodes

    def part(self):
        """What the primary writes from now on reaches no other node."""
        self.old.text("WAIT", 1, 0)
        self.new.kill()

    def fail_over(self):
        self.old.kill()
        self.new.start()
        wait_until(lambda: self.new.call("CLUSTER", "FAILOVER", "TAKEOVER")[0] == "+",
                   SETTLE_TIMEOUT_S, "the replica takes over")
        wait_until(lambda: self.new.call("DEL", "probe")[0] == ":", SETTLE_TIMEOUT_S, "it serves")

    def rejoin(self):
        self.old.start()
        wait_until(lambda: self.old.is_linked() and self.new.text("WAIT", 1, 100) == "1",
                   SETTLE_TIMEOUT_S, "the old primary follows")
        wait_until(self.old.is_ok, SETTLE_TIMEOUT_S, "it serves reads")

    def set_aside(self):
        """The ids of the entries."""
        return [fields[0][1].decode() for _, fields in self.new.text("CLUSTER", "LISTSETASIDE")]
