"""async_calls.py HERE THERE CASE - calls through Linux AIO, for large_requests.sh.
The kernel treats those of io_uring alike.
HERE and THERE are the trees of two nodes. Exits with 77 if there is no Linux AIO."""

import ctypes
import errno
import mmap
import os
import platform
import struct
import sys
from pathlib import Path

HERE, THERE, CASE = sys.argv[1:]
SETUP, SUBMIT, GET_EVENTS = {"x86_64": (206, 209, 208), "aarch64": (0, 2, 4)}.get(platform.machine(), (-1, -1, -1))
READ, WRITE = 0, 1
REQUEST = 256 * mmap.PAGESIZE
libc = ctypes.CDLL(None)
context = ctypes.c_ulong()


def call(kind, fd, data, offset):
    """Returns the count or the negative errno, and the buffer. As one from malloc(3), it does not begin at a page."""
    memory = mmap.mmap(-1, 16 + len(data))
    memory[16:] = data
    address = ctypes.addressof(ctypes.c_char.from_buffer(memory, 16))
    block = ctypes.create_string_buffer(struct.pack("16xHhIQQq16x", kind, 0, fd, address, len(data), offset))
    event, one = ctypes.create_string_buffer(32), ctypes.c_long(1)
    assert libc.syscall(SUBMIT, context, one, ctypes.byref(ctypes.pointer(block))) == 1
    assert libc.syscall(GET_EVENTS, context, one, one, event, None) == 1
    return struct.unpack_from("q", event, 16)[0], memory[16:]


def lines(size, total):
    return [b"%07d" % i + b"x" * (size - 8) + b"\n" for i in range(total // size)]


def waiting(name):
    return Path(THERE, name + "@peek").read_bytes().splitlines(keepends=True)


def outdated_value(name):
    """Returns a descriptor whose kernel has not heard of the second line."""
    Path(THERE, name).write_text("one\n")
    fd = os.open(Path(HERE, name), os.O_WRONLY | os.O_DIRECT)
    assert os.fstat(fd).st_size == 4
    with open(Path(THERE, name), "ab", buffering=0) as f:
        f.write(b"two\n")
        os.fsync(f.fileno())
    return fd


def a_failed_asynchronous_write_keeps_what_others_have_appended():
    fd = outdated_value("cache/log")
    assert call(WRITE, fd, b"far", 1 << 40)[0] == -errno.EFBIG
    os.close(fd)
    assert Path(THERE, "cache/log").read_text() == "one\ntwo\n"


def ftruncate_works_after_a_failed_write():
    fd = outdated_value("cache/undone")
    try:
        os.pwrite(fd, b"far", 1 << 40)
    except OSError as e:
        assert e.errno == errno.EFBIG
        os.ftruncate(fd, 4)
    os.close(fd)
    assert Path(THERE, "cache/undone").read_text() == "one\n"


def a_large_asynchronous_read_takes_one_job():
    jobs = lines(2000, 4 * REQUEST)
    for view in "", "@ack":
        name, offset = f"queues/read{view[1:]}", 0
        Path(THERE, name).write_bytes(b"".join(jobs))
        fd = os.open(Path(HERE, name + view), os.O_RDONLY)
        for job, size in zip(jobs, [REQUEST, 3 * REQUEST] * 10):
            count, data = call(READ, fd, bytes(size), offset)
            assert data[:count] == job, (view, count, data[:7], job[:7])
            offset += count
            os.fsync(fd)
        os.close(fd)


def a_large_asynchronous_write_pushes_only_whole_jobs():
    """The first piece is too long for one push, has too many lines, or fits and ends within a line."""
    for size in 1001, 9, 300_000:
        name, jobs = f"queues/written{size}", lines(size, 5 * REQUEST // 2)
        fd = os.open(Path(HERE, name), os.O_WRONLY | os.O_CREAT)
        count = call(WRITE, fd, b"".join(jobs), 0)[0]
        os.close(fd)
        pushed = waiting(name)
        assert pushed and pushed == jobs[:len(pushed)], size
        assert count in (-errno.EIO, size * len(pushed)), (size, count)


def no_piece_of_too_large_a_packet_is_pushed():
    fd = os.open(Path(HERE, "queues/packet"), os.O_WRONLY | os.O_CREAT | os.O_DIRECT)
    assert call(WRITE, fd, bytes(REQUEST + 100), 0)[0] == -errno.EFBIG
    assert call(WRITE, fd, b"job", 0)[0] == 3
    os.close(fd)
    assert waiting("queues/packet") == [b"job\n"]


if libc.syscall(SETUP, 1, ctypes.byref(context)) != 0:
    sys.exit(77)
globals()[CASE]()
