"""Makes the archive of a build of portable_build.sh: archive.py BUILD OUTPUT. Prints its path.

It has the two programs, each library that they need beside glibc, the licences and the manual.
Its folders are those of /usr/local, where no other program finds these libraries.
"""

import json
import os
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from package_support.manual import TOP, add_manual

PROGRAMS = ("syntropyd", "syntropy")
OF_GLIBC = re.compile(r"(lib(c|m|dl|rt|pthread|resolv|util)|ld-linux.*)\.so\.\d+")
# Packages of conda-forge whose code is compiled into the programs.
CONDA_BUILT_IN = {
    "rocksdb", "libboost-headers", "libboost-devel", "cli11", "nlohmann_json", "fmt", "spdlog"
}
DEBIAN_BUILT_IN = ("liblua5.1-0-dev", "lua-cjson-dev", "lua-bitop-dev", "libjemalloc-dev")


def output_of(*command: str | Path) -> str:
    return subprocess.check_output(command, text=True)


def cached(build: Path, name: str) -> str:
    found = re.search(rf"^{name}:\w+=(.*)$", (build / "CMakeCache.txt").read_text(), re.M)
    return found[1] if found else ""


def needed_libraries(programs: list[Path], packages: Path) -> dict[str, Path]:
    """By the name that the loader looks for."""
    folders = [
        packages / "lib", *packages.glob("lib/*-linux-gnu"), *packages.glob("usr/lib/*-linux-gnu")
    ]
    found: dict[str, Path] = {}
    unread = list(programs)
    while unread:
        for name in output_of("patchelf", "--print-needed", unread.pop()).split():
            if name in found or OF_GLIBC.fullmatch(name):
                continue
            path = next((folder / name for folder in folders if (folder / name).exists()), None)
            if path is None:
                raise SystemExit(f"{packages} has no {name}")
            found[name] = path.resolve()
            unread.append(path)
    return found


def add_licences(packages: Path, libraries: list[Path], folder: Path) -> None:
    folder.mkdir(parents=True)
    for record in packages.glob("conda-meta/*.json"):
        package = json.loads(record.read_text())
        files = {packages.resolve() / name for name in package["files"]}
        if package["name"] not in CONDA_BUILT_IN and files.isdisjoint(libraries):
            continue
        own = folder / package["name"]
        own.mkdir()
        (own / "PACKAGE").write_text(
            f"{package['name']} {package['version']} of conda-forge: {package['license']}\n")
        unpacked = Path(package["extracted_package_dir"])
        for texts in (unpacked / "info/licenses", unpacked / "share/licenses"):
            if texts.is_dir():
                shutil.copytree(texts, own, dirs_exist_ok=True)
    # Lua and jemalloc are always Debian's. A root for arm64 has only what the build needs.
    notices = [Path("/usr/share/doc", name, "copyright") for name in DEBIAN_BUILT_IN]
    for notice in [*notices, *packages.glob("usr/share/doc/*/copyright")]:
        (folder / notice.parent.name).mkdir(exist_ok=True)
        shutil.copy(notice, folder / notice.parent.name)
    shutil.copytree("/usr/share/common-licenses", folder / "common-licenses")


def newest_glibc(files: list[Path]) -> str:
    versions = re.findall(r"Name: GLIBC_(\d+)\.(\d+)", output_of("readelf", "--version-info",
                                                                 *files))
    return "{}.{}".format(*max((int(major), int(minor)) for major, minor in versions))


def fill(tree: Path, build: Path) -> None:
    programs = [build / "bin" / name for name in PROGRAMS]
    libraries = needed_libraries(programs, build / "packages")
    files = {**{tree / "bin" / path.name: path for path in programs},
             **{tree / "lib/syntropy" / name: path for name, path in libraries.items()}}
    libraries_from = {"bin": "$ORIGIN/../lib/syntropy", "syntropy": "$ORIGIN"}
    for copy, original in files.items():
        copy.parent.mkdir(parents=True, exist_ok=True)
        subprocess.run([cached(build, "CMAKE_STRIP"), "--strip-unneeded", "-o", copy, original],
                       check=True)
        copy.chmod(0o755)
        # RPATH, so that LD_LIBRARY_PATH can't bring in other versions.
        subprocess.run(
            ["patchelf", "--force-rpath", "--set-rpath", libraries_from[copy.parent.name], copy],
            check=True)
    documents = tree / "share/doc/syntropy"
    add_licences(build / "packages", list(libraries.values()), documents / "licenses")
    shutil.copy(TOP / "LICENSE", documents)
    add_manual(documents)
    (documents / "README.md").write_text(
        f"# Syntropy\n\nThe programs in `bin` need glibc {newest_glibc(list(files))} or newer, "
        "and the folder `lib` beside `bin`. Start with the [manual](manual/README.md).\n")


def as_released(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "root", "root"
    entry.mode = 0o755 if entry.mode & 0o100 else 0o644
    entry.mtime = int(os.environ.get("SOURCE_DATE_EPOCH") or entry.mtime)
    return entry


def main(build: Path, output: Path) -> None:
    header = output_of("readelf", "--file-header", build / "bin/syntropyd")
    machine = "aarch64" if "AArch64" in header else platform.machine()
    name = f"syntropy-{cached(build, 'CMAKE_PROJECT_VERSION')}-linux-{machine}"
    with tempfile.TemporaryDirectory() as staging:
        fill(Path(staging), build)
        with tarfile.open(output / f"{name}.tar.gz", "w:gz", compresslevel=6) as archive:
            archive.add(staging, name, filter=as_released)
    print(output / f"{name}.tar.gz")


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
