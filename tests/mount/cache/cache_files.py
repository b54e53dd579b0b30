#!/usr/bin/env python3
"""cache_files.py - tests what programs can expect of the files in cache/. Each function is a test.

usage: cache_files.py DIR [-FUNCTION...]    runs all functions, except those given, in DIR, an empty directory in cache/
"""

import contextlib
import errno
import fcntl
import itertools
import mmap
import os
import random
import shutil
import sqlite3
import struct
import subprocess
import sys
import tempfile
import threading

from file_verbs import read, refused, write
from waiting import until


def what_is_written_is_seen_at_once():
    write("v", b"one")
    with open("v", "wb", buffering=0) as f:
        assert read("v") == b""
        f.write(b"tw")
        f.write(b"o two")
        assert (os.fstat(f.fileno()).st_size, os.stat("v").st_size) == (7, 7)
        assert subprocess.check_output(["cat", "v"]) == b"two two"


def a_process_that_fails_leaves_what_it_has_written():
    for name in "v", "new":
        write("v", b"whole")
        for end in "kill -9 $$", "exit 3":
            subprocess.run(["sh", "-c", "exec >%s; echo part; %s" % (name, end)], check=False)
            assert read(name) == b"part\n"


def commands_that_share_a_descriptor_write_one_after_the_other():
    with subprocess.Popen(["sh", "-c", "{ /bin/echo a; read x; /bin/echo b; } >v"], stdin=subprocess.PIPE) as group:
        until(lambda: os.path.exists("v") and read("v") == b"a\n")
        group.communicate(b"\n")
    assert read("v") == b"a\nb\n"
    subprocess.run(["bash", "-c", ": >v"], check=True)
    assert read("v") == b""


def a_new_file_is_there_when_it_is_open():
    fd = os.open("made", os.O_CREAT | os.O_EXCL | os.O_RDWR, 0o640)
    assert "made" in os.listdir(".")
    assert subprocess.call(["test", "-e", "made"]) == 0
    refused(errno.EEXIST, os.open, "made", os.O_CREAT | os.O_EXCL | os.O_RDWR)
    os.write(fd, b"xyz")
    assert os.pread(fd, 9, 0) == b"xyz"
    assert read("made") == b"xyz"
    os.close(fd)


def writes_in_place_are_seen_at_once():
    data = os.urandom(3_000_000)
    write("large", data)
    with open("large", "r+b", buffering=0) as f:
        f.seek(1_000_000)
        f.write(b"here")
        assert read("large") == data[:1_000_000] + b"here" + data[1_000_004:]
        f.truncate(7)
        assert read("large") == data[:7]
    for i in range(5):
        with open("log", "ab") as f:
            f.write(b"%d\n" % i)
    assert read("log") == b"0\n1\n2\n3\n4\n"


def what_is_open_outlives_its_name():
    write("gone", b"abc")
    with open("gone", "r+b", buffering=0) as f:
        os.unlink("gone")
        assert f.read() == b"abc"
        os.utime(f.fileno(), (1, 7))
        f.write(b"def")
        assert os.fstat(f.fileno()).st_mtime > 7
        f.seek(0)
        assert f.read() == b"abcdef"
        assert os.fstat(f.fileno()).st_nlink == 0
    assert not os.path.exists("gone")
    write("gone", b"1" * 20000)
    with open("gone", "rb", buffering=0) as reader, open("gone", "r+b", buffering=0) as f:
        write("gone", b"2" * 20000)
        os.unlink("gone")
        assert reader.read(5000) == b"2" * 5000
        f.write(b"3" * 20000)
        assert reader.read(5000) == b"3" * 5000
    write("from", b"S" * 20000)
    write("to", b"R" * 10000)
    with open("to", "rb", buffering=0) as f:
        head = f.read(5000)
        os.rename("from", "to")
        assert head + f.read(9999) == b"R" * 10000
    assert read("to") == b"S" * 20000


