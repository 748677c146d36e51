"""The rules of the tree that a compiler doesn't check. Each check yields (line, complaint)."""

import ast
import collections
import posixpath
import re
from collections.abc import Iterator

from source import blank, functions

MAX_FILE_LINES = 800
MAX_FUNCTION_LINES = 70
MAX_README_LINES = 30
MAX_FILES_OF_A_CLASS = 2
MAX_SOURCES_IN_A_FOLDER = 40

# From the lowest to the highest: a layer includes itself and those before it. A folder that is not
# named here belongs to the layer of its parent.
STORAGE_LAYERS = ("base", "json", "row", "engine", "engine/wal", "engine/own", "engine/logged",
                  "engine/rocks", "log", "migrate", "keyspace", "merge", "upkeep", "types", "feed")
MEMBERSHIP_LAYERS = ("base", "gossip", "slots", "detector", "election", "", "formation", "machines")
SERVER_LAYERS = ("system", "protocol/resp", "protocol/rdb", "protocol/client", "config",
                 "cluster/trees", "cluster/snapshot", "cluster/replication", "cluster/shipping",
                 "cluster/moves", "cluster", "sites",
                 "services/access", "services/lua", "services/health", "services/clients",
                 "services/stats", "services/scripts", "services/upkeep", "services", "execution",
                 "commands", "proxy", "migration", "dispatch", "network", "admin",
                 "admin/dashboard", "backup", "machine", "node")


def folders(parent, names):
    return tuple(posixpath.join(parent, name, "") for name in names)


def layers(paths, below=()):
    """What each of these layers may include."""
    return {path: (*below, *paths[:count]) for count, path in enumerate(paths, 1)}


BASE = "storage/base/"
STORAGE = folders("storage", STORAGE_LAYERS)
MEMBERSHIP = folders("membership", MEMBERSHIP_LAYERS)
SERVER = folders("server", SERVER_LAYERS)
PROTOCOL = tuple(path for path in SERVER if path.startswith("server/protocol/"))
BELOW_SERVER = (*STORAGE, "merkle/", *MEMBERSHIP, "rpc/")
PRODUCT = (*BELOW_SERVER, *SERVER, "syntropy/")

# Which layers a layer may include. The longest prefix of a path is its layer.
MAY_INCLUDE = {
    **layers(STORAGE),
    "merkle/": (BASE, "merkle/"),
    **layers(MEMBERSHIP, (BASE,)),
    "rpc/": (BASE, "merkle/", *MEMBERSHIP, "rpc/"),
    "server/": (),  # all is in its layers
    **layers(SERVER, BELOW_SERVER),
    "server/system/": (BASE, "rpc/tls_context.h", "server/system/"),
    **layers(PROTOCOL[:-1], (BASE, "storage/json/")),
    "server/protocol/client/": (BASE, "server/system/", *PROTOCOL),
    "server/services/lua/": (BASE, *PROTOCOL[:-1], "server/services/lua/"),
    "server/node/": (*PRODUCT, "server/public/"),
    "server/public/": ("syntropy/", "storage/base/status.h"),
    "syntropy/": (),  # the public headers, as they are included
    "tools/": (*PRODUCT, "server/public/", "tools/"),
    "tests/": (*PRODUCT, "server/public/", "tools/", "tests/"),
    "docs/": (),  # examples are programs of others: they include <syntropy/...> as installed
}
# Folders whose headers and sources are free of these libraries.
PURE = ("merkle/", "membership/", "server/public/")
IMPURE_HEADER = re.compile(r"(rocksdb|boost|asio|google/protobuf)/|asio\.hpp|.*\.pb\.h$")

# The code that a replica runs for each commit. It lies in the engine, and knows no row: of
# storage/row it may include only the keys of the engine's own records.
REPLAY = ("storage/engine/wal/", "storage/engine/logged/log_replayer.",
          "storage/engine/logged/segment_replay.", "storage/engine/logged/active_segment.",
          "storage/engine/logged/dirty_", "storage/engine/logged/checkpointer.",
          "storage/engine/logged/write_back.")
