#!/usr/bin/env python3
"""cache_inodes.py - what the kernel keeps for an inode works for a value, and no answer about a name is out of date.

usage: cache_inodes.py HERE THERE [CASE]

HERE and THERE are the same empty directory directly in cache/, through the mounts of two nodes.
"""

import concurrent.futures
import contextlib
import ctypes
import errno
import fcntl
import os
import random
import select
import shutil
import struct
import subprocess
import sys
import threading
import time

from file_verbs import read, write

HERE, THERE = sys.argv[1:3]
ROUNDS = 40
LIBC = ctypes.CDLL(None, use_errno=True)


def here(name):
    return os.path.join(HERE, name)


def there(name):
    return os.path.join(THERE, name)


def errno_of(call, *args):
    try:
        call(*args)
    except OSError as e:
        return e.errno
    return 0


def a_watch_reports_every_write_of_its_node():
    in_modify = 2
    write(here("watched"), b"0")
    watch = LIBC.inotify_init()
    assert LIBC.inotify_add_watch(watch, here("watched").encode(), in_modify) > 0
    for _ in range(5):
        write(there("watched"), b"replaced")
        with open(here("watched"), "rb") as reader:
            reader.read()
            write(there("watched"), b"theirs", "ab")
            write(here("watched"), b"ours", "ab")
        assert select.select([watch], [], [], 0)[0]
        os.read(watch, 4096)
    os.close(watch)


def no_lease_is_granted_beside_a_writer():
    with open(here("leased"), "wb"), open(here("leased"), "rb") as reader:
        assert errno_of(fcntl.fcntl, reader, fcntl.F_SETLEASE, fcntl.F_RDLCK) == errno.EAGAIN