def a_reader_goes_on_with_what_was_written():
    for remove in lambda name: os.rename(name, "moved"), os.unlink:
        write("v", b"1" * 20000)
        with open("v", "rb", buffering=0) as reader, open("v", "r+b", buffering=0) as f:
            assert reader.read(5000) == b"1" * 5000
            f.write(b"2" * 20000)
            remove("v")
            assert reader.read(5000) == b"2" * 5000


def a_file_may_be_renamed_while_it_is_written():
    with open("temporary", "wb", buffering=0) as f:
        f.write(b"hello")
        os.rename("temporary", "final")
        f.write(b"!")
        assert read("final") == b"hello!"


def attributes_are_kept():
    with open("a", "wb", buffering=0) as f:
        f.write(b"x")
        os.utime(f.fileno(), (1, 7))
        os.fchmod(f.fileno(), 0o600)
    assert (os.stat("a").st_mtime, os.stat("a").st_mode & 0o7777) == (7, 0o600)
    os.truncate("a", 3)
    assert read("a") == b"x\0\0"
    os.chown("a", os.getuid(), os.getgid())
    os.setxattr("a", "user.coordfs.ttl", b"60")
    assert os.getxattr("a", "user.coordfs.ttl") == b"60"
    assert os.getxattr("a", "user.coordfs.state") in (b"M", b"E")
    refused(errno.EPERM, os.setxattr, "a", "user.coordfs.state", b"S")


def what_is_listed_can_be_copied():
    write("listed", b"x")
    assert os.listxattr("listed") == []
    os.setxattr("listed", "user.coordfs.ttl", b"60")
    assert os.listxattr("listed") == ["user.coordfs.ttl"]
    shutil.copy2("listed", "copy")
    assert os.getxattr("copy", "user.coordfs.ttl") == b"60"
    os.setxattr("copy", "user.coordfs.ttl", b"0")
    assert os.listxattr("copy") == []


def a_directory_passes_on_its_group():
    os.mkdir("group")
    os.chown("group", -1, 4711)
    os.chmod("group", 0o2775)
    write("group/file", b"x")
    os.mkdir("group/dir")
    assert (os.stat("group/file").st_gid, os.stat("group/dir").st_gid) == (4711, 4711)
    assert os.stat("group/dir").st_mode & 0o2000
    shutil.rmtree("group")


def write_as(uid, path):
    """Write as another user, in a child process, so that this one keeps its rights."""
    subprocess.run(["setpriv", "--reuid=%d" % uid, "--clear-groups", "sh", "-c", 'echo x >>"$0"', path], check=True)


def who_gets_a_program_gets_nobodys_rights():
    write("program", b"x")
    os.chmod("program", 0o6775)
    os.chown("program", 1234, -1)
    assert os.stat("program").st_mode & 0o7777 == 0o775
    os.chmod("program", 0o4777)
    write_as(1235, "program")
    assert os.stat("program").st_mode & 0o7777 == 0o777


def a_write_can_ask_for_a_version():
    write("v", b"1")
    version = os.getxattr("v", "user.coordfs.version")
    fd = os.open("v", os.O_RDWR)
    other = os.open("v", os.O_RDWR)
    os.setxattr(fd, "user.coordfs.if_version", version)
    os.write(other, b"2")
    refused(errno.ESTALE, os.write, fd, b"3")
    assert read("v") == b"2"
    os.setxattr(fd, "user.coordfs.if_version", os.getxattr("v", "user.coordfs.version"))
    os.write(fd, b"4")
    assert read("v") == b"4"
    os.close(fd)
    os.close(other)


