"""Man pages, completion and docs/cli.md follow the help: help_test.py <folder of this build>."""

import os
import re
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tools"))
from package_support import completion, documents, help_text  # noqa: E402
from package_support import man_page, manual, tool_page  # noqa: E402

BIN = Path(sys.argv.pop()).resolve() / "bin"
PAGES = {name: documents.read_help(BIN / name) for name in ("syntropy", "syntropyd")}


def complete(line, pages=None):
    words = line.split(" ")
    script = completion.render(pages or PAGES[words[0]])
    script += 'COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)); "_$1"; echo "${COMPREPLY[*]}"'
    return subprocess.check_output(["bash", "-eus", *words], input=script, text=True).split()


class HelpTexts(unittest.TestCase):
    def test_completes_subcommands_options_and_values(self):
        for line, expected in {
            "syntropy clu": ["cluster"],
            "syntropy cluster reb": ["rebalance"],
            "syntropy cluster rebalance -p 1 --thr": ["--threshold"],
            "syntropy cluster rebalance --by t": ["traffic"],
            "syntropy compare a b --output ": ["text", "json"],
            "syntropy status --thr": [],
            "syntropy import ": [],
            "syntropyd --check": ["--check-config"],
            "syntropyd a.conf --appendfsync a": ["always"],
            "syntropyd --io-threads ": ["auto"],
            "syntropyd --dir ": [],
        }.items():
            self.assertEqual(complete(line), expected, line)

    def test_man_pages_lose_no_word(self):
        for page in PAGES["syntropy"] + PAGES["syntropyd"]:
            text = subprocess.check_output([*page.command, "--help"], text=True,
                                           executable=BIN / page.command[0])
            man = man_page.render(page, "1", "2000-01-01").lower()
            lost = {word for word in re.findall(r"\w+", text.lower()) if word not in man}
            self.assertLessEqual(lost, {"usage", "true", "false"}, page.command)

    def test_the_manual_has_the_help_of_the_tool(self):
        page, text = manual.TOP / "docs/cli.md", tool_page.render(PAGES["syntropy"])
        if os.environ.get("SYNTROPY_REWRITE_GOLDENS"):
            page.write_text(text, "utf-8")
        self.assertTrue(page.read_text("utf-8") == text,
                        "docs/cli.md is out of date: run this test with SYNTROPY_REWRITE_GOLDENS=1")

    def test_links_of_a_packaged_page(self):
        self.assertEqual(
            manual.with_packaged_links("CHANGELOG.md", "[a](docs/a.md#b) [c](https://c)"),
            "[a](manual/a.md#b) [c](https://c)")
        self.assertEqual(
            manual.with_packaged_links("docs/internals/a.md", "[b](../b.md) [c](../../rpc/c.h)"),
            "[b](../b.md) c (`rpc/c.h`)")

    def test_a_new_subcommand_is_found(self):
        texts = {"x": "Usage: x\nSubcommands:\n  new   Is new",
                 "new": "Usage: x new\nOptions:\n  --no-wait{false}   Returns at once"}
        pages = list(help_text.discover(["x"], lambda command: texts[command[-1]]))
        self.assertEqual(complete("x new -", pages), ["--no-wait"])

    def test_text_is_never_a_roff_request(self):
        self.assertEqual(man_page.escape(r".so 'a\n'"), r"\&.so \(aqa\en\(aq")

    def test_an_unknown_layout_is_an_error(self):
        with self.assertRaisesRegex(ValueError, "x --help"):
            help_text.parse(["x"], "no such option")


if __name__ == "__main__":
    unittest.main()
