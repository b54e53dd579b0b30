#!/usr/bin/env python3
"""cache_nodes.py - tests what programs on one node can expect of values that another node changes.

usage: cache_nodes.py HERE THERE [-NAME...]

HERE and THERE are the same empty directory in cache/, through the mounts of two nodes. Functions with a NAME that is
given are left out.
"""

import concurrent.futures
import contextlib
import errno
import fcntl
import itertools
import mmap
import os
import shutil
import socket
import subprocess
import sys
import threading
import time

from file_verbs import in_a_thread, read, write

HERE, THERE = sys.argv[1:3]
LARGE = 1_000_000


def here(name):
    return os.path.join(HERE, name)


def there(name):
    return os.path.join(THERE, name)


def a_copy_by_sendfile_is_of_one_value():
    stop = threading.Event()
    took = []
    emptied = 0
    write(there("v"), b"0" * LARGE)

    def replace():
        i = 0
        while not stop.is_set():
            i += 1
            began = time.monotonic()
            write(there("v"), b"%d" % (i % 10) * (LARGE + i % 3 * 5000))
            took.append(time.monotonic() - began)

    writer = threading.Thread(target=replace)
    writer.start()
    try:
        for _ in range(30):
            shutil.copyfile(here("v"), here("copy"))
            copy = read(here("copy"))
            assert len(set(copy)) <= 1, sorted(set(copy))
            assert len(copy) in (0, LARGE, LARGE + 5000, LARGE + 10000), len(copy)
            emptied += not copy
    finally:
        stop.set()
        writer.join()
    assert not emptied or max(took) > 0.8  # after a second, others see that the writer has emptied the value


def the_end_of_a_replaced_value_is_reported_twice():
    # These are the reads of sendfile(2) under Linux 6.1, where the program sees only the second end.
    write(there("v"), b"0" * 5000)
    with open(here("v"), "rb", buffering=0) as f:
        assert f.read(9000) == b"0" * 5000
        write(there("v"), b"1" * 5003)
        assert [f.read(9) for _ in range(3)] == [b"", b"", b"111"]


def a_mapping_stays_what_it_was():
    write(there("v"), b"old" * LARGE)
    with open(here("v"), "rb") as f:
        with mmap.mmap(f.fileno(), 0, flags=mmap.MAP_PRIVATE, prot=mmap.PROT_READ) as m:
            assert m[:3] == b"old"
            write(there("v"), b"new" * LARGE)
            assert m[:] == b"old" * LARGE
        assert f.read() == b"new" * LARGE


def who_reads_on_sees_one_value():
    for name in "abcde":
        write(there(name), b"short")
        with open(here(name), "rb", buffering=0) as f:
            head = f.read(3)
            write(there(name), b"a longer one")
            assert head + f.read(99) + f.read(99) == b"short"
            assert os.pread(f.fileno(), 99, 0) == b"a longer one"
        with open(here(name), "rb", buffering=0) as f:
            assert f.read(99) == b"a longer one"
            write(there(name), b"short")
            assert f.read(99) == b""
            assert os.pread(f.fileno(), 99, 0) == b"short"


def append(path, data):
    with open(path, "ab") as f:
        f.write(data)


def a_later_change_here_does_not_hide_a_replacement():
    for size in 100, 5000, LARGE:
        for change in append, write:
            name = f"hidden-{size}-{change.__name__}"
            write(there(name), b"o" * size)
            with open(here(name), "rb", buffering=0) as f:
                head = f.read(10)
                write(there(name), b"n" * (size + 50))
                change(here(name), b"c" * (size + 70))
                assert head + f.read() == b"o" * size, name
                assert os.pread(f.fileno(), 3 * LARGE, 0) == read(there(name)), name
                f.seek(0)
                f.read(10)
                write(here(name), b"x" * 20)
                assert f.read() == b"x" * 10, name  # as on a local disk


