#!/usr/bin/env python3
"""cache_contract.py - only a value that is emptied and rewritten elsewhere differs from a file on a shared local disk.

usage: cache_contract.py HERE THERE

HERE and THERE are the same empty directory directly in cache/, through the mounts of two nodes.
"""

import fcntl
import itertools
import os
import re
import subprocess
import sys

from file_verbs import in_a_thread

HERE, THERE = sys.argv[1:3]
NUMBERS = itertools.count()
SIZES = 100, 9000  # in the page cache, and with direct I/O
# Before Linux 6.5, sendfile(2) of a large value reads as read(2) does, and a jump leads to the new version.
COPIES_PAGES = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2])) >= (6, 5)


class Value:
    def __init__(self, data):
        self.name = str(next(NUMBERS))
        self.here, self.there = os.path.join(HERE, self.name), os.path.join(THERE, self.name)
        self.lock = os.path.join(HERE, "../../locks", f"{os.path.basename(HERE)}-{self.name}")
        self.write(data)

    def write(self, data, mode="wb"):
        with open(self.there, mode) as f:
            f.write(data)

    def open(self, mode="rb"):
        return open(self.here, mode, buffering=0)


def read(f, offset, count):
    f.seek(offset)
    return f.read(count)


def pread(f, offset, count):
    return os.pread(f.fileno(), count, offset)


def copy(f, offset, count):
    out, into = os.pipe()
    with open(out, "rb") as pipe:
        try:
            os.sendfile(into, f.fileno(), offset, count)
        finally:
            os.close(into)
        return pipe.read()


def a_write_in_place_is_never_hidden():
    for size, get, resize in itertools.product(SIZES, (read, pread, copy), (0, 50, -50)):
        v = Value(b"o" * size)
        with v.open() as f:
            number = os.stat(v.here).st_ino
            assert get(f, 0, 10) == b"o" * 10
            v.write(b"n" * 20, "r+b")
            os.truncate(v.there, size + resize)
            assert get(f, 10, 20) == b"n" * 10 + b"o" * 10, (size, get.__name__, resize)
            assert os.stat(v.here).st_ino == number


def a_reader_finishes_a_version_that_is_rewritten_with_the_same_size():
    for size in SIZES:
        v = Value(b"o" * size)
        with v.open() as f:
            head = f.read(10)
            v.write(b"n" * size)
            v.write(b"p", "r+b")  # hides nothing
            assert head + f.read() == b"o" * size, size
            assert read(f, 0, 2) == b"pn"


def a_rewrite_on_the_readers_node_is_seen_at_once():
    for size in SIZES:
        v = Value(b"o" * size)
        with v.open() as f:
            f.read(10)
            with v.open("wb") as ours:
                ours.write(b"n" * size)
            v.write(b"p" * 12, "r+b")
            assert f.read(4) == b"ppnn", size


def a_copy_finishes_the_bytes_that_it_has_begun_with():
    size = 4 << 20  # beyond the kernel's read-ahead
    for appends_here in False, True:
        v = Value(b"o" * size)
        with v.open() as f:
            v.write(b"n" * size, "r+b")
            assert copy(f, 0, 1) == b"n"
            if appends_here:
                with v.open("ab") as ours:
                    ours.write(b"n")
            v.write(b"p" * size)
            assert copy(f, size - 1, 1) == b"n" or not COPIES_PAGES, appends_here


def after_fstat_any_thread_copies_the_present_bytes():
    for size, growth, mode in itertools.product(SIZES, (0, 50, -50), ("wb", "ab")):
        v = Value(b"o" * size)
        with v.open() as f:
            assert copy(f, 0, 20000) == b"o" * size
            v.write(b"n" * (size + growth), mode)
            want = b"o" * size * (mode == "ab") + b"n" * (size + growth)
            assert in_a_thread(os.fstat, f.fileno()).st_size == len(want)
            assert copy(f, 0, 20000) == want, (size, growth, mode)


def a_name_shows_another_inode_number_if_readers_keep_the_old_bytes():
    """A web server keeps files open, and opens one again when its name has another inode."""
    for size, growth in itertools.product(SIZES, (0, 50, -50)):
        v = Value(b"o" * size)
        with v.open() as first:
            copy(first, 0, 10)
            v.write(b"n" * (size + growth))
            with v.open() as second:
                assert copy(second, 0, 20000) == b"n" * (size + growth)
                v.write(b"p" * size)
                named = os.stat(v.here).st_ino
                assert len({named, os.fstat(first.fileno()).st_ino, os.fstat(second.fileno()).st_ino}) == 3
                assert [entry.inode() for entry in os.scandir(HERE) if entry.name == v.name] == [named]


def a_large_value_keeps_its_number_under_a_plain_reader():
    v = Value(b"o" * 9000)
    with v.open() as f:
        f.read(10)
        v.write(b"n" * 5000)
        assert os.path.samestat(os.stat(v.here), os.fstat(f.fileno()))
        assert f.read() == b"o" * 8990


def under_a_lock_an_append_ends_at_the_true_end():
    def lock_the_value(log, _):
        fcntl.flock(log, fcntl.LOCK_EX)

    def lock_a_range(log, _):
        fcntl.lockf(log, fcntl.LOCK_EX)

    def lock_another_file(_, lock):
        fcntl.flock(lock, fcntl.LOCK_EX)

    def have_a_command_lock(_, lock):
        subprocess.run(["flock", "0"], stdin=lock, check=True)

    ways = lock_the_value, lock_a_range, lock_another_file, have_a_command_lock
    for take, mode in itertools.product(ways, ("ab", "a+b")):
        v = Value(b"")
        with v.open(mode) as log, open(v.lock, "ab") as lock:
            for shortens in False, False, True:
                v.write(b"theirs", "wb" if shortens else "ab")
                end = os.stat(v.there).st_size + len(b"ours")
                take(log, lock)
                log.write(b"ours")
                assert log.tell() == end, (take.__name__, mode, shortens, log.tell())
                fcntl.lockf(log, fcntl.LOCK_UN)
                for f in log, lock:
                    fcntl.flock(f, fcntl.LOCK_UN)


def a_holder_appends_with_a_flag_of_the_call():
    for flags, locks_value in itertools.product((os.O_WRONLY, os.O_RDWR), (True, False)):
        v = Value(b"old,")
        with open(os.open(v.here, flags), "wb") as log, open(v.lock, "ab") as lock:
            v.write(b"theirs,", "ab")
            fcntl.flock(log if locks_value else lock, fcntl.LOCK_EX)
            os.pwritev(log.fileno(), [b"ours"], 0, os.RWF_APPEND)
        with v.open() as f:
            assert f.read() == b"old,theirs,ours", (flags, locks_value)


for case in (
    a_holder_appends_with_a_flag_of_the_call,
    a_write_in_place_is_never_hidden,
    a_reader_finishes_a_version_that_is_rewritten_with_the_same_size,
    a_rewrite_on_the_readers_node_is_seen_at_once,
    a_copy_finishes_the_bytes_that_it_has_begun_with,
    after_fstat_any_thread_copies_the_present_bytes,
    a_name_shows_another_inode_number_if_readers_keep_the_old_bytes,
    a_large_value_keeps_its_number_under_a_plain_reader,
    under_a_lock_an_append_ends_at_the_true_end,
):
    print(case.__name__, flush=True)
    case()
