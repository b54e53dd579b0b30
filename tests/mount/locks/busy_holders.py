#!/usr/bin/env python3
"""busy_holders.py MOUNT DIR [ROW...] - holders whose main threads are in calls on the mount when their lock is lost.

Each row of CALLS is a process that shares the lock `busy`, and repeats its call from SIGUSR1 on. When it handles
SIGTERM, it adds its name and CLOCK_BOOTTIME in ms to DIR/handled, and ends. Each row of PATIENT makes one call, which
must outlast the outage. Prints "ready" when the node can be cut off, and "handled" when all holders have ended.
With ROWs, runs only those holders: rows of CALLS, which then inherit the lock, or rows of DELAYED.
"""

import ctypes
import errno
import fcntl
import os
import select
import signal
import subprocess
import sys
import threading
import time
import traceback
from contextlib import suppress
from functools import partial

MOUNT, DIR, *ONLY = sys.argv[1:]
os.chdir(MOUNT)
PR_SET_PDEATHSIG = 1
WRITE = os.O_WRONLY | os.O_CREAT | os.O_APPEND
POLL = os.O_RDONLY | os.O_NONBLOCK


def unique(directory):
    return f"{directory}/busy{os.getpid()}"


def opened(path, flags):
    fd = os.open(path, WRITE)
    os.write(fd, b"1\n")
    os.fsync(fd)
    os.close(fd)
    return path if flags is None else os.open(path, flags)


def queue(flags=None, view=""):
    path = opened(unique("queues"), None) + view
    return path if flags is None else os.open(path, flags)


def directory():
    """The kernel makes calls in one directory wait for each other."""
    os.mkdir(unique("cache"))
    return unique("cache")


def value(flags=None):
    return opened(directory() + "/value", flags)


def lock():
    return os.open(unique("locks"), os.O_RDWR | os.O_CREAT)


def taken(fd):
    os.read(fd, 100)
    return fd


def held(fd):
    fcntl.flock(fd, fcntl.LOCK_EX)
    return fd


def append(path, text):
    with open(path, "a") as file:
        file.write(text)


def write_and_sync(fd):
    os.write(fd, b"2\n")
    os.fsync(fd)


def close_half_a_line():
    fd = queue(WRITE)
    os.write(fd, b"half")
    return partial(os.close, fd)


def behind_a_thread(call):
    def both():
        threading.Thread(target=repeat, args=[call], daemon=True).start()
        repeat(call)

    return both


def in_the_handler(call):
    signal.signal(signal.SIGTERM, lambda *_: (attempt(call), handle()))
    return signal.pause


def with_the_signal_blocked(call):
    def poll():
        attempt(call)
        if signal.SIGTERM in signal.sigpending():
            handle()

    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    return poll


# Each function prepares a call, and returns it.
CALLS = {
    "push": lambda: partial(os.write, queue(WRITE), b"job\n"),
    "buffered_push": lambda: partial(append, queue(), "job\n"),
    "push_of_half_a_line": lambda: partial(os.write, queue(WRITE), b"half"),
    "push_behind_a_thread": lambda: behind_a_thread(partial(os.write, queue(WRITE), b"job\n")),
    "push_in_the_handler": lambda: in_the_handler(partial(append, queue(), "job\n")),
    "push_with_signalfd": lambda: with_the_signal_blocked(partial(os.write, queue(WRITE), b"job\n")),
    "close_of_a_queue": close_half_a_line,
    "pop": lambda: partial(os.read, queue(os.O_RDONLY), 100),
    "pop_with_signalfd": lambda: with_the_signal_blocked(partial(os.read, queue(POLL), 100)),
    "fsync_of_a_job": lambda: partial(os.fsync, taken(queue(os.O_RDONLY, "@ack"))),
    "peek": lambda: partial(os.read, queue(os.O_RDONLY, "@peek"), 100),
    "wait_for_a_queue": lambda: partial(os.read, queue(os.O_RDONLY, "@wait"), 100),
    "wait_with_signalfd": lambda: with_the_signal_blocked(partial(os.read, queue(POLL, "@wait"), 100)),
    "count_with_signalfd": lambda: with_the_signal_blocked(partial(os.getxattr, queue(WRITE), "user.coordfs.inflight")),
    "setting_of_a_queue": lambda: partial(os.setxattr, queue(WRITE), "user.coordfs.max_deliveries", b"3"),
    "chmod_of_a_queue": lambda: partial(os.chmod, queue(WRITE), 0o600),
    "removal_of_a_queue": lambda: partial(os.unlink, queue()),
    "read_of_a_value": lambda: partial(os.pread, value(os.O_RDWR), 100, 0),
    "append_to_a_value": lambda: partial(append, value(), "2\n"),
    "fsync_of_a_value": lambda: partial(write_and_sync, value(WRITE)),
    "chmod_of_a_value": lambda: partial(os.chmod, value(WRITE), 0o600),
    "fstat_of_a_value": lambda: partial(os.stat, value(os.O_RDWR)),
    "version_of_a_value": lambda: partial(os.getxattr, value(os.O_RDWR), "user.coordfs.version"),
    "new_value": lambda: partial(append, directory() + "/new", "1\n"),
    "rename_of_a_value": lambda: partial(os.rename, value(), unique("cache") + "/other"),
    "lookup": lambda: partial(os.stat, directory() + "/none"),
    "listing": lambda: partial(os.listdir, directory()),
    "history": lambda: partial(os.listdir, time.strftime("history/%Y-%m-%dT%H:%M:%SZ", time.gmtime())),
    "flock": lambda: partial(fcntl.flock, lock(), fcntl.LOCK_EX),
    "flock_without_waiting": lambda: partial(fcntl.flock, lock(), fcntl.LOCK_EX | fcntl.LOCK_NB),
    "range": lambda: partial(fcntl.lockf, lock(), fcntl.LOCK_EX),
    "range_without_waiting": lambda: partial(fcntl.lockf, lock(), fcntl.LOCK_EX | fcntl.LOCK_NB),
    "mkdir_of_a_lock": lambda: partial(os.mkdir, unique("locks")),
    "chmod_of_a_lock": lambda: partial(os.chmod, lock(), 0o600),
    "value_of_a_lock": lambda: partial(os.write, held(lock()), b"1"),
}


