#!/usr/bin/env python3
"""queue_writers.py QUEUE - checks that writers to a queue wait only for the cluster, not for each other.

No push can be committed while this runs, so all writers wait. The kernel lets only one write(2) to an inode run at a
time, and the others wait and cannot even be killed. So each writer must have got its own inode.

Prints a line for each failed check, and then exits with an error.
"""

import functools
import os
import platform
import subprocess
import sys
import threading

import waiting

LIMIT_S = 30 * int(os.environ.get("COORDFS_SLOW", "1"))
WRITE = {"x86_64": "1", "aarch64": "64"}  # the number of the system call
bad = 0


def check(what, ok):
    global bad
    if not ok:
        bad += 1
        print("not so:", what)


comes_true = functools.partial(waiting.comes_true, seconds=LIMIT_S)


def opened_at_once(path):
    """Returns two descriptors. Two threads open the file after both of them have looked it up."""
    found = threading.Barrier(2)
    fds = []

    def find_and_open():
        place = os.open(path, os.O_PATH)
        found.wait()
        fds.append(os.open(f"/proc/self/fd/{place}", os.O_WRONLY))
        os.close(place)

    threads = [threading.Thread(target=find_and_open) for _ in range(2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return fds


def start(command, out=subprocess.DEVNULL):
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=out, stderr=subprocess.DEVNULL)


def start_all(path):
    first, second = opened_at_once(path)
    return {
        "the first who opened it": start(["cat"], first),
        "the second": start(["cat"], second),
        "echo >": start(["sh", "-c", 'echo one >"$1"', "sh", path]),
        "echo >>": start(["sh", "-c", 'echo one >>"$1"', "sh", path]),
        "dd": start(["dd", "of=" + path]),
        "tee": start(["tee", path]),
        "tee -a": start(["tee", "-a", path]),
    }


def writes(writer):
    with open(f"/proc/{writer.pid}/syscall", encoding="ascii") as call:
        return call.read().split()[0] == WRITE[platform.machine()]


def can_be_killed(writer):
    with open(f"/proc/{writer.pid}/stat", encoding="ascii") as stat:
        return stat.read().rpartition(")")[2].split()[0] == "S"


def peek_times_out(path):
    try:
        open(path + "@peek", "rb").close()
    except TimeoutError:
        return True
    return False


def main(path):
    writers = start_all(path)
    # Each child closes its copies of our descriptors, and older kernels let that wait for a write through them.
    for writer in writers.values():
        writer.stdin.write(b"one\n")
        writer.stdin.close()
    for name, writer in writers.items():
        check(name + " writes", comes_true(lambda: writes(writer)))
    for name, writer in writers.items():
        check(name + " sleeps so that it can be killed", can_be_killed(writer))
    if not os.environ.get("COORDFS_ON_CLIENTS"):  # a client waits for another server
        check("a look fails for lack of a majority", peek_times_out(path))
        check("the look has not waited for the writers", all(writes(writer) for writer in writers.values()))
    for name, writer in reversed(writers.items()):
        writer.kill()
        check(name + " is killed while others write", comes_true(lambda: writer.poll() is not None))
    return 1 if bad else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
