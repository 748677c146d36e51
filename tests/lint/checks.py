"""The rules of the tree that a compiler doesn't check. Each check yields (line, complaint)."""

import ast
import posixpath
import re
from collections.abc import Iterator

from source import functions

MAX_FILE_LINES = 600
MAX_FUNCTION_LINES = 70
MAX_README_LINES = 30

# From the lowest to the highest: a layer includes itself and those before it.
STORAGE_LAYERS = ("base", "row", "engine", "log", "keyspace", "types")
SERVER_LAYERS = ("system", "resp", "lua", "config", "access", "trees", "replication", "cluster",
                 "health", "services", "execution", "commands", "proxy", "migration", "dispatch",
                 "network", "dashboard", "node")
BELOW_SERVER = ("storage/", "merkle/", "membership/", "rpc/")


def layers(parent, names, below=()):
    """What each of a folder's layers may include."""
    paths = [f"{parent}{name}/" for name in names]
    return {path: (*below, *paths[:count]) for count, path in enumerate(paths, 1)}


# What a folder may include of ours; the longest prefix of a file's path decides.
MAY_INCLUDE = {
    **layers("storage/", STORAGE_LAYERS),
    "merkle/": ("storage/base/", "merkle/"),
    "membership/": ("storage/base/", "membership/"),
    "rpc/": ("storage/base/", "merkle/", "membership/", "rpc/"),
    "server/": (),  # all is in its layers
    **layers("server/", SERVER_LAYERS, BELOW_SERVER),
    "server/system/": ("storage/base/", "server/system/"),
    "server/protocol/": ("storage/base/", "server/protocol/"),
    "server/services/lua/": ("storage/base/", "server/protocol/", "server/services/lua/"),
    "server/node/": (*BELOW_SERVER, "server/", "syntropy/"),
    "server/public/": ("syntropy/", "storage/base/status.h"),
    "tools/": (*BELOW_SERVER, "server/", "syntropy/", "tools/"),
    "tests/": (*BELOW_SERVER, "server/", "syntropy/", "tools/", "tests/"),
    "docs/": (),  # examples are programs of others: they include <syntropy/...> as installed
}
# Folders whose headers and sources are free of these libraries.
PURE = ("merkle/", "membership/", "server/public/")
IMPURE_HEADER = re.compile(r"(rocksdb|boost|asio|google/protobuf)/|asio\.hpp|.*\.pb\.h$")

INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]')
SLEEP = re.compile(r"\b(sleep_for|sleep_until|usleep|nanosleep|sleep)\s*\(")
MACHINE_PATH = re.compile(r"(?<![\w.])/(?:work|home|root|Users)/\w")
LINK = re.compile(r"\]\(([^)#:\s]+)[^):\s]*\)")
EXAMPLE = re.compile(r"```cpp\n(.*?)```", re.S)
CODE_NAME = re.compile(r"`(?:\w+::)?(\w+(?=\(\)`)|k[A-Z]\w*(?=`))")
UNFINISHED = re.compile(r"\b(?:TO[D]O|FIX[M]E)\b")


def is_cpp(path):
    return path.endswith((".cc", ".h"))


def includes(path, text):
    """Dependencies point downwards only, and every include starts at the top folder."""
    if not is_cpp(path):
        return
    folder = max((f for f in MAY_INCLUDE if path.startswith(f)), key=len, default=None)
    for number, line in enumerate(text.splitlines(), 1):
        match = INCLUDE.match(line)
        if not match:
            continue
        quote, header = match.groups()
        if path.startswith(PURE) and IMPURE_HEADER.match(header):
            yield number, f"{header} must stay out of {folder}"
        if quote == '"' and folder and not header.startswith(MAY_INCLUDE[folder]):
            allowed = ", ".join(MAY_INCLUDE[folder]) or "nothing of ours"
            yield number, f"{folder} must not include {header} (it may include: {allowed})"


def file_length(path, text):
    lines = text.count("\n")
    if lines > MAX_FILE_LINES:
        yield 1, f"{lines} lines; a file stops at {MAX_FILE_LINES}"


def python_functions(text):
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
            yield node.lineno, node.end_lineno


def function_length(path, text):
    spans = functions(text) if is_cpp(path) else ()
    if path.endswith(".py"):
        spans = python_functions(text)
    for first, last in spans:
        if last - first + 1 > MAX_FUNCTION_LINES:
            yield first, f"a function of {last - first + 1} lines; the limit is {MAX_FUNCTION_LINES}"


def header_form(path, text):
    if not path.endswith(".h"):
        return
    if not text.startswith("//"):
        yield 1, "a header starts with a comment that says its purpose"
    if "#pragma once" not in text:
        yield 1, "#pragma once is missing"


def no_sleeps(path, text):
    """A test that needs to sleep has found a missing seam."""
    if not (path.startswith("tests/") and is_cpp(path)):
        return
    for number, line in enumerate(text.splitlines(), 1):
        if SLEEP.search(line.split("//")[0]):
            yield number, "no sleeps in tests: pass the time in, or wait for the event"


def loose_ends(path, text):
    for number, line in enumerate(text.splitlines(), 1):
        if MACHINE_PATH.search(line):
            yield number, "a path of someone's machine"
        if UNFINISHED.search(line):
            yield number, "unfinished work is an issue, not a comment"


def readmes(files, top_folders):
    """(path, complaint) for the READMEs of the top folders. `files` maps paths to texts."""
    for folder in top_folders:
        if not any(path.startswith(folder + "/") for path in files):
            continue
        path = folder + "/README.md"
        if path not in files:
            yield path, "every top folder has a README"
        elif files[path].count("\n") > MAX_README_LINES:
            yield path, f"a folder's README has at most {MAX_README_LINES} lines"


def linked_place(path: str, target: str) -> str:
    return posixpath.normpath(posixpath.join(posixpath.dirname(path), target))


def names_in_guides(files: dict[str, str]) -> Iterator[tuple[str, str]]:
    """(path, complaint) for functions and constants that a guide's reader would not find."""
    for path, text in files.items():
        if not path.startswith("docs/adding-"):
            continue
        linked = (linked_place(path, target) for target in LINK.findall(text))
        code = EXAMPLE.findall(text) + [files.get(place, "") for place in linked if is_cpp(place)]
        known = set(re.findall(r"\w+", " ".join(code)))
        for name in sorted(set(CODE_NAME.findall(text)) - known):
            yield path, f"{name} is neither in an example nor in a file that the page links to"


def links(files):
    """(path, complaint) for links in Markdown pages that lead nowhere in the tree."""
    for path, text in files.items():
        if not path.endswith(".md"):
            continue
        for target in LINK.findall(text):
            place = linked_place(path, target)
            if place not in files and not any(name.startswith(place + "/") for name in files):
                yield path, f"a link to {target}, which does not exist"


FILE_CHECKS = (includes, file_length, function_length, header_form, no_sleeps)
EVERY_CHECK = FILE_CHECKS + (loose_ends,)
