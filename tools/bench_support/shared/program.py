"""A benchmark as a program: its flags, its errors and its exit status."""

import argparse
import os
import signal
import sys
import tempfile
from typing import Any, Callable, NoReturn, Optional, Union

from bench_support import ROOT
from harness.server import ServerFailure

BUILD = os.path.join(ROOT, "build")
Options = argparse.Namespace


class BenchError(Exception):
    """A measurement could not be taken."""


def subset_of(choices: tuple[str, ...]) -> Callable[[str], list[str]]:
    """The type of a flag that lists some of `choices`, with commas."""
    def subset(words: str) -> list[str]:
        if not set(words.split(",")) <= set(choices):
            raise argparse.ArgumentTypeError(f"{words}: choose from {', '.join(choices)}")
        return words.split(",")
    return subset


class Flags(argparse.ArgumentParser):
    """A benchmark's command line, with the flags that several benchmarks have."""

    def __init__(self, description: Optional[str], prog: Optional[str] = None) -> None:
        super().__init__(prog, description=description,
                         formatter_class=argparse.RawDescriptionHelpFormatter)

    def add(self, name: str, default: Union[int, float, str], text: str = "", **more: Any) -> None:
        """A flag whose value has the type of `default`. The help ends with the default."""
        shown = f"{default:g}" if isinstance(default, float) else default
        self.add_argument(name, type=type(default), default=default, help=f"{text} ({shown})",
                          **more)

    def add_subset(self, name: str, choices: tuple[str, ...], text: str = "") -> None:
        """A flag that lists some of `choices`, with commas. By default it has all."""
        self.add_argument(name, type=subset_of(choices), default=choices,
                          help=f"{text} ({','.join(choices)})")

    def add_syntropyd(self) -> None:
        self.add_argument("--syntropyd", default=os.path.join(BUILD, "bin", "syntropyd"))

    def add_folders(self, programs: str) -> None:
        """--binaries, and --dir for data_folder()."""
        self.add_argument("--binaries", default=os.path.join(BUILD, "bin"),
                          help=f"folder of {programs}")
        self.add_argument("--dir", help="folder for the data (a new one below build/)")

    def add_server_option(self) -> None:
        """Its value is the list of all words of all occurrences."""
        self.add_argument("--server-option", type=str.split, action="extend", default=[],
                          metavar="'--NAME VALUE'",
                          help="a further option for syntropyd; may be repeated")

    def add_json(self) -> None:
        self.add_argument("--json", metavar="FILE", help="write all samples there")


def data_folder(options: Options) -> "tempfile.TemporaryDirectory[str]":
    """A new folder below --dir or build/, since the system's temporary folder may be in memory."""
    parent = os.path.abspath(options.dir or BUILD)
    os.makedirs(parent, exist_ok=True)
    return tempfile.TemporaryDirectory(prefix="bench-", dir=parent)


def program_name() -> str:
    return f"tools/{os.path.basename(sys.argv[0])}"


def execute(run: Callable[[Options], Optional[bool]], options: Options,
            error_status: int = 1) -> NoReturn:
    """Runs a benchmark and exits: with 1 if `run` returns False, because it has found wrong data,
    and with `error_status` if a measurement could not be taken."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # the servers end with this program
    try:
        sys.exit(1 if run(options) is False else 0)
    except KeyboardInterrupt:
        sys.exit(130)
    except ModuleNotFoundError as error:
        message = (f"{error}. Install python3-redis and run this with the Python that has it: "
                   f"/usr/bin/python3 {program_name()}")
    except (BenchError, ServerFailure) as error:
        message = str(error)
    print(f"{program_name()}: {message}", file=sys.stderr)
    sys.exit(error_status)


def execute_parts(flags: Flags, parts: dict[str, Callable[[Options], None]]) -> NoReturn:
    """execute() for a benchmark with several parts: runs the one that is named, or all."""
    def run(options: Options) -> None:
        for name in [options.what] if options.what else parts:
            parts[name](options)
    flags.add_argument("what", nargs="?", choices=list(parts), help="(all)")
    execute(run, flags.parse_args())
