#!/usr/bin/env python3
"""locked_updates.py - processes that update one file at the same time, under a lock, get the results of a local disk.

usage: locked_updates.py SEED SECONDS MOUNT...

Each process takes the lock, makes one update of the value and the same update of a file on a local disk, and compares
what the calls return. Meanwhile other processes use the value without the lock, in ways that change no byte. The
first difference ends the test. SECONDS are shared by all kinds of lock.
"""

import contextlib
import fcntl
import itertools
import multiprocessing.connection
import os
import random
import struct
import sys
import tempfile
import time

SEED, SECONDS, MOUNTS = int(sys.argv[1]), float(sys.argv[2]), sys.argv[3:]
WRITERS = 6
UPDATES = 20  # of each writer with one file: a new file has races of its own


# --- locks: each gets the descriptor of the value, and a path in locks/ ---


@contextlib.contextmanager
def flock(fd, _):
    fcntl.flock(fd, fcntl.LOCK_EX)
    yield
    fcntl.flock(fd, fcntl.LOCK_UN)


@contextlib.contextmanager
def lockf(fd, _):
    fcntl.lockf(fd, fcntl.LOCK_EX)
    yield
    fcntl.lockf(fd, fcntl.LOCK_UN)


@contextlib.contextmanager
def ofd_lock(fd, _):
    fcntl.fcntl(fd, fcntl.F_OFD_SETLKW, struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0))
    yield
    fcntl.fcntl(fd, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_UNLCK, os.SEEK_SET, 0, 0, 0))


@contextlib.contextmanager
def flock_in_locks(_, path):
    with open(path, "a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


@contextlib.contextmanager
def mkdir_in_locks(_, path):
    while True:
        with contextlib.suppress(FileExistsError):
            os.mkdir(path)
            break
        time.sleep(0.001)
    yield
    os.rmdir(path)


# --- updates: each gets a descriptor, its path and a record, and returns what it has seen ---


def seek_and_write(fd, _, record):
    return os.lseek(fd, 0, os.SEEK_END), os.write(fd, record)


def stat_and_write(fd, _, record):
    size = os.fstat(fd).st_size
    return size, os.pwrite(fd, record, size)


def append(_, path, record):
    with open(path, "ab", buffering=0) as f:
        return f.write(record), os.stat(path).st_size


def rewrite(fd, _, record):
    old = os.pread(fd, os.fstat(fd).st_size, 0)
    new = record + old[len(old) // 2 :]
    os.pwrite(fd, new, 0)
    os.ftruncate(fd, len(new))
    return old


def read_and_replace(_, path, record):
    with open(path, "rb") as f:
        old = f.read()
    with open(path, "wb") as f:
        f.write(old[: len(old) // 2] + record)
    return old


APPENDS = [seek_and_write, seek_and_write, stat_and_write, append]
ALL_UPDATES = [*APPENDS, rewrite, read_and_replace]


def write(number, seed, lock, updates, name, local):
    rng = random.Random(seed)
    mount = MOUNTS[number % len(MOUNTS)]
    path = f"{mount}/cache/{name}"
    local_fd = os.open(local, os.O_RDWR)
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    for step in range(UPDATES):
        update = rng.choice(updates)
        record = b"%d.%d%s\n" % (number, step, b"-" * rng.choice([0, 60, 900]))
        with lock(fd, f"{mount}/locks/{name}"):
            got, want = update(fd, path, record), update(local_fd, local, record)
            if got != want:
                sys.exit(f"{lock.__name__}, {update.__name__} on {mount}: {got!r:.200}, not {want!r:.200}")
        if rng.random() < 0.7:
            os.close(fd)
            fd = os.open(path, os.O_RDWR)


def look(path):
    os.stat(path)
    with open(path, "rb") as f:
        f.seek(0, os.SEEK_END)


def disturb(rng, calls, name, done):
    while not done.wait(rng.random() / 1000):
        with contextlib.suppress(FileNotFoundError):
            rng.choice(calls)(f"{rng.choice(MOUNTS)}/cache/{name}")


def share_a_file(rng, lock, name):
    updates = rng.choice([APPENDS, ALL_UPDATES])
    if lock is lockf:  # any close(2) of the file ends that lock
        updates = [update for update in updates if update not in (append, read_and_replace)]
    done = multiprocessing.Event()
    with tempfile.NamedTemporaryFile(dir="/dev/shm") as local:
        writers = [
            multiprocessing.Process(target=write, args=(i, rng.random(), lock, updates, name, local.name), daemon=True)
            for i in range(WRITERS)
        ]
        other = multiprocessing.Process(target=disturb, args=(rng, [look, os.utime], name, done), daemon=True)
        for process in *writers, other:
            process.start()
        while running := [process.sentinel for process in writers if process.exitcode is None]:
            multiprocessing.connection.wait(running)
            if any(process.exitcode for process in writers):
                sys.exit(f"seed {SEED}: a writer has failed")
        done.set()
        other.join()
        assert other.exitcode == 0 and not any(process.exitcode for process in writers)
        want = local.read()
    for mount in MOUNTS:
        with open(f"{mount}/cache/{name}", "rb") as f:
            assert f.read() == want, f"seed {SEED}, {lock.__name__}: the file differs on {mount}"
    os.unlink(f"{MOUNTS[0]}/cache/{name}")


def main():
    rng = random.Random(SEED)
    locks = [flock, lockf, ofd_lock, flock_in_locks, mkdir_in_locks]
    end = time.monotonic() + SECONDS
    for files in itertools.count():
        if files >= len(locks) and time.monotonic() >= end:
            break
        share_a_file(rng, locks[files % len(locks)], f"updated-{os.getpid()}-{files}")
    print(f"{files * WRITERS * UPDATES} updates of {files} files on {len(MOUNTS)} mounts")


main()
