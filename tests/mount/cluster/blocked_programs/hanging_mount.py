"""hanging_mount.py - another FUSE file system, which accepts some requests and never answers them.

No signal ends the wait for such a request. The waits end with the server's process, and so does the mount: it is
detached, and reached only through a descriptor.

Any name in the root is a directory with the files `file` and `closed`. A poll, a read, the creation of a file and a
close of `closed` hang.
"""
import errno
import os
import signal
import stat
import struct

from processes import LIMIT_S, Event, checked, libc, spawn
from waiting import comes_true

LOOKUP, FORGET, GETATTR, OPEN, READ, RELEASE, FLUSH, INIT, CREATE, INTERRUPT, POLL, BATCH_FORGET = (
    1, 2, 3, 14, 15, 18, 25, 26, 35, 36, 40, 42)
ROOT = 1
DIRECTORY, FILE, CLOSED = range(3)  # an inode's number is four times the name of its directory, plus one of these
PR_SET_PDEATHSIG, MNT_DETACH = 1, 2
DAY_S = 86400


def attributes(inode):
    mode = stat.S_IFDIR if inode == ROOT or inode % 4 == DIRECTORY else stat.S_IFREG
    return struct.pack("6Q10I", inode, 4096, 8, 0, 0, 0, 0, 0, 0, mode | 0o777, 1, 0, 0, 0, 4096, 0)


def answer(opcode, inode, body):
    """Returns the bytes of the answer, or an errno."""
    if opcode == INIT:
        return struct.pack("4I2HI", 7, 22, 4096, 0, 1000, 1000, 4096)
    if opcode == LOOKUP:
        name = body.rstrip(b"\0")
        if inode != ROOT and name not in (b"file", b"closed"):
            return errno.ENOENT
        inode = 4 * int(name) if inode == ROOT else inode + (FILE if name == b"file" else CLOSED)
        return struct.pack("4Q2I", inode, 0, DAY_S, DAY_S, 0, 0) + attributes(inode)
    if opcode == GETATTR:
        return struct.pack("Q2I", DAY_S, 0, 0) + attributes(inode)
    return {OPEN: bytes(16), FLUSH: b"", RELEASE: b""}.get(opcode, errno.ENOSYS)


class HangingMount:
    def __init__(self, directory):
        self.directory = directory
        os.mkdir(directory)
        point = f"{directory}/mount"
        os.mkdir(point)
        mounted = Event()
        spawn(self.serve, point, mounted)
        mounted.wait("the other file system is mounted")
        self.root = os.open(point, os.O_PATH)
        checked(libc.umount2(point.encode(), MNT_DETACH))

    def serve(self, point, mounted):
        checked(libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL))
        fuse = os.open("/dev/fuse", os.O_RDWR)
        options = f"fd={fuse},rootmode=40000,user_id=0,group_id=0"
        checked(libc.mount(b"hanging", point.encode(), b"fuse", 0, options.encode()))
        mounted.set()
        while True:
            request = os.read(fuse, 1 << 16)
            _, opcode, unique, inode = struct.unpack_from("2I2Q", request)
            if opcode in (POLL, READ, CREATE) or (opcode == FLUSH and inode % 4 == CLOSED):
                open(f"{self.directory}/{inode // 4}", "w").close()
            elif opcode not in (FORGET, BATCH_FORGET, INTERRUPT):
                result = answer(opcode, inode, request[40:])
                error, body = (result, b"") if isinstance(result, int) else (0, result)
                try:
                    os.write(fuse, struct.pack("IiQ", 16 + len(body), -error, unique) + body)
                except FileNotFoundError:
                    pass  # the caller was killed

    def directory_of(self, pid):
        return f"/proc/self/fd/{self.root}/{pid}"

    def await_hang(self, pid):
        """Waits until a request hangs in the directory of this process."""
        hangs = comes_true(os.path.exists, f"{self.directory}/{pid}", seconds=LIMIT_S)
        assert hangs, "the program does not hang on the other mount"
