#!/usr/bin/env python3
"""farm_load.py DIR PAUSE_S MOUNT... - a worker on each mount uses locks and queues, and all check each other.

A worker holds a lock of its own from start to end. In each round it takes one of a few locks that all want, pushes a
job to the queue `jobs`, sends a message through a queue of its own, and pauses. Each mount also has a reader of `jobs`.
The names of all locks and queues end in the suffix of DIR, such as `.1`.

DIR/rounds tells how many rounds the slowest worker has made. When DIR/enough exists, the workers end, and each job must
arrive. Prints figures, and a line for each error. If there are errors, exits with status 1.
"""

import collections
import fcntl
import os
import random
import signal
import sys
import threading
import time
from pathlib import Path

SHARED_LOCKS = 4
HOLD_S = 0.002
LIMIT_S = 60 * int(os.environ.get("COORDFS_SLOW", "1"))

errors = []
holders = {}  # of the shared locks
pushed = []
popped = []
calls_s = []  # of queue calls that wait for no other program


def start(function, *args):
    def run():
        try:
            function(*args)
        except Exception as e:
            errors.append(repr(e))

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    return thread


def timed(call, *args):
    began = time.monotonic()
    result = call(*args)
    calls_s.append(time.monotonic() - began)
    return result


class Worker:
    """The programs of one machine."""

    def __init__(self, number, mount, suffix):
        self.number = number
        self.suffix = suffix
        self.mount = mount
        self.rounds = 0
        self.own_lock = self.open(f"locks/own{number}", os.O_RDONLY)
        fcntl.flock(self.own_lock, fcntl.LOCK_EX)
        self.locks = [self.open(f"locks/shared{i}", os.O_RDONLY) for i in range(SHARED_LOCKS)]
        self.jobs = self.open("queues/jobs", os.O_WRONLY)
        self.to_self = self.open(f"queues/own{number}", os.O_WRONLY)
        self.from_self = self.open(f"queues/own{number}", os.O_RDONLY)

    def open(self, name, mode):
        return os.open(f"{self.mount}/{name}{self.suffix}", mode | os.O_CREAT, 0o644)

    def take_turn(self):
        i = random.randrange(SHARED_LOCKS)
        fcntl.flock(self.locks[i], fcntl.LOCK_EX)
        other = holders.setdefault(i, self)
        assert other is self, f"{self.mount} and {other.mount} hold one lock"
        time.sleep(HOLD_S)
        del holders[i]
        fcntl.flock(self.locks[i], fcntl.LOCK_UN)

    def work(self, enough, pause_s):
        while not enough.exists():
            job = f"{self.number} {self.rounds}\n".encode()
            self.take_turn()
            timed(os.write, self.jobs, job)
            pushed.append(job)
            timed(os.write, self.to_self, job)
            got = timed(os.read, self.from_self, 4096)
            assert got == job, f"{self.mount} has sent {job}, and got {got}"
            self.rounds += 1
            time.sleep(random.uniform(0, 2 * pause_s))

    def read_jobs(self):
        fd = self.open("queues/jobs", os.O_RDONLY)
        while True:
            popped.append(os.read(fd, 4096))

    def expect_lock_of(self, other):
        try:
            fcntl.flock(self.open(f"locks/own{other.number}", os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return
        errors.append(f"{other.mount} has lost its own lock")


def report(workers):
    counts = collections.Counter(popped)
    for what, jobs in (
        ("lost", set(pushed) - counts.keys()),
        ("never pushed", counts.keys() - set(pushed)),
        ("read twice", [job for job, n in counts.items() if n > 1]),
    ):
        if jobs:
            errors.append(f"{len(jobs)} jobs {what}: {sorted(jobs)[:20]}")
    for text in errors[:20]:
        print("not so:", text)
    calls = sorted(calls_s) or [0]
    print(
        f"{len(workers)} clients, {len(pushed)} grants and jobs; queue calls:",
        f"p50 {calls[len(calls) // 2] * 1000:.1f} ms, p99 {calls[len(calls) * 99 // 100] * 1000:.1f} ms",
        flush=True,
    )


def main(directory, pause_s, *mounts):
    directory = Path(directory)
    signal.signal(signal.SIGTERM, lambda *_: errors.append("SIGTERM: a lock is lost"))
    workers = [Worker(number, mount, directory.suffix) for number, mount in enumerate(mounts)]
    for worker in workers:
        start(worker.read_jobs)
    threads = [start(worker.work, directory / "enough", float(pause_s)) for worker in workers]
    while not errors and any(thread.is_alive() for thread in threads):
        (directory / "rounds.new").write_text(str(min(worker.rounds for worker in workers)))
        (directory / "rounds.new").replace(directory / "rounds")
        time.sleep(0.1)
    end = time.monotonic() + LIMIT_S
    while not errors and not set(pushed) <= set(popped) and time.monotonic() < end:
        time.sleep(0.1)
    for i, worker in enumerate(workers):
        worker.expect_lock_of(workers[i - 1])
    report(workers)
    os._exit(1 if errors else 0)  # ends the readers, which still wait


if __name__ == "__main__":
    main(*sys.argv[1:])
