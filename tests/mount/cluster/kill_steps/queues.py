"""Queues: each line that a program reads is a message as it was pushed, and no message is lost."""

import errno
import mmap
import os
import select

from rounds import FAILED, LIMIT_S, attribute, copy_of, get, put, refused, same, text, threads, until

LONG = text(b"j", 30000) + b"\n"
MANY = b"".join(text(b"%02d" % i, 999) + b"\n" for i in range(30))


def queue_with(r, lines):
    here, there = r.paths("queues")
    put(there, lines)
    return here, there


def becomes(there, lines):
    until(lambda: get(there + "@peek") == lines)


def writes(r, flags, pieces, lines):
    """`lines` has what each piece adds to the queue, and then what close(2) adds."""
    here, there = queue_with(r, b"")
    fd = r.open(here, os.O_WRONLY | flags)
    done = 0
    with r.kill():
        while done < len(pieces) and (n := r.may_fail(os.write, fd, pieces[done])) is not FAILED:
            same(len(pieces[done]), n)
            done += 1
        r.close(fd)
    with open(here, "wb", 0) as f:
        f.write(b"end\n")
    sure, last = b"".join(lines[:done]), lines[done]
    allowed = [sure, sure + last] if done < len(pieces) else [sure + last, sure + last * (1 + r.was_killed)]
    got = get(there + "@peek")
    assert got in [x + b"end\n" for x in allowed], f"{got[-60:]} after {done} writes"
    os.unlink(there)


def lines_are_pushed_whole(r):
    writes(r, 0, [b"one\ntw", b"o", b"\nthree"], [b"one\n", b"", b"two\n", b"three\n"])


def a_long_line_is_pushed_whole(r):
    writes(r, 0, [LONG[:10000], LONG[10000:20000], LONG[20000:]], [b"", b"", LONG, b""])


def packets_are_pushed(r):
    writes(r, os.O_DIRECT, [b"small", LONG[:-1]], [b"small\n", LONG, b""])


def a_push_waits_for_room(r):
    here, there = queue_with(r, b"first\n")
    os.setxattr(there, "user.coordfs.max_depth", b"1")
    fd = r.open(here, os.O_WRONLY)
    with r.kill():
        push = threads.submit(r.may_fail, os.write, fd, b"second\n")
        r.settle()
        os.setxattr(there, "user.coordfs.max_depth", b"0")
        failed = push.result(LIMIT_S) is FAILED
    assert get(there + "@peek") == b"first\nsecond\n" or (failed and get(there + "@peek") == b"first\n")


def a_delay_stays_with_its_descriptor(r):
    here, there = queue_with(r, b"")
    fd = r.open(here, os.O_WRONLY)
    with r.kill():
        if r.may_fail(os.setxattr, fd, "user.coordfs.delay", b"600") is FAILED:
            return
        failed = r.may_fail(os.write, fd, b"later\n") is FAILED
    same(b"", get(there + "@peek"))
    assert failed or get(there + "@delayed") == b"later\n"
    os.unlink(there)


def takes(r, lines, view, size):
    here, there = queue_with(r, lines)
    fd = r.open(here + view, os.O_RDONLY)
    with r.kill():
        r.read_on(fd, size, lines, errors=())
    becomes(there, b"")
    os.unlink(there)


def jobs_are_taken_once(r):
    takes(r, b"one\ntwo\nthree\n", "@drain", 100)


def a_job_is_taken_in_small_pieces(r):
    takes(r, b"a short job\nnext\n", "@drain", 7)


def a_long_job_is_taken_in_large_pieces(r):
    takes(r, LONG + b"next\n", "@drain", 13000)


def long_jobs_are_taken_whole(r):
    takes(r, LONG + LONG.replace(b"j", b"k"), "@drain", 65536)


def batches_are_taken(r):
    takes(r, MANY, "@batch@drain", 16384)


def a_shell_seeks_back_in_a_batch(r):
    here, there = queue_with(r, b"one\ntwo\nthree\n")
    fd = r.open(here + "@batch@drain", os.O_RDONLY)
    got = b""
    with r.kill():
        while piece := os.read(fd, 4096):
            line = piece[: piece.index(b"\n") + 1]
            os.lseek(fd, len(line) - len(piece), os.SEEK_CUR)
            got += line
    same(b"one\ntwo\nthree\n", got)
    becomes(there, b"")


def a_job_is_removed_while_it_is_read(r):
    here, there = queue_with(r, b"the first job\nsecond\n")
    fd = r.open(here + "@drain", os.O_RDONLY)
    got = os.read(fd, 5)
    os.setxattr(there, "user.coordfs.remove", attribute(fd, "id"))
    until(lambda: attribute(here, "depth") == b"1")
    with r.kill():
        r.read_on(fd, 7, b"the first job\nsecond\n", got)


