#!/usr/bin/env python3
"""other_users.py HERE THERE PID - what users may do to each other's files, by the modes of this moment. Needs root.

HERE and THERE are cache/ on two nodes, and PID is the daemon of the first.
"""
import errno
import os
import shutil
import signal
import sys
import time

here, there = sys.argv[1:3]
daemon = int(sys.argv[3])
ANN, BOB = 1000, 1001


def start(uid, call):
    """Runs the call as another user. Returns the process."""
    pid = os.fork()
    if pid == 0:
        os.setgroups([])
        os.setgid(uid)
        os.setuid(uid)
        os.umask(0)
        try:
            call()
            os._exit(0)
        except OSError as e:
            os._exit(e.errno)
    return pid


def end(pid):
    """Returns the errno of the call, or 0."""
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def write(path, text):
    with open(path, "a") as value:
        value.write(text)


def a_former_owner_changes_no_mode(path):
    def change():
        fd = os.open(f"{here}/{path}", os.O_RDONLY)
        os.write(opened[1], b".")
        os.read(given[0], 1)
        os.fchmod(fd, 0o666)

    opened, given = os.pipe(), os.pipe()
    ann = start(ANN, change)
    os.read(opened[0], 1)
    os.chown(f"{there}/{path}", BOB, BOB)
    os.chmod(f"{there}/{path}", 0o600)
    os.write(given[1], b".")
    assert end(ann) == errno.EPERM, path
    assert os.stat(f"{there}/{path}").st_mode & 0o777 == 0o600, path


def an_owner_changes_the_mode(path):
    assert end(start(ANN, lambda: os.chmod(f"{here}/{path}", 0o750))) == 0, path
    assert os.stat(f"{here}/{path}").st_mode & 0o777 == 0o750, path


def the_group_may_write_what_others_may_not():
    write(f"{here}/of a group", "")
    os.chown(f"{here}/of a group", 0, ANN)
    os.chmod(f"{here}/of a group", 0o660)
    assert [end(start(uid, lambda: write(f"{there}/of a group", "x"))) for uid in (ANN, BOB)] == [0, errno.EACCES]
    assert os.stat(f"{there}/of a group").st_size == 1


def an_owner_removes_only_messages_that_it_may_read():
    queue = f"{here}/../queues/unreadable"
    assert end(start(ANN, lambda: write(queue, "job\n"))) == 0
    with open(queue, "rb", buffering=0) as reader:
        reader.read(100)
        job = os.getxattr(reader.fileno(), "user.coordfs.id")
        os.setxattr(reader.fileno(), "user.coordfs.nack", b"0")
    for mode, error, left in ((0o266, errno.EACCES, "job\n"), (0o600, 0, "")):
        os.chmod(queue, mode)
        assert end(start(ANN, lambda: os.setxattr(queue, "user.coordfs.remove", job))) == error
        with open(f"{queue}@peek") as messages:
            assert messages.read() == left


def until_in_time(call):
    """A change of names is refused while the stopped node may still have the value."""
    while True:
        try:
            return call()
        except TimeoutError:
            pass


def what_the_kernel_has_allowed_may_be_forbidden_by_now():
    """Ann's requests wait in the kernel, while Bob gets a private file and makes new ones in place of hers."""
    def take(call):
        for name in ("first", "second", "third"):
            os.stat(f"{here}/{name}")
        os.write(ready[1], b".")
        os.read(stopped[0], 1)
        call()

    for name in ("first", "second", "third"):
        assert end(start(ANN, lambda path=f"{here}/{name}": write(path, "hers"))) == 0
        with open(f"{here}/{name}") as value:
            os.fsync(value)  # otherwise it may be lost with the session of the stopped node
    ready, stopped = os.pipe(), os.pipe()
    anns = [start(ANN, lambda: take(lambda: os.remove(f"{here}/first"))),
            start(ANN, lambda: take(lambda: os.rename(f"{here}/second", f"{here}/mine"))),
            start(ANN, lambda: take(lambda: os.open(f"{here}/third", os.O_RDONLY)))]
    for _ in anns:
        os.read(ready[0], 1)
    os.kill(daemon, signal.SIGSTOP)
    try:
        os.write(stopped[1], b"." * len(anns))
        for name in ("first", "second"):
            until_in_time(lambda path=f"{there}/{name}": os.remove(path))
            assert end(start(BOB, lambda path=f"{there}/{name}": write(path, "his"))) == 0
        os.chmod(f"{there}/third", 0o600)
        os.chown(f"{there}/third", BOB, BOB)
    finally:
        os.kill(daemon, signal.SIGCONT)
    errors = [end(pid) for pid in anns]
    assert set(errors) <= {errno.EPERM, errno.EACCES, errno.ETIMEDOUT}, errors
    for name in ("first", "second"):
        with open(f"{there}/{name}") as value:
            assert value.read() == "his"


def a_time_to_live_needs_the_right_to_remove():
    def set_ttl():
        os.setxattr(f"{there}/team/state", "user.coordfs.ttl", b"600")

    os.mkdir(f"{here}/team", 0o755)
    write(f"{here}/team/state", "1")
    os.chmod(f"{here}/team/state", 0o666)
    assert end(start(ANN, set_ttl)) == errno.EPERM
    os.chmod(f"{here}/team", 0o777)
    until = time.monotonic() + 60
    while end(start(ANN, set_ttl)) != 0:  # the other node hears of the mode a moment later
        assert time.monotonic() < until


def a_program_runs_without_the_right_to_read():
    shutil.copy("/bin/true", f"{there}/true")
    os.chmod(f"{there}/true", 0o711)
    assert end(start(ANN, lambda: os.execv(f"{here}/true", ["true"]))) == 0
    assert end(start(ANN, lambda: os.open(f"{here}/true", os.O_RDONLY))) == errno.EACCES


def two_users_create_one_value():
    """Neither is refused, as its mode allows both."""
    for i in range(30):
        both = [start(uid, lambda path=f"{where}/team/log{i}": write(path, "line\n"))
                for uid, where in ((ANN, here), (BOB, there))]
        assert [end(pid) for pid in both] == [0, 0]
        with open(f"{here}/team/log{i}") as log:
            assert log.read() == "line\n" * 2


assert end(start(ANN, lambda: write(f"{here}/given", "secret"))) == 0
assert end(start(ANN, lambda: os.mkdir(f"{here}/given dir"))) == 0
assert end(start(ANN, lambda: write(f"{here}/../queues/given", ""))) == 0
for given_away in ("given", "given dir", "../queues/given"):
    an_owner_changes_the_mode(given_away)
    a_former_owner_changes_no_mode(given_away)
the_group_may_write_what_others_may_not()
an_owner_removes_only_messages_that_it_may_read()
a_time_to_live_needs_the_right_to_remove()
a_program_runs_without_the_right_to_read()
two_users_create_one_value()
what_the_kernel_has_allowed_may_be_forbidden_by_now()
