"""One run of a scenario with one kill, and the calls that scenarios share."""

import concurrent.futures
import contextlib
import ctypes
import errno
import functools
import itertools
import mmap
import os

import waiting

LIMIT_S = 10 * int(os.environ.get("COORDFS_SLOW", "1"))
FAILED = object()  # the result of a call that has failed in a way that the manual names

numbers = itertools.count()
threads = concurrent.futures.ThreadPoolExecutor()


def steps_left(path):
    """The number that kill_at.c counts down."""
    with open(path, "r+b") as f:
        return ctypes.c_int64.from_buffer(mmap.mmap(f.fileno(), 8))


class Round:
    def __init__(self, step, left, here, there):
        self.left, self.step, self.mounts = left, step, (here, there)
        self.name = f"{os.getpid()}-{next(numbers)}"
        self.fds = set()
        self.steps = 0  # that kill() has counted
        self.is_armed = self.has_failed = self.is_wrong = False

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for fd in self.fds:
            with contextlib.suppress(OSError):
                os.close(fd)

    def paths(self, directory, suffix=""):
        """A name of this round, on the victim's mount and on the other one."""
        return [f"{mount}/{directory}/{self.name}{suffix}" for mount in self.mounts]

    def open(self, path, flags):
        fd = os.open(path, flags, 0o644)
        self.fds.add(fd)
        return fd

    def close(self, fd):
        self.fds.remove(fd)
        os.close(fd)

    def settle(self):
        """Waits until coordd has handled all requests, also a RELEASE, for which close(2) does not wait."""
        os.statvfs(self.mounts[0])

    @contextlib.contextmanager
    def kill(self):
        """The victim is killed at this round's step, unless the block has fewer steps."""
        self.settle()
        self.left.value, self.is_armed = self.step, True
        try:
            yield
            self.settle()
        finally:
            self.steps = self.step - self.left.value
            self.left.value, self.is_armed = 0, False
            self.settle()

    @property
    def was_killed(self):
        return self.left.value <= 0 if self.is_armed else self.steps >= self.step

    def may_fail(self, call, *args, errors=(errno.EIO,)):
        """Returns the result of the call, or FAILED for one of the errors after the kill."""
        try:
            return call(*args)
        except OSError as e:
            if e.errno not in errors or not self.was_killed:
                raise
            self.has_failed = True
            return FAILED

    def read_on(self, fd, size, want, got=b"", errors=(errno.EIO,)):
        """Reads the rest of `want`, and then the end. Tries again once after an error, as some programs do."""
        failures = 0
        while failures < 2 and (piece := self.may_fail(os.read, fd, size, errors=errors)) != b"":
            failures += piece is FAILED
            got += b"" if piece is FAILED else piece
        same(want if failures < 2 else want[: len(got)], got)


def same(want, got):
    if want != got:
        at = len(os.path.commonprefix([want, got])) if isinstance(want, bytes) and isinstance(got, bytes) else 0
        if at > 0:
            raise AssertionError(f"{len(got)} bytes for {len(want)}; at {at}: {got[at:][:40]} for {want[at:][:40]}")
        raise AssertionError(f"{got!r:.200} for {want!r:.200}")


def text(mark, size):
    """Bytes without a newline, in which no piece is like another."""
    return b"".join(b"%s%06d," % (mark, i) for i in range(size // 8 + 1))[:size]


until = functools.partial(waiting.until, seconds=LIMIT_S)


def refused(code, call, *args):
    try:
        call(*args)
    except OSError as e:
        if e.errno != code:
            raise
        return True
    return False


def attribute(path, name):
    """None: the owner of the queue, which may be a victim, has not answered within a second."""
    with contextlib.suppress(TimeoutError):
        return os.getxattr(path, "user.coordfs." + name)


def put(path, data):
    with open(path, "wb", 0) as f:
        same(len(data), f.write(data))
        os.fsync(f.fileno())


def get(path):
    with open(path, "rb", 0) as f:
        return f.read()


def copy_of(mapping):
    """The bytes of a mapping. The kernel copies them, so a page that cannot be read is EFAULT, and not SIGBUS."""
    with open(os.memfd_create("copy"), "r+b", 0) as f:
        while f.tell() < len(mapping):
            with memoryview(mapping) as whole, whole[f.tell() :] as rest:
                f.write(rest)
        f.seek(0)
        return f.read()
