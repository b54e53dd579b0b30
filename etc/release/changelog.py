#!/usr/bin/env python3
"""changelog.py [--seal] - checks the released sections of CHANGELOG.md against their checksums in changelog.sums.

With --seal, it first adds the checksums of new releases, as etc/release.sh does. It never replaces one.
The target of a link does not count, so that a link can follow a page that moves.
"""
import hashlib
import re
import sys
from collections.abc import Iterator
from pathlib import Path

SUMS = Path(__file__).resolve().with_name("changelog.sums")
CHANGELOG = SUMS.parents[2] / "CHANGELOG.md"


def sums_of(changelog: str) -> dict[str, str]:
    text = re.sub(r"\]\([^)]*\)", "]", changelog)
    sections = re.findall(r"^## ([^\n]*)\n(.*?)(?=^## |\Z)", text, re.M | re.S)
    return {name: hashlib.sha256(body.strip().encode()).hexdigest() for name, body in sections if name != "Unreleased"}


def faults(changelog: str, sealed: dict[str, str]) -> Iterator[str]:
    present = sums_of(changelog)
    for name in present:
        if name not in sealed:
            yield f"{name} has no checksum: if it is a new release, run etc/release/changelog.py --seal"
    for name in sealed:
        if present.get(name) != sealed[name]:
            yield f'{name} is released, and must stay as it was: write under "## Unreleased"'


def check_the_check() -> None:
    released = "## 1.1.0\n\n- [New](a.md)\n\n## 1.0.0\n\n- First\n"
    for allowed in "## Unreleased\n\n- Next\n\n" + released, released.replace("a.md", "b.md"):
        assert not list(faults(allowed, sums_of(released))), f"refused: {allowed}"
    for wrong in released + "- More\n", released.replace("New", "Old"), released[:-20], "## 1.2.0\n" + released:
        assert list(faults(wrong, sums_of(released))), f"not noticed: {wrong}"


def main() -> None:
    if sys.argv[1:] not in ([], ["--seal"]):
        sys.exit(__doc__)
    check_the_check()
    changelog = CHANGELOG.read_text(encoding="utf-8")
    sealed = {name: value for name, value in map(str.split, SUMS.read_text().splitlines())}
    if sys.argv[1:]:
        sealed = sums_of(changelog) | sealed
        SUMS.write_text("".join(f"{name} {value}\n" for name, value in sealed.items()))
    sys.exit("\n".join(f"CHANGELOG.md: {fault}" for fault in faults(changelog, sealed)) or None)


main()