def a_read_waits_for_its_job(r):
    here, there = queue_with(r, b"")
    with r.kill():
        fd = r.open(here, os.O_RDONLY)
        read = threads.submit(os.read, fd, 65536)
        until(lambda: attribute(there, "consumers") == b"1")
        put(there, LONG)
        same(LONG, read.result(LIMIT_S))
    same(b"1", attribute(fd, "deliveries"))
    os.unlink(there)


def a_worker_polls(r):
    here, there = queue_with(r, b"")
    fd = r.open(here, os.O_RDONLY | os.O_NONBLOCK)
    poll = select.poll()
    poll.register(fd, select.POLLIN)
    with r.kill():
        same([], poll.poll(0))
        threads.submit(put, there, b"job\n")
        same([(fd, select.POLLIN)], poll.poll(1000 * LIMIT_S))
    until(lambda: poll.poll(1000 * LIMIT_S) and not refused(errno.EAGAIN, lambda: same(b"job\n", os.read(fd, 100))))


def a_job_is_done_at_close_only_if_it_was_read_whole(r):
    here, there = queue_with(r, b"whole\nin part\n")
    first, second = r.open(here, os.O_RDONLY), r.open(here, os.O_RDONLY)
    same(b"whole\n", os.read(first, 100))
    same(b"in", os.read(second, 2))
    with r.kill():
        r.close(first)
        r.close(second)
    r.open(here, os.O_RDONLY)  # shows that this process goes on
    becomes(there, b"in part\n")
    until(lambda: attribute(there, "inflight") == b"0")


def a_job_is_refused(r):
    here, _ = queue_with(r, b"job\nnext\n")
    fd = r.open(here, os.O_RDONLY)
    same(b"job\n", os.read(fd, 100))
    with r.kill():
        if r.may_fail(os.setxattr, fd, "user.coordfs.nack", b"0") is not FAILED:
            same(b"job\n", os.read(fd, 100))
            same(b"2", attribute(fd, "deliveries"))


def a_peek_goes_on_while_jobs_are_taken(r):
    here, there = queue_with(r, MANY)
    fd, worker = r.open(here + "@peek", os.O_RDONLY), r.open(there, os.O_RDONLY)
    with r.kill():
        got = os.read(fd, 14000)
        os.read(worker, 1000)
        os.read(worker, 1000)
        becomes(there, MANY[1000:])
        r.read_on(fd, 14000, MANY, got, errors=())
    os.unlink(there)


def a_queue_is_mapped(r):
    here, there = queue_with(r, MANY)
    with mmap.mmap(r.open(here + "@peek", os.O_RDONLY), 0, mmap.MAP_PRIVATE, mmap.PROT_READ) as mapping:
        with r.kill():
            same(MANY, copy_of(mapping)[: len(MANY)])
    os.unlink(there)


def taken_jobs_are_read_whole_or_not_at_all(r):
    here, _ = queue_with(r, b"one\ntwo\n")
    same(b"one\ntwo\n", get(here + "@drain"))
    fd = r.open(here + "@taken", os.O_RDONLY)
    with r.kill():
        r.read_on(fd, 6, b"one\ntwo\n")


def a_wait_ends_with_the_last_job(r):
    here, there = r.paths("queues")
    put(here, b"job\n")  # an idle client would see the end only at its next keep-alive
    fd = r.open(here + "@wait", os.O_RDONLY)
    with r.kill():
        assert refused(errno.EAGAIN, os.read, r.open(here + "@wait", os.O_RDONLY | os.O_NONBLOCK), 100)
        read = threads.submit(os.read, fd, 100)
        same(b"job\n", get(there + "@drain"))
        same(b"0\n", read.result(LIMIT_S))


def a_queue_is_made_renamed_and_removed(r):
    (here, there), (new, far_new) = r.paths("queues"), r.paths("queues", ".new")
    with r.kill():
        if r.may_fail(r.open, here, os.O_WRONLY | os.O_CREAT) is FAILED:
            return
        assert os.path.exists(there)
        if r.may_fail(os.rename, here, new) is FAILED:
            return
        assert os.path.exists(far_new)
        if r.may_fail(os.unlink, new) is not FAILED:
            until(lambda: not os.path.exists(far_new))


SCENARIOS = [
    lines_are_pushed_whole,
    a_long_line_is_pushed_whole,
    packets_are_pushed,
    a_push_waits_for_room,
    a_delay_stays_with_its_descriptor,
    jobs_are_taken_once,
    a_job_is_taken_in_small_pieces,
    a_long_job_is_taken_in_large_pieces,
    long_jobs_are_taken_whole,
    batches_are_taken,
    a_shell_seeks_back_in_a_batch,
    a_job_is_removed_while_it_is_read,
    a_read_waits_for_its_job,
    a_worker_polls,
    a_job_is_done_at_close_only_if_it_was_read_whole,
    a_job_is_refused,
    a_peek_goes_on_while_jobs_are_taken,
    a_queue_is_mapped,
    taken_jobs_are_read_whole_or_not_at_all,
    a_wait_ends_with_the_last_job,
    a_queue_is_made_renamed_and_removed,
]
