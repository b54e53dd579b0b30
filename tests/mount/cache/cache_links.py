#!/usr/bin/env python3
"""cache_links.py - names in cache/ behave as on a local disk: links, exchanges, times, removed directories.

usage: cache_links.py HERE THERE

HERE and THERE are the same empty directory in cache/, through the mounts of two nodes.
"""

import ctypes
import errno
import os
import subprocess
import sys

from file_verbs import read, refused, write
from waiting import comes_true

HERE, THERE = sys.argv[1:3]
AT_FDCWD, RENAME_NOREPLACE, RENAME_EXCHANGE = -100, 1, 2
LIBC = ctypes.CDLL(None, use_errno=True)


def here(name):
    return os.path.join(HERE, name)


def there(name):
    return os.path.join(THERE, name)


def rename(a, b, flags):
    if LIBC.renameat2(AT_FDCWD, a.encode(), AT_FDCWD, b.encode(), flags) != 0:
        raise OSError(ctypes.get_errno(), a)


def a_file_has_several_names():
    write(here("a"), b"one")
    os.mkdir(here("d"))
    os.link(here("a"), here("b"))
    os.link(there("b"), there("d/c"))
    write(there("d/c"), b"two")
    assert read(here("a")) == read(there("b")) == b"two"
    assert [os.stat(p).st_nlink for p in (here("a"), there("b"), here("d/c"))] == [3, 3, 3]
    assert os.path.samefile(there("a"), there("d/c"))
    os.unlink(there("a"))
    assert not os.path.exists(here("a"))
    os.rename(here("b"), here("d/c"))  # two names of one file: both stay
    assert read(there("b")) == read(here("d/c")) == b"two"
    refused(errno.EEXIST, os.link, here("b"), here("d/c"))
    refused(errno.EPERM, os.link, here("d"), here("e"))
    os.unlink(here("b"))
    with open(there("d/c"), "rb") as f:
        os.unlink(here("d/c"))
        assert f.read() == b"two"
        assert os.fstat(f.fileno()).st_nlink == 0


def a_name_that_was_removed_elsewhere_is_not_linked():
    write(here("kept"), b"x")
    os.link(here("kept"), here("removed"))
    os.stat(there("removed"))
    os.unlink(here("removed"))
    refused(errno.ENOENT, os.link, there("removed"), there("new"))
    os.link(there("kept"), there("new"))
    with open(there("kept"), "rb") as f:  # after the rename, the node must find the open file without its old name
        os.rename(here("kept"), here("moved"))
        subprocess.run(["ln", "-L", "/proc/self/fd/0", there("again")], stdin=f, check=True)
    assert os.path.samefile(there("again"), there("moved"))


def a_letter_is_delivered_by_link():
    for i in range(20):
        with open(here("tmp"), "xb") as f:
            f.write(b"letter")
            f.flush()
            os.fsync(f.fileno())
            os.link(here("tmp"), here(f"new{i}"))
            os.unlink(here("tmp"))
            assert os.fstat(f.fileno()).st_nlink == 1
        assert read(there(f"new{i}")) == b"letter"


def symbolic_links_lead_somewhere():
    write(here("x"), b"x")
    os.mkdir(here("in"))
    os.symlink("../x", here("in/up"))
    os.symlink("nowhere", there("dangling"))
    assert os.readlink(there("in/up")) == "../x"
    assert read(there("in/up")) == b"x"
    refused(errno.ENOENT, read, here("dangling"))
    refused(errno.EEXIST, os.symlink, "y", here("dangling"))
    assert {e.name: e.is_symlink() for e in os.scandir(here("."))}["dangling"]
    os.lchown(here("dangling"), 5, 6)
    os.utime(here("dangling"), (1, 2), follow_symlinks=False)
    s = os.lstat(there("dangling"))
    assert (s.st_uid, s.st_gid, s.st_mtime, s.st_size, s.st_mode) == (5, 6, 2, 7, 0o120777), s
    longest = "n" * 4095
    os.symlink(longest, here("long"))
    assert os.readlink(there("long")) == longest


def copies_keep_all_links():
    os.mkdir(here("from"))
    write(here("from/a"), b"a")
    os.link(here("from/a"), here("from/b"))
    os.symlink("a", here("from/s"))
    subprocess.run(["cp", "-a", here("from"), here("to")], check=True)
    assert os.path.samefile(there("to/a"), there("to/b"))
    assert os.readlink(there("to/s")) == "a"


def names_are_exchanged():
    write(here("left"), b"left")
    os.mkdir(here("right"))
    write(here("right/x"), b"x")
    rename(there("left"), there("right"), RENAME_EXCHANGE)
    # This comes first: a node shows a directory without waiting for the last changes of others.
    assert read(here("left/x")) == b"x"
    assert read(here("right")) == b"left"
    refused(errno.ENOENT, rename, here("left"), here("none"), RENAME_EXCHANGE)
    refused(errno.EEXIST, rename, here("left"), here("right"), RENAME_NOREPLACE)
    refused(errno.EINVAL, rename, here("left"), here("left/x"), RENAME_EXCHANGE)


def times_of(path):
    s = os.stat(path)
    return s.st_atime, s.st_mtime


def times_are_read_back():
    for name in "file", "dir":
        write(here(name), b"") if name == "file" else os.mkdir(here(name))
        for times in (1e9, 2e9), (2e9, 1e9), (0, 0):
            os.utime(here(name), times)
            for path in here(name), there(name):
                assert comes_true(lambda: times_of(path) == times), (path, os.stat(path))


def directories_do_not_tell_how_many_are_in_them():
    os.makedirs(here("tree/1/2/3"))
    find = ["find", there("tree"), "-type", "d"]
    assert comes_true(lambda: len(subprocess.check_output(find).split()) == 4)
    assert os.stat(here("tree")).st_nlink == 1


def an_open_directory_is_removed():
    os.mkdir(here("gone"))
    fd = os.open(here("gone"), os.O_RDONLY)
    os.rmdir(here("gone"))
    assert os.fstat(fd).st_nlink == 0
    os.fchmod(fd, 0o700)
    os.utime(fd, (1e9, 2e9))
    assert (os.fstat(fd).st_mode, *times_of(fd)) == (0o40700, 1e9, 2e9)
    assert comes_true(lambda: not os.path.exists(there("gone")))
    refused(errno.ENOENT, os.stat, here("gone"))
    os.close(fd)


def mknod_makes_files_only():
    os.mknod(here("node"), 0o600)
    assert os.stat(there("node")).st_mode == 0o100600
    refused(errno.EEXIST, os.mknod, there("node"), 0o600)
    refused(errno.EPERM, os.mkfifo, here("fifo"))


def main():
    for f in list(globals().values()):
        if callable(f) and getattr(f, "__module__", "") == "__main__" and f.__code__.co_argcount == 0:
            if f is not main:
                print(f.__name__, flush=True)
                f()


main()
