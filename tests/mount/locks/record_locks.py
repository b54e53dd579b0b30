"""record_locks.py CASE FILE FILE ...: runs a case of record_locks.sh with fcntl(2) locks.

The FILEs are the same lock through several mounts; the last one may be a local file for comparison. Each case is a
sequence of calls of several child processes, which get them through pipes, one at a time. So the case can wait for
blocking calls or interrupt them.
"""

import ctypes
import errno
import fcntl
import functools
import os
import pickle
import random
import select
import signal
import struct
import sys
import threading
import time

from waiting import until

FLOCK = "hhqqi4x"
END = 0  # as l_len: to the end of the file
VALUE_MAX = 4096
RANGES_MAX = 1024
DEADLINE_S = 10 * int(os.environ.get("COORDFS_SLOW", "1"))


LIBC = ctypes.CDLL(None, use_errno=True)


def record(fd, command, kind, start, length):
    """Calls fcntl with a struct flock. Returns the changed struct, or -errno. Does not use Python's fcntl,
    which repeats the call after EINTR."""
    lock = ctypes.create_string_buffer(struct.pack(FLOCK, kind, os.SEEK_SET, start, length, 0))
    if LIBC.fcntl(fd, command, lock) < 0:
        return -ctypes.get_errno()
    return struct.unpack(FLOCK, lock.raw[: struct.calcsize(FLOCK)])


def whole(fd, operation):
    try:
        fcntl.flock(fd, operation)
    except OSError as e:
        return -e.errno
    return 0


class Process:
    """A forked child that carries out calls; descriptors are the child's own."""

    def __init__(self):
        ask_r, ask_w = os.pipe()
        told_r, told_w = os.pipe()
        self.pid = os.fork()
        if self.pid == 0:
            os.close(ask_w)
            os.close(told_r)
            self.serve(os.fdopen(ask_r, "rb"), os.fdopen(told_w, "wb"))
        os.close(ask_r)
        os.close(told_w)
        self.ask = os.fdopen(ask_w, "wb")
        self.told = os.fdopen(told_r, "rb")

    @staticmethod
    def serve(ask, told):
        signal.signal(signal.SIGUSR1, lambda _number, _frame: None)
        while True:
            try:
                name, args = pickle.load(ask)
                answer = globals()[name](*args)
            except EOFError:
                os._exit(0)
            except OSError as e:
                answer = -e.errno
            pickle.dump(answer, told)
            told.flush()

    def start(self, name, *args):
        pickle.dump((name, args), self.ask)
        self.ask.flush()

    def answers_within(self, seconds):
        return select.select([self.told], [], [], seconds)[0] != []

    def result(self):
        assert self.answers_within(DEADLINE_S), "no answer in time"
        return pickle.load(self.told)

    def call(self, name, *args):
        self.start(name, *args)
        return self.result()

    def open(self, path, flags=os.O_RDWR | os.O_CREAT):
        fd = self.call("open_file", path, flags)
        assert fd >= 0, os.strerror(-fd)
        return fd

    def set(self, fd, kind, start, length, command=fcntl.F_SETLK):
        """Returns 0 or -errno. A release is answered before the other nodes know of it, but the answer to a
        later test from the same node comes after its commit."""
        answer = self.call("record", fd, command, kind, start, length)
        if kind == UN:
            self.get(fd, WR, 0, END)
        return 0 if isinstance(answer, tuple) else answer

    def get(self, fd, kind, start, length, command=fcntl.F_GETLK):
        return self.call("record", fd, command, kind, start, length)

    def wait(self, fd, kind, start, length, command=fcntl.F_SETLKW):
        self.start("record", fd, command, kind, start, length)

    def granted(self):
        answer = self.result()
        assert isinstance(answer, tuple), os.strerror(-answer)

    def waits(self, path):
        """Does the call wait? Its node counts it, as the only one, when the request is in the log."""
        eventually(lambda: waiters(path) == 1)
        return not self.answers_within(0)

    def close(self, fd):
        self.call("close_file", fd)

    def interrupt(self):
        os.kill(self.pid, signal.SIGUSR1)

    def kill(self):
        os.kill(self.pid, signal.SIGKILL)
        os.waitpid(self.pid, 0)