def with_a_long_pause(prepare):
    """Python runs no handler between an error other than EINTR and its next call."""
    call = prepare()

    def pause():
        try:
            call()
        except OSError:
            time.sleep(60)

    return pause


def second_lock():
    def call():
        with open(unique("locks") + "-second", "w") as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)

    held(lock())
    return call


def behind_many_threads(call):
    def all_of_them():
        for _ in range(100):
            threading.Thread(target=attempt, args=[call], daemon=True).start()
        repeat(call)

    return all_of_them


def behind_a_process(other, call):
    """The other process has no lock, and begins first."""
    begun, has_begun = os.pipe()
    if os.fork() == 0:
        ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
        os.close(shared)
        select.select([go], [], [])
        os.write(has_begun, b"1")
        repeat(other)
    return lambda: (select.select([begun], [], []), time.sleep(0.05), call())


def behind_a_lookup(path):
    return behind_a_process(
        lambda: os.stat(f"{path}/none{time.monotonic_ns()}"), lambda: os.stat(f"{path}/new{time.monotonic_ns()}")
    )


def behind_a_writer(path):
    other = partial(write_and_sync, os.open(path, WRITE))
    return behind_a_process(other, partial(os.write, os.open(path, WRITE), b"3"))


def program():
    path = value()
    os.chmod(path, 0o700)
    return path


PAUSING = ["push", "buffered_push", "fsync_of_a_job", "read_of_a_value", "fsync_of_a_value", "value_of_a_lock"]
DELAYED = {f"{name}_and_a_pause": partial(with_a_long_pause, CALLS[name]) for name in PAUSING} | {
    "close_and_a_pause": partial(with_a_long_pause, second_lock),
    "behind_many_threads": lambda: behind_many_threads(CALLS["push"]()),
    "behind_a_lookup_of_a_value": lambda: behind_a_lookup(directory()),
    "behind_a_lookup_of_a_queue": lambda: behind_a_lookup("queues"),
    "behind_a_writer": lambda: behind_a_writer(value()),
    "start_of_a_program": lambda: partial(subprocess.run, [program()]),
}


def with_a_signal_of_its_own(call):
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    os.kill(os.getpid(), signal.SIGTERM)
    return call


def after_the_loss(call):
    """A holder that stands down, and stands for election again."""
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    held(os.open(unique("locks") + "-lost", WRITE))
    return lambda: (signal.sigwait([signal.SIGTERM]), call())


PATIENT = {
    "push": CALLS["push"],
    "push_with_a_signal": lambda: with_a_signal_of_its_own(CALLS["push"]()),
    "setting_of_a_queue": CALLS["setting_of_a_queue"],
    "flock_after_the_loss": lambda: after_the_loss(CALLS["flock"]()),
}


def attempt(call):
    with suppress(OSError):
        call()


def repeat(call):
    while True:
        attempt(call)
        time.sleep(0.05)


def outlast(call):
    """A push fails with EIO if a value is lost that any holder has closed before it."""
    try:
        call()
    except OSError as error:
        if error.errno != errno.EIO:
            raise
        call()


def handle(*_):
    os.write(handled, f"{row} {time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 10**6}\n".encode())
    os._exit(0)


def start(name, prepare, run):
    """Returns the pid of a process that has prepared its call."""
    global row
    row = name
    prepared, has_prepared = os.pipe()
    if pid := os.fork():
        os.close(has_prepared)
        assert os.read(prepared, 1), f"{name} is not prepared"
        return pid
    try:
        ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
        os.close(goes)
        signal.signal(signal.SIGTERM, handle)
        call = prepare()
        os.write(has_prepared, b"1")
        select.select([go], [], [])
        run(call)
        os._exit(0)
    except BaseException:
        print(f"{name}: {traceback.format_exc()}", file=sys.stderr, flush=True)
        os._exit(1)


def share_the_lock():
    global shared
    shared = os.open("locks/busy", WRITE)
    fcntl.flock(shared, fcntl.LOCK_SH)


def prepare_holder(name):
    if not INHERIT:
        share_the_lock()
    return (CALLS | DELAYED)[name]()


def succeed(pids):
    return not any([os.waitpid(pid, 0)[1] for pid in pids])


INHERIT = any(name in CALLS for name in ONLY)
handled = os.open(f"{DIR}/handled", WRITE | os.O_TRUNC)
go, goes = os.pipe()
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
signal.signal(signal.SIGTERM, lambda *_: None)
patient = [start(name, prepare, outlast) for name, prepare in PATIENT.items() if not ONLY]
if INHERIT:
    share_the_lock()
holders = [start(name, partial(prepare_holder, name), repeat) for name in ONLY or CALLS]
print("ready", *holders, flush=True)
signal.sigwait([signal.SIGUSR1])
os.close(goes)
assert succeed(holders)
print("handled", flush=True)
assert succeed(patient)
