#!/usr/bin/env python3
"""Checks that is_repeatable() has a decision for each FUSE operation that the mount serves."""
import re
import sys
from pathlib import Path

# The members of struct fuse_lowlevel_ops that are not named after their opcodes.
OPCODES = {"forget_multi": "BATCH_FORGET", "flock": "SETLK", "write_buf": "WRITE"}


def block(path, head):
    return re.search(re.escape(head) + r".*?^}", Path(path).read_text(encoding="utf-8"), re.M | re.S)[0]


def undecided(operations, decisions):
    for name in re.findall(r"\.(\w+) =", operations):
        opcode = "FUSE_" + OPCODES.get(name, name.upper())
        # A case that looks at dispatch_ops holds only while the operation is not served.
        if f"case {opcode}:" not in decisions or f"dispatch_ops.{name} " in decisions:
            yield f"is_repeatable() does not decide whether {opcode} may be repeated after a kill"


def main():
    operations = block("fs/mount/dispatch.c", "dispatch_ops = {")
    decisions = block("fs/mount/requests.c", "bool is_repeatable(")
    assert list(undecided(".bmap = on_bmap", "case FUSE_READ:")), "the check finds nothing"
    sys.exit("\n".join(undecided(operations, decisions)) or None)


main()
