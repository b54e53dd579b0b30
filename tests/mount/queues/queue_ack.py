"""queue_ack.py CLUSTER CASE - the workers of queue_ack.sh. They use node 1, and a queue with the name of the case."""

import errno
import itertools
import os
import select
import signal
import subprocess
import sys
import threading
from pathlib import Path

from waiting import LIMIT_S, until

CLUSTER, CASE = sys.argv[1:3]
COORDCTL = Path(os.environ["COORDFS_COORDD"]).with_name("coordctl")


def queue(node, view=""):
    return Path(f"{CLUSTER}/mnt{node}/queues/{CASE}{view}")


def push(*jobs):
    queue(2).write_text("".join(f"{job}\n" for job in jobs))


def set_up(**settings):
    queue(2).touch()
    for name, value in settings.items():
        os.setxattr(queue(2), f"user.coordfs.{name}", str(value).encode())


def purge():
    """The test would take a line of output for pause()."""
    command = [COORDCTL, "--socket", f"{CLUSTER}/node2/http.sock", "queue", "purge", CASE]
    subprocess.run(command, stdout=subprocess.DEVNULL, check=True)


def worker(view="@ack", flags=0, node=1):
    return os.open(queue(node, view), os.O_RDONLY | flags)


def read(fd, size=100):
    return os.read(fd, size).decode()


def jobs(view=""):
    return queue(3, view + "@peek").read_text().split()


def error_of(call, *arguments):
    try:
        call(*arguments)
    except OSError as e:
        return errno.errorcode[e.errno]
    return None


def nack(fd):
    os.setxattr(fd, "user.coordfs.nack", b"0")


def in_child(function, *arguments):
    """Returns the pid of a child that calls the function, and then exits with 0."""
    pid = os.fork()
    if pid == 0:
        try:
            function(*arguments)
        except BaseException:
            sys.excepthook(*sys.exc_info())
            os._exit(1)
        os._exit(0)
    return pid


def pause():
    """Lets the test act."""
    print(flush=True)
    sys.stdin.readline()


def each_end_without_fsync_gives_the_job_back():
    def reopen(fd):
        os.close(fd)
        worker("")

    endings = {
        "exit": lambda fd: None,
        "kill": lambda fd: os.kill(os.getpid(), signal.SIGKILL),
        "close": lambda fd: (os.close(fd), until(lambda: "close" in jobs("@dead"))),
        "reopen": reopen,
        "exec": lambda fd: os.execlp("true", "true"),
        "nack": lambda fd: (nack(fd), until(lambda: "nack" in jobs("@dead"))),
        "timeout": lambda fd: (set_up(timeout=1), until(lambda: "timeout" in jobs("@dead"))),
    }

    def work(name):
        fd = worker()
        assert read(fd) == name + "\n"
        endings[name](fd)

    set_up(max_deliveries=1)
    for name in endings:
        push(name)
        assert os.waitpid(in_child(work, name), 0)[1] == (signal.SIGKILL if name == "kill" else 0), name
        until(lambda: name in jobs("@dead"))
    assert jobs() == []
    assert error_of(worker, "@dead@ack") == "EINVAL"


def a_read_before_fsync_fails_and_takes_nothing():
    push("a", "b", "c")
    fd, other = worker(), worker(node=2)
    assert read(fd) == "a\n"
    assert error_of(read, fd) == "EBUSY"
    os.lseek(fd, 1, os.SEEK_SET)
    assert error_of(read, fd) == "EBUSY"
    assert read(other) == "b\n"
    os.fsync(fd)
    assert error_of(os.fsync, fd) == "EIO"
    assert jobs() == ["b", "c"]
    assert error_of(open(fd, closefd=False).readlines) == "EBUSY"
    nack(fd)
    assert read(fd) == "c\n"


def a_reader_that_fills_its_buffer_gets_one_job():
    """As in Erlang and .NET."""

    def fill(size):
        text = ""
        while len(text) < size and (part := read(fd, size - len(text))):
            text += part
        return text

    lines = ["x" * length + "\n" for length in (0, 1, 254, 255, 256, 511, 700)]
    queue(2).write_text("".join(lines))
    fd = worker()
    for line in lines:
        text = ""
        while not text.endswith("\n"):
            text += fill(256)
        assert text == line
        assert error_of(fill, 256) == "EBUSY"
        os.fsync(fd)
    assert jobs() == []


