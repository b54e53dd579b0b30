#!/usr/bin/env python3
"""Checks that a C file of the product includes only headers of its own folder and of the folders below it."""
import re
import sys

PURE = ["core", "core/raft", "core/state", "core/base", "core/store", "core/locks", "core/queues", "core/cache",
        "core/clients", "core/reports", "core/node"]
PART = ["core", "core/raft", "core/state", "core/base"]

# Each folder, and the folders whose headers it may include. "core" means the files directly in it. All may include
# include/coordfs/. wire.h, in "core", turns the messages of raft.h into frames, and raft/ uses only generated code.
BELOW = {
    "include": [],
    "core/raft": [],
    "core": ["core/raft"],
    "core/input": [],
    "core/state": ["core"],
    "core/base": ["core", "core/raft", "core/state"],
    "core/store": PART,
    "core/locks": PART,
    "core/queues": PART + ["core/store", "core/cache"],
    "core/cache": PART + ["core/store"],
    "core/clients": PART + ["core/store", "core/queues"],
    "core/reports": PART + ["core/store", "core/locks", "core/queues", "core/cache"],
    "core/node": PURE,
    "core/daemon/io": PURE,
    "core/daemon/api": ["core", "core/reports", "core/daemon/io"],
    "fs": [],
    "core/daemon": PURE + ["core/daemon/io", "core/daemon/api", "fs", "ctl"],
    "ctl": ["core", "core/daemon/io", "core/daemon/api"],
}


def folder_of(path):
    return max((folder for folder in BELOW if path.startswith(folder + "/")), key=len, default=None)


def wrong_includes(path, text):
    here = folder_of(path)
    if here is None:
        return
    for number, line in enumerate(text.splitlines(), 1):
        found = re.match(r'#\s*include "(.*)"', line)
        if not found or found[1].startswith("coordfs/") or found[1].endswith(".pb-c.h"):
            continue
        if ".." in found[1] or folder_of(found[1]) not in [here] + BELOW[here]:
            yield f"{path}:{number}: {here}/ must not include {found[1]}: see tests/includes.py"


def main():
    assert list(wrong_includes("core/base/a.c", '#include "core/reports/b.h"')), "the check finds nothing"
    path = sys.argv[1].removeprefix("./")
    with open(path, encoding="utf-8") as source:
        wrong = list(wrong_includes(path, source.read()))
    sys.exit("\n".join(wrong) or None)


main()