def a_version_can_be_asked_for_after_the_value_was_emptied():
    write("v", b"1")
    version = os.getxattr("v", "user.coordfs.version")
    fd = os.open("v", os.O_WRONLY | os.O_TRUNC)
    os.setxattr(fd, "user.coordfs.if_version", version)
    os.write(fd, b"2")
    os.close(fd)
    assert read("v") == b"2"
    fd = os.open("v", os.O_WRONLY | os.O_TRUNC)
    os.setxattr(fd, "user.coordfs.if_version", version)  # out of date: the first write has changed it
    refused(errno.ESTALE, os.write, fd, b"3")
    os.close(fd)
    assert read("v") == b"2"
    for take_away in os.unlink, lambda v: os.rename("w", v):
        write("v", b"1")
        write("w", b"2")
        fd = os.open("v", os.O_WRONLY)
        os.setxattr(fd, "user.coordfs.if_version", os.getxattr("v", "user.coordfs.version"))
        take_away("v")
        refused(errno.ESTALE, os.write, fd, b"3")
        os.close(fd)
        assert not os.path.exists("v") or read("v") == b"2"


def a_write_after_the_value_was_emptied_is_neither_ignored_nor_undone():
    for is_right in True, False:
        write("v", b"1")
        version = os.getxattr("v", "user.coordfs.version")
        fd = os.open("v", os.O_WRONLY | os.O_TRUNC)
        with open("v", "ab") as other:
            other.write(b"2")
        os.setxattr(fd, "user.coordfs.if_version", version if is_right else b"1")
        refused(errno.ESTALE, os.write, fd, b"3")
        os.close(fd)
        assert read("v") == b"2"


REPLACER = """import errno, os, sys
for version in sys.stdin:
    fd = os.open("v", os.O_WRONLY | os.O_TRUNC)
    input("opened\\n")
    os.setxattr(fd, "user.coordfs.if_version", version.strip().encode())
    input("set\\n")
    try:
        os.write(fd, sys.argv[1].encode())
        result = "written"
    except OSError as error:
        result = errno.errorcode[error.errno]
    os.close(fd)
    print(result, flush=True)"""


def replace_in_turns(writers, order, kinds):
    """Each writer opens with O_TRUNC, sets its condition and writes. `order` says who makes the next call."""
    write("v", b"old")
    versions = {"right": os.getxattr("v", "user.coordfs.version"), "stale": b"1", "any": b"0"}
    results = {}
    for i in order:
        writers[i].stdin.write(versions[kinds[i]] + b"\n")
        results[i] = writers[i].stdout.readline().strip()
    written = [b"%d" % i for i in results if results[i] != b"ESTALE"]
    story = order, kinds, results, read("v")
    assert read("v") in (written or [b"old"]), story
    assert len(written) <= 1 or "any" in kinds, story
    assert written or "stale" in kinds, story
    assert all(results[i] == b"ESTALE" for i in results if kinds[i] == "stale"), story


def overlapping_replacements_leave_one_whole_value():
    kinds = "right", "stale", "any"
    with contextlib.ExitStack() as stack:
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
        writers = [stack.enter_context(subprocess.Popen([sys.executable, "-c", REPLACER, i], **pipes)) for i in "012"]
        for order in sorted(set(itertools.permutations((0, 0, 1, 1, 1)))):
            for pair in itertools.product(kinds, repeat=2):
                replace_in_turns(writers, (0, *order), pair)
        dice = random.Random(1)
        for _ in range(40):
            replace_in_turns(writers, dice.sample([0, 1, 2] * 3, 9), dice.choices(kinds, (4, 2, 1), k=3))


def a_reader_goes_on_after_a_refused_replacement():
    write("v", b"1" * 5000)
    with open("v", "rb", buffering=0) as reader:
        head = reader.read(10)
        with open("v", "wb") as writer:
            os.setxattr(writer.fileno(), "user.coordfs.if_version", b"1")
        assert head + reader.read(9000) == b"1" * 5000


def a_version_is_asked_for_by_one_descriptor():
    write("v", b"1")
    refused(errno.EPERM, os.setxattr, "v", "user.coordfs.if_version", b"1")
    write("v", b"2")
    fd = os.open("v", os.O_RDWR)
    os.setxattr(fd, "user.coordfs.if_version", b"1")
    os.close(fd)
    write("v", b"3")
    assert read("v") == b"3"


