#!/usr/bin/env python3
"""locked_sizes.py - the holder of a lock gets the true size and bytes of a value that another node keeps resizing.

usage: locked_sizes.py HERE THERE SECONDS

HERE and THERE are the same new name in cache/, through the mounts of two nodes. Programs without the lock read the
value, look at it and set its time meanwhile. None of them may get an error.
"""

import fcntl
import multiprocessing
import os
import random
import sys
import tempfile
import time

HERE, THERE, SECONDS = *sys.argv[1:3], float(sys.argv[3])
RECORD = b"a letter\n"


def shorten(fd):
    fcntl.flock(fd, fcntl.LOCK_EX)
    os.ftruncate(fd, min(os.fstat(fd).st_size, random.randrange(3) * len(RECORD)))
    fcntl.flock(fd, fcntl.LOCK_UN)


def lengthen(fd):
    fcntl.flock(fd, fcntl.LOCK_EX)
    os.write(fd, RECORD)
    fcntl.flock(fd, fcntl.LOCK_UN)


def read(fd):
    os.pread(fd, 4096, 0)


def copy(fd):
    with tempfile.TemporaryFile() as f:
        while os.sendfile(f.fileno(), fd, f.tell(), 1 << 20):
            pass
        return os.pread(f.fileno(), 1 << 20, 0)


def stat_and_copy(fd):
    os.fstat(fd)
    return copy(fd)


def open_and_copy():
    fd = os.open(HERE, os.O_RDWR)  # the built-in open() would call fstat(2)
    try:
        return copy(fd)
    finally:
        os.close(fd)


def append(writer, reader):
    """Each of the descriptors is sometimes the first one to ask."""
    calls = {
        "seek": lambda: os.lseek(writer, 0, os.SEEK_END),
        "seek with pages": lambda: os.lseek(reader, 0, os.SEEK_END),
        "read": lambda: os.pread(reader, 1 << 20, 0),
        "stat and copy": lambda: stat_and_copy(writer),
        "open and copy": open_and_copy,
    }
    fcntl.flock(writer, fcntl.LOCK_EX)
    got = {name: calls[name]() for name in random.sample(sorted(calls), len(calls))}
    value = os.pread(writer, 1 << 20, 0)
    assert got == {name: len(value) if name.startswith("seek") else value for name in calls}, (got, value)
    os.write(writer, RECORD)
    fcntl.flock(writer, fcntl.LOCK_UN)


def repeat(step, fd, done):
    while not done.wait(random.random() / 500):
        step(fd)


def main():
    with open(THERE, "wb") as f:
        f.write(RECORD)
    done = multiprocessing.Event()
    # Opened while the value is at rest, so that the readers get the page cache.
    reader, writer = os.open(HERE, os.O_RDONLY), os.open(HERE, os.O_RDWR)
    others = [
        multiprocessing.Process(target=repeat, args=(step, os.open(path, flags), done), daemon=True)
        for step, path, flags in [
            (read, HERE, os.O_RDONLY),
            (os.fstat, HERE, os.O_RDONLY),
            (shorten, THERE, os.O_RDWR),
            (lengthen, THERE, os.O_WRONLY | os.O_APPEND),
            (os.utime, THERE, os.O_RDWR),
        ]
    ]
    for process in others:
        process.start()
    end = time.monotonic() + SECONDS
    rounds = 0
    while time.monotonic() < end or rounds < 20:
        append(writer, reader)
        rounds += 1
        time.sleep(random.random() / 500)
    done.set()
    for process in others:
        process.join()
        assert process.exitcode == 0
    print(f"{rounds} rounds")


main()