def a_job_is_read_in_parts_as_a_packet_or_until_the_queue_is_empty():
    large = "x" * 200000
    push("parts", "packet", large, "last")
    fd = worker()
    assert read(fd, 3) == "par"
    assert error_of(os.fsync, fd) == "EINVAL"
    assert read(fd) == "ts\n"
    os.fdatasync(fd)

    fd = worker(flags=os.O_DIRECT)
    assert read(fd) == "packet"
    assert error_of(read, fd) == "EBUSY"
    os.fsync(fd)

    got = []
    with open(queue(1, "@ack@drain")) as lines:
        for line in lines:
            got.append(line)
            os.fsync(lines)
    assert got == [large + "\n", "last\n"]
    assert jobs() == []
    assert error_of(read, worker(flags=os.O_NONBLOCK)) == "EAGAIN"
    assert error_of(os.open, queue(1, "@ack"), os.O_WRONLY) == "EACCES"
    assert len({os.stat(queue(1, view)).st_ino for view in ("", "@peek", "@ack", "@ack@drain")}) == 4


def any_thread_or_process_can_acknowledge():
    push("a", "b")
    fd = worker()
    os.waitpid(in_child(lambda: (read(fd), os._exit(3))), 0)
    thread = threading.Thread(target=os.fsync, args=(fd,))
    thread.start()
    thread.join()
    assert jobs() == ["b"]
    assert read(fd) == "b\n"
    os.waitpid(in_child(lambda: (os.fsync(fd), os._exit(3))), 0)
    assert jobs() == []


def fsync_fails_if_the_job_is_no_longer_the_workers():
    push("late")
    fd, other = worker(), worker(node=2)
    assert read(fd) == "late\n"
    set_up(timeout=1, max_deliveries=0)
    assert read(other) == "late\n"
    set_up(timeout=0)
    assert error_of(os.fsync, fd) == "EIO"
    assert jobs() == ["late"]
    os.close(other)

    assert read(fd) == "late\n"
    queue(2).unlink()
    assert not queue(1).exists()
    assert error_of(os.fsync, fd) == "EIO"
    assert read(fd) == ""


def poll_reports_the_next_job_only_after_fsync():
    push("a", "b")
    fd, other = worker(flags=os.O_NONBLOCK), worker(node=2)
    poller = select.epoll()
    poller.register(fd, select.EPOLLIN | select.EPOLLET)

    def next_job():
        while True:
            try:
                return read(fd)
            except BlockingIOError:
                assert poller.poll(LIMIT_S)

    assert next_job() == "a\n"
    assert not select.select([fd], [], [], 0.2)[0]
    assert read(other) == "b\n"
    os.fsync(fd)
    threading.Thread(target=push, args="c").start()
    assert next_job() == "c\n"


def a_pool_that_is_stopped_again_and_again_loses_nothing():
    """Each pool exits with 0 while some of its threads wait, and others have a job."""
    done, (pipe, to_pipe) = [], os.pipe()

    def pool():
        has_enough, counter = threading.Event(), itertools.count(1)

        def work():
            fd = worker()
            while True:
                os.write(to_pipe, os.read(fd, 100))
                os.fsync(fd)
                if next(counter) == 10:
                    has_enough.set()

        for _ in range(8):
            threading.Thread(target=work, daemon=True).start()
        has_enough.wait()

    set_up(max_deliveries=0)
    numbers = itertools.count()
    for _ in range(10):
        pid = in_child(pool)
        while os.waitpid(pid, os.WNOHANG)[0] == 0:
            push(next(numbers))
        done += read(pipe, 1 << 16).split()
    assert set(done + jobs()) == set(map(str, range(next(numbers))))


def in_the_plain_queue_an_exit_with_0_ends_the_job_of_a_waiting_thread():
    def service():
        thread = threading.Thread(target=read, args=(worker(""),))
        thread.start()
        push("unseen")
        thread.join()

    set_up()
    assert os.waitpid(in_child(service), 0)[1] == 0
    until(lambda: jobs() == [])
    assert jobs("@dead") == []


def interrupt_each(seconds):
    """Python repeats a read that was interrupted."""
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, seconds, seconds)