def open_file(path, flags):
    return os.open(path, flags, 0o666)


def close_file(fd):
    os.close(fd)
    return 0


def read_file(fd):
    return os.pread(fd, 100, 0)


def write_file(fd, data, at=0):
    return os.pwrite(fd, data, at)


def truncate_file(file, size):
    os.truncate(file, size)
    return 0


def is_wanted(fd):
    poll = select.poll()
    poll.register(fd, select.POLLPRI)
    return poll.poll(0) == [(fd, select.POLLPRI)]


def fork_and_try(fd, kind, start, length):
    """Lets a child try to lock the range. Returns 0 or the errno."""
    pid = os.fork()
    if pid == 0:
        answer = record(fd, fcntl.F_SETLK, kind, start, length)
        os._exit(0 if isinstance(answer, tuple) else -answer)
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


RD, WR, UN = fcntl.F_RDLCK, fcntl.F_WRLCK, fcntl.F_UNLCK
OFD_SET, OFD_WAIT, OFD_GET = fcntl.F_OFD_SETLK, fcntl.F_OFD_SETLKW, fcntl.F_OFD_GETLK


eventually = functools.partial(until, seconds=DEADLINE_S)


def waiters(path):
    try:
        return int(os.getxattr(path, "user.coordfs.waiters"))
    except FileNotFoundError:  # the node has not heard of the lock yet
        return 0


def same(want, got, what):
    assert want == got, f"{what}: wanted {want}, got {got}"


# --- cases ----------------------------------------------------------------------------------


def ranges_exclude_over_two_mounts(a, b):
    p, q = Process(), Process()
    x, y = p.open(a), q.open(b)
    same(0, p.set(x, WR, 0, 10), "first")
    same(-errno.EAGAIN, q.set(y, WR, 9, 1), "its last byte")
    same(-errno.EAGAIN, q.set(y, RD, 0, END), "all")
    same(0, q.set(y, WR, 10, END), "behind it")
    same(0, p.set(x, UN, 3, 2), "a hole")
    same(0, q.set(y, WR, 3, 2), "in the hole")
    same(-errno.EAGAIN, q.set(y, WR, 2, 1), "before the hole")
    same(-errno.EAGAIN, q.set(y, WR, 5, 1), "after the hole")
    same(0, p.set(x, RD, 0, 3), "a part is shared now")
    same(0, q.set(y, RD, 0, 3), "by both")
    same(-errno.EAGAIN, p.set(x, WR, 0, 3), "no upgrade")
    q.close(y)
    eventually(lambda: p.set(x, WR, 0, END) == 0)


def getlk_says_what_is_in_the_way(a, b):
    p, q, r = Process(), Process(), Process()
    x, y, z = p.open(a), q.open(b), r.open(a)
    same(0, p.set(x, WR, 100, 50), "lock")
    same((WR, 0, 100, 50, p.pid), r.get(z, RD, 0, END), "on the same node")
    same((WR, 0, 100, 50, 0), q.get(y, RD, 120, 1), "on another node")
    same(UN, q.get(y, WR, 0, 100)[0], "before it")
    same(UN, p.get(x, WR, 0, END)[0], "its own")
    p.call("record", x, fcntl.F_SETLK, UN, 0, END)
    same(UN, r.get(z, WR, 0, END)[0], "told right after the unlock")
    same(0, p.set(x, RD, 7, END), "to the end")
    same(UN, q.get(y, RD, 0, END)[0], "shared")
    same((RD, 0, 7, 0, 0), q.get(y, WR, 0, END), "to the end")


