#!/usr/bin/env python3
"""A field of a hash that expires is told to those who cache or listen."""

from harness.case import main
from harness.cluster import Cluster
from harness.waiting import WaitingCase, plain

SMALL, LARGE = "x", "x" * 20_000


class FieldExpiry(WaitingCase):
    def test_a_cache_is_invalidated_and_an_event_published(self):
        server = self.start_server()
        client = self.connect(server)
        for key, value in (("small", SMALL), ("large", LARGE)):
            client.call("HSET", key, "a", value, "b", 1)
            listener, cache = self.listener(server, "KA"), self.tracker(server)
            # The field can't expire between these, and nothing else invalidates the key for them.
            cache.text("CLIENT", "TRACKING", "ON", "NOLOOP")
            cache.pipeline([["MULTI"], ["HPEXPIRE", key, 300, "FIELDS", 1, "b"],
                            ["HGET", key, "b"], ["EXEC"]])
            self.assertEqual(plain(cache.read()), ["invalidate", [key]])
            self.assert_events(listener, "hexpire hexpired")
            client.call("HPEXPIRE", key, 1, "FIELDS", 1, "a")
            self.assert_events(listener, "hexpire hexpired del")

    def test_a_replica_tells_it_too(self):
        primary, replica = Cluster(self, 2).create(1).nodes
        listeners = [self.listener(node.server, "Kgh") for node in (primary, replica)]
        for key, value in (("small", SMALL), ("large", LARGE)):
            primary.call("HSET", key, "a", value, "b", 1)
            for field, expected in (("b", ["hexpired"]), ("a", ["hexpired", "del"])):
                primary.call("HPEXPIRE", key, 1000, "FIELDS", 1, field)
                for listener in listeners:
                    names = (plain(reply)[3] for reply in iter(listener.read, None))
                    told = (name for name in names if name not in ("hset", "hexpire"))
                    self.assertEqual([next(told) for _ in expected], expected)


if __name__ == "__main__":
    main()
