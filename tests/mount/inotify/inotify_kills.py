#!/usr/bin/env python3
"""inotify_kills.py - the rounds of inotify_kills.sh.

usage: inotify_kills.py CHANGE STRIDE WORK SERVERS THERE PRELOAD COORDD SUCCESSOR

While a client's worker is stopped, the server makes a change and undoes it. So the call for that change would alter the
directory if it were carried out. The worker goes on, and coordd is killed at a step of that call: see kill_at.c.
"""

import contextlib
import ctypes
import itertools
import mmap
import os
import subprocess
import sys

from watch import LIBC, Watch, get, put, stopped, until, workers

CHANGE, STRIDE, WORK, SERVERS, MOUNT, PRELOAD, COORDD, SUCCESSOR = sys.argv[1:]
DATA, TREE, LOG = (f"{WORK}/{name}-{CHANGE}" for name in ("node", "tree", "log"))
THERE, HERE = f"{MOUNT}/cache/{CHANGE}", f"{TREE}/cache/{CHANGE}"


def exchange(a, b):
    assert LIBC.renameat2(-100, a.encode(), -100, b.encode(), 2) == 0  # AT_FDCWD, RENAME_EXCHANGE


def chmod(name, mode):
    os.chmod(name, mode)
    with open(name, "rb") as f:
        os.fsync(f.fileno())


# The first event of the change, and the calls.
CHANGES = {
    "unlink": ("d DELETE f", (os.unlink, "f"), (put, "f", "newer")),
    "mknod": ("d CREATE new", (os.mknod, "new"), (os.unlink, "new")),
    "rmdir": ("d DELETE sub/", (os.rmdir, "sub"), (os.mkdir, "sub")),
    "mkdir": ("d CREATE new/", (os.mkdir, "new"), (os.rmdir, "new")),
    "rename": ("d MOVED_TO new", (os.rename, "f", "new"), (os.rename, "new", "f")),
    "move": ("d MOVED_FROM sub/", (os.rename, "sub", "other/sub"), (os.rename, "other/sub", "sub")),
    "exchange": ("d MOVED_TO g", (exchange, "f", "g"), (exchange, "f", "g")),
    "write": ("d CLOSE_WRITE f", (put, "f", "one"), (put, "f", "another")),
    "chmod": ("d ATTRIB f", (chmod, "f", 0o600), (chmod, "f", 0o644)),
}


def state():
    stats = {name: os.stat(name) for name in os.listdir()}
    return {name: (s.st_ino, s.st_mode, s.st_size, s.st_ctime_ns) for name, s in stats.items()}


class Client:
    def __init__(self):
        put(f"{DATA}.steps", "\0" * 8)
        with open(f"{DATA}.steps", "r+b") as f:
            self.steps = ctypes.c_int64.from_buffer(mmap.mmap(f.fileno(), 8))
        self.process = None

    def start(self, program):
        """Kills the process before it. Returns whether the mount was taken over."""
        if self.process is not None:
            self.process.kill()
            self.process.wait()
        self.steps.value = 0
        hooks = {"LD_PRELOAD": PRELOAD, "COORDFS_KILL_AT": f"{DATA}.steps", "COORDFS_ORPHANS": "1"}
        env = os.environ | (hooks if program == COORDD else {})
        with open(LOG, "wb") as log:
            command = [program, "--dir", DATA, "--connect", SERVERS, "--mount", TREE, "--ttl", os.environ["TTL"]]
            self.process = subprocess.Popen(command, stderr=log, env=env, cwd="/")
        until(lambda: "session.live" in get(LOG) or self.process.poll() is not None)
        assert self.process.poll() is None, get(LOG)
        os.statvfs(TREE)
        return "relay.crashed" in get(LOG)

    def stop(self):
        self.steps.value = 0
        self.process.terminate()
        self.process.wait()


def one_round(client, watch, step):
    """Returns whether the call was over before the step, and whether the successor has taken the mount over."""
    event, *calls = CHANGES[CHANGE]
    watch.rest("d", THERE)
    orphans = set(workers(DATA))
    with stopped(*orphans):
        for call, *arguments in calls:
            call(*arguments)
        before = state()
        client.steps.value = step
    until(lambda: client.process.poll() is not None or event in watch.read())
    is_over = event in watch.read()
    is_taken_over = client.start(SUCCESSOR)
    until(lambda: not orphans & set(workers(DATA)))
    assert state() == before, f"step {step}: {before} has become {state()}"
    return is_over, is_taken_over


def main():
    os.makedirs(f"{THERE}/sub")
    os.mkdir(f"{THERE}/other")
    os.mkdir(TREE)
    os.chdir(THERE)
    put("f", "old")
    put("g", "other")
    client = Client()
    with contextlib.ExitStack() as end:
        end.callback(client.stop)
        client.start(COORDD)
        watch = Watch(d=HERE)
        if CHANGE == "move":  # the kernel keeps the directory
            end.callback(os.close, os.open(f"{HERE}/sub", os.O_PATH))
        for kills, step in enumerate(itertools.count(4, int(STRIDE)), 1):
            is_over, is_taken_over = one_round(client, watch, step)
            assert is_taken_over, get(LOG)
            until(lambda: is_over or watch.read())
            if SUCCESSOR != COORDD:
                assert client.start(COORDD), get(LOG)
            if is_over:
                print(f"{CHANGE}: {kills} kills")
                break
        watch.rest("d", THERE)
        os.statvfs(TREE)  # coordd is done with the worker's request
        assert client.start(SUCCESSOR), "without a call in flight, each successor takes the mount over"


main()
