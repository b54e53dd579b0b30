#!/usr/bin/env python3
"""watches.py - the time from a change to its inotify event, and what a change costs a machine on which nobody watches.

usage: watches.py [--samples N] [--changes N] CLUSTER

CLUSTER is a running cluster of mount-cluster.sh. Node 1 makes the changes, and node 2 is measured.

  event_KIND_p50, _max   from the return of the last call to the event. KIND: mv, rm, or write (of a quiet value)
  cost_KIND_unused       processor time of coordd and its children for one change in a directory that the machine has
                         never used. KIND: names (made, then removed), or hot (one value, written and synced)
  cost_KIND_used         the same after a listing of the directory
"""

import argparse
import ctypes
import os
import select
import shutil
import statistics
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

LIBC = ctypes.CDLL(None, use_errno=True)
IN_CLOSE_WRITE, IN_MOVED_TO, IN_DELETE = 0x8, 0x80, 0x200
QUIET_S = 0.6  # more than half of the default --writeback
LIMIT_S = 60


def write(path: Path, sync: bool = False) -> None:
    with open(path, "wb", 0) as file:
        file.write(b"x\n")
        if sync:
            os.fsync(file.fileno())


def delay_ms(here: Path, mask: int, change: Callable[[], None]) -> float:
    """Makes the change, and returns the time to its event in the directory."""
    watch = LIBC.inotify_init()
    if LIBC.inotify_add_watch(watch, bytes(here), mask) < 0:
        raise OSError(ctypes.get_errno(), "inotify_add_watch")
    change()
    began = time.monotonic()
    if not select.select([watch], [], [], LIMIT_S)[0]:
        raise TimeoutError("no event has come")
    ended = time.monotonic()
    os.close(watch)
    return (ended - began) * 1000


def measure_events(there: Path, here: Path, samples: int) -> None:
    changes: dict[str, tuple[int, Callable[[int], None]]] = {
        "write": (IN_CLOSE_WRITE, lambda i: write(there / f"old{i}")),
        "mv": (IN_MOVED_TO, lambda i: os.rename(there / f"old{i}", there / f"new{i}")),
        "rm": (IN_DELETE, lambda i: os.unlink(there / f"new{i}")),
    }
    for i in range(samples):
        write(there / f"old{i}", sync=True)
    time.sleep(QUIET_S)
    for kind, (mask, change) in changes.items():
        delays = [delay_ms(here, mask, partial(change, i)) for i in range(samples)]
        print(f"coordfs event_{kind}_p50 {statistics.median(delays):.1f} ms")
        print(f"coordfs event_{kind}_max {max(delays):.1f} ms")


def cpu_s(pid: int) -> float:
    """Returns the processor time of the process, of its children, and of those that have ended."""
    ended = sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[13:15]))
    lists = Path(f"/proc/{pid}/task").glob("*/children")
    children = [int(child) for of_thread in lists for child in of_thread.read_text().split()]
    return ended / os.sysconf("SC_CLK_TCK") + sum(time.clock_gettime(~each << 3 | 2) for each in [pid, *children])


def make_and_remove(there: Path, count: int) -> None:
    for i in range(count // 2):
        os.mknod(there / str(i))
    for i in range(count // 2):
        os.unlink(there / str(i))


def rewrite(there: Path, count: int) -> None:
    for _ in range(count):
        write(there / "hot", sync=True)


def await_events(mount: Path) -> None:
    """Waits until the node has applied all changes, and has raised their events."""
    os.listdir(mount / "cache")
    while "\ncoordfs_inotify_lag_seconds 0\n" not in (mount / "status/metrics").read_text():
        time.sleep(0.25)


def measure_costs(there: Path, here: Path, cluster: Path, count: int) -> None:
    pid = int((cluster / "node2/coordd.pid").read_text())
    for kind, work in (("names", make_and_remove), ("hot", rewrite)):
        for use in ("unused", "used"):
            name = f"{kind}-{use}"
            (there / name).mkdir()
            if use == "used":
                os.listdir(here / name)
            await_events(cluster / "mnt2")
            began = cpu_s(pid)
            work(there / name, count)
            await_events(cluster / "mnt2")
            print(f"coordfs cost_{kind}_{use} {(cpu_s(pid) - began) * 1e6 / count:.0f} us")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     usage=argparse.SUPPRESS)
    parser.add_argument("cluster", type=Path)
    parser.add_argument("--samples", type=int, default=100, help="of each kind of event; default 100")
    parser.add_argument("--changes", type=int, default=10000, help="of each measure of costs; default 10000")
    options = parser.parse_args()
    there = Path(tempfile.mkdtemp(dir=options.cluster / "mnt1/cache"))
    here = options.cluster / "mnt2/cache" / there.name
    try:
        measure_events(there, here, options.samples)
        measure_costs(there, here, options.cluster, options.changes)
    finally:
        shutil.rmtree(there)


main()
