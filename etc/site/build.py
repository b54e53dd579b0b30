#!/usr/bin/env python3
"""build.py DIR - builds the manual as a site in DIR, and checks its links. build.sh installs what it needs.

The pages keep the paths that they have in the source tree, so their relative links work in both places. MkDocs adds
the navigation and the search.
"""

import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import links
import pages

HERE = Path(__file__).resolve().parent
SETTINGS = HERE / "mkdocs.yml"
MARK = ".coordfs-site"  # MkDocs empties DIR, so DIR must be empty or have this file


def navigation() -> set[str]:
    return set(re.findall(r"^ *- (?:.*: )?(\S+\.md)$", SETTINGS.read_text(), re.M))


def sources() -> list[Path]:
    """Returns the pages in docs/, and those of other folders that the navigation names."""
    others = {pages.TOP / name for name in navigation() if not name.startswith("docs/")}
    return sorted({*pages.TOP.glob("docs/**/*.md"), *pages.MANUAL_PAGES, *others})


def needs_navigation(source: Path) -> bool:
    """Decisions have their own index."""
    return source.parent.name != "decisions"


def unlisted_pages() -> list[str]:
    names = {pages.staged_name(source) for source in sources() if needs_navigation(source)}
    return [f"{name}: add this page to the navigation in etc/site/mkdocs.yml" for name in sorted(names - navigation())]


def stage(work: Path) -> None:
    """Writes the input of MkDocs: its settings, the pages, and the other files to which they link."""
    site = pages.Site(sources())
    for source in site.bodies:
        page = work / "pages" / pages.staged_name(source)
        page.parent.mkdir(parents=True, exist_ok=True)
        page.write_text(site.staged_text(source))
    for file in site.attachments:
        copy = work / "pages" / file.relative_to(pages.TOP)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(file, copy)
    for name in "site.css", "site.js":
        shutil.copy(HERE / name, work / "pages")
    shutil.copy(SETTINGS, work)


def build(out: Path) -> list[str]:
    """Returns the faults that it has found."""
    if out.exists() and not (out / MARK).exists() and (not out.is_dir() or any(out.iterdir())):
        return [f"{out} exists and is not a site of coordfs: name a new or empty directory"]
    out.mkdir(parents=True, exist_ok=True)
    (out / MARK).touch()
    with tempfile.TemporaryDirectory() as work:
        stage(Path(work))
        mkdocs = subprocess.run(["mkdocs", "build", "--strict", "--site-dir", out], cwd=work, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if mkdocs.returncode != 0:
        return [mkdocs.stdout]
    (out / "404.html").unlink()  # its links assume that the site is at the root of its host
    return [*unlisted_pages(), *links.faults(out)]


if __name__ == "__main__":
    sys.exit("\n".join(build(Path(sys.argv[1]).resolve())) or None)
