"""calls.py - the system calls of flood.py: each operation of the mount, on a large object."""

import fcntl
import os
import re
import select
import struct
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from idle import SOURCE

from floods.objects import Team

FS_IOC_GETFLAGS = 0x80086601


class Caller:
    """One thread."""

    def __init__(self, team: Team, number: int) -> None:
        self.app, self.locks, self.queues = team.mount / "cache/app", team.mount / "locks", team.mount / "queues"
        self.deep = team.deep
        self.own = f"own{number}"

    @contextmanager
    def opened(self, path: object, flags: int = os.O_RDWR) -> Iterator[int]:
        fd = os.open(str(path), flags, dir_fd=self.deep)
        try:
            yield fd
        finally:
            os.close(fd)


def move(c: Caller, name: str) -> None:
    """Other threads move the same directory, so it may have either name."""
    here, there = c.app / name, c.app / f"{name}.moved"
    for source, target in ((here, there), (there, here)):
        try:
            os.rename(source, target)
        except FileNotFoundError:
            pass


def move_tree(c: Caller) -> None:
    move(c, "tree")


def move_wide(c: Caller) -> None:
    move(c, "wide")


def stat(c: Caller) -> None:
    os.stat("v", dir_fd=c.deep)
    os.statvfs(c.app)


def make_names(c: Caller) -> None:
    os.mkdir(c.own, dir_fd=c.deep)
    os.rmdir(c.own, dir_fd=c.deep)
    os.symlink("v", c.own, dir_fd=c.deep)
    os.readlink(c.own, dir_fd=c.deep)
    os.unlink(c.own, dir_fd=c.deep)
    os.mknod(c.own, dir_fd=c.deep)
    os.unlink(c.own, dir_fd=c.deep)
    with c.opened(c.own, os.O_CREAT | os.O_WRONLY):
        os.unlink(c.own, dir_fd=c.deep)


def link(c: Caller) -> None:
    os.link("v", c.own, src_dir_fd=c.deep, dst_dir_fd=c.deep)
    os.unlink(c.own, dir_fd=c.deep)


def write_links(c: Caller) -> None:
    with c.opened("v") as fd:
        os.write(fd, b"1")
        os.fsync(fd)


def attributes(c: Caller) -> None:
    with c.opened("v") as fd:
        os.utime(fd)
        os.fsync(fd)
        os.listxattr(fd)
    with c.opened(c.app / "large") as fd:
        os.setxattr(fd, "user.coordfs.ttl", b"3600")
        os.getxattr(fd, "user.coordfs.ttl")
        os.removexattr(fd, "user.coordfs.ttl")  # it is refused


def read_large(c: Caller) -> None:
    with c.opened(c.app / "large", os.O_RDONLY | os.O_DIRECT) as fd:
        os.read(fd, 1 << 20)


def write_large(c: Caller) -> None:
    with c.opened(c.app / "large") as fd:
        os.posix_fallocate(fd, 0, 1)  # it is refused, and the C library then reads a byte of each block
        os.write(fd, b"y")
        os.fsync(fd)


def copy_large(c: Caller) -> None:
    with c.opened(c.app / "large") as source, c.opened(c.app / "copy", os.O_CREAT | os.O_WRONLY) as target:
        os.copy_file_range(source, target, 1 << 20)
        os.fsync(target)


def list_names(c: Caller) -> None:
    for path in (c.app / "wide", c.locks):
        with os.scandir(path) as names:
            next(names, None)


def lock_ranges(c: Caller) -> None:
    whole = struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0)
    with c.opened(c.locks / "app-ranges") as fd:
        fcntl.fcntl(fd, fcntl.F_OFD_GETLK, whole)
        fcntl.fcntl(fd, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_RDLCK, os.SEEK_SET, 1, 1, 0))
        fcntl.flock(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)


def poll_queue(c: Caller) -> None:
    with c.opened(c.queues / "app-long", os.O_RDONLY | os.O_NONBLOCK) as fd:
        select.select([fd], [], [], 0)
        fcntl.ioctl(fd, FS_IOC_GETFLAGS, bytes(8))


# Each function, with the operations that it stands for.
CALLS: dict[Callable[[Caller], None], str] = {
    move_tree: "rename",
    move_wide: "rename",
    stat: "lookup getattr statfs",
    make_names: "mkdir rmdir symlink readlink mknod create unlink forget forget_multi",
    link: "link",
    write_links: "open write fsync flush release",
    attributes: "setattr setxattr getxattr listxattr removexattr",
    read_large: "read",
    write_large: "write fallocate",
    copy_large: "copy_file_range",
    list_names: "opendir readdir releasedir",
    lock_ranges: "getlk setlk flock",
    poll_queue: "poll ioctl",
}


def all_calls() -> list[Callable[[Caller], None]]:
    table = (SOURCE / "fs/mount/dispatch.c").read_text().partition("dispatch_ops = {")[2].partition("};")[0]
    missing = set(re.findall(r"\.(\w+) =", table)) - {"init"} - set(" ".join(CALLS.values()).split())
    if missing:
        raise SystemExit(f"flood.py: add the new operations {sorted(missing)} to bench/floods/calls.py")
    return list(CALLS)
