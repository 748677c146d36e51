"""Makes a program that has a fault in it, from the objects of a sound build.

Neither the tree nor its build is changed. The changed files go to a scratch folder, where the
objects that read them are compiled again. The linker gets those objects before the libraries, so
it leaves the sound ones there."""

import functools
import json
import os
import shlex
import shutil
from concurrent.futures import ThreadPoolExecutor

from planted import processes

# Compiling takes most of the time. Without any optimization, a slow test would seem to hang.
# Warnings are off, for a fault may leave something unused.
FLAGS = ("-Og", "-w")
MAX_ERROR_LINES = 12


class BuildError(Exception):
    """What is in the way of a build, such as what the compiler said."""


def without_option(command: list[str], option: str) -> list[str]:
    """The command without that option, wherever it stands, and without the value behind it."""
    return [word for before, word in zip(["", *command], command) if option not in (before, word)]


def parse_dependencies(listing: str) -> dict[str, set[str]]:
    """Object -> the files that were read for it, from what `ninja -t deps` prints."""
    read: dict[str, set[str]] = {}
    files: set[str] = set()
    for line in listing.splitlines():
        if line.startswith(" "):
            files.add(line.strip())
        elif line:
            files = read[line.partition(": #deps")[0]] = set()
    return read


class Workshop:
    """`build_folder` is a build of `top` by Ninja. `scratch` is an empty folder, which the caller
    removes. All paths are absolute. Not thread-safe."""

    def __init__(self, top: str, build_folder: str, scratch: str, jobs: int) -> None:
        self.top = top
        self.build_folder = build_folder
        self.jobs = jobs
        self.folder = os.path.join(scratch, "planted")
        self.texts: dict[str, str] = {}  # path below `top` -> its text with the fault
        self.compiled: set[str] = set()  # the objects that exist with this fault
        self.dependencies: dict[str, set[str]] = {}

    def build_sound(self, programs: list[str]) -> None:
        """Brings the programs without a fault up to date. Throws BuildError."""
        self.run(["ninja", "-j", str(self.jobs), *programs])
        self.dependencies = parse_dependencies(self.run(["ninja", "-t", "deps"]))

    def plant(self, texts: dict[str, str]) -> None:
        """These texts stand for the files of the tree from now on. No text means no fault."""
        shutil.rmtree(self.folder, ignore_errors=True)
        self.texts, self.compiled = texts, set()
        for path, text in texts.items():
            self.write(path, text)

    def build_faulty(self, program: str) -> None:
        """After build_sound() of that program, and plant(). Throws BuildError."""
        changed = {os.path.join(self.top, path) for path in self.texts}
        objects = [name for name in self.run(["ninja", "-t", "inputs", f"bin/{program}"]).split()
                   if changed & self.dependencies.get(name, set())]
        if not objects:
            raise BuildError(f"{program} is not made of {', '.join(self.texts)}")
        with ThreadPoolExecutor(self.jobs) as pool:
            list(pool.map(self.compile, set(objects) - self.compiled))
        self.compiled.update(objects)
        self.link(program, objects)

    def program(self, name: str) -> str:
        """The path of the program: with the fault, if one is planted."""
        return os.path.join(self.folder if self.texts else self.build_folder, "bin", name)

    def compile(self, name: str) -> None:
        entry = self.compile_commands[name]
        with open(entry["file"], encoding="utf-8") as file:
            text = self.texts.get(os.path.relpath(entry["file"], self.top), file.read())
        # A lump includes its sources by their absolute paths.
        for path in self.texts:
            text = text.replace(f'"{self.top}/{path}"', f'"{self.folder}/{path}"')
        source = self.write(name + ".cc", text)
        compiler, *options = shlex.split(entry["command"])
        # The precompiled headers are for another level of optimization.
        for option in ("-include", "-o", "-c"):
            options = without_option(options, option)
        self.run([compiler, f"-I{self.folder}", *options, *FLAGS, "-c", source,
                  "-o", os.path.join(self.folder, name)])

    def link(self, program: str, objects: list[str]) -> None:
        line = self.run(["ninja", "-t", "commands", "-s", f"bin/{program}"])
        linker, *options = shlex.split(line.split("&&")[1])
        options = [word for word in without_option(options, "-o")
                   if word not in objects and "--dependency-file" not in word]
        os.makedirs(os.path.dirname(self.program(program)), exist_ok=True)
        self.run([linker, "-fuse-ld=lld", "-o", self.program(program),
                  *(os.path.join(self.folder, name) for name in objects), *options])

    @functools.cached_property
    def compile_commands(self) -> dict[str, dict[str, str]]:
        """Object -> its entry in compile_commands.json."""
        path = os.path.join(self.build_folder, "compile_commands.json")
        with open(path, encoding="utf-8") as file:
            return {os.path.relpath(entry["output"], self.build_folder): entry
                    for entry in json.load(file)}

    def write(self, path: str, text: str) -> str:
        """Writes a file below the scratch folder. Returns its whole path."""
        path = os.path.join(self.folder, path)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return path

    def run(self, command: list[str]) -> str:
        """Returns the command's output. Throws BuildError if it fails."""
        status, output = processes.run([command], self.build_folder, {})
        if status != 0:
            lines = output.splitlines()
            errors = [line for line in lines if "error:" in line] or lines
            raise BuildError("\n".join(errors[:MAX_ERROR_LINES]))
        return output
