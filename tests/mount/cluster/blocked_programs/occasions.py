"""occasions.py - the requests for which a running coordd looks at the caller, or at its parent.

Each occasion is a generator. The program runs it up to its `yield`, and then gets blocked. The rest is run by the
program's main thread or by its child.
"""
import fcntl
import os
import select
import signal
import time

import node_socket
from nodes import HERE, SOCKET, THERE, open_lock, post, take, write
from processes import LIMIT_S, Event, rest, spawn

DEADLOCK_SEARCH_S = 0.06  # coordd looks at a waiter after LOOK_AFTER_MS, and shows no sign of that
NOBODY = 65534


def open_old_value(name):
    """Returns a descriptor that has read the beginning of a value, which another node has rewritten since."""
    write(f"{THERE}/cache/{name}", b"old value")
    fd = os.open(f"{HERE}/cache/{name}", os.O_RDONLY)
    assert os.read(fd, 3) == b"old"
    write(f"{THERE}/cache/{name}", b"the new value")
    return fd


def expect_new(fd):
    assert os.pread(fd, 99, 0) == b"the new value"


def holder(mount, name, then=lambda fd: rest()):
    """Another process takes the lock."""
    held = Event()

    def run():
        fd = take(mount, name)
        held.set()
        then(fd)
    pid = spawn(run)
    held.wait("another program gets a lock")
    return pid


def grant_of_flock(name):
    value, lock = open_old_value(name), open_lock(HERE, name)
    yield
    fcntl.flock(lock, fcntl.LOCK_EX)
    expect_new(value)


def grant_of_fcntl(name):
    value, lock = open_old_value(name), open_lock(HERE, name)
    yield
    fcntl.lockf(lock, fcntl.LOCK_EX)
    expect_new(value)


def grant_of_mkdir(name):
    value = open_old_value(name)
    yield
    os.mkdir(f"{HERE}/locks/{name}")
    expect_new(value)
    os.rmdir(f"{HERE}/locks/{name}")


def grant_by_http(name):
    """coordd takes the process that has connected for the caller, also if its child sends the request."""
    value, connection = open_old_value(name), node_socket.connect(SOCKET)
    yield
    post(connection, "/lock/acquire", lock_id=name, client_id=name)
    expect_new(value)
    post(connection, "/lock/release", lock_id=name, client_id=name)


def read_after_a_lock_of_another_program(name):
    value = open_old_value(name)
    holder(HERE, name)
    yield
    assert os.read(value, 99) in (b" value", b" new value")


def close_of_half_a_line(name):
    """A program that calls execve(2) or exits also closes the first queue."""
    os.write(os.open(f"{HERE}/queues/{name}-kept", os.O_WRONLY | os.O_CREAT), b"half")
    yield
    write(f"{HERE}/queues/{name}", b"half")
    assert os.read(os.open(f"{THERE}/queues/{name}", os.O_RDONLY), 99) == b"half\n"


def pop_and_end_of_a_worker(name):
    """The child exits with its job, and the program is killed with its jobs."""
    write(f"{THERE}/queues/{name}", b"job\njob\n")
    assert os.read(os.open(f"{HERE}/queues/{name}", os.O_RDONLY), 99) == b"job\n"
    yield
    assert os.read(os.open(f"{HERE}/queues/{name}", os.O_RDONLY), 99) == b"job\n"


def pop_by_http(name):
    write(f"{THERE}/queues/{name}", b"job\n")
    connection = node_socket.connect(SOCKET)
    yield
    post(connection, "/queue/pop", queue_name=name)


def http_request_of_another_user(name):
    """Only a descendant of the holder may write the lock's value, so coordd looks at the caller's ancestors."""
    held = Event()

    def hold():
        post(node_socket.connect(SOCKET), "/lock/acquire", lock_id=name, client_id=name)
        held.set()
        rest()
    spawn(hold)
    held.wait("another program gets a lock")
    os.seteuid(NOBODY)
    other = node_socket.connect(SOCKET)
    os.seteuid(0)
    yield
    other.request("POST", "/lock/write", f'{{"lock_id": "{name}", "client_id": "{name}", "value": "new"}}')
    assert other.getresponse().status == 403
    post(node_socket.connect(SOCKET), "/lock/release", lock_id=name, client_id=name)


def wait_for_a_lock(name):
    def give_way(fd):
        poll = select.poll()
        poll.register(fd, select.POLLPRI)
        poll.poll()
        time.sleep(DEADLOCK_SEARCH_S)
    holder(THERE, name, give_way)
    take(HERE, f"{name}-held")
    yield
    take(HERE, name)


def open_during_a_search(name):
    """A forced release starts a search. The holder's end shows that it has begun."""
    ended = os.pidfd_open(holder(HERE, name, lambda fd: signal.sigwait([signal.SIGTERM])))
    connection = node_socket.connect(SOCKET)
    yield
    connection.request("POST", "/lock/break", f'{{"lock_id": "{name}"}}')
    end = time.monotonic() + LIMIT_S
    while not select.select([ended], [], [], 0)[0]:
        assert time.monotonic() < end, "the holder has no signal"
        os.close(open_lock(HERE, name))
    for _ in range(20):
        os.close(open_lock(HERE, name))
    assert connection.getresponse().status == 200
