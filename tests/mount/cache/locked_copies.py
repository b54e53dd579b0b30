#!/usr/bin/env python3
"""locked_copies.py - copies values by sendfile(2) and its like, from descriptors that are older than the lock.

usage: locked_copies.py HERE THERE LOCK LOG [unseen]

HERE and THERE are the same name in cache/, through the mounts of two nodes. LOG is that of the first node.
unseen: its /proc does not show this program.
"""

import concurrent.futures
import errno
import fcntl
import itertools
import mmap
import os
import sys

HERE, THERE, LOCK, LOG = sys.argv[1:5]
UNSEEN = sys.argv[5:] == ["unseen"]
NUMBERS = itertools.count()
MOST = 60000
SIZES = (100, 100), (100, 200), (200, 100), (9000, 9000), (9000, 12000), (12000, 9000)  # old and new


def through_a_pipe(copy):
    out, into = os.pipe()
    copy(into)
    os.close(into)
    with open(out, "rb") as f:
        return f.read()


def by_sendfile(f):
    return through_a_pipe(lambda into: os.sendfile(into, f.fileno(), 0, MOST))


def by_splice(f):
    return through_a_pipe(lambda into: os.splice(f.fileno(), into, MOST, offset_src=0))


def by_copy_file_range(f):
    with open(HERE + "-copy", "w+b") as copy:
        while os.copy_file_range(f.fileno(), copy.fileno(), MOST, copy.tell()):
            pass  # under Linux 6.1, the first call ends at the old size
        return os.pread(copy.fileno(), MOST, 0)


def open_and_replace(old, new, mode="rb"):
    suffix = str(next(NUMBERS))

    def write(data):
        with open(THERE + suffix, "wb") as f:
            f.write(data)

    write(old)
    f = open(HERE + suffix, mode, buffering=0)
    write(new)
    return f


def locked():
    lock = open(LOCK, "ab")
    fcntl.flock(lock, fcntl.LOCK_EX)
    return lock


def expect_true_or_stale(copy, f, new):
    try:
        got = copy(f)
    except OSError as e:
        assert e.errno == errno.ESTALE, e
    else:
        assert got == new, (copy.__name__, f.mode, len(new), len(got), got[:1])


def a_holder_copies_no_old_bytes(copy, old, new):
    for mode in "rb", "r+b":
        with open_and_replace(old, new, mode) as f, locked():
            expect_true_or_stale(copy, f, new)
            assert os.fstat(f.fileno()).st_size == len(new)
            assert copy(f) == new


def not_even_from_the_pages_of_another_reader(copy, old, new):
    with open_and_replace(old, new) as f, concurrent.futures.ThreadPoolExecutor(1) as other:
        other.submit(copy, f).result()
        with locked():
            assert os.fstat(f.fileno()).st_size == len(new)
            expect_true_or_stale(copy, f, new)


def warnings():
    with open(LOG, "rb") as log:
        return log.read().count(b"WARN fs.old_page")


def mapped_under_a_lock(begin):
    """Returns what a mapping of a rewritten value shows, and the number of warnings about it."""
    earlier = warnings()
    with open_and_replace(b"o" * 9000, b"o" * 9000) as f:
        os.fstat(f.fileno())
        with mmap.mmap(f.fileno(), 0, flags=mmap.MAP_PRIVATE, prot=mmap.PROT_READ) as m:
            begin(f, m)
            with open(THERE + f.name[len(HERE):], "wb") as other:
                other.write(b"n" * 9000)
            with locked():
                try:
                    got = through_a_pipe(lambda into: os.write(into, m))
                except OSError as e:
                    got = e.errno  # outside a call, this would be SIGBUS
    return got, warnings() - earlier


def a_mapping_outlives_a_lock():
    kept = b"o" * 9000, 1
    assert mapped_under_a_lock(lambda f, m: m[0]) == kept
    assert mapped_under_a_lock(lambda f, m: f.read(832)) == kept  # as the loader does
    assert mapped_under_a_lock(lambda f, m: None) == ((errno.EFAULT, 0) if UNSEEN else kept)


for way, (before, after) in itertools.product((by_sendfile, by_splice, by_copy_file_range), SIZES):
    a_holder_copies_no_old_bytes(way, b"o" * before, b"n" * after)
    not_even_from_the_pages_of_another_reader(way, b"o" * before, b"n" * after)
a_mapping_outlives_a_lock()
