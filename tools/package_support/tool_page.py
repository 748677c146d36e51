"""Makes docs/cli.md from the help of the tool. Does no I/O."""

import re

from package_support.help_text import Entry, Help

INTRODUCTION = """# The command line tool

This page is generated from `syntropy --help` and the help of each command.
[The tool in detail](internals/tool.md) explains its reports.
"""
MIN_USES_OF_A_COMMON_OPTION = 10


def escape(text: str) -> str:
    return re.sub(r"([\\`*_<>|\[\]])", r"\\\1", text)


def table(heading: str, entries: list[Entry]) -> list[str]:
    rows = [
        f"| `{entry.term.replace('|', chr(92) + '|')}` | {escape(entry.text)} |"
        for entry in entries
    ]
    return [f"| {heading} | meaning |", "|---|---|", *rows, ""] if rows else []


def common_options(pages: list[Help]) -> list[Entry]:
    """Such as those for the address and the login, which would fill half of the page."""
    options = [entry for page in pages for entry in page.options]
    return [
        entry for place, entry in enumerate(options)
        if options.count(entry) >= MIN_USES_OF_A_COMMON_OPTION and options.index(entry) == place
    ]


def section_of(page: Help, common: list[Entry]) -> list[str]:
    lines = [f"## {' '.join(page.command)}", "", f"`{page.usage}`", ""]
    arguments: list[Entry] = []
    for section in page.sections:
        if section.title == "Subcommands":
            lines += table("command", section.entries)
        else:
            arguments += [entry for entry in section.entries if entry not in common]
        if text := "\n".join(section.lines).strip("\n"):
            title = [] if section.title == "Description" else [f"{section.title}:"]
            lines += ["```text", *title, re.sub(r"\n{3,}", "\n\n", text), "```", ""]
    return lines + table("argument", arguments)


def render(pages: list[Help]) -> str:
    common = common_options(pages)
    lines = [INTRODUCTION, "## Common options", "",
             "Most commands take these. The `--help` of a command lists all that it takes.", "",
             *table("option", common)]
    for page in pages:
        lines += section_of(page, common)
    return "\n".join(lines)