def a_later_change_of_attributes_does_not_hide_a_write_here():
    for size in 100, 5000:
        for i, change in enumerate((os.utime, lambda v: os.link(v, v + "-link"), os.unlink)):
            for side in here, there:
                name = f"shown-{size}-{i}-{side.__name__}"
                write(here(name), b"o" * size)
                with open(here(name), "rb", buffering=0) as f:
                    fcntl.flock(f, fcntl.LOCK_EX)
                    f.read(10)
                    write(here(name), b"n" * 50)
                    os.utime(here(name), (1, 1))
                    change(side(name))
                    assert f.read() == b"n" * 40, name


def a_replacement_is_noticed_whatever_its_time():
    write(here("same-time"), b"o" * 5000)
    with open(here("same-time"), "rb", buffering=0) as f:
        head = f.read(10)
        append(here("same-time"), b"mine")
        time_ns = os.stat(here("same-time")).st_mtime_ns
        write(there("same-time"), b"n" * 6000)
        os.utime(there("same-time"), ns=(time_ns, time_ns))
        assert head + f.read() == b"o" * 5000


def a_truncation_is_not_undone_after_a_write_of_another_node():
    write(here("undone"), b"old")
    with open(here("undone"), "wb", buffering=0) as f:
        append(there("undone"), b"theirs")  # waits for a second
        write(here("undone"), b"")
        os.setxattr(f.fileno(), "user.coordfs.if_version", b"1")
    assert read(there("undone")) == b""


def lock_path(name):
    return here(f"../../locks/{os.path.basename(HERE)}-{name}")


def reader_of_a_replaced_value(name, size=5000):
    """Returns an open file whose last read was from offset 10 to 20."""
    write(there(name), b"o" * size)
    f = open(here(name), "rb", buffering=0)
    f.read(10)
    f.read(10)
    write(there(name), b"n" * (size + 1000))
    return f


def a_seek_keeps_the_version_only_inside_the_last_read():
    for offset, want in (15, b"o"), (20, b"o"), (10, b"n"), (0, b"n"):
        with reader_of_a_replaced_value(f"seek{offset}") as f:
            f.seek(offset)
            assert f.read(1) == want, offset


def a_reader_that_takes_a_lock_gets_the_present_value():
    ways = {
        "flock": lambda lock: fcntl.flock(lock, fcntl.LOCK_EX),
        "fcntl": lambda lock: fcntl.lockf(lock, fcntl.LOCK_EX),
        "thread": lambda lock: in_a_thread(fcntl.flock, lock, fcntl.LOCK_EX),
        "child": lambda lock: subprocess.run(["flock", "0"], stdin=lock, check=True),
    }
    for way, size, offset in itertools.product(ways, (100, 5000), (15, 20)):
        with reader_of_a_replaced_value(f"{way}{size}-{offset}", size) as f, open(lock_path("own"), "ab") as lock:
            ways[way](lock)
            assert os.pread(f.fileno(), 1, offset) == b"n", (way, size, offset)
    with reader_of_a_replaced_value("inherited") as f:
        assert subprocess.check_output(["flock", lock_path("own"), "head", "-c1"], stdin=f) == b"n"
    with reader_of_a_replaced_value("by-name") as f:
        os.mkdir(lock_path("name"))
        got = f.read(1)
        os.rmdir(lock_path("name"))
        assert got == b"n"


