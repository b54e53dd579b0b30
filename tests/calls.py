#!/usr/bin/env python3
"""calls.py BUILD - checks by the symbols of the object files that no circle of calls crosses a folder of fs/.

The includes do not show this: fs/base/rooms.h and fs/takeover/saved.h declare functions of the folders above them.
"""
import graphlib
import json
import os
import subprocess
import sys


def symbols(build):
    """Yields the source, the name and the type of each external symbol of fs/."""
    with open(f"{build}/compile_commands.json", encoding="utf-8") as commands:
        sources = {c["output"]: os.path.relpath(os.path.join(c["directory"], c["file"])) for c in json.load(commands)}
    objects = [name for name in sources if name.startswith("fs/libfs.a.p/")]
    for line in subprocess.check_output(["nm", "-A", "-g", "-P", *objects], cwd=build, text=True).splitlines():
        name, symbol, kind = line.split()[:3]
        yield sources[name.removesuffix(":")], symbol, kind


def circle(table):
    """Returns one call for each step of a circle between folders, or nothing."""
    defined = {symbol: source for source, symbol, kind in table if kind not in "Uwv"}
    calls = {}
    for source, symbol, kind in table:
        caller, callee = os.path.dirname(source), os.path.dirname(defined.get(symbol, source))
        if kind == "U" and caller != callee:
            calls.setdefault(caller, {})[callee] = f"{source} uses {symbol} of {defined[symbol]}"
    try:
        graphlib.TopologicalSorter(calls).prepare()
    except graphlib.CycleError as error:
        folders = error.args[1][::-1]
        return [calls[caller][callee] for caller, callee in zip(folders, folders[1:])]
    return []


def main():
    planted = [("a/a.c", "f", "T"), ("a/a.c", "g", "U"), ("b/b.c", "g", "T"), ("b/c.c", "f", "U")]
    assert circle(planted), "the check finds nothing"
    calls = circle(list(symbols(sys.argv[1])))
    sys.exit("\n  ".join(["folders call each other in a circle: see fs/base/fs_internal.h", *calls]) if calls else None)


main()