def any_close_by_the_process_ends_posix_locks(a, b):
    p, q = Process(), Process()
    x, again, y = p.open(a), p.open(a), q.open(b)
    same(0, p.set(x, WR, 0, END), "lock")
    p.close(again)
    eventually(lambda: q.set(y, WR, 0, END) == 0)


def ofd_locks_end_with_their_description(a, b):
    p, q = Process(), Process()
    x, other, y = p.open(a), p.open(a), q.open(b)
    same(0, p.set(x, WR, 0, 10, OFD_SET), "lock")
    same(-errno.EAGAIN, p.set(other, WR, 5, 1, OFD_SET), "another description of the process")
    same(-errno.EAGAIN, p.set(other, WR, 5, 1), "a lock of the process")
    p.close(other)
    same(-errno.EAGAIN, q.set(y, WR, 0, 1, OFD_SET), "another close")
    same(0, p.call("fork_and_try_ofd", x), "a child shares the description")
    same(-errno.EAGAIN, q.set(y, WR, 0, 1), "the child's end")
    p.close(x)
    eventually(lambda: q.set(y, WR, 0, END, OFD_SET) == 0)


def fork_and_try_ofd(fd):
    pid = os.fork()
    if pid == 0:
        answer = record(fd, OFD_SET, WR, 0, 10)
        os._exit(0 if isinstance(answer, tuple) else -answer)
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def a_child_inherits_no_posix_lock(a, b):
    p, q = Process(), Process()
    x, y = p.open(a), q.open(b)
    same(0, p.set(x, WR, 0, 10), "lock")
    same(errno.EAGAIN, p.call("fork_and_try", x, WR, 0, 10), "the child")
    same(-errno.EAGAIN, q.set(y, WR, 0, 10), "still held when the child has ended")


def flock_and_fcntl_exclude_each_other(a, b):
    p, q = Process(), Process()
    x, y = p.open(a), q.open(b)
    same(0, p.call("whole", x, fcntl.LOCK_EX | fcntl.LOCK_NB), "flock")
    same(-errno.EAGAIN, q.set(y, RD, 5, 1), "a byte of it")
    same((WR, 0, 0, 0), q.get(y, RD, 5, 1)[:4], "who is in the way")
    q.wait(y, WR, 5, 1)
    assert q.waits(b)
    same(0, p.call("whole", x, fcntl.LOCK_UN), "unlock")
    q.granted()
    same(-errno.EAGAIN, p.call("whole", x, fcntl.LOCK_SH | fcntl.LOCK_NB), "flock of a byte held")
    p.start("whole", x, fcntl.LOCK_SH)
    assert p.waits(a)
    same(0, q.set(y, RD, 0, END), "downgrade")
    same(0, p.result(), "both shared")
    same(-errno.EAGAIN, q.set(y, WR, 0, 1), "no upgrade beside a flock")


def a_wait_is_granted_when_its_range_is_free(a, b):
    p, q = Process(), Process()
    x, y = p.open(a), q.open(b)
    same(0, p.set(x, WR, 0, 10), "lock")
    q.wait(y, WR, 5, 10)
    assert q.waits(b)
    same(0, p.set(x, UN, 0, 5), "the wrong half")
    assert not q.answers_within(0.3), "granted too early"
    same(0, p.set(x, UN, 5, 5), "the right half")
    q.granted()


def a_killed_holder_frees_its_ranges(a, b):
    p, q = Process(), Process()
    x, y = p.open(a), q.open(b)
    same(0, p.set(x, WR, 0, 10), "lock")
    same(0, p.set(x, WR, 20, 10, OFD_SET), "and as a description")
    q.wait(y, WR, 0, END)
    assert q.waits(b)
    p.kill()
    q.granted()


