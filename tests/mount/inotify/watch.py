"""An inotify instance, and what the tests of this folder share."""

import contextlib
import ctypes
import functools
import glob
import itertools
import os
import select
import signal
import struct
import time

import waiting

LIMIT_S = 20 * int(os.environ.get("COORDFS_SLOW", "1"))
LIBC = ctypes.CDLL(None, use_errno=True)
MISSED = ".coordfs-missed"
EVENTS = {
    0x2: "MODIFY",
    0x4: "ATTRIB",
    0x8: "CLOSE_WRITE",
    0x40: "MOVED_FROM",
    0x80: "MOVED_TO",
    0x100: "CREATE",
    0x200: "DELETE",
    0x400: "DELETE_SELF",
    0x800: "MOVE_SELF",
}
IN_ISDIR = 0x40000000

numbers = itertools.count()


class Watch:
    """Watches each path under its label. An event is a text such as "label CREATE name" or "label DELETE dir/"."""

    def __init__(self, **paths):
        self.fd = LIBC.inotify_init1(os.O_CLOEXEC)
        mask = sum(EVENTS)
        self.labels = {LIBC.inotify_add_watch(self.fd, path.encode(), mask): label for label, path in paths.items()}
        assert min(self.labels) > 0, os.strerror(ctypes.get_errno())
        self.events = []

    def __del__(self):
        os.close(self.fd)

    def read(self, wait_s=0.0):
        while select.select([self.fd], [], [], wait_s)[0]:
            data, wait_s = os.read(self.fd, 1 << 16), 0
            while data:
                watch, mask, _, size = struct.unpack_from("iIII", data)
                name, data = data[16 : 16 + size].rstrip(b"\0").decode(), data[16 + size :]
                name += "/" if name and mask & IN_ISDIR else ""
                kinds = [kind for bit, kind in EVENTS.items() if mask & bit]
                self.events += [f"{self.labels[watch]} {kind} {name}".strip() for kind in kinds]
        return self.events

    def take(self, *wanted):
        """Waits for all of these events, and returns those that have come since the last call."""
        end = time.monotonic() + LIMIT_S
        while lacking := set(wanted) - set(self.read()):
            assert time.monotonic() < end, f"{sorted(lacking)} not among {self.events[-30:]}"
            self.read(0.1)
        events, self.events = self.events, []
        return events

    def rest(self, label, there):
        """Returns all events that the directory will get for earlier changes. `there` is its path on another mount.

        A name that is made before a takeover has compared the directory gets MOVED_TO, which other events may follow.
        """
        names = ()
        while not names or f"{label} CREATE {names[-1]}" not in self.events:
            names += (f"end{next(numbers)}",)
            os.mknod(f"{there}/{names[-1]}")
            wanted = {f"{label} {kind} {names[-1]}" for kind in ("CREATE", "MOVED_TO")}
            until(lambda wanted=wanted: wanted & set(self.read(0.1)))
        return [event for event in self.take() if not event.endswith(names)]


def put(path, text, mode="w"):
    with open(path, mode, encoding="ascii") as f:
        f.write(text)
        f.flush()
        os.fsync(f.fileno())


def get(path):
    with open(path, encoding="utf-8") as f:
        return f.read()


until = functools.partial(waiting.until, seconds=LIMIT_S)


def workers(data_dir):
    """The living workers of any coordd with this data directory. They have its command line."""
    found = []
    for path in glob.glob("/proc/[0-9]*"):
        with contextlib.suppress(OSError, UnicodeError):
            if get(f"{path}/comm") == "coordd-inotify\n" and f"{data_dir}\0" in get(f"{path}/cmdline"):
                found.append(int(path[6:]))
    return found


@contextlib.contextmanager
def stopped(*pids):
    try:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError, FileNotFoundError):  # an idle worker ends
                os.kill(pid, signal.SIGSTOP)
                until(lambda pid=pid: "\nState:\tT" in get(f"/proc/{pid}/status"))
        yield
    finally:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)