def a_worker_under_a_fast_timer_gets_its_jobs():
    """Each turn of the queue's owner takes many times as long as the timer."""

    def work(view):
        fd, got = worker(view, node=owner % 3 + 1), []
        interrupt_each(0.001)
        while len(got) < 3:
            got += read(fd).split()
            os.fsync(fd)
        assert got == ["a", "b", "c"], got

    set_up()
    owner = int(os.getxattr(queue(2), "user.coordfs.owner"))
    server = f"node-server{owner}" if os.environ.get("COORDFS_ON_CLIENTS") else f"node{owner}"
    pid, sends = Path(CLUSTER, server, "coordd.pid").read_text().strip(), "write,writev,sendmsg,sendto"
    with subprocess.Popen(["strace", "-p", pid, "-e", f"trace={sends}", "-e", f"inject={sends}:delay_enter=10000",
                           "-o", "/dev/null"], stderr=subprocess.PIPE) as brake:
        try:
            assert b"attached" in brake.stderr.readline()
            for view in "", "@drain", "@batch", "@ack":
                push(*"abc")
                assert os.waitpid(in_child(work, view), 0)[1] == 0, view
                until(lambda: jobs() == [])
        finally:
            brake.terminate()


def a_drain_that_waits_for_the_rate_ends_under_a_timer():
    def remove_the_last_job():
        until(lambda: os.getxattr(queue(2), "user.coordfs.consumers") == b"1")
        purge()

    set_up(rate="1/h")
    push("first", "withheld")
    fd = worker("@ack@drain")
    assert read(fd) == "first\n"
    os.fsync(fd)
    remover = in_child(remove_the_last_job)
    interrupt_each(0.1)
    assert read(fd) == ""
    interrupt_each(0)
    assert os.waitpid(remover, 0)[1] == 0


def a_worker_goes_on_after_a_failed_job_and_a_kill():
    push("refused", "removed")
    set_up(max_deliveries=1)
    refused, removed = worker(), worker()
    assert read(refused) == "refused\n" and read(removed) == "removed\n"
    nack(refused)
    purge()
    until(lambda: queue(1, "@peek").read_text() == "")
    assert error_of(os.fsync, removed) == "EIO"
    pause()
    push("a", "b")
    assert read(refused) + read(removed) == "a\nb\n"


def a_job_is_acknowledged_after_a_restart():
    push("whole", "part", "next")
    whole, part = worker(), worker()
    assert read(whole) == "whole\n" and read(part, 2) == "pa"
    pause()
    assert error_of(read, whole) == "EBUSY"
    os.fsync(whole)
    assert read(part) == "rt\n"
    os.close(part)
    assert {read(whole), read(worker())} == {"part\n", "next\n"}
    assert jobs() == ["part", "next"]


a_job_is_acknowledged_after_a_kill = a_job_is_acknowledged_after_a_restart


def a_job_that_has_gone_back_stays_so_after_a_kill():
    push("late")
    late, removed, other = worker(), worker(), worker(node=2)
    assert read(late) == "late\n"
    set_up(timeout=1, max_deliveries=0)
    assert read(other) == "late\n"
    set_up(timeout=0)
    push("removed")
    assert read(removed) == "removed\n"
    os.setxattr(queue(1), "user.coordfs.remove", os.getxattr(removed, "user.coordfs.id"))
    pause()
    assert error_of(os.fsync, late) == error_of(os.fsync, removed) == "EIO"


def a_nack_never_gives_back_the_job_of_another_descriptor():
    push("a", "b")
    first = worker()
    second = os.open(f"/proc/self/fd/{first}", os.O_RDONLY)  # like a bind mount, this shares the inode
    assert read(first) == "a\n" and read(second) == "b\n"
    assert error_of(nack, second) == "ENODATA"
    os.fsync(first)
    nack(second)
    assert jobs() == ["b"]


def a_job_that_went_with_the_session_is_not_taken_for_the_next():
    push("a", "b")
    synced, refused = worker(), worker()
    assert read(synced) == "a\n" and read(refused) == "b\n"
    pause()
    assert error_of(read, synced) == error_of(read, refused) == "EIO"
    assert error_of(os.fsync, synced) == "EIO"
    assert error_of(nack, refused) == "ENODATA"
    assert {read(synced), read(refused)} == {"a\n", "b\n"}


def the_end_and_the_writes_of_a_job_outlast_its_machine():
    result, coordd = Path(f"{CLUSTER}/mnt1/cache/result"), Path(f"{CLUSTER}/node1/coordd.pid").read_text()
    result.write_text("former")
    push("job")
    fd = worker()
    assert read(fd) == "job\n"
    result.write_text("result")
    os.fsync(fd)
    os.kill(int(coordd), signal.SIGKILL)
    pause()


def fsync_fails_without_a_majority():
    push("job")
    fd = worker()
    assert read(fd) == "job\n"
    pause()
    assert error_of(os.fsync, fd) in ("EIO", "ETIMEDOUT")


globals()[CASE]()
