"""The till of docs/examples, built against the installed package: till_test.py TILL."""

import pathlib
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))

from harness.case import E2ETest, main  # noqa: E402
from harness.sites import Site  # noqa: E402

TILL = sys.argv.pop(1)


class Till:
    def __init__(self, test, *arguments):
        self.process = test.enterContext(subprocess.Popen(
            [TILL, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        test.addCleanup(self.process.kill)

    def say(self, line):
        print(line, file=self.process.stdin, flush=True)
        return next(answer[2:].strip() for answer in self.process.stdout if answer.startswith("> "))


class TillTest(E2ETest):
    def test_tills_sell_offline_are_killed_and_add_up(self):
        hub = Site(self.new_server, "hub").start().create()
        self.addCleanup(hub.disconnect)
        hub.text("HSET", "{prices}", "tea", 3)
        hub.text("HINCRBY", "{shop}stock", "tea", 1000)
        home = pathlib.Path(hub.nodes[0].server.home)
        folders, tills = [home / "till1", home / "till2"], []
        for folder in folders:
            invitation = folder.with_suffix(".invitation")
            invitation.write_text(
                hub.do("invite", folder.name, "--edge", "--write", "{shop}", "--read", "{prices}"))
            tills.append(Till(self, folder, invitation))
            self.assertEqual(tills[-1].say("stock tea"), "1000 tea")

        hub.nodes[0].kill()
        for count, till in enumerate(tills, 1):
            for _ in range(100):
                self.assertEqual(till.say(f"sell tea {count}"), f"sold {count} tea at 3")
        self.assertIn("not in sync with the site 'hub'", tills[0].say("sync"))
        for till in tills:
            till.process.kill()
            till.process.wait()
        tills = [Till(self, folder) for folder in folders]
        self.assertEqual([till.say("stock tea") for till in tills], ["900 tea", "800 tea"])

        hub.start().text("HSET", "{prices}", "tea", 4)
        self.assertEqual([till.say("sync") for till in tills + tills], ["in sync"] * 4)
        self.assertEqual([till.say("stock tea") for till in tills], ["700 tea"] * 2)
        self.assertEqual(
            (hub.text("HGET", "{shop}stock", "tea"), hub.text("LLEN", "{shop}receipts")),
            ("700", "200"))
        self.assertEqual(hub.do("compare"), "till1: equal\ntill2: equal\n")
        self.assertEqual(tills[0].say("sell tea 1"), "sold 1 tea at 4")


if __name__ == "__main__":
    main()
