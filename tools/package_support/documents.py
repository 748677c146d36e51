"""Adds the manual, man pages, bash completion, copyright and changelog to a staged package.

add_documents.cmake runs it with the arguments PREFIX PACKAGE VERSION MAINTAINER.
"""

import email.utils
import gzip
import os
import subprocess
import sys
import time
from pathlib import Path

from package_support import completion, help_text, man_page, manual

# Packages whose code is compiled into the programs, and whose notices must go with it.
BUILT_IN = ("librocksdb-dev", "libcli11-dev", "nlohmann-json3-dev", "liblua5.1-0-dev",
            "lua-cjson-dev", "lua-bitop-dev")


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    data = text.encode()
    path.write_bytes(gzip.compress(data, mtime=0) if path.suffix == ".gz" else data)


def read_help(program: Path) -> list[help_text.Help]:
    def help_of(command: list[str]) -> str:
        return subprocess.check_output([*command, "--help"], executable=program, encoding="utf-8")

    return list(help_text.discover([program.name], help_of))


def main(prefix: str, package: str, version: str, maintainer: str) -> None:
    now = float(os.environ.get("SOURCE_DATE_EPOCH") or time.time())
    share = Path(prefix, "share")
    doc = share / "doc" / package
    for program in Path(prefix).glob("bin/*"):
        pages = read_help(program)
        write(share / "bash-completion/completions" / program.name, completion.render(pages))
        for page in pages:
            write(share / f"man/man1/{'-'.join(page.command)}.1.gz",
                  man_page.render(page, version, time.strftime("%Y-%m-%d", time.gmtime(now))))
        for name in BUILT_IN:
            notice = Path("/usr/share/doc", name, "copyright")
            if notice.exists():
                write(doc / "notices" / name, notice.read_text("utf-8"))
            else:
                print(f"warning: {notice} is missing, so {package} lacks it", file=sys.stderr)
    if package == "syntropy-server":
        manual.add_manual(doc)
    write(doc / "copyright", (Path(__file__).parent / "debian/copyright").read_text("utf-8"))
    write(doc / "changelog.Debian.gz",
          f"{package} ({version}) unstable; urgency=medium\n\n"
          "  * Built by tools/package. CHANGELOG.md of syntropy-server lists the changes.\n\n"
          f" -- {maintainer}  {email.utils.formatdate(now)}\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