def an_interrupted_wait_leaves_what_was_held(a, b):
    p, q, r = Process(), Process(), Process()
    x, y, z = p.open(a), q.open(b), r.open(a)
    same(0, p.set(x, RD, 0, 10), "shared")
    same(0, q.set(y, RD, 5, 10), "shared by both")
    q.wait(y, WR, 0, 20)
    assert q.waits(b)
    q.interrupt()
    same(-errno.EINTR, q.result(), "interrupted")
    same(0, p.set(x, UN, 0, END), "unlock")
    same((RD, 0, 5, 10, 0), r.get(z, WR, 0, END), "as before the wait")
    same(0, r.set(z, WR, 0, 5), "nothing before it")
    same(0, r.set(z, WR, 15, END), "nothing behind it")


def a_killed_waiter_leaves_nothing(a, b):
    p, q = Process(), Process()
    x, y = p.open(a), q.open(b)
    same(0, p.set(x, WR, 0, 10), "lock")
    q.wait(y, WR, 0, 10)
    assert q.waits(b)
    q.kill()
    same(0, p.set(x, UN, 0, 10), "unlock")
    r = Process()
    z = r.open(b)
    eventually(lambda: r.set(z, WR, 0, END) == 0)


def an_unlock_beside_a_wait_of_its_owner_changes_nothing(a, b):
    p, q = Process(), Process()
    x, y = p.open(a), q.open(b)
    same(0, p.set(x, WR, 0, 10), "lock")
    q.call("wait_in_a_thread", y)
    for start in range(20):
        same(0, q.set(y, UN, 100 + start, 1), "unlock of what it does not hold")
    same(0, p.set(x, UN, 0, END), "unlock")
    assert isinstance(q.call("thread_result"), tuple), "granted all the same"
    same(-errno.EAGAIN, p.set(x, WR, 9, 1), "and held")


waiting = []


def wait_in_a_thread(fd):
    """Starts a blocking request in a thread, so that the process can make other calls."""
    told = []
    thread = threading.Thread(
        target=lambda: told.append(record(fd, fcntl.F_SETLKW, WR, 0, 10))
    )
    waiting.append((thread, told))
    thread.start()
    return 0


def thread_result():
    thread, told = waiting.pop()
    thread.join()
    return told[0]


def a_grant_that_crosses_an_interrupt_is_told_as_the_log_says(a, b):
    p, q, r = Process(), Process(), Process()
    x, y, z = p.open(a), q.open(b), r.open(b)
    outcomes = set()
    for i in range(60):
        same(0, p.set(x, WR, 0, 10), "lock")
        q.wait(y, WR, 0, 10)
        eventually(lambda: r.get(z, RD, 0, 10)[0] == WR)
        time.sleep(0.005)
        p.start("record", x, fcntl.F_SETLK, UN, 0, 10)
        time.sleep(random.random() * 0.003)
        q.interrupt()
        p.result()
        answer = q.result()
        outcomes.add(isinstance(answer, tuple))
        if isinstance(answer, tuple):
            same((WR, 0, 0, 10), r.get(z, RD, 0, 10)[:4], "granted and held")
            same(0, q.set(y, UN, 0, 10), "unlock")
        else:
            same(-errno.EINTR, answer, "interrupted")
            p.get(x, WR, 0, END)  # answered after the unlock is committed
            same(UN, r.get(z, RD, 0, 10)[0], "nobody has it")


