#!/usr/bin/env python3
"""mapped_away.py WRITER READER PID - a mapping shows no old bytes while the new ones are in a store that stands still.

WRITER and READER are mount points, and PID is the Redis server.
"""
import mmap
import os
import signal
import sys
import time

writer, reader, redis = sys.argv[1], sys.argv[2], int(sys.argv[3])
SIZE = 1000


def put(fd, byte):
    os.pwrite(fd, byte * SIZE, 0)


def start_waiting(call):
    """Runs the call in a child. Returns when the child waits for the mount, or has ended."""
    pid = os.fork()
    if pid == 0:
        os._exit(call())
    while True:
        with open(f"/proc/{pid}/stat") as stat:
            if stat.read().rpartition(") ")[2][0] != "R":
                return pid
        time.sleep(0.01)


def check(name):
    out = os.open(f"{writer}/cache/{name}", os.O_WRONLY | os.O_CREAT)
    put(out, b"1")
    os.fsync(out)
    fd = os.open(f"{reader}/cache/{name}", os.O_RDONLY)
    page = mmap.mmap(fd, SIZE, prot=mmap.PROT_READ)
    assert page[:1] == b"1"
    for byte in b"2", b"3":  # the first of these goes along with the line, which the reader asks for in advance
        put(out, byte)
        os.fsync(out)

    os.kill(redis, signal.SIGSTOP)
    children = [start_waiting(lambda: os.fstat(fd).st_size != SIZE), start_waiting(lambda: page[:1] == b"1")]
    put(out, b"4")
    os.kill(redis, signal.SIGCONT)
    assert [os.waitpid(pid, 0)[1] for pid in children] == [0, 0], "a wrong size, or a replaced value"
    os.fsync(out)


for i in range(4):  # the kernel may drop a wrong page before the child sees it
    check(f"mapped{i}")
