#!/usr/bin/env python3
"""Checks that each guess has a row in include/coordfs/guess.h, is counted somewhere, has a test of its counter,
and has an entry in docs/internals/guesses.md that names the files that count it."""
import re
import sys
from pathlib import Path

FOLDERS = ["api", "common", "core", "daemon", "fs"]
PURE = ("core/", "fs/schedule/", "fs/cache/state/")
PARTS = ["**If that is wrong:**", "**To avoid it:**", "**Code:**"]
# How unit tests, tests/mount/tools/guesses.sh and the other mount tests check a counter.
CHECK = r'(?:counts\[GUESS_|\b(?:counts|counts_if_quick|is_above) |guess=")(\w+)'


def faults(table, page, sources, tests):
    rows = re.findall(r'X\(GUESS_(\w+), "(\w+)"\)', table)
    labels = [label for _, label in rows]
    entries = re.findall(r"^### `(\w+)`\n(.*?)(?=^#|\Z)", page, re.M | re.S)
    calls = [(path, function, constant.lower()) for path, text in sources.items()
             for function, constant in re.findall(r"\b(guess_count(?:_in)?)\([^;]*?GUESS_(\w+)\)", text)]
    tested = {name.lower() for name in re.findall(CHECK, tests)}

    for constant, label in rows:
        if constant.lower() != label:
            yield f"GUESS_{constant} must have the label {constant.lower()}"
        if all(label != counted for _, _, counted in calls):
            yield f"no code counts the guess {label}"
        if label not in tested:
            yield f"no test checks the counter of the guess {label}"
        if [name for name, _ in entries].count(label) != 1:
            yield f"the guess {label} needs exactly one entry"
    for name, text in entries:
        if name not in labels:
            yield f"include/coordfs/guess.h has no guess {name}"
        for part in PARTS:
            if part not in text:
                yield f"the entry {name} lacks {part}"
        for path, _, counted in calls:
            if counted == name and f"`{path}`" not in text:
                yield f"the entry {name} does not name {path}, which counts it"
    for path, function, _ in calls:
        if function == "guess_count" and path.startswith(PURE):
            yield f"{path} is pure, and must call guess_count_in()"
    for path in re.findall(r"`([\w/]+\.(?:c|h|py|sh))`", page):
        if not Path(path).exists():
            yield f"there is no file {path}"


def main():
    planted = faults('X(GUESS_A, "b")', "### `c`\n`no/such.c`", {"core/a.c": "guess_count(GUESS_C);"}, "b")
    assert len(list(planted)) == 11, "the check misses a fault"
    sources = {str(path): path.read_text(encoding="utf-8") for folder in FOLDERS for path in Path(folder).rglob("*.c")}
    table, page = (Path(path).read_text(encoding="utf-8")
                   for path in ["include/coordfs/guess.h", "docs/internals/guesses.md"])
    tests = "".join(path.read_text(encoding="utf-8") for pattern in ["unit/*/*_test.c", "mount/*/*.sh", "mount/*/*.py"]
                    for path in Path("tests").glob(pattern))
    sys.exit("\n".join(f"docs/internals/guesses.md: {fault}" for fault in faults(table, page, sources, tests)) or None)


main()