REPLAY_MAY_INCLUDE = (BASE, "storage/engine/", "storage/row/local_keys.h")
# Types, feeds, spools and documents. A replica gets their records through the log, and runs none of
# their writes. Their background work may ask whether this node may write (WriterRole), and no more.
ROLE_BLIND = (*folders("storage", ("row", "json", "types", "feed", "keyspace/large",
                                   "keyspace/feeds", "keyspace/spool")),
              *folders("server/commands", ("hashes", "json", "lists", "sets", "sorted_sets",
                                           "streams", "strings")))
ROLE = re.compile(r"\b(?:is_follower|is_replica|is_member(?=\(\))|LogRole|MemberKeyspace)\b")

INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]')
SLEEP = re.compile(r"\b(sleep_for|sleep_until|usleep|nanosleep|sleep)\s*\(")
MACHINE_PATH = re.compile(r"(?<![\w.])/(?:work|home|root|Users)/\w")
LINK = re.compile(r"\]\(([^)#:\s]+)[^):\s]*\)")
LINK_TO_HEADING = re.compile(r"\]\(([^)#:\s]*)#([^)\s]+)\)")
EXAMPLE = re.compile(r"```cpp\n(.*?)```", re.S)
CODE_NAME = re.compile(r"`(?:\w+::)?(\w+(?=\(\)`)|k[A-Z]\w*(?=`))")
# The definition of a member function begins at the left margin, with at most its type before it.
MEMBER = re.compile(r"^(?:\w[^(){};=]*?[\s*&])??(\w+)::(?:~?\w+|operator[^(\s]+)\(", re.M)
NAMESPACE = re.compile(r"namespace(?: ([\w:]+))? \{$")
# The definition of a type begins at the left margin. A specialization has angle brackets.
TYPE = re.compile(r"(?:class|struct|union|enum(?: class)?) (?:\[\[.*?\]\] |alignas\(.*?\) )?"
                  r"(\w+)(?: final)?(?: :[^;]*$| (?::.* )?\{)")
STORAGE_INSIDES = re.compile(r"\b(?:tick|keyspace)\w*(?:\(\))?(?:\.|->)"
                             r"(?:store|store_to_write|shared)\(\)"
                             r"|\b(?:TickStore|TickRows|SharedState)\b")
UNFINISHED = re.compile(r"\b(?:TO[D]O|FIX[M]E)\b")
# With the algorithms that return a subrange.


def is_cpp(path):
    return path.endswith((".cc", ".h"))


def layer_of(path):
    return max((layer for layer in MAY_INCLUDE if path.startswith(layer)), key=len, default=None)


def includes(path, text):
    """Dependencies point downwards only, and every include starts at the top folder."""
    if not is_cpp(path):
        return
    folder = layer_of(path)
    for number, line in enumerate(text.splitlines(), 1):
        match = INCLUDE.match(line)
        if not match:
            continue
        quote, header = match.groups()
        if path.startswith(PURE) and IMPURE_HEADER.match(header):
            yield number, f"{header} must stay out of {folder}"
        if quote == '"' and folder and {header, layer_of(header)}.isdisjoint(MAY_INCLUDE[folder]):
            yield number, f"{folder} must not include {header}: see the layers in tests/lint/checks.py"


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


def storage_insides(path, text):
    """Outside storage/, Keyspace, Tick and CommitView are the only ways to the rows."""
    if not is_cpp(path) or path.startswith(("storage/", "tests/")):
        return
    for number, line in enumerate(blank(text).splitlines(), 1):
        if STORAGE_INSIDES.search(line):
            yield number, "this is private to storage/: add a narrow call to Keyspace or Tick"


def plain_replay(path: str, text: str) -> Iterator[tuple[int, str]]:
    """A replica replays bytes. So a new type or feature needs no second life on replicas."""
    if not is_cpp(path) or not path.startswith(REPLAY):
        return
    for number, line in enumerate(text.splitlines(), 1):
        match = INCLUDE.match(line)
        if match and match[1] == '"' and not match[2].startswith(REPLAY_MAY_INCLUDE):
            yield number, f"the replay of a replica must not know {match[2]}"


def role_blind(path: str, text: str) -> Iterator[tuple[int, str]]:
    """No type, feed, spool or document has a branch for replicas."""
    if not is_cpp(path) or not path.startswith(ROLE_BLIND):
        return
    for number, line in enumerate(blank(text).splitlines(), 1):
        if role := ROLE.search(line):
            yield number, f"{role[0]}: this code must be the same in every role of a node"


