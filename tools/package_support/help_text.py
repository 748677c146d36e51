"""Reads what `syntropyd --help` and `syntropy [SUBCOMMAND ...] --help` print. Does no I/O."""

import re
from dataclasses import dataclass, field
from typing import Callable, Iterator

HEADING = re.compile(r"[A-Z][\w ,-]{0,50}:")
NAMED_LISTS = ("Positionals", "Subcommands")
MAX_DEPTH = 5


@dataclass
class Entry:
    """An option, a positional argument or a subcommand."""

    term: str  # as printed: "-p,--port UINT=7379"
    text: str

    def _split(self) -> tuple[str, str]:
        # CLI11 prints the value that a flag stands for in braces: --no-wait{false}.
        names, _, value = re.sub(r", (?=-)", ",", self.term).partition(" ")
        return re.sub(r"\{.*?\}", "", names), value

    @property
    def names(self) -> list[str]:
        return self._split()[0].split(",")

    @property
    def value(self) -> str:
        """What follows the names: type, default and conditions."""
        return self._split()[1]

    @property
    def takes_value(self) -> bool:
        return bool(self.value) and not self.value.startswith(("Needs:", "Excludes:", "(Env:"))

    @property
    def choices(self) -> list[str]:
        """The words that the value may be. Empty if the help lists none."""
        listed = re.search(r"\{([\w,-]+)\}", self.value)
        if listed:
            return listed[1].split(",")
        words = re.split("[ =]", self.value)[0].rpartition(":")[2].split("|")
        return [word for word in words if len(words) > 1 and re.fullmatch(r"[\w-]+", word)]


@dataclass
class Section:
    title: str
    entries: list[Entry] = field(default_factory=list)
    lines: list[str] = field(default_factory=list)  # if it is no list of entries


@dataclass
class Help:
    command: list[str]  # ["syntropy", "cluster", "add"]
    usage: str
    sections: list[Section]  # the first is the description

    @property
    def options(self) -> list[Entry]:
        entries = [entry for section in self.sections for entry in section.entries]
        # The server explains its own flags in a table. There "--name value" is a placeholder.
        rows = (re.match(r"  (--[\w-]+(?:, -\w)?)  ", line) for line in self.sections[0].lines)
        entries += [Entry(row[1], "") for row in rows if row]
        return [entry for entry in entries if entry.term.startswith("-")]

    @property
    def subcommands(self) -> list[str]:
        return [entry.names[0] for section in self.sections if section.title == "Subcommands"
                for entry in section.entries]


def read_section(title: str, lines: list[str]) -> Section:
    if title not in NAMED_LISTS and not lines[0].startswith("  -"):
        return Section(title, lines=lines)
    entries: list[Entry] = []
    for line in lines:
        if line.startswith("   ") and entries:
            entries[-1].text = f"{entries[-1].text} {line.strip()}".strip()
        else:
            # CLI11 starts a description in column 30, after as little as one blank.
            term, _, text = line.strip().partition("  ")
            if not text and re.match(r".{29} (?!Needs:|Excludes:)[A-Z][a-z ]", line):
                term, text = line[2:29], line[30:]
            entries.append(Entry(term, text.strip()))
    return Section(title, entries)


def parse(command: list[str], text: str) -> Help:
    """Raises ValueError if the text has no usage line."""
    description = Section("Description")
    page = Help(command, "", [description])
    lines = text.splitlines()
    while lines:
        line = lines.pop(0)
        if line.startswith("Usage: ") and not page.usage:
            page.usage = line.removeprefix("Usage: ")
        elif HEADING.fullmatch(line) and lines and lines[0].startswith(" "):
            body = []
            while lines and lines[0].startswith(" "):
                body.append(lines.pop(0))
            page.sections.append(read_section(line[:-1], body))
        else:
            description.lines.append(line)
    if not page.usage:
        raise ValueError(f"'{' '.join(command)} --help' printed no line that starts with 'Usage:'")
    return page


def discover(command: list[str], help_of: Callable[[list[str]], str]) -> Iterator[Help]:
    """The help of `command`, then that of all subcommands below it."""
    if len(command) > MAX_DEPTH:
        raise ValueError(f"'{' '.join(command)}' is nested more than {MAX_DEPTH} deep")
    page = parse(command, help_of(command))
    yield page
    for name in page.subcommands:
        yield from discover([*command, name], help_of)
