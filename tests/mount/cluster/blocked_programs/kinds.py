"""kinds.py - the ways in which a program waits for a FUSE file system while it holds a lock of the kernel.

Each kind is a generator. Up to its `yield`, it opens what it needs. The rest makes the call that waits.
"""
import ctypes
import mmap
import os
import resource
import select
import signal
import socket
import struct
import threading
import time
from typing import Callable, NamedTuple

from processes import checked, libc

PR_SET_DUMPABLE = 4
IO_URING_SETUP, IO_URING_ENTER = 425, 426  # on all architectures
IORING_OP_POLL_ADD, IORING_ENTER_GETEVENTS, IORING_OFF_SQES = 6, 1, 0x10000000


class Files(NamedTuple):
    directory: str
    file: str
    closed: str
    closes: int = 1  # with many, a mount that answers keeps the program waiting for a while
    pause_s: float = 0  # between two polls


def in_thread(function):
    threading.Thread(target=function, daemon=True).start()


def repeat(files, function):
    def run():
        try:
            while True:
                function()
                time.sleep(files.pause_s)
        except OSError:
            pass  # the mount has gone
    in_thread(run)


def polls_by_epoll(files, epoll=None):
    """As Go does with each file that it opens. The set's mutex is held during each poll."""
    epoll = epoll or select.epoll()
    fds = [os.open(files.file, os.O_RDONLY) for _ in range(3)]
    yield
    for fd in fds:
        repeat(files, lambda fd=fd: (epoll.register(fd, select.EPOLLIN), epoll.unregister(fd)))


def closes_sockets_of_its_epoll_set(files):
    """The last close of such a socket needs the set's mutex, and falls to a process that is looking at the socket."""
    epoll = select.epoll()

    def serve():
        sockets = [socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) for _ in range(16)]
        for s in sockets:
            epoll.register(s, select.EPOLLIN)
        for s in sockets:
            s.close()
    poller = polls_by_epoll(files, epoll)
    yield next(poller)
    repeat(files._replace(pause_s=10 * files.pause_s), serve)
    next(poller, None)


def new_ring():
    parameters = ctypes.create_string_buffer(120)
    return checked(libc.syscall(IO_URING_SETUP, 1, parameters)), parameters


def polls_by_io_uring(files):
    ring, parameters = new_ring()
    sq_tail, cq_head = (struct.unpack_from("I", parameters, at)[0] for at in (44, 80))
    rings, entry = mmap.mmap(ring, 4096), mmap.mmap(ring, 64, offset=IORING_OFF_SQES)
    fd = os.open(files.file, os.O_RDONLY)
    struct.pack_into("BxxxiQQII", entry, 0, IORING_OP_POLL_ADD, fd, 0, 0, 0, select.POLLIN)

    def poll():
        count = struct.unpack_from("I", rings, sq_tail)[0] + 1
        struct.pack_into("I", rings, sq_tail, count)
        checked(libc.syscall(IO_URING_ENTER, ring, 1, 1, IORING_ENTER_GETEVENTS, None, ctypes.c_size_t(0)))
        struct.pack_into("I", rings, cq_head, count)
    yield
    repeat(files, poll)


def reads_a_mapping(files):
    libc.mmap.restype = ctypes.c_void_p
    address = libc.mmap(None, 4096, mmap.PROT_READ, mmap.MAP_SHARED, os.open(files.file, os.O_RDONLY), ctypes.c_long(0))
    yield
    in_thread(lambda: libc.memcpy(ctypes.create_string_buffer(1), ctypes.c_void_p(address), 1))


def open_to_close(files):
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    fd = os.open(files.closed, os.O_RDONLY)
    for _ in range(min(files.closes, limit - 1000) - 1):
        os.dup(fd)


def closes_files_in_execve(files):
    """Some kernels, such as 6.1.187, hold exec_update_lock meanwhile, which many files in /proc/PID need."""
    open_to_close(files)
    yield
    os.execv("/bin/sleep", ["sleep", "1000"])


def exits(files):
    open_to_close(files)
    yield
    os._exit(0)


def executes_a_file(files):
    yield
    os.execv(files.file, [files.file])


def dumps_core(files):
    os.chdir(files.directory)
    checked(libc.prctl(PR_SET_DUMPABLE, 1))  # a change of the user has ended that
    resource.setrlimit(resource.RLIMIT_CORE, (8192, 8192))
    yield
    signal.raise_signal(signal.SIGABRT)


def obstacle(wait):
    """Why this machine cannot have the kind, or None."""
    if wait is polls_by_io_uring:
        try:
            os.close(new_ring()[0])
        except OSError as error:
            return f"the kernel refuses io_uring: {error.strerror}"
    if wait is dumps_core:
        with open("/proc/sys/kernel/core_pattern") as pattern:
            if set(pattern.read()) & set("/|@") or resource.getrlimit(resource.RLIMIT_CORE)[1] == 0:
                return "the kernel dumps no core into a program's directory"
    return None


POLLERS = [polls_by_epoll, closes_sockets_of_its_epoll_set, polls_by_io_uring]
CLOSERS = [closes_files_in_execve, exits]
WAITS = [*POLLERS, reads_a_mapping, *CLOSERS, executes_a_file, dumps_core]


class Kind(NamedTuple):
    wait: Callable
    is_here: bool  # it waits for the mount under test, and not for the one that hangs

    def __str__(self):
        return f"{self.wait.__name__}_{'here' if self.is_here else 'elsewhere'}"

    def goes_on(self):
        """Does its main thread run meanwhile?"""
        return self.wait in (*POLLERS, reads_a_mapping)


KINDS = [Kind(wait, is_here) for is_here in (True, False) for wait in WAITS]