def the_exclusive_holder_of_all_writes_the_value(a, b):
    for command in (fcntl.F_SETLK, OFD_SET):
        p, q = Process(), Process()
        x, y = p.open(a), q.open(b)
        same(0, p.set(x, WR, 1, END, command), "a part")
        same(-errno.EPERM, p.call("write_file", x, b"part"), "not of a part")
        same(0, p.set(x, WR, 0, 1, command), "the rest")
        same(5, p.call("write_file", x, b"whole"), "write")
        eventually(lambda: q.call("read_file", y) == b"whole")  # another node may see it a moment later
        same(-errno.EPERM, q.call("write_file", y, b"other"), "somebody else")
        for want, who, *call in ((-errno.EPERM, q, "truncate_file", y, 2),
                                 (0, q, "truncate_file", y, 0),
                                 (-errno.EFBIG, p, "truncate_file", x, VALUE_MAX + 1),
                                 (-errno.EFBIG, p, "write_file", x, b"x", VALUE_MAX + 1),
                                 (-errno.EFBIG, p, "write_file", x, bytes(VALUE_MAX + 1))):
            same(want, who.call(*call), call)
            same(b"whole", q.call("read_file", y), f"the value after {call}")
        same(1, p.call("write_file", p.open(a), b"W"), "through another descriptor")
        same(0, p.call("truncate_file", a, 3), "by the name")
        same(b"Who", q.call("read_file", y), "the value")
        p.close(x)
        eventually(lambda: q.get(y, WR, 0, END)[0] == UN)


def lockf_locks_from_where_it_stands(a, b):
    p, q = Process(), Process()
    x, y = p.open(a), q.open(b)
    same(None, p.call("lockf_at", x, fcntl.LOCK_EX | fcntl.LOCK_NB, 10, 5), "lockf")
    same(-errno.EAGAIN, q.call("lockf_at", y, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, 14), "overlaps")
    same(None, q.call("lockf_at", y, fcntl.LOCK_EX | fcntl.LOCK_NB, 5, 0), "before")


def lockf_at(fd, operation, length, start):
    fcntl.lockf(fd, operation, length, start)


def a_lost_session_is_told_to_who_holds(a, b, ready):
    holder, description, former, waiter = Process(), Process(), Process(), Process()
    x, again, y, z, w = holder.open(a), holder.open(a), description.open(a), former.open(a), waiter.open(a)
    same(0, holder.set(x, WR, 0, 10), "a process")
    same(0, holder.set(again, WR, 10, 10), "the same through another descriptor")
    same(0, description.set(y, WR, 20, 10, OFD_SET), "a description")
    same(0, former.set(z, WR, 30, 10), "and one more")
    same(0, former.set(z, UN, 30, 10), "which gives it up")
    waiter.wait(w, WR, 0, 10)
    assert waiter.waits(a)
    touch(ready)
    for process, fd in ((holder, x), (holder, again), (description, y)):
        eventually(lambda p=process, fd=fd: p.call("read_file", fd) == -errno.EIO)
        same(-errno.EIO, process.set(fd, WR, 50, 1), "lock")
    same(b"", former.call("read_file", z), "who holds nothing is not told")
    waiter.granted()  # in the next session


def poll_tells_a_holder_that_somebody_waits(a, b):
    p, q = Process(), Process()
    x, y = p.open(a), q.open(b)
    same(0, p.set(x, WR, 0, 10), "the holder")
    same(False, p.call("is_wanted", x), "before anybody waits")
    q.wait(y, WR, 5, 1)
    eventually(lambda: p.call("is_wanted", x))
    same(0, p.set(x, UN, 5, 1), "the wanted part")
    q.granted()
    eventually(lambda: not p.call("is_wanted", x))


def an_unlock_that_leaves_too_many_ranges_releases_nothing(a, b):
    p, q = Process(), Process()
    x, y = p.open(a), q.open(b)
    same(0, p.set(x, WR, 0, END), "all")
    *holes, refused = range(1, 2 * RANGES_MAX, 2)
    for at in holes:
        assert isinstance(p.call("record", x, fcntl.F_SETLK, UN, at, 1), tuple), at
    same(-errno.ENOLCK, p.set(x, UN, refused, 1), "one more hole")
    same(WR, q.get(y, WR, refused, 1)[0], "the byte of the refused call")
    same(UN, q.get(y, WR, holes[-1], 1)[0], "the last hole")
    same(0, p.set(x, UN, refused, END), "an unlock that splits nothing")
    same(UN, q.get(y, WR, refused, END)[0], "the end")


