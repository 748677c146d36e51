"""Checks code that is newer than the release, with clang-format, clang-tidy, flake8 and mypy.

    python3 tests/lint/new_code.py format|python|types|tidy|analyzer [build folder]

released_files.txt names the C++ and Python files of the release. Those are left alone. If one is
moved, its line there changes. All others must be free of complaints. Tests need no types, and
clang-tidy doesn't look at them. The settings are .clang-format, .clang-tidy, .flake8, .mypy.ini.

Exits with 1 if there are complaints, and with 77 (skipped, for ctest) if the tool isn't installed.
"""

import functools
import os
import re
import shutil
import subprocess
import sys

import lint
import tidy

OWN = os.path.dirname(os.path.abspath(__file__))
TOP = os.path.dirname(os.path.dirname(OWN))
SKIPPED = 77
# Each version formats and complains in its own way. Debian 12 has these. From version 22 on,
# clang-tidy skips the headers of libraries, which makes it several times as fast.
LLVM_VERSIONS = {"clang-format": 14, "clang-tidy": 22}


def released():
    with open(os.path.join(OWN, "released_files.txt"), encoding="utf-8") as file:
        return frozenset(file.read().split())


def is_python(path, text):
    return path.endswith(".py") or re.match(r"#!.*\bpython", text) is not None


def is_cpp(path):
    return path.endswith((".cc", ".h"))


def new_files(files, old):
    """(C++, Python) paths among `files`, which maps paths to texts, that aren't in `old`."""
    new = sorted(path for path in files if path not in old)
    return [p for p in new if is_cpp(p)], [p for p in new if is_python(p, files[p])]


def skip(why):
    print(f"skipped: {why}")
    sys.exit(SKIPPED)


def installed(tool):
    path = shutil.which(tool)
    if not path:
        skip(f"{tool} isn't installed (tools/install-packages test)")
    return path


def llvm_tool(name):
    """The tool of the one version whose opinion counts."""
    version = LLVM_VERSIONS[name]
    path = shutil.which(f"{name}-{version}") or shutil.which(name)
    if not path:
        skip(f"needs {name} {version}. On Debian 12, 'tools/install-packages test' installs it")
    said = subprocess.run([path, "--version"], capture_output=True, text=True, check=True).stdout
    if f"version {version}." not in said:
        skip(f"needs {name} {version}, and this is: {' '.join(said.split())[:80]}")
    return path


def run(command, paths, top):
    """What the tool complains of; empty where it is content."""
    if not paths:
        return ""
    done = subprocess.run(command + paths, cwd=top, capture_output=True, text=True, check=False)
    return done.stdout + done.stderr if done.returncode else ""


def check_format(cpp, _python, top, _build):
    complaints = run([llvm_tool("clang-format"), "--dry-run", "--Werror"], cpp, top)
    wrong = sorted(set(re.findall(r"^(\S+?):\d+:\d+: error", complaints, re.MULTILINE)))
    return complaints and f"{complaints}Mend it by: clang-format -i {' '.join(wrong)}"


def check_python(_cpp, python, top, _build):
    return run([installed("flake8")], python, top)


def check_types(_cpp, python, top, _build):
    paths = [path for path in python if not path.startswith("tests/")]
    return run([installed("mypy"), "--cache-dir", os.devnull, "--no-error-summary"], paths, top)


def check_tidy(cpp, _python, top, build, analyzes=False):
    paths = [path for path in cpp if not path.startswith(("tests/", "docs/"))]
    return tidy.check(llvm_tool("clang-tidy"), paths, top, build, analyzes)


CHECKS = {
    "format": check_format,
    "python": check_python,
    "types": check_types,
    "tidy": check_tidy,
    "analyzer": functools.partial(check_tidy, analyzes=True),
}


def main():
    if len(sys.argv) < 2 or sys.argv[1] not in CHECKS:
        sys.exit(f"usage: new_code.py {'|'.join(CHECKS)} [build folder]")
    build = sys.argv[2] if len(sys.argv) > 2 else os.path.join(TOP, "build")
    cpp, python = new_files(lint.read_tree(TOP), released())
    complaints = CHECKS[sys.argv[1]](cpp, python, TOP, os.path.abspath(build))
    print(complaints or f"{len(cpp)} C++ and {len(python)} Python files are new: no complaint")
    sys.exit(1 if complaints else 0)


if __name__ == "__main__":
    main()