def another_program_with_a_lock(path):
    """The program ends with the `with` statement."""
    other = subprocess.Popen(["flock", "-s", path, "-c", "echo; cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    assert other.stdout.readline()
    return other


def released_locks_and_those_of_others_leave_a_reader_its_version():
    with reader_of_a_replaced_value("released") as f, open(lock_path("released"), "ab") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        fcntl.flock(lock, fcntl.LOCK_UN)
        assert f.read(1) == b"o"
    with reader_of_a_replaced_value("beside") as f, another_program_with_a_lock(lock_path("other")):
        assert in_a_thread(os.pread, f.fileno(), 1, 15) == b"o"


def a_slow_reader_keeps_its_version_beside_another_descriptor():
    """Two descriptors share the kernel's size. Neither belongs to the holder of the lock."""
    write(there("two"), b"the old one")
    with open(here("two"), "rb", buffering=0) as slow, open(here("two"), "rb", buffering=0) as quick:
        assert slow.read(3) == b"the"
        write(there("two"), b"another value")
        assert os.pread(quick.fileno(), 99, 0) == b"another value"
        assert slow.read(4) == b" old"
        with another_program_with_a_lock(here("two")):
            assert quick.read(99) == b"another value"
            assert slow.read(99) == b" one"
            assert os.pread(slow.fileno(), 99, 0) == b"another value"


def new_attributes_do_not_mix_two_values():
    def set_both_times():
        os.utime(there("large"), (1, 1))
        os.utime(here("large"), (1, 1))

    for change in lambda: os.chmod(here("large"), 0o600), lambda: os.utime(there("large"), (1, 1)), set_both_times:
        write(here("large"), b"old" * LARGE)
        os.utime(here("large"), (1, 1))
        with open(here("large"), "rb", buffering=0) as f:
            head = f.read(3000)
            write(there("large"), b"new" * LARGE)
            change()
            assert head + f.read() == b"old" * LARGE


def new_attributes_do_not_hide_another_version():
    write(here("v"), b"old")
    version = os.getxattr(here("v"), "user.coordfs.version")
    with open(here("v"), "wb", buffering=0) as f:
        write(there("v"), b"theirs")
        os.chmod(here("v"), 0o600)
        os.setxattr(f.fileno(), "user.coordfs.if_version", version)
        try:
            f.write(b"ours")
        except OSError as error:
            assert error.errno == errno.ESTALE, error
    assert read(there("v")) == b"theirs"


def is_stale(call, *args):
    try:
        call(*args)
    except OSError as error:
        return error.errno == errno.ESTALE
    return False


def a_condition_on_a_replaced_value_is_refused():
    for path, replaces in itertools.product((here, there), (True, False)):
        write(here("stock"), b"10")
        write(path("stock.tmp"), b"50")
        with open(here("stock"), "r+b", buffering=0) as f:
            version = os.getxattr(f.fileno(), "user.coordfs.version")
            if replaces:
                os.rename(path("stock.tmp"), path("stock"))
            else:
                os.unlink(path("stock"))
            assert is_stale(os.getxattr, f.fileno(), "user.coordfs.version")
            os.setxattr(f.fileno(), "user.coordfs.if_version", version)
            assert is_stale(f.write, b"11")
            assert is_stale(f.truncate, 1)
        if replaces:
            assert int(os.getxattr(here("stock"), "user.coordfs.version")) > int(version)
            assert read(here("stock")) == b"50"


def a_renamed_link_leaves_the_other_names_alone():
    write(here("l1"), b"old")
    os.link(here("l1"), here("l2"))
    write(there("new"), b"new")
    os.rename(here("l1"), here("l3"))
    os.stat(here("l2"))
    os.rename(there("new"), there("l2"))
    with open(here("l2"), "ab") as f:
        f.write(b"er")
    assert (read(there("l3")), read(there("l2"))) == (b"old", b"newer")


def who_waits_at_the_end_sees_what_is_appended():
    write(there("log"), b"0")
    with open(here("log"), "rb", buffering=0) as f:
        assert f.read(99) == b"0"
        for i in b"12345":
            with open(there("log"), "ab") as log:
                log.write(bytes([i]))
            assert f.read(99) + f.read(99) == bytes([i])


def a_shared_mapping_shows_what_was_written():
    write(there("mapped"), b"old")
    with open(here("mapped"), "rb", buffering=0) as f:
        write(there("mapped"), b"aaaa")
        assert os.pread(f.fileno(), 9, 0) == b"aaaa"
        with mmap.mmap(f.fileno(), 4, flags=mmap.MAP_SHARED, prot=mmap.PROT_READ) as m:
            assert m[:1] == b"a"
            write(there("mapped"), b"bbbbb")
            assert m[:1] == b"b"


def who_reads_all_the_time_lets_others_write():
    write(there("busy"), b"x")
    code = """import os, sys
f = os.open(sys.argv[1], os.O_RDONLY)
print(flush=True)
while os.pread(f, 99, 0) != b"end":
    os.stat(sys.argv[1])"""
    reader = subprocess.Popen([sys.executable, "-c", code, here("busy")], stdout=subprocess.PIPE)
    reader.stdout.readline()
    began = time.monotonic()
    for i in range(20):
        write(there("busy"), b"x" * (i % 5 + 5))
    write(there("busy"), b"end")
    assert time.monotonic() - began < 30 * int(os.environ.get("COORDFS_SLOW", "1"))
    assert reader.wait() == 0


def what_has_been_seen_stays_seen():
    write(there("v"), b"first")
    with open(here("v"), "rb", buffering=0) as f:
        assert f.read() == b"first"
        with open(there("v"), "r+b", buffering=0) as other:
            other.write(b"other")
        assert os.pread(f.fileno(), 9, 0) == b"other"
        os.unlink(there("v"))
        assert os.pread(f.fileno(), 9, 0) == b"other"


def what_is_open_outlives_its_name_on_another_node():
    for take_away in lambda: os.unlink(there("v")), lambda: os.rename(there("w"), there("v")):
        write(there("v"), b"first")
        write(there("w"), b"new")
        with open(here("v"), "r+b", buffering=0) as f:
            write(there("v"), b"last")
            assert os.pread(f.fileno(), 9, 0) == b"last"
            take_away()
            assert f.read() == b"last"
            f.write(b" and more")
            assert os.pread(f.fileno(), 99, 0) == b"last and more"
            assert os.fstat(f.fileno()).st_nlink == 0
        assert not os.path.exists(here("v")) or read(here("v")) == b"new"


def a_descriptor_can_be_handed_over():
    ours, theirs = socket.socketpair()
    child = os.fork()
    if child == 0:
        with open(here("v"), "wb", buffering=0) as f:
            f.write(b"hello")
            socket.send_fds(theirs, [b"x"], [f.fileno()])
            theirs.recv(1)
        os._exit(0)
    _, fds, _, _ = socket.recv_fds(ours, 1, 1)
    assert os.fstat(fds[0]).st_size == 5
    os.close(fds[0])
    ours.send(b"x")
    assert os.waitpid(child, 0)[1] == 0
    assert read(there("v")) == b"hello"


def what_is_written_within_a_second_is_not_seen_half_done():
    for old in b"old", None:
        if old:
            write(there("v"), old)
        else:
            os.unlink(there("v"))
        # A later child would close its copy of the descriptor, which with --writeback 0 shows the value.
        reader = subprocess.Popen(["sh", "-c", 'echo; read -r _; exec cat "$0"', here("v")], bufsize=0,
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        reader.stdout.read(1)
        began = time.monotonic()
        with open(there("v"), "wb", buffering=0) as f:
            f.write(b"half")
            reader.stdin.write(b"\n")
            f.write(b" and half")
            in_time = time.monotonic() - began < 0.8
        got = reader.communicate()[0]
        assert got == b"half and half" or (got == b"half" and not in_time), got


def what_takes_longer_is_seen_while_it_is_written():
    for name in "v", "log":
        with open(there(name), "wb", buffering=0) as f:
            f.write(b"begun")
            assert read(here(name)) == b"begun"  # waits up to a second for the writer
            f.write(b", done")
            assert read(here(name)) == b"begun, done"


def what_is_synced_or_locked_is_seen_at_once():
    for show in os.fsync, lambda fd: fcntl.flock(fd, fcntl.LOCK_SH):
        with open(there("new"), "wb", buffering=0) as f:
            f.write(b"one")
            show(f.fileno())
            began = time.monotonic()
            assert read(here("new")) == b"one"
            print("seen after %.3f s" % (time.monotonic() - began))
        os.unlink(here("new"))


def two_nodes_write_to_a_new_file():
    for mode in "xb", "wb":
        with open(here("both"), mode, buffering=0) as f:
            f.write(b"A")
            with open(there("both"), "r+b", buffering=0) as other:
                other.seek(3)
                other.write(b"B")
                os.fsync(other.fileno())
        assert read(here("both")) == read(there("both")) == b"A\0\0B"


def a_renamed_file_is_read_without_delay():
    """`tail -f` reads a rotated log while other programs look at its new name."""
    times = []
    write(here("log"), b"line")
    with open(there("log"), "rb", buffering=0) as f:
        os.stat(there("log"))
        os.rename(here("log"), here("log.1"))
        for _ in range(5):
            os.stat(there("log.1"))
            began = time.monotonic()
            assert os.pread(f.fileno(), 9, 0) == b"line"
            times.append(time.monotonic() - began)
    assert min(times) < 0.5, times  # must not wait the second that a writer may take


def a_change_by_name_is_of_the_present_file():
    """The kernel remembers for a moment which file had the name. That file is still open."""
    changes = {
        "size": (lambda v: os.truncate(v, 2), lambda v: os.stat(v).st_size == 2),
        "mode": (lambda v: os.chmod(v, 0o600), lambda v: os.stat(v).st_mode == 0o100600),
        "time": (lambda v: os.utime(v, (1, 7)), lambda v: os.stat(v).st_mtime == 7),
        "ttl": (
            lambda v: os.setxattr(v, "user.coordfs.ttl", b"60"),
            lambda v: os.getxattr(v, "user.coordfs.ttl") == b"60",
        ),
    }

    def replace_and_change(name):
        change, is_made = changes[name]
        write(here(name), b"old")
        with open(there(name), "r+b"):
            os.unlink(here(name))
            with open(here(name), "xb"):
                change(there(name))
                assert is_made(here(name)), name

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(replace_and_change, changes))


def a_refused_change_leaves_no_old_size():
    """The kernel keeps the size of a file, and has to forget it when another node writes."""
    write(here("v"), b"old")
    with open(here("v"), "r+b") as f:
        assert os.fstat(f.fileno()).st_size == 3
        try:
            os.ftruncate(f.fileno(), 300 << 20)
            raise AssertionError("a value may have 256 MiB")
        except OSError as e:
            assert e.errno == errno.EFBIG
        write(there("v"), b"longer")
        assert os.fstat(f.fileno()).st_size == 6


def a_file_can_be_created_while_others_remove_it():
    """open(2) with O_CREAT must fail neither with ESTALE nor with ENOENT if the file is removed meanwhile.

    With a slow disk, the two nodes may wait for each other for longer than a change of names may take.
    """
    end = time.monotonic() + 1.5
    late = []

    def make_and_remove(name):
        while time.monotonic() < end:
            try:
                write(name, b"mine")
                with contextlib.suppress(FileNotFoundError):
                    os.unlink(name)
            except TimeoutError:
                late.append(name)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(make_and_remove, (here("taken"), there("taken"))))
    began = time.monotonic()
    write(here("alone"), b"mine")
    assert not late or time.monotonic() - began > 0.1, "on a quick disk, the nodes waited for each other"


def the_next_holder_notices_that_a_lock_file_was_removed():
    """Programs that remove their lock file check, once they have the lock, if the name still leads to that file."""

    def next_holder(opened, is_named):
        with open(there("lock"), "ab") as f:
            opened.set()
            fcntl.flock(f, fcntl.LOCK_EX)
            try:
                is_named.append(os.path.samestat(os.stat(there("lock")), os.fstat(f.fileno())))
            except FileNotFoundError:
                is_named.append(False)

    for _ in range(10):
        opened, is_named = threading.Event(), []
        with open(here("lock"), "xb") as f:
            fcntl.flock(f, fcntl.LOCK_EX)
            os.stat(there("lock"))
            other = threading.Thread(target=next_holder, args=(opened, is_named))
            other.start()
            assert opened.wait(60)
            os.unlink(here("lock"))
        other.join()
        assert is_named == [False]


def main():
    for f in list(globals().values()):
        if callable(f) and getattr(f, "__module__", "") == "__main__" and f.__code__.co_argcount == 0:
            if f is not main and "-" + f.__name__ not in sys.argv:
                print(f.__name__, flush=True)
                f()


main()
