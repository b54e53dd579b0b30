"""scanner.py listens|permits HERE THERE - an on-access scanner, for scanners.sh.

Marks the directory HERE with fanotify, makes a value in THERE, which is the same directory on
another mount, and reads events until the value is reported as written. As ClamAV's clamonacc does,
it ends if it cannot read an event. The status 77 means that fanotify cannot be used.
"""
import ctypes
import errno
import os
import struct
import sys

CLASS_CONTENT, MARK_ADD, AT_FDCWD, ALLOW = 4, 1, -100, 1
CLOSE_WRITE, OPEN_PERM, ON_CHILD = 0x8, 0x10000, 0x8000000
EVENT = struct.Struct("IBBHQii")  # fanotify_event_metadata
CONTENT = b"1\n"


def mark(directory, mask):
    libc = ctypes.CDLL(None, use_errno=True)
    group = libc.fanotify_init(CLASS_CONTENT, os.O_RDONLY)
    if group < 0 or libc.fanotify_mark(
            group, MARK_ADD, ctypes.c_uint64(mask | ON_CHILD), AT_FDCWD, directory.encode()) < 0:
        error = ctypes.get_errno()
        print("fanotify:", os.strerror(error), file=sys.stderr)
        sys.exit(77 if error in (errno.ENOSYS, errno.EPERM, errno.EINVAL) else 1)
    return group


def check_content(fd):
    """A stand-in has no content, and must not pass for an empty value."""
    try:
        assert os.read(fd, 100) == CONTENT
    except OSError as error:
        assert error.errno == errno.ESTALE, error


def main(mode, here, there):
    group = mark(here, CLOSE_WRITE | (OPEN_PERM if mode == "permits" else 0))
    with open(f"{there}/setting", "wb") as value:
        value.write(CONTENT)
    mask = permitted = 0
    while not mask & CLOSE_WRITE:
        *_, mask, fd, _ = EVENT.unpack(os.read(group, EVENT.size))
        path = os.readlink(f"/proc/self/fd/{fd}").removesuffix(" (deleted)")
        assert path == os.path.realpath(here) + "/setting", path
        if mask & OPEN_PERM:
            os.stat(path)
            os.write(group, struct.pack("iI", fd, ALLOW))
            permitted += 1
        else:
            check_content(fd)
        os.close(fd)
    assert (permitted > 0) == (mode == "permits"), permitted


main(*sys.argv[1:])
