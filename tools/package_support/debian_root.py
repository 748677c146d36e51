"""Fills a folder with a Debian system, from this machine's apt sources.

Needs root and mmdebstrap.
"""

import argparse
import os
import subprocess
from collections.abc import Iterable
from pathlib import Path

RELEASE = "bookworm"


def apt_says(*command: str) -> list[str]:
    return subprocess.check_output(command, text=True).splitlines()


def bootstrap(root: Path, packages: Iterable[str], release: str = RELEASE,
              options: Iterable[str] = ("--variant=essential",)) -> None:
    """`options` are those of mmdebstrap. Of another release, it takes no updates."""
    sources = {line for line in apt_says(
        "apt-get", "indextargets", "--format", "deb $(REPO_URI) $(RELEASE) main", "Origin: Debian",
        "Component: main", "Identifier: Packages") if "backports" not in line}
    if release != RELEASE:
        sources = {line.replace(f" {RELEASE} ", f" {release} ") for line in sources
                   if f" {RELEASE} " in line}
    if not sources:
        raise SystemExit(f"apt knows no source of Debian {RELEASE}: run apt-get update")
    proxies = [f"--aptopt={line}" for line in apt_says("apt-config", "dump", "Acquire")
               if "::proxy" in line.lower()]
    names = ",".join(packages)
    # In its own mount namespace, it leaves nothing mounted if it is killed.
    subprocess.run(["unshare", "--mount", "mmdebstrap", "--quiet", "--mode=root", *options,
                    "--dpkgopt=force-unsafe-io", '--aptopt=Acquire::Retries "5"', *proxies,
                    *([f"--include={names}"] if names else []), release, root, *sorted(sources)],
                   stdin=subprocess.DEVNULL, check=True)


def make_links_relative(root: Path) -> None:
    """So that a cross compiler follows them within the root."""
    for path in list(root.rglob("*")):
        if path.is_symlink() and path.readlink().is_absolute():
            target = os.path.relpath(root / path.readlink().relative_to("/"), path.parent)
            path.unlink()
            path.symlink_to(target)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--arch", required=True)
    parser.add_argument("--variant", required=True)
    parser.add_argument("root", type=Path)
    parser.add_argument("packages", nargs="*")
    given = parser.parse_args()
    given.root.parent.mkdir(parents=True, exist_ok=True)
    bootstrap(given.root, given.packages, options=[
        f"--architectures={given.arch}", f"--variant={given.variant}", "--skip=check/qemu"])
    make_links_relative(given.root)


if __name__ == "__main__":
    main()
