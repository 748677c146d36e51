"""clang-tidy on some files of the tree, quickly.

Much of its time goes into parsing the headers of libraries, so files are looked at in lumps: one
file that includes several. What a lump is blamed for counts only if one of its files, looked at
alone, is blamed as well. Files that were clean are remembered in the build folder, until they,
headers of ours that they include, or the settings change.

The static analyzer follows the paths through each function. That takes longer than all other checks
together, so it has a run of its own.
"""

import concurrent.futures
import functools
import hashlib
import json
import math
import os
import posixpath
import re
import shlex
import subprocess
import tempfile

from source import blank

LUMP = 230  # files, at most
MIN_LUMP = 50
MOST_REMEMBERED = 5000
INCLUDE = re.compile(r'^\s*#\s*include\s*"([^"]+)"', re.MULTILINE)
# What a line that isn't indented defines: the name before the first of ( = [ { ; or before the
# colon that begins a type's bases, unless a member's.
DEFINED = re.compile(
    r"^(?!namespace|using )\w[^(=\[{;\n]*?(?<!::)(?<!~)\b(?!final\b|void\b)(\w+)(?: final)?"
    r"\s*(?:[(=\[{;]|:(?!:)|$)", re.MULTILINE)
# Several files may have the same one.
ALIAS = re.compile(r"^using (\w+) =\s*([^;]+);", re.MULTILINE)
TYPE = re.compile(r"^(?:struct|class|enum(?: class)?) (\w+)[^;{]*\{", re.MULTILINE)
CONSTANT = re.compile(r"^(?:inline )?const(?:expr)? [^(=\[{;\n]*\b(k[A-Z]\w*)", re.MULTILINE)
# The whole analyzer takes up to half a minute for a file, and this a second.
ANALYZER = ("-Xclang", "-analyzer-config", "-Xclang", "mode=shallow")
# The analyzer follows no path in an included file, unless the including file has this name.
ANALYZED_LUMP = "UnifiedSource.cc"
# With huge pages for its memory, clang-tidy takes less time.
HUGE_PAGES = {"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"}


def flags(build):
    """The options that the files of the tree need to be parsed.

    Of GCC's others some mean nothing to clang, and its precompiled headers can't be read."""
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as file:
        commands = json.load(file)
    found = {}
    for entry in commands:
        if not entry["file"].endswith((".cc", ".cxx")):
            continue
        words = iter(shlex.split(entry["command"]))
        for word in words:
            if word == "-isystem":
                found[(word, next(words))] = None
            elif word.startswith(("-I", "-D", "-std=")):
                found[(word,)] = None
    return [word for option in found for word in option]


@functools.cache
def included(text):
    return INCLUDE.findall(text)


@functools.cache
def types_and_constants(text):
    return TYPE.findall(text) + CONSTANT.findall(text)


def own_includes(path, top, seen):
    """Adds the path and the headers of ours that it needs to `seen`: path -> text."""
    if path in seen:
        return
    try:
        with open(os.path.join(top, path), encoding="utf-8") as file:
            seen[path] = file.read()
    except FileNotFoundError:  # a generated one
        seen[path] = ""
    for header in included(seen[path]):
        if header.startswith("syntropy/"):
            header = posixpath.join("server/public", header)
        own_includes(header, top, seen)


def fingerprint(path, top, settings):
    needed = {}
    own_includes(path, top, needed)
    text = json.dumps([path, settings, sorted(needed.items())])
    return hashlib.sha256(text.encode()).hexdigest()


def definitions_seen(path, top):
    """name -> the file that defines it, for the types and constants of ours that the file sees."""
    needed = {}
    own_includes(path, top, needed)
    return {name: file for file, text in needed.items() for name in types_and_constants(text)}


def lump_size(files, cores):
    """How many files a lump gets, so that all cores have as many lumps."""
    rounds = math.ceil(files / (LUMP * cores))
    return max(MIN_LUMP, math.ceil(files / (rounds * cores))) if files else MIN_LUMP