def touch(path):
    with open(path, "w"):
        pass


def a_forced_release_ends_all_calls(a, b, ready):
    """For cluster/handover.sh. The forced release also frees the range for which two of the holders wait."""
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    other = Process()
    same(0, other.set(other.open(b), WR, 10, END), "on another machine")
    spared = Process()
    kept = spared.open(a + "-kept")
    for call in ((WR, 0, END), (RD, 2, 4), (UN, 4, 4)):
        same(0, spared.set(kept, *call), "ranges of another lock")
    idle, one_owner, two_owners = Process(), Process(), Process()
    holders = [(p, p.open(a)) for p in (idle, one_owner, two_owners)]
    for at, (p, fd) in enumerate(holders):
        same(0, p.set(fd, WR, at, 1), "a holder")
    same(0, idle.set(holders[0][1], WR, 5, 1, OFD_SET), "a second owner of one descriptor")
    one_owner.wait(holders[1][1], WR, 10, 1)
    two_owners.wait(holders[2][1], WR, 11, 1, OFD_WAIT)
    eventually(lambda: waiters(b) == 2)
    touch(ready)
    same(-errno.EIO, two_owners.result(), "the wait of another owner")
    same(-errno.EIO, one_owner.result(), "the wait of the same owner")
    for p, fd in holders:
        same(-errno.EIO, p.get(fd, WR, 0, END), "a test")
        same(-errno.EIO, p.call("truncate_file", fd, 0), "a truncation")
    probe = other.open(b)
    eventually(lambda: other.get(probe, WR, 0, END)[0] == UN)
    same(0, spared.set(kept, WR, 0, END), "the holder of another lock")


def settled(processes, files):
    """Waits until no lock is reported on the mounts that the local file does not have."""
    for (i, _k), (fd, local_fd) in files.items():
        p = processes[i]
        for start in range(18):
            want = p.get(local_fd, WR, start, 1)[0]
            eventually(lambda p=p, fd=fd, at=start, want=want: p.get(fd, WR, at, 1)[0] == want)


def random_calls_answer_as_on_a_local_file(a, b, local):
    """Four processes, with two open file descriptions each, use POSIX and OFD locks on ranges and reopen files."""
    seed = random.randrange(1 << 30)
    print("seed", seed)
    chance = random.Random(seed)
    processes = [Process() for _ in range(4)]
    mounts = [a, b]
    files = {
        (i, k): (p.open(mounts[i % 2]), p.open(local))
        for i, p in enumerate(processes)
        for k in range(2)
    }
    for step in range(1500):
        i, k = chance.randrange(4), chance.randrange(2)
        p, (fd, local_fd) = processes[i], files[i, k]
        if chance.random() < 0.04:
            p.close(fd)
            p.close(local_fd)
            files[i, k] = (p.open(mounts[i % 2]), p.open(local))
            settled(processes, files)  # RELEASE, which ends OFD locks, comes after close(2)
            continue
        kind = chance.choice((RD, WR, UN))
        start = chance.randrange(12)
        length = chance.choice((END, 1, 2, 5))
        ofd = chance.random() < 0.4
        if kind != UN and chance.random() < 0.3:
            command = OFD_GET if ofd else fcntl.F_GETLK
            want = p.get(local_fd, kind, start, length, command)
            got = p.get(fd, kind, start, length, command)
            # If several locks conflict, the kernel may report another one, so compare only if there is one.
            same(want[0] == UN, got[0] == UN, f"step {step}: get {kind} {start} {length}")
        else:
            command = OFD_SET if ofd else fcntl.F_SETLK
            want = p.set(local_fd, kind, start, length, command)
            got = p.set(fd, kind, start, length, command)
            same(want, got, f"step {step}: process {i} set {kind} {start} {length} ofd={ofd}")


def main():
    case = globals()[sys.argv[1]]
    case(*sys.argv[2:])


if __name__ == "__main__":
    main()