def a_condition_lasts_until_a_write_meets_it():
    write("v", b"1")
    with open("v", "ab", buffering=0) as f:
        os.setxattr(f.fileno(), "user.coordfs.if_version", b"1")
        refused(errno.ESTALE, f.write, b"2")
        refused(errno.ESTALE, f.truncate, 0)
        os.setxattr(f.fileno(), "user.coordfs.if_version", os.getxattr("v", "user.coordfs.version"))
        f.write(b"2")
        write("v", b"3")
        f.write(b"4")
    assert read("v") == b"34"


def a_descriptor_belongs_to_its_process_after_its_thread_has_ended():
    code = """import os
fd = os.open("v", os.O_WRONLY)
os.setxattr(fd, "user.coordfs.if_version", os.getxattr(fd, "user.coordfs.version"))
os.write(fd, b"2")"""
    write("v", b"1")
    files = []
    opener = threading.Thread(target=lambda: files.append(open("v", "ab", buffering=0)))
    opener.start()
    opener.join()
    with files[0] as f:
        subprocess.run([sys.executable, "-c", code], check=True)
        f.write(b"3")
        with open("v", "ab"):
            os.setxattr(f.fileno(), "user.coordfs.if_version", b"1")
            refused(errno.ESTALE, f.write, b"4")
    assert read("v") == b"23"