def lumps(texts, size=LUMP, definitions=None):
    """Groups of the paths of `texts` that can be compiled as one: no two define the same name, or
    see different things of one name. `definitions`: path -> definitions_seen().

    A file that agrees only with full groups joins one of them: each further group parses the
    libraries' headers again."""
    groups = []
    for path, text in sorted(texts.items()):
        names = set() if path.endswith(".h") else set(DEFINED.findall(blank(text)))
        seen = {**(definitions or {}).get(path, {}), **dict(ALIAS.findall(text))}
        agreeing = [(paths, taken, known) for paths, taken, known in groups if not names & taken
                    and all(known.get(name, what) == what for name, what in seen.items())]
        chosen = [group for group in agreeing if len(group[0]) < size]
        if not chosen and len(groups) * size >= len(texts):
            chosen = agreeing[::-1]
        if not chosen:
            groups.append(([path], names, seen))
            continue
        paths, taken, known = chosen[0]
        paths.append(path)
        taken |= names
        known.update(seen)
    return [paths for paths, _, _ in groups]


def recall(memory):
    """Fingerprints of clean files, the newest first."""
    if not os.path.exists(memory):
        return []
    with open(memory, encoding="utf-8") as file:
        return json.load(file)


def remember(memory, new, old):
    """Several trees may share a build folder, so what others found stays."""
    marks = list(dict.fromkeys([*new, *old]))[:MOST_REMEMBERED]
    with tempfile.NamedTemporaryFile("w", dir=os.path.dirname(memory), delete=False) as file:
        json.dump(marks, file, indent=0)
    os.replace(file.name, memory)


class Tidy:
    def __init__(self, tool, top, options, analyzes):
        self.tool, self.top, self.options = tool, top, options
        self.lump = ANALYZED_LUMP if analyzes else "lump.cc"
        self.checks = "-*,clang-analyzer-*" if analyzes else "-bugprone-suspicious-include"

    def complaints(self, paths):
        """path -> what clang-tidy says; nothing of those that are clean."""
        said = self.run(paths)
        if not said:
            return {}
        if len(paths) == 1:
            return {paths[0]: said}
        if "error:" in said:
            error = next(line for line in said.splitlines() if "error:" in line)
            print(f"a lump of {len(paths)} files is halved, which is slow: {error}", flush=True)
        found = {}
        half = len(paths) // 2
        blamed = [[path] for path in paths if re.search(f"/{re.escape(path)}:.* warning:", said)]
        # An error may be a clash of two files, and may hide what is wrong with the others.
        for part in blamed if blamed and "error:" not in said else (paths[:half], paths[half:]):
            found.update(self.complaints(part))
        return found

    def run(self, paths):
        only = json.dumps([{"name": path} for path in paths])
        with tempfile.TemporaryDirectory() as folder:
            lump = os.path.join(folder, self.lump)
            with open(lump, "w", encoding="utf-8") as file:
                file.writelines(f'#include "{os.path.join(self.top, path)}"\n' for path in paths)
            done = subprocess.run(
                ["nice", "-n", "19", self.tool, "--quiet",
                 f"--config-file={self.top}/.clang-tidy",
                 f"--checks={self.checks}", "--header-filter=.*",
                 f"--line-filter={only}", lump, "--", *self.options, *ANALYZER],
                cwd=self.top, env={**HUGE_PAGES, **os.environ}, capture_output=True, text=True,
                check=False)
        if done.returncode == 0 and not done.stdout.strip():
            return ""
        return done.stdout.strip() or done.stderr.strip()


def check(tool, paths, top, build, analyzes=False):
    """What clang-tidy complains of in `paths` below `top`, for which `build` was made; or "".

    With `analyzes`, it runs the static analyzer alone."""
    if not paths:
        return ""
    options = flags(build)
    with open(os.path.join(top, ".clang-tidy"), encoding="utf-8") as file:
        settings = [file.read(), options, ANALYZER]
    marks = {path: fingerprint(path, top, settings) for path in paths}
    memory = os.path.join(build, "analyzer-clean.json" if analyzes else "tidy-clean.json")
    clean = recall(memory)
    texts = {}
    for path in paths:
        if marks[path] not in clean:
            with open(os.path.join(top, path), encoding="utf-8") as file:
                texts[path] = file.read()
    tidy = Tidy(tool, top, options, analyzes)
    cores = os.cpu_count()
    definitions = {path: definitions_seen(path, top) for path in texts}
    groups = lumps(texts, lump_size(len(texts), cores), definitions)
    found = {}
    with concurrent.futures.ThreadPoolExecutor(cores) as pool:
        for said in pool.map(tidy.complaints, groups):
            found.update(said)
    remember(memory, [mark for path, mark in marks.items() if path not in found], clean)
    return "\n".join(found[path] for path in sorted(found))
