#!/usr/bin/env python3
"""vanishing_readers.py - node 1 replaces a setting by rename(2), while all machines read it and clients vanish.

usage: vanishing_readers.py CLUSTER SECONDS TTL SLOW

Clients c2 to c5 are stopped in turn, one every two seconds, and come back after their sessions have ended. A rename
may take the TTL and SLOW seconds. Prints how long renames took, and reads on the other machines.
"""

import itertools
import multiprocessing
import os
import signal
import sys
import time
from pathlib import Path

CLUSTER, SECONDS, TTL, SLOW = Path(sys.argv[1]), *map(float, sys.argv[2:5])
HEALTHY, VANISHING = ["1", "2", "3", "c1"], ["c2", "c3", "c4", "c5"]
EVERY_S = 2
READ_EVERY_S = 0.02


def setting(machine):
    return CLUSTER / f"mnt{machine}" / "cache" / "app.conf"


def read(machine, replaced, done, pipe):
    """Sends the time of each read, counted from when it was due: a pause counts for all reads that it has put off."""
    times, due = [], time.monotonic()
    while not done.value:
        least = replaced.value
        try:
            got = int(setting(machine).read_text())
            assert got >= least, f"{machine} reads {got} after {least} was in place"
        except OSError:
            if machine in HEALTHY:
                raise
        times.append(time.monotonic() - due)
        due = due + READ_EVERY_S if machine in HEALTHY else time.monotonic() + READ_EVERY_S
        time.sleep(max(0, due - time.monotonic()))
    pipe.send(times if machine in HEALTHY else [])


def vanish(done):
    pids = [int((CLUSTER / f"node{c}" / "coordd.pid").read_text()) for c in VANISHING]
    for i in itertools.count():
        if done.value:
            break
        os.kill(pids[i % len(pids)], signal.SIGSTOP)
        os.kill(pids[(i + 1) % len(pids)], signal.SIGCONT)
        time.sleep(EVERY_S)
    for pid in pids:
        os.kill(pid, signal.SIGCONT)


def replace(number):
    new = setting("1").with_suffix(".new")
    new.write_text(str(number))
    began = time.monotonic()
    new.rename(setting("1"))
    return time.monotonic() - began


def main():
    context = multiprocessing.get_context("fork")
    replaced, done = context.RawValue("q", 0), context.RawValue("b", 0)
    replace(0)
    for machine in HEALTHY + VANISHING:
        assert setting(machine).read_text() == "0"
    pipes, renames, reads = [], [], []
    try:
        for machine in HEALTHY + VANISHING:
            ours, theirs = context.Pipe(False)
            context.Process(target=read, args=(machine, replaced, done, theirs), daemon=True).start()
            theirs.close()
            pipes.append(ours)
        context.Process(target=vanish, args=(done,)).start()
        end = time.monotonic() + SECONDS
        while time.monotonic() < end:
            time.sleep(0.3)
            renames.append(replace(replaced.value + 1))
            replaced.value += 1
    finally:
        done.value = 1
    for pipe in pipes:
        reads += pipe.recv()
    reads.sort()
    print(f"{len(renames)} renames, the longest {max(renames):.2f} s; {len(reads)} reads, "
          f"p99 {reads[len(reads) * 99 // 100] * 1000:.0f} ms, the longest {reads[-1] * 1000:.0f} ms")
    assert max(renames) <= TTL + SLOW, renames
    assert max(renames) > TTL / 2, f"no rename had to wait: {renames}"


main()