def hundreds_may_open_it_at_once():
    write("v", b"")
    failed = []

    def append():
        start.wait()
        try:
            with open("v", "ab", buffering=0) as f:
                f.write(b"x")
        except OSError as e:
            failed.append(e)

    start = threading.Barrier(300)
    threads = [threading.Thread(target=append) for _ in range(300)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert not failed, failed
    assert read("v") == b"x" * 300


def values_are_locked_as_files_are():
    with open("locked", "wb") as f:
        fcntl.flock(f, fcntl.LOCK_EX)
        assert subprocess.call(["flock", "-n", "locked", "true"]) == 1
        fcntl.flock(f, fcntl.LOCK_UN)
        assert subprocess.call(["flock", "-n", "locked", "true"]) == 0
        fcntl.lockf(f, fcntl.LOCK_EX, 10, 5)
        code = "import fcntl, sys; f = open('locked', 'r+'); fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, %s)"
        assert subprocess.run([sys.executable, "-c", code % 7], stderr=subprocess.DEVNULL).returncode == 1
        assert subprocess.run([sys.executable, "-c", code % 70]).returncode == 0


def small_values_can_be_mapped_and_large_ones_privately():
    for name, size in ("small", 100), ("big", 100000):
        write(name, b"y" * size)
        with open(name, "rb") as f:
            with mmap.mmap(f.fileno(), 0, flags=mmap.MAP_PRIVATE, prot=mmap.PROT_READ) as m:
                assert m[size - 2 : size] == b"yy"
            if name == "small":
                with mmap.mmap(f.fileno(), 0, access=mmap.ACCESS_READ) as m:
                    assert m[:2] == b"yy"
            else:
                refused(errno.ENODEV, mmap.mmap, f.fileno(), 0, mmap.MAP_SHARED, mmap.PROT_READ)
    with open("small", "r+b") as f:
        refused(errno.ENODEV, mmap.mmap, f.fileno(), 0)
    write("removed", b"old")
    with open("removed", "rb", buffering=0) as reader, open("removed", "r+b", buffering=0) as f:
        os.unlink("removed")
        assert reader.read(3) == b"old"
        f.write(b"new")
        os.utime(reader.fileno(), (1, 7))
        size = os.fstat(reader.fileno()).st_size
        with mmap.mmap(reader.fileno(), size, flags=mmap.MAP_SHARED, prot=mmap.PROT_READ) as m:
            assert m[:] == b"new"


def directories_hold_values():
    os.mkdir("d")
    write("d/x", b"1")
    assert os.listdir("d") == ["x"]
    refused(errno.ENOTEMPTY, os.rmdir, "d")
    os.rename("d", "e")
    assert read("e/x") == b"1"
    os.unlink("e/x")
    os.rmdir("e")
    for i in range(300):
        write("many%d" % i, b"")
    assert len([x for x in os.listdir(".") if x.startswith("many")]) == 300


def a_temporary_file_is_shared_with_other_programs():
    with tempfile.NamedTemporaryFile(dir=".") as f:
        subprocess.run(["sort", "-o", f.name], input=b"b\na\n", check=True)
        assert f.read() == b"a\nb\n"
        f.write(b"c\n")
        f.flush()
        shutil.copy(f.name, "copied")
    assert read("copied") == b"a\nb\nc\n"


def a_directory_is_removed_with_a_file_that_is_open():
    os.mkdir("logs")
    with open("logs/new", "wb", buffering=0) as f:
        f.write(b"x")
        shutil.rmtree("logs")
        f.write(b"y")
    assert not os.path.exists("logs")


def threads_open_a_file_as_soon_as_it_is_made():
    failed = []

    def reopen(name):
        try:
            open(name, "r+b").close()
        except OSError as e:
            failed.append(e)

    for i in range(20):
        with open("shared%d" % i, "xb") as f:
            threads = [threading.Thread(target=reopen, args=(f.name,)) for _ in range(5)]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
    assert not failed, failed


def a_listing_ends_while_its_files_are_renamed():
    os.mkdir("renamed")
    for i in range(300):
        write("renamed/%d" % i, b"")
    seen = 0
    for entry in os.scandir("renamed"):
        seen += 1
        os.rename(entry.path, "renamed/new%d" % seen)
        assert seen <= 600
    assert len(os.listdir("renamed")) == 300


def a_listing_can_begin_anywhere():
    """seekdir(3) and NFS servers continue a listing at any position, although the directory may have changed."""
    os.mkdir("sought")
    for name in "short", "long" * 10, "last":
        write("sought/" + name, b"")
        for at in range(1, 200, 3):
            fd = os.open("sought", os.O_RDONLY)
            os.lseek(fd, at, os.SEEK_SET)
            assert {"short", "long" * 10, "last"}.issuperset(os.listdir(fd))
            os.close(fd)


def a_transaction_of_a_killed_process_is_rolled_back():
    for synchronous in "off", "normal":
        with sqlite3.connect(synchronous) as db:
            db.execute("CREATE TABLE t (x)")
            db.executemany("INSERT INTO t VALUES (?)", [("old" * 100,)] * 500)
        db.close()
        # With its small cache, SQLite writes pages before the transaction ends.
        update = "PRAGMA synchronous=%s; PRAGMA cache_size=5; BEGIN; UPDATE t SET x = 'new' || x;" % synchronous
        code = """import os, sqlite3, sys
sqlite3.connect(sys.argv[1]).executescript(sys.argv[2])
os.kill(os.getpid(), 9)"""
        assert subprocess.run([sys.executable, "-c", code, synchronous, update]).returncode == -9
        db = sqlite3.connect(synchronous)
        assert db.execute("PRAGMA integrity_check").fetchone() == ("ok",)
        assert db.execute("SELECT count(*) FROM t WHERE x LIKE 'new%'").fetchone() == (0,)
        db.close()


def the_first_lock_in_the_way_is_told():
    code = """import fcntl, sys
f = open("ranges", "wb")
for start in 30, 10, 20:
    fcntl.lockf(f, fcntl.LOCK_EX, 5, start)
print(flush=True)
sys.stdin.read()"""
    with subprocess.Popen([sys.executable, "-c", code], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        holder.stdout.readline()
        with open("ranges", "r+b") as f:
            flock = struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0)
            _, _, start, size, pid = struct.unpack("hhqqi4x", fcntl.fcntl(f, fcntl.F_GETLK, flock))
        assert (start, size, pid) == (10, 5, holder.pid)


def main():
    os.chdir(sys.argv[1])
    for f in list(globals().values()):
        if callable(f) and getattr(f, "__module__", "") == "__main__" and f.__code__.co_argcount == 0:
            if f is not main and "-" + f.__name__ not in sys.argv:
                print(f.__name__, flush=True)
                f()


main()
