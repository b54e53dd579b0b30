#!/usr/bin/env python3
"""refuse.py CALL COMMAND... - runs the command under a seccomp filter that refuses a system call.

  openat2    with ENOSYS, as RestrictSUIDSGID=yes of systemd does
  fallocate  with FALLOC_FL_KEEP_SIZE alone, as the kernel does on a mount that has answered the call with ENOSYS
"""

import ctypes
import errno
import os
import struct
import sys

from watch import LIBC

LOAD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x6
ALLOW, ERRNO = 0x7FFF0000, 0x50000
NUMBER_AT, SECOND_ARGUMENT_AT = 0, 24
PR_SET_SECCOMP, SECCOMP_MODE_FILTER = 22, 2
FALLOCATE = 285 if os.uname().machine == "x86_64" else 47
RULES = {
    "openat2": ([(NUMBER_AT, 437)], errno.ENOSYS),
    "fallocate": ([(NUMBER_AT, FALLOCATE), (SECOND_ARGUMENT_AT, 1)], errno.EOPNOTSUPP),
}

conditions, error = RULES[sys.argv[1]]
steps = [(RETURN, 0, 0, ERRNO | error), (RETURN, 0, 0, ALLOW)]
for at, value in conditions:
    steps = [(LOAD, 0, 0, at), (JUMP_IF_EQUAL, 0, len(steps) - 1, value), *steps]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
assert LIBC.prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, struct.pack("HP", len(steps), ctypes.addressof(code)), 0, 0) == 0
os.execvp(sys.argv[2], sys.argv[2:])
