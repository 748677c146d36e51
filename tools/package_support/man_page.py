"""Turns a help text into a man page."""

import itertools
import re
import textwrap
from typing import Iterator

from package_support.help_text import Help

ESCAPES = str.maketrans({"\\": r"\e", "-": r"\-", "'": r"\(aq", "`": r"\(ga", '"': r"\(dq",
                         "~": r"\(ti", "^": r"\(ha"})


def escape(text: str) -> str:
    """One line that roff prints as it is, so that it can be pasted into a shell."""
    return (r"\&" if text.startswith(".") else "") + text.translate(ESCAPES)


def prose(lines: list[str]) -> Iterator[str]:
    """Paragraphs are filled. Indented lines are tables or examples, and keep their layout."""
    for (blank, indented), group in itertools.groupby(
            lines, lambda line: (not line.strip(), line.startswith(" "))):
        if not blank:
            body = [escape(line) for line in group]
            yield from [".PP", ".nf", *body, ".fi"] if indented else [".PP", *body]


def render(page: Help, version: str, date: str) -> str:
    name = "-".join(page.command)
    first = next((line for line in page.sections[0].lines if line), name)
    summary = textwrap.shorten(re.split(r"[.:](?: |$)", first)[0], 120, placeholder=" ...")
    out = [f'.TH {escape(name.upper())} 1 {date} "Syntropy {version}" "Syntropy Manual"',
           ".nh", ".ad l", ".SH NAME", rf"{escape(name)} \- {escape(summary)}",
           ".SH SYNOPSIS", escape(page.usage)]
    for section in page.sections:
        out += [f".SH {escape(section.title.upper())}", *prose(section.lines)]
        for entry in section.entries:
            value = escape(entry.value).replace("|", r"|\:")  # a line may break there
            out += [".TP", rf"\fB{escape(', '.join(entry.names))}\fR {value}".rstrip(),
                    escape(entry.text)]
    related = {"syntropy", "syntropyd", "-".join(page.command[:-1]),
               *(f"{name}-{subcommand}" for subcommand in page.subcommands)} - {name, ""}
    out += [".SH SEE ALSO", ",\n".join(f".BR {escape(other)} (1)" for other in sorted(related))]
    return "\n".join(out) + "\n"
