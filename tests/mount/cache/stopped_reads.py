#!/usr/bin/env python3
"""stopped_reads.py - stops a node right before it reads a request, until its values are out of date.

usage: stopped_reads.py PID FILE SAME-FILE-ELSEWHERE SECONDS

PID, which serves FILE, is stopped until the value was replaced, for SECONDS at most. Before that, its lease ends. The
process whose request woke it is killed, so the first request that PID reads afterwards comes from a reader that began
after the value was replaced. This reader must not get the old value. An error is accepted.
"""

import contextlib
import multiprocessing
import os
import subprocess
import sys
import time

from file_verbs import write

PID, HERE, ELSEWHERE, SECONDS = *sys.argv[1:4], float(sys.argv[4])
LOOKS = 20
ATTEMPTS = 5  # on a busy machine, the stop may end before the write


def read_when_told(pipe):
    """Runs in its own process: if another one had the descriptor, its close would be a request, too."""
    fd = os.open(HERE, os.O_RDONLY | os.O_DIRECT)
    os.pread(fd, 100, 0)
    pipe.send(None)
    pipe.recv()
    try:
        pipe.send(os.pread(fd, 100, 0))
    except OSError:
        pipe.send(None)


def is_stopped():
    """Is any thread of the node stopped? Each of them may be the one that reads."""
    for tid in os.listdir(f"/proc/{PID}/task"):
        # The thread may have just ended.
        with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(f"/proc/{PID}/task/{tid}/status") as f:
            if "tracing stop" in f.read():
                return True
    return False


def call_of(pid):
    """Returns the number of the system call in which the process sleeps, or another text if it does not."""
    with open(f"/proc/{pid}/syscall") as f:
        return f.read().split()[0]


def stays_stopped():
    for _ in range(LOOKS):
        if not is_stopped():
            return False
        time.sleep(0.005)
    return True


def stop():
    """Stops the node before it reads the next request."""
    delay = f"inject=read,readv:delay_enter={int(SECONDS * 1e6)}:when=1"
    tracer = subprocess.Popen(
        ["strace", "-f", "-qq", "-o", "/dev/null", "-p", PID, "-P", "/dev/fuse", "-e", "trace=read,readv", "-e", delay]
    )
    while not stays_stopped():
        waker = subprocess.Popen(["stat", HERE], stdout=subprocess.DEVNULL)
        time.sleep(0.01)
        waker.kill()  # removes its request, unless it was read already
        waker.wait()
    return tracer


def attempt():
    """Returns False if the node had continued too early for the test to prove anything."""
    write(ELSEWHERE, b"old")
    pipe, its_pipe = multiprocessing.Pipe()
    reader = multiprocessing.Process(target=read_when_told, args=(its_pipe,), daemon=True)
    reader.start()
    pipe.recv()
    tracer = stop()
    try:
        began = time.monotonic()
        write(ELSEWHERE, b"new")
        # A node that runs releases the value at once, and the write takes far less than a second.
        in_time = is_stopped() and time.monotonic() - began > 1
        idle = call_of(reader.pid)
        pipe.send(None)
        while call_of(reader.pid) in (idle, "running", "-1") and not pipe.poll():
            time.sleep(0.001)
        tracer.terminate()  # the node goes on, and finds the reader's request
        got = pipe.recv()
        reader.join()
    finally:
        tracer.terminate()
        tracer.wait()
    assert got in (b"new", None), f"the reader has got {got} after the value was replaced"
    return in_time


def main():
    if not any(attempt() for _ in range(ATTEMPTS)):
        sys.exit("no write was done while the node was stopped")


main()