def a_running_program_is_not_overwritten():
    shutil.copy(shutil.which("head"), here("head"))
    with subprocess.Popen([here("head"), "-n1"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as program:
        assert errno_of(write, here("head"), b"x") == errno.ETXTBSY
        write(there("head"), b"replaced")
        assert read(here("head")) == b"replaced"
        assert program.communicate(b"alive\n")[0] == b"alive\n"


def a_path_descriptor_outlives_its_name():
    for node in here, there:
        for take_away in lambda: os.unlink(node("v")), lambda: os.rename(node("w"), node("v")):
            write(here("v"), b"first")
            write(here("w"), b"another")
            fd = os.open(here("v"), os.O_PATH)
            take_away()
            assert (os.fstat(fd).st_size, os.fstat(fd).st_nlink) == (5, 0)
            os.close(fd)


def descriptors_that_stay_open_read_whole_values():
    """Each value is one digit, repeated. The descriptors are opened before it changes, and use the page cache.

    Each thread opens its own, because coordd waits only for readers that it has heard of (decision 0014).
    """

    def value(digit):
        return b"%d" % digit * (1 + digit * 400)

    def read_until_done():
        try:
            fd = os.open(here("resized"), os.O_RDONLY)
        finally:
            opened.wait()
        while not done.is_set():
            began = time.monotonic()
            got = os.pread(fd, 5000, 0)
            if got == b"":
                empty_reads.append((began, time.monotonic()))
                continue
            assert got[:1].isdigit() and got == value(int(got[:1])), (len(got), set(got))
        os.close(fd)

    done, opened = threading.Event(), threading.Barrier(4)
    write(there("resized"), value(0))
    writes, empty_reads = [], []
    with concurrent.futures.ThreadPoolExecutor() as pool:
        readers = [pool.submit(read_until_done) for _ in range(opened.parties - 1)]
        try:
            opened.wait()
            for i in range(5 * ROUNDS):
                began = time.monotonic()
                write(there("resized"), value(i * 7 % 10))
                writes.append((began, time.monotonic()))
        finally:
            done.set()
    for reader in readers:
        reader.result()
    slow = [(began, end) for began, end in writes if end - began >= 0.8]
    for first, last in empty_reads:  # V14: after a second, others see that the writer has emptied it
        assert any(began <= last and first <= end for began, end in slow), "an empty read beside a quick write"


def a_writer_that_waits_for_a_lock_holds_nothing_back():
    """The holder of the lock may be waiting for the new value, as a reader of SQLite waits for the journal."""
    took = []
    write(here("database"), b"")
    with open(there("database"), "rb") as theirs, open(here("database"), "r+b") as ours:
        fcntl.lockf(theirs, fcntl.LOCK_SH)
        for _ in range(5):
            with open(here("journal"), "xb", buffering=0) as journal:
                journal.write(b"page")
                began = time.monotonic()
                assert errno_of(fcntl.lockf, ours, fcntl.LOCK_EX | fcntl.LOCK_NB) == errno.EAGAIN
                assert read(there("journal")) == b"page"
                took.append(time.monotonic() - began)
            os.unlink(here("journal"))
    assert min(took) < 0.8, took


def no_call_fails_because_a_node_is_behind():
    def make_file(path):
        os.close(os.open(path, os.O_CREAT | os.O_EXCL | os.O_WRONLY))

    files, dirs = (make_file, os.unlink), (os.mkdir, os.rmdir)
    kinds = [(".", files), (".", dirs), ("../../locks", files), ("../../locks", dirs), ("../../queues", files)]
    for where, (make, remove) in kinds:
        for i in range(ROUNDS):
            one, other = (here, there) if i % 2 else (there, here)
            name = f"{where}/{os.path.basename(HERE)}-taken"
            make(one(name))
            os.stat(other(name))
            remove(one(name))
            make(other(name))
            remove(other(name))


def a_listing_has_every_closed_file():
    os.mkdir(here("inbox"))
    for i in range(ROUNDS):
        write(here(f"inbox/{i}"), b"letter")
        assert len(os.listdir(there("inbox"))) == i + 1


def inode_of_dots(path):
    sys_getdents64 = {"x86_64": 217, "ppc64le": 202}.get(os.uname().machine, 61)
    entries = ctypes.create_string_buffer(4096)
    fd = os.open(path, os.O_RDONLY)
    assert LIBC.syscall(sys_getdents64, fd, entries, len(entries)) > 0
    os.close(fd)
    second = struct.unpack_from("QqH", entries)[2]
    assert entries.raw[second + 19 :].startswith(b"..\0")
    return struct.unpack_from("Q", entries, second)[0]


def a_moved_directory_has_its_new_parent():
    os.makedirs(here("old/moved"))
    os.mkdir(here("new"))
    fd = os.open(here("old/moved"), os.O_RDONLY)
    os.rename(there("old/moved"), there("new/moved"))
    assert inode_of_dots(here("new/moved")) == os.stat(here("new")).st_ino == os.stat("..", dir_fd=fd).st_ino
    assert inode_of_dots(HERE) == os.stat(here("..")).st_ino
    os.close(fd)


def a_directory_is_moved_on_from_where_another_node_has_put_it():
    for name in "todo/job/part", "doing", "done":
        os.makedirs(here(name))
    os.rename(there("todo/job"), there("doing/job"))
    os.rename(here("doing/job"), here("done/job"))
    os.rename(here("done/job/part"), here("done/part"))
    assert sorted(os.listdir(here("done"))) == ["job", "part"]


def a_moved_directory_is_found_while_others_are_renamed():
    def shuttle():
        while not stop.is_set():
            os.rename(here("left/other"), here("right/other"))
            os.rename(here("right/other"), here("left/other"))

    for name in "left/other", "right", "side0/sought", "side1":
        os.makedirs(here(name))
    number = os.stat(here("side0/sought")).st_ino
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        shuttling = pool.submit(shuttle)
        try:
            for i in range(ROUNDS):
                os.rename(there(f"side{i % 2}/sought"), there(f"side{1 - i % 2}/sought"))
                assert os.stat(here(f"side{1 - i % 2}/sought")).st_ino == number
        finally:
            stop.set()
        shuttling.result()


def nodes_race_to_move_a_directory():
    def move_on(path, seed):
        moves = 0
        for i in random.Random(seed).choices(range(3), k=20 * ROUNDS):
            with contextlib.suppress(FileNotFoundError):
                os.rename(path(f"stage{i}/job"), path(f"stage{(i + 1) % 3}/job"))
                moves += 1
        return moves

    for name in "stage0/job", "stage1", "stage2":
        os.makedirs(here(name))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        moves = sum(pool.map(move_on, (here, there) * 2, range(4)))
    assert os.listdir(here(f"stage{moves % 3}")) == ["job"]


def a_moved_directory_stays_open_under_its_new_path():
    def path_of(fd):
        return os.readlink(f"/proc/self/fd/{fd}")

    for name in "1/a", "2/b", "3":
        os.makedirs(here(name))
    a, b = os.open(here("1/a"), os.O_PATH), os.open(here("2/b"), os.O_PATH)
    at_cwd, exchange = -100, 2
    assert LIBC.renameat2(at_cwd, here("1/a").encode(), at_cwd, here("2/b").encode(), exchange) == 0
    for name in ["1/a", "2/b"] * 2:
        assert errno_of(os.readlink, here(name)) == errno.EINVAL  # a lookup, and nothing else
    assert (path_of(a), path_of(b)) == (os.path.realpath(here("2/b")), os.path.realpath(here("1/a")))
    os.rename(there("2/b"), there("3/a"))
    for _ in range(2):
        os.stat(here("3/a"))
    assert path_of(a) == os.path.realpath(here("3/a"))
    os.close(a)
    os.close(b)


def a_directory_keeps_its_watch_and_its_programs():
    """Whatever the kernel forgets, and whichever calls meet the directory first after a move."""
    def look_up(path):
        assert errno_of(os.readlink, path) == errno.EINVAL

    def move(path):
        nonlocal parent
        former, parent = parent, (parent + rand.choice((1, 2))) % 3
        os.rename(path(f"kept{former}/in/dir"), path(f"kept{parent}/in/dir"))

    def trim():  # as when memory is short; a mount of another user cannot be remounted
        if os.getuid() == 0:
            mount = os.path.dirname(os.path.dirname(HERE))
            subprocess.run(["mount", "--internal-only", "-o", "remount", mount], check=True)

    rand, parent = random.Random(1), 0
    for name in "kept0/in/dir/sub", "kept1/in", "kept2/in":
        os.makedirs(here(name))
    watch = LIBC.inotify_init1(os.O_CLOEXEC)
    in_create = 0x100
    assert LIBC.inotify_add_watch(watch, here("kept0/in/dir").encode(), in_create) > 0
    for i in range(2 * ROUNDS):
        if i == ROUNDS:
            inside = os.open(here(f"kept{parent}/in/dir/sub"), os.O_PATH)  # like a working directory
        steps = [lambda: move(there), lambda: move(here), trim]
        steps += [lambda: look_up(here(f"kept{parent}/in/dir")),
                  lambda: os.path.realpath(here(f"kept{parent}/in/dir/sub"))]
        for step in rand.choices(steps, k=4):
            step()
        name = f"new{i}."
        # The kernel cannot move it while it raises the events of a move.
        while not select.select([watch], [], [], 0)[0]:
            os.mknod(here(f"kept{parent}/in/dir/{(name := name + 'x')}"))
            assert len(name) < 40, f"the watch is deaf in round {i}"
        assert name.encode() in os.read(watch, 4096)
        if i >= ROUNDS:
            assert os.path.realpath(here(f"kept{parent}/in/dir/sub")) == os.readlink(f"/proc/self/fd/{inside}"), i
    os.close(inside)
    os.close(watch)


def a_moved_directory_stays_locked():
    for name in "before/locked", "after":
        os.makedirs(here(name))
    holder = os.open(here("before/locked"), os.O_RDONLY)
    fcntl.flock(holder, fcntl.LOCK_EX)
    os.rename(there("before/locked"), there("after/locked"))
    for _ in range(2):
        assert errno_of(os.readlink, here("after/locked")) == errno.EINVAL
    other = os.open(here("after/locked"), os.O_RDONLY)
    assert errno_of(fcntl.flock, other, fcntl.LOCK_EX | fcntl.LOCK_NB) == errno.EWOULDBLOCK
    os.close(other)
    os.close(holder)


def ctime_follows_every_change():
    write(here("timed"), b"x")
    changes = [
        lambda: os.chmod(here("timed"), 0o600),
        lambda: os.chown(here("timed"), os.getuid(), os.getgid()),
        lambda: os.utime(here("timed"), (1, 1)),
        lambda: os.link(here("timed"), here("second")),
        lambda: os.rename(here("second"), here("third")),
        lambda: os.unlink(here("third")),
        lambda: write(here("timed"), b"y"),
    ]
    for i, change in enumerate(changes):
        before = os.stat(there("timed")).st_ctime_ns
        change()
        assert before < os.stat(there("timed")).st_ctime_ns == os.stat(here("timed")).st_ctime_ns, i


def appends_within_the_bound_are_never_mixed():
    """The bound of coordfs(5) holds for a buffer at any address."""
    size = 1020 << 10

    def append(path, letter):
        with open(path, "ab", buffering=0) as f:
            for offset in 1, 2049, 4095:
                assert f.write(memoryview(letter * (size + offset))[offset:]) == size

    write(here("records"), b"")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(append, (here("records"), there("records")), (b"a", b"b")))
    data = read(here("records"))
    assert [len(set(data[at : at + size])) for at in range(0, len(data), size)] == [1] * 6


def what_a_value_does_not_have_is_refused():
    with open(here("plain"), "wb") as f:
        assert LIBC.fallocate(f.fileno(), 0, ctypes.c_long(0), ctypes.c_long(10)) == -1
        assert ctypes.get_errno() == errno.EOPNOTSUPP
    assert errno_of(os.open, HERE, os.O_TMPFILE | os.O_WRONLY) == errno.EOPNOTSUPP
    assert errno_of(os.setxattr, here("plain"), "user.mine", b"x") == errno.EOPNOTSUPP


def conditional_writers_of_one_node_lose_no_update():
    def count(_):
        fd = os.open(here("counter"), os.O_RDWR)
        done = 0
        while done < ROUNDS:
            version = os.getxattr(fd, "user.coordfs.version")
            number = int(os.pread(fd, 9, 0))
            os.setxattr(fd, "user.coordfs.if_version", version)
            with contextlib.suppress(OSError):
                done += os.pwrite(fd, b"%9d" % (number + 1), 0) > 0
        os.close(fd)

    write(here("counter"), b"%9d" % 0)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(count, range(3)))
    assert int(read(there("counter"))) == 3 * ROUNDS


def main():
    for f in [globals()[name] for name in sys.argv[3:] or globals()]:
        if callable(f) and getattr(f, "__module__", "") == "__main__" and f.__code__.co_argcount == 0:
            if f is not main:
                print(f.__name__, flush=True)
                f()


main()
