#!/usr/bin/env python3
"""Checks C files: each names its headers from the top of the tree. If it belongs to the product, it includes only
headers of its own folder and of the folders below it, and its folder is not too large."""
import os
import re
import sys

PURE = ["core", "core/raft", "core/state", "core/base", "core/store", "core/locks", "core/queues", "core/cache",
        "core/leases", "core/history", "core/clients", "core/reports", "core/node"]
PART = ["core", "core/raft", "core/state", "core/base"]
MOUNT = ["common", "fs", "fs/proc", "fs/base", "fs/takeover"]
IO = ["common", "api/httpd", "daemon/disk", "daemon/net", "daemon/server"]
SERVER = PURE + IO
SOURCES_MAX = 40  # .c and .h files directly in one folder

# Each folder, and the folders whose headers it may include. A folder without a row belongs to the one around it. All
# may include include/coordfs/. wire.h, in "core", turns the messages of raft.h into frames, and raft/ uses only
# generated code.
BELOW = {
    "include": [],
    "core/raft": [],
    "core": ["core/raft"],
    "core/input": [],
    "core/state": ["core"],
    "core/base": ["core", "core/raft", "core/state"],
    "core/store": PART,
    "core/locks": PART,
    "core/leases": PART,
    "core/queues": PART + ["core/store", "core/cache"],
    "core/cache": PART + ["core/store"],
    "core/history": PART + ["core/store", "core/cache"],
    "core/clients": PART + ["core/store", "core/queues", "core/history"],
    "core/reports": PART + ["core/store", "core/locks", "core/leases", "core/queues", "core/cache"],
    "core/node": PURE,
    "common": [],
    "ctl": ["core", "common"],
    "fs": [],
    "fs/proc": ["common"],
    "fs/base": ["common", "fs", "fs/proc"],
    "fs/takeover": MOUNT,
    "fs/locks": MOUNT,
    "fs/queues": MOUNT,
    "fs/status": MOUNT,
    "fs/history": MOUNT,
    "fs/schedule": [],
    "fs/cache": MOUNT + ["fs/locks", "fs/schedule"],
    "fs/inotify": MOUNT + ["fs/cache", "fs/schedule"],
    "fs/mount": MOUNT + ["fs/locks", "fs/queues", "fs/status", "fs/cache", "fs/history", "fs/inotify"],
    "api/httpd": ["core", "common"],  # also serves the port between nodes, so it is below daemon/
    "daemon/disk": PURE + ["common"],
    "daemon/net": PURE + ["common", "api/httpd", "daemon/disk"],
    "daemon/server": SERVER,
    "daemon/config": SERVER,
    "api": ["core", "core/reports", "daemon/config"] + IO,
    "daemon/commands": SERVER + ["daemon/config", "ctl"],
    "daemon/supervision": SERVER + ["daemon/config", "api", "fs", "fs/proc", "fs/takeover"],
    "daemon": SERVER + ["daemon/config", "daemon/supervision", "api", "ctl", "fs", "fs/proc", "fs/takeover"],
}


def folder_of(path):
    return max((folder for folder in BELOW if path.startswith(folder + "/")), key=len, default=None)


def is_from_top(header):
    is_generated = header.endswith((".pb-c.h", ".gen.h"))
    return ".." not in header and os.path.exists(os.path.dirname(header) if is_generated else header)


def wrong_includes(path, text):
    here = folder_of(path)
    for number, line in enumerate(text.splitlines(), 1):
        found = re.match(r'#\s*include "(.*)"', line)
        if not found:
            continue
        if not is_from_top(found[1]):
            yield f"{path}:{number}: write {found[1]} from the top of the tree"
        elif here is None or found[1] == "core/wire.pb-c.h":
            continue
        elif folder_of(found[1]) not in [here, "include"] + BELOW[here]:
            yield f"{path}:{number}: {here}/ must not include {found[1]}: see tests/includes.py"


def crowding(path):
    folder = os.path.dirname(path)
    sources = [name for name in os.listdir(folder) if name.endswith((".c", ".h"))]
    if folder_of(path) is not None and len(sources) > SOURCES_MAX:
        yield f"{folder}/ has {len(sources)} sources, more than {SOURCES_MAX}: group them by subject"


def main():
    for header in "core/node/node.h", "base.h":
        assert list(wrong_includes("core/base/a.c", f'#include "{header}"')), "the check finds nothing"
    wrong = []
    for path in map(os.path.normpath, sys.argv[1:]):
        with open(path, encoding="utf-8") as source:
            wrong += [*wrong_includes(path, source.read()), *crowding(path)]
    sys.exit("\n".join(dict.fromkeys(wrong)) or None)


main()
