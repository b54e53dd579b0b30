"""Locks: no call fails but those that change a name or a value, and no lock is lost or left behind."""

import errno
import fcntl
import os
import select
import signal
import struct
import threading

from rounds import FAILED, LIMIT_S, attribute, get, refused, same, text, threads, until

CREATE = os.O_RDWR | os.O_CREAT


def is_taken(path, how=fcntl.LOCK_EX):
    with open(path, "ab", 0) as f:
        return refused(errno.EAGAIN, fcntl.flock, f, how | fcntl.LOCK_NB)


def becomes_free(path):
    until(lambda: not is_taken(path))


def waits(path):
    return attribute(path, "waiters") == b"1"


def flock_is_taken_converted_and_released(r):
    here, there = r.paths("locks")
    with r.kill():
        fd = r.open(here, CREATE)
        fcntl.flock(fd, fcntl.LOCK_EX)
        assert is_taken(there, fcntl.LOCK_SH)
        fcntl.flock(fd, fcntl.LOCK_SH)
        assert is_taken(there)
        until(lambda: not is_taken(there, fcntl.LOCK_SH))
        fcntl.flock(fd, fcntl.LOCK_UN)
    becomes_free(there)


def a_view_holds_its_lock_until_close(r):
    here, there = r.paths("locks")
    with r.kill():
        fd = r.open(here + "@ex", CREATE)
        assert is_taken(there)
        r.close(fd)
    becomes_free(there)


def a_wait_is_granted_after_the_release(r):
    here, there = r.paths("locks")
    holder, fd = r.open(there, CREATE), r.open(here, CREATE)
    fcntl.flock(holder, fcntl.LOCK_EX)
    with r.kill():
        assert refused(errno.EAGAIN, fcntl.flock, fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        wait = threads.submit(fcntl.flock, fd, fcntl.LOCK_EX)
        until(lambda: waits(there))
        assert not wait.done()
        r.close(holder)
        wait.result(LIMIT_S)
    assert is_taken(there)


def an_interrupted_wait_leaves_nothing(r):
    def interrupt():
        until(lambda: waits(there))
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

    def on_signal(*_):
        raise InterruptedError(errno.EINTR, "SIGUSR1")

    here, there = r.paths("locks")
    holder, fd = r.open(there, CREATE), r.open(here, CREATE)
    fcntl.flock(holder, fcntl.LOCK_EX)
    signal.signal(signal.SIGUSR1, on_signal)
    with r.kill():
        threads.submit(interrupt)
        assert refused(errno.EINTR, fcntl.flock, fd, fcntl.LOCK_EX)
    r.close(holder)
    becomes_free(there)


def ranges_are_taken_tested_and_released(r):
    def is_held(start):
        return refused(errno.EAGAIN, fcntl.lockf, other, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, start)

    here, there = r.paths("locks")
    fd, other = r.open(here, CREATE), r.open(there, CREATE)
    fcntl.lockf(other, fcntl.LOCK_EX, 5, 100)
    with r.kill():
        fcntl.lockf(fd, fcntl.LOCK_EX, 30, 0)
        fcntl.lockf(fd, fcntl.LOCK_UN, 10, 10)
        found = fcntl.fcntl(fd, fcntl.F_GETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0))
        same((fcntl.F_WRLCK, 0, 100, 5), struct.unpack("hhqqi4x", found)[:4])
        until(lambda: not is_held(15))
        assert is_held(0) and is_held(29)
        r.close(fd)
    until(lambda: not is_held(0) and not is_held(29))


def a_value_is_locked(r):
    here, there = r.paths("cache")
    fd = r.open(here, CREATE)
    os.fsync(fd)
    with r.kill():
        fcntl.flock(fd, fcntl.LOCK_EX)
        assert is_taken(there)
        r.close(fd)
    becomes_free(there)


def a_holder_polls_for_waiters(r):
    here, there = r.paths("locks")
    fd, other = r.open(here, CREATE), r.open(there, CREATE)
    fcntl.flock(fd, fcntl.LOCK_EX)
    poll = select.poll()
    poll.register(fd, select.POLLPRI)
    with r.kill():
        same([], poll.poll(0))
        wait = threads.submit(fcntl.flock, other, fcntl.LOCK_EX)
        same([(fd, select.POLLPRI)], poll.poll(1000 * LIMIT_S))
    r.close(fd)
    wait.result(LIMIT_S)


def mkdir_holds_exactly_if_it_succeeds(r):
    here, there = r.paths("locks")
    with r.kill():
        if r.may_fail(os.mkdir, here) is not FAILED:
            assert refused(errno.EEXIST, os.mkdir, there)
            if r.may_fail(os.rmdir, here) is FAILED:
                refused(errno.ENOENT, os.rmdir, here)
    until(lambda: not refused(errno.EEXIST, os.mkdir, there))
    os.rmdir(there)


def a_lock_file_is_made_and_linked(r):
    (here, there), (link, far_link) = r.paths("locks"), r.paths("locks", ".link")
    with r.kill():
        made = r.may_fail(r.open, here, CREATE | os.O_EXCL) is not FAILED
        linked = made and r.may_fail(os.link, here, link) is not FAILED
    for path, far, is_held in (here, there, made), (link, far_link, linked):
        if is_held:
            assert is_taken(far)
            os.unlink(path)
        becomes_free(far)


def the_value_of_a_lock_is_written(r):
    here, there = r.paths("locks")
    fd = r.open(here, CREATE)
    fcntl.flock(fd, fcntl.LOCK_EX)
    os.write(fd, b"old")
    with r.kill():
        written = r.may_fail(os.write, fd, text(b"a", 4093))
        assert get(there) == b"old" + text(b"a", 4093) or (written is FAILED and get(there) == b"old")
        os.ftruncate(fd, 2)
        same(b"exclusive", attribute(fd, "mode"))
    same(b"ol", get(there))


def a_reader_gets_one_value_of_a_lock(r):
    here, there = r.paths("locks")
    holder = r.open(there, CREATE)
    fcntl.flock(holder, fcntl.LOCK_EX)
    os.write(holder, text(b"a", 3000))
    until(lambda: not refused(errno.ENOENT, get, here) and get(here) == text(b"a", 3000))
    fd = r.open(here, os.O_RDONLY)
    with r.kill():
        got = os.read(fd, 2000)
        os.pwrite(holder, text(b"b", 3500), 0)
        until(lambda: os.fstat(fd).st_size == 3500)
        r.read_on(fd, 2000, text(b"a", 3000), got, errors=())


SCENARIOS = [
    flock_is_taken_converted_and_released,
    a_view_holds_its_lock_until_close,
    a_wait_is_granted_after_the_release,
    an_interrupted_wait_leaves_nothing,
    ranges_are_taken_tested_and_released,
    a_value_is_locked,
    a_holder_polls_for_waiters,
    mkdir_holds_exactly_if_it_succeeds,
    a_lock_file_is_made_and_linked,
    the_value_of_a_lock_is_written,
    a_reader_gets_one_value_of_a_lock,
]
