"""Turns the help texts of a program into a completion script for bash."""

import shlex

from package_support.help_text import Help

# If the function offers nothing, bash completes file names.
SCRIPT = """# Completion for {program}, generated from its --help.
_{program}() {{
  local current=${{COMP_WORDS[COMP_CWORD]}} command={program} word words options
  for word in "${{COMP_WORDS[@]:1:COMP_CWORD-1}}"; do
    case "$command $word" in
      {commands}) command+=" $word" ;;
    esac
  done
  case $command in
{offers}
  esac
  [[ $current != -* ]] || words=$options
  case "$command ${{COMP_WORDS[COMP_CWORD-1]}}" in
{values}
  esac
  mapfile -t COMPREPLY < <(compgen -W "$words" -- "$current")
}}
complete -o default -F _{program} {program}
"""


def quoted(words: list[str]) -> str:
    return shlex.quote(" ".join(words))


def render(pages: list[Help]) -> str:
    """`pages` holds the program first, then its subcommands."""
    offers, values = [], []
    for page in pages:
        names = [name for option in page.options for name in option.names]
        offers.append(f"    {quoted(page.command)}) words={quoted(page.subcommands)} "
                      f"options={quoted(names)} ;;")
        values += [f"    {quoted([*page.command, name])}) words={quoted(option.choices)} ;;"
                   for option in page.options if option.takes_value for name in option.names]
    return SCRIPT.format(program=pages[0].command[0],
                         commands=" | ".join(quoted(page.command) for page in pages),
                         offers="\n".join(offers), values="\n".join(values))
