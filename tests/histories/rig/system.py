"""Commands, processes and waits, for the other modules."""

import ctypes
import os
import subprocess
import time
from pathlib import Path

libc = ctypes.CDLL(None, use_errno=True)
now = time.monotonic  # one clock for all machines


def checked(result):
    """Returns the result of a function of libc, or raises its errno."""
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def command(*words, text=""):
    done = subprocess.run([str(word) for word in words], input=text, capture_output=True, text=True)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(done.args)}: {done.stderr.strip()}")
    return done.stdout


def wait_until(condition, seconds, every=0.03):
    """Returns the first true result of the condition, or its last one when the time is over."""
    end = now() + seconds
    while not (result := condition()) and now() < end:
        time.sleep(every)
    return result


def send(pids, signal):
    for pid in pids:
        try:
            os.kill(pid, signal)
        except ProcessLookupError:
            pass


def family(pid):
    """A process and its descendants."""
    pids = [pid]
    for parent in pids:
        try:
            for task in os.listdir(f"/proc/{parent}/task"):
                pids += map(int, Path(f"/proc/{parent}/task/{task}/children").read_text().split())
        except OSError:
            pass  # it has ended
    return pids


def name_of(pid):
    try:
        return Path(f"/proc/{pid}/comm").read_text()
    except OSError:
        return ""


def network_of(pid):
    """The network namespace of a process; None if it has ended."""
    try:
        return os.readlink(f"/proc/{pid}/ns/net")
    except OSError:
        return None
