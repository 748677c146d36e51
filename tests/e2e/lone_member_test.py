#!/usr/bin/env python3
"""A member's folder serves only with the options of its set, or after it has left."""

import subprocess

from harness.case import E2ETest, main, wait_until
from harness.cluster import SETTLE_TIMEOUT_S


class LoneMember(E2ETest):
    def stopped_member(self):
        """The set, a replica that has the key `lock` and is stopped, and that replica's options."""
        members = self.new_set().start()
        primary, member = members.primary(), members.replicas()[0]
        primary.text("SET", "lock", "held")
        self.assertEqual(primary.call("WAIT", 2, 20_000), (":", b"2"))
        member.disconnect()
        member.server.stop()
        options, member.server.args = member.server.args, []
        return members, member, options

    def test_without_its_options_it_is_refused_and_returns_unharmed(self):
        members, member, options = self.stopped_member()
        self.assertIn("--leave-set yes", member.server.refused_start())
        checked = subprocess.run([*member.server.command_line(), "--check-config"], text=True,
                                 capture_output=True, check=False)
        self.assertEqual(checked.returncode, 1)
        self.assertIn("--leave-set yes", checked.stderr)

        member.server.args = [*options, "--leave-set", "yes"]
        self.assertIn("'leave-set' makes a single node", member.server.refused_start())
        member.server.args = options
        members.start()
        member.text("READONLY")
        self.assertEqual(member.text("GET", "lock"), "held")

    def test_one_that_has_left_keeps_its_writes_and_stays_out(self):
        members, member, options = self.stopped_member()
        member.server.args = ["--leave-set", "yes"]
        client = self.connect(member.server.start())
        self.assertEqual((client.text("GET", "lock"), client.text("SET", "own", 1)), ("held", "OK"))
        member.server.stop()

        member.server.args = options
        member.server.start()
        wait_until(lambda: "has keys" in member.server.log_tail(), SETTLE_TIMEOUT_S,
                   "it says why it joins nothing")
        self.assertEqual(members.primary().call("EXISTS", "own"), (":", b"0"))
        member.server.stop()

        member.server.args = []
        self.assertEqual(self.connect(member.server.start()).text("GET", "own"), "1")


if __name__ == "__main__":
    main()
