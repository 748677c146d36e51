"""For tests of clients that wait or listen."""

from harness.case import wait_until
from harness.cli import CompareCase
from harness.cluster import SETTLE_TIMEOUT_S


def plain(reply):
    """Without the types."""
    value = reply[1]
    if isinstance(value, (list, tuple)):
        return [plain(one) for one in value]
    return value.decode() if isinstance(value, bytes) else value


class WaitingCase(CompareCase):
    def await_waiters(self, owner, count):
        wait_until(lambda: f"clients_in_timeout_table:{count}\r" in owner.text("INFO", "clients"),
                   SETTLE_TIMEOUT_S, f"{count} clients wait")

    def waiters(self, server, *commands):
        """They begin to wait in this order."""
        observer = self.connect(server)
        clients = [self.connect(server) for _ in commands]
        for count, (client, command) in enumerate(zip(clients, commands), 1):
            client.send(*command.split())
            self.await_waiters(observer, count)
        return clients

    def listener(self, server, classes):
        client = self.connect(server)
        client.text("CONFIG", "SET", "notify-keyspace-events", classes)
        client.call("PSUBSCRIBE", "__keyspace@0__:*")
        return client

    def assert_events(self, listener, names):
        self.assertEqual([plain(listener.read())[3] for _ in names.split()], names.split())

    def tracker(self, server, *options):
        client = self.connect(server)
        client.call("HELLO", 3)
        client.text("CLIENT", "TRACKING", "ON", *options)
        return client
