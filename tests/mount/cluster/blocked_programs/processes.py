"""processes.py - starts processes, and tells their state.

Of /proc, it reads only `status` and `children`, which the kernel shows whatever a process waits for.
"""
import contextlib
import ctypes
import mmap
import os
import select
import signal
import traceback

SLOW = int(os.environ.get("COORDFS_SLOW", "1"))
LIMIT_S = 5 * SLOW
ENDING_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
GONE = (FileNotFoundError, ProcessLookupError)

libc = ctypes.CDLL(None, use_errno=True)  # unlike some calls of `os`, its calls let other threads run


def checked(result):
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def spawn(function, *args):
    """Calls the function in a child, and returns its pid."""
    pid = os.fork()
    if pid == 0:
        try:
            for number in ENDING_SIGNALS:
                signal.signal(number, signal.SIG_DFL)
            function(*args)
            os._exit(0)
        except BaseException:
            traceback.print_exc()
        os._exit(1)
    return pid


def kill(*pids):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


def rest():
    while True:
        signal.pause()


class Event:
    """Happens once, in any process that was forked after the event was made, and may carry a number."""

    def __init__(self):
        self.fd = os.eventfd(0)
        self.number = mmap.mmap(-1, 8)

    def set(self, number=0):
        self.number[:] = number.to_bytes(8, "little")
        os.eventfd_write(self.fd, 1)

    def wait(self, what=None):
        """Returns the number. With `what`, the wait has a limit."""
        poll = select.poll()
        poll.register(self.fd, select.POLLIN)
        assert poll.poll(LIMIT_S * 1000 if what else None), f"not in time: {what}"
        return int.from_bytes(self.number, "little")

    def __del__(self):
        os.close(self.fd)


def threads(pid):
    """The fields of `status` of each thread."""
    found = []
    with contextlib.suppress(*GONE):
        for tid in os.listdir(f"/proc/{pid}/task"):
            with contextlib.suppress(*GONE), open(f"/proc/{pid}/task/{tid}/status") as f:
                found.append({name: value.strip() for name, _, value in (line.partition(":") for line in f)})
    return found


def children(pid):
    """Those of its main thread."""
    try:
        with open(f"/proc/{pid}/task/{pid}/children") as listed:
            return [int(child) for child in listed.read().split()]
    except GONE:
        return []


def sleeps(pid):
    return all(thread["State"][0] != "R" for thread in threads(pid))


def has_ended(pid):
    """Also true of a process that runs no further instruction, but still closes its files or dumps core."""
    return all("VmSize" not in thread or thread["CoreDumping"] == "1" for thread in threads(pid))


def has_signal(pid):
    pending = any(int(thread["ShdPnd"], 16) >> (signal.SIGTERM - 1) & 1 for thread in threads(pid))
    return pending or has_ended(pid)
