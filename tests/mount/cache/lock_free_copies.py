#!/usr/bin/env python3
"""lock_free_copies.py - the grant of another program's lock leaves a copy or a mapping its version.

usage: lock_free_copies.py HERE THERE LOCK

HERE and THERE are the same name in cache/, through the mounts of nodes 1 and 2. To have node 1 restarted or killed,
it prints restart_node or kill_node, and waits for a line.
"""

import errno
import itertools
import mmap
import os
import re
import subprocess
import sys

HERE, THERE, LOCK = sys.argv[1:]
NUMBERS = itertools.count()
LARGE, SMALL, BEGUN = 40000, 2000, 1000
# Before Linux 6.5, sendfile(2) asks for the size of a small value, and so goes on in the new one without any grant.
COPIES_PAGES = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2])) >= (6, 5)


def copy(fd, count):
    out, into = os.pipe()
    with open(out, "rb") as f:
        try:
            os.sendfile(into, fd, None, count)
        finally:
            os.close(into)
        return f.read()


def write(name, data):
    with open(THERE + name, "wb") as f:
        f.write(data)


def new_value(size):
    name = str(next(NUMBERS))
    write(name, b"o" * size)
    return name


def rewrite_and_lock(name, size):
    write(name, b"n" * size)
    subprocess.run(["flock", LOCK, "true"], check=True)


def nothing(_):
    pass


def after_an_earlier_copy(name):
    """The kernel has the pages, so the next copy makes no request."""
    with open(HERE + name, "rb", buffering=0) as f:
        copy(f.fileno(), LARGE)


def beside_a_writer(name):
    os.open(HERE + name, os.O_WRONLY | os.O_APPEND)


def ask_caller(action):
    print(action, flush=True)
    input()


def across_a_restart(_):
    ask_caller("restart_node")


def a_copy_goes_on(size, before=nothing, meanwhile=nothing):
    name = new_value(size)
    before(name)
    with open(HERE + name, "rb", buffering=0) as f:
        got = copy(f.fileno(), BEGUN)
        meanwhile(name)
        rewrite_and_lock(name, size + 500)
        got += copy(f.fileno(), size - BEGUN)
    assert got == b"o" * size, (size, before.__name__, meanwhile.__name__, got.count(b"o"), got.count(b"n"))


def a_copy_goes_on_or_fails_after_a_kill(size, new_size):
    name = new_value(size)
    with open(HERE + name, "rb", buffering=0) as f:
        got = copy(f.fileno(), BEGUN)
        ask_caller("kill_node")
        rewrite_and_lock(name, new_size)
        try:
            got += copy(f.fileno(), size - BEGUN)
        except OSError as e:
            assert e.errno == errno.EIO, e
        else:
            assert got == b"o" * size, (size, new_size, got.count(b"o"), got.count(b"n"))


def a_mapping_stays(meanwhile):
    name = new_value(LARGE)
    with open(HERE + name, "rb", buffering=0) as f, mmap.mmap(f.fileno(), LARGE, access=mmap.ACCESS_COPY) as mapping:
        assert mapping[:1] == b"o"
        meanwhile(name)
        rewrite_and_lock(name, 1)
        assert mapping[:] == b"o" * LARGE, meanwhile.__name__


a_copy_goes_on(LARGE, before=after_an_earlier_copy)
for event in nothing, beside_a_writer, across_a_restart:
    a_copy_goes_on(LARGE, meanwhile=event)
    a_mapping_stays(event)
if COPIES_PAGES:
    a_copy_goes_on(SMALL)
for old_size in (SMALL, LARGE) if COPIES_PAGES else (LARGE,):
    a_copy_goes_on_or_fails_after_a_kill(old_size, old_size + 500)
    a_copy_goes_on_or_fails_after_a_kill(old_size, 500)