def bare_prefetches(path, text):
    """The compiler drops many of them without a word."""
    if not is_cpp(path) or path == "storage/base/prefetch.h":
        return
    for number, line in enumerate(blank(text).splitlines(), 1):
        if "__builtin_prefetch" in line:
            yield number, "the compiler may drop this: use storage/base/prefetch.h"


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


def scattered_classes(files: dict[str, str]) -> Iterator[tuple[str, str]]:
    """(path, complaint) for classes whose functions lie in too many files."""
    homes = collections.defaultdict(set)
    for path, text in files.items():
        if path.endswith(".cc"):
            for name in MEMBER.findall(blank(text)):
                homes[name].add(path)
    for name, paths in sorted(homes.items()):
        if len(paths) > MAX_FILES_OF_A_CLASS:
            yield min(paths), (f"{name} has functions in {', '.join(sorted(paths))}: "
                               "split the class, not its file")


def namespace_types(text: str) -> Iterator[str]:
    """The qualified names of the types that the text defines outside of unnamed namespaces."""
    spaces: list[str] = []
    for line in text.splitlines():
        if opened := NAMESPACE.match(line):
            spaces.append(opened[1] or "")
        elif line.startswith("}  // namespace") and spaces:
            spaces.pop()
        elif (defined := TYPE.match(line)) and "" not in spaces:
            yield "::".join([*spaces, defined[1]])


def twin_types(files: dict[str, str]) -> Iterator[tuple[str, str]]:
    """The linker takes two types of one name for the same, and keeps the members of either."""
    homes: dict[str, str] = {}
    for path, text in sorted(files.items()):
        if not is_cpp(path) or path.startswith(("docs/", "tests/")):  # these are many programs
            continue
        for name in namespace_types(text):
            if "::" in name and homes.setdefault(name, path) != path:
                yield path, f"{name} is also defined in {homes[name]}: give each its own name"


def crowded_folders(files: dict[str, str]) -> Iterator[tuple[str, str]]:
    """(folder, complaint) for folders of the product with too many source files."""
    counts = collections.Counter(posixpath.dirname(path) for path in files
                                 if path.endswith((".cc", ".h", ".py"))
                                 and path.startswith(("storage/", "membership/", "server/", "tools/")))
    for folder, count in sorted(counts.items()):
        if count > MAX_SOURCES_IN_A_FOLDER:
            yield folder, f"{count} source files; a folder stops at {MAX_SOURCES_IN_A_FOLDER}"


def linked_place(path: str, target: str) -> str:
    return posixpath.normpath(posixpath.join(posixpath.dirname(path), target))


def names_in_guides(files: dict[str, str]) -> Iterator[tuple[str, str]]:
    """(path, complaint) for functions and constants that a guide's reader would not find."""
    for path, text in files.items():
        if not path.startswith("docs/internals/adding-"):
            continue
        linked = (linked_place(path, target) for target in LINK.findall(text))
        code = EXAMPLE.findall(text) + [files.get(place, "") for place in linked if is_cpp(place)]
        known = set(re.findall(r"\w+", " ".join(code)))
        for name in sorted(set(CODE_NAME.findall(text)) - known):
            yield path, f"{name} is neither in an example nor in a file that the page links to"


def anchors(page: str) -> set[str]:
    """Those that GitHub gives the headings."""
    headings = re.findall(r"^#+ (.*)$", page, re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def links(files):
    """(path, complaint) for links in Markdown pages that lead to no file or heading in the tree."""
    for path, text in files.items():
        if not path.endswith(".md"):
            continue
        for target in LINK.findall(text):
            place = linked_place(path, target)
            if place not in files and not any(name.startswith(place + "/") for name in files):
                yield path, f"a link to {target}, which does not exist"
        for target, anchor in LINK_TO_HEADING.findall(text):
            page = files.get(linked_place(path, target)) if target else text
            if page is not None and anchor not in anchors(page):
                yield path, f"a link to {target}#{anchor}, but that page has no such heading"


FILE_CHECKS = (includes, file_length, function_length, header_form, no_sleeps, storage_insides,
               plain_replay, role_blind, bare_prefetches)
EVERY_CHECK = FILE_CHECKS + (loose_ends,)
