"""The examples of the README and the manual, and which of them a test has taken."""

import re
import textwrap
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
BLOCK = re.compile(r"^```\w*\n(.*?)^```$|(?<=\n\n)((?: {4}[^\n]*\n)+)", re.M | re.S)
taken = set()


def blocks_of(path):
    found = BLOCK.findall(path.read_text(encoding="utf-8"))
    return [textwrap.dedent(fenced or indented).strip() for fenced, indented in found]


PAGES = {"README": blocks_of(TOP / "README.md"),
         **{str(path.relative_to(TOP / "docs").with_suffix("")): blocks_of(path)
            for path in TOP.glob("docs/**/*.md") if path.stem != "README"}}


def example(page, words):
    """The block of the page that is `words`, or else the only one that has them."""
    blocks = PAGES[page]
    found = {words} if words in blocks else {block for block in blocks if words in block}
    assert len(found) == 1, f"{len(found)} examples of {page} have {words!r}"
    (block,) = found
    taken.add((page, block))
    return block


def lines(page, words):
    """Its commands one by one, without their comments."""
    text = example(page, words).replace("\\\n", "")
    return [re.sub(r" {2,}#.*", "", line) for line in text.splitlines()]


def transcript(page, words, prompt="$ "):
    """Its commands, each with the lines that it is shown to print."""
    parts = re.split(f"^{re.escape(prompt)}", example(page, words), flags=re.M)[1:]
    return [(command, shown) for command, *shown in map(str.splitlines, parts)]


def untaken():
    return [(page, block) for page, blocks in PAGES.items() for block in blocks
            if (page, block) not in taken]
