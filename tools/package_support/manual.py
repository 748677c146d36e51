"""Puts the manual and the changelog into a package, with links that work there."""

import posixpath
import re
import shutil
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
LINK = re.compile(r"\[([^\[\]]*)\]\(([^)#:\s]+)(#[^)\s]*)?\)")


def packaged_place(place: str) -> str | None:
    """Where a package has this file of the source. None if it doesn't."""
    if place.startswith("docs/"):
        return "manual/" + place.removeprefix("docs/")
    return place if place == "CHANGELOG.md" else None


def with_packaged_links(page: str, text: str) -> str:
    """A link to a file that the package lacks becomes that file's path in the source."""
    folder = posixpath.dirname(packaged_place(page) or "")

    def replace(link: re.Match[str]) -> str:
        place = posixpath.normpath(posixpath.join(posixpath.dirname(page), link[2]))
        if packaged := packaged_place(place):
            return f"[{link[1]}]({posixpath.relpath(packaged, folder or '.')}{link[3] or ''})"
        return f"{link[1]} (`{place}`)"

    return LINK.sub(replace, text)


def add_manual(folder: Path) -> None:
    """Makes `manual` and CHANGELOG.md in the folder."""
    shutil.copytree(TOP / "docs", folder / "manual", copy_function=shutil.copyfile)
    for path in [TOP / "CHANGELOG.md", *TOP.glob("docs/**/*.md")]:
        page = path.relative_to(TOP).as_posix()
        copy = folder / (packaged_place(page) or "")
        copy.write_text(with_packaged_links(page, path.read_text("utf-8")), "utf-8")
