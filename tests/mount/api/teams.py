#!/usr/bin/env python3
"""teams.py - two teams on one cluster, for shares.sh and bench/teams.sh.

teams.py tokens
    prints the file for --http-token.
teams.py bugs PORT PORT2 PAUSE [MOUNT]
    Team a takes all that it can get, at the node with the first port, and of lock values in a client's MOUNT. It prints
    "ready", and goes on with all bugs at both nodes, with a PAUSE in seconds after each round.
teams.py readers PORT
    Team a waits for more queues than a node has readers, until the program is killed.
teams.py work PORT ROUNDS SECONDS
    Team b uses locks, then jobs, then values, each for at least so many rounds and seconds. Prints the three rates.
"""
import errno
import fcntl
import itertools
import json
import os
import resource
import select
import socket
import sys
import time

A, B = "the-token-of-team-a", "the-token-of-team-b"
QUOTA = 1 << 20
WAITING, IN_FLIGHT = 6080, 8192  # the shares of a caller that is alone


class Caller:
    def __init__(self, port, token):
        self.token, self.socket = token, socket.create_connection(("127.0.0.1", int(port)))
        self.answers = None

    def send(self, path, **fields):
        body = json.dumps(fields)
        self.socket.sendall(f"POST {path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {self.token}\r\n"
                            f"Content-Length: {len(body)}\r\n\r\n{body}".encode())

    def answer(self):
        self.answers = self.answers or self.socket.makefile("rb")
        self.answers.readline()
        headers = dict(line.lower().split(b":", 1) for line in iter(self.answers.readline, b"\r\n"))
        body = json.loads(self.answers.read(int(headers[b"content-length"])))
        if b"close" in headers.get(b"connection", b""):
            address = self.socket.getpeername()
            self.answers.close()
            self.socket.close()
            self.socket, self.answers = socket.create_connection(address), None
        return body

    def ask(self, path, **fields):
        self.send(path, **fields)
        return self.answer()

    def must(self, path, **fields):
        answer = self.ask(path, **fields)
        assert "error" not in answer, (path, fields, answer)
        return answer


def until(error, request):
    """Calls request(0), request(1) and so on until one is refused with `error`. Returns the number of the others."""
    for i in range(20000):
        answer = request(i)
        if "error" in answer:
            assert answer["error"] == error, answer
            return i
    sys.exit(f"no request was refused with {error}")


def make_queues(port):
    """Several at a time, which share their commits."""
    callers, made = [Caller(port, A) for _ in range(16)], 0
    for i in range(QUOTA // 1024 // len(callers) + 1):
        for k, caller in enumerate(callers):
            caller.send("/queue/push", queue_name=f"a-{i}-{k}", messages=[])
        errors = [caller.answer().get("error") for caller in callers]
        assert set(errors) <= {None, "no_space"}, errors
        made += errors.count(None)
    assert "no_space" in errors and made > 1000, made


def set_lock_value(mount, name):
    """Returns the descriptor that holds the lock, or None if the value is refused."""
    fd = os.open(f"{mount}/locks/{name}", os.O_RDWR | os.O_CREAT)
    fcntl.flock(fd, fcntl.LOCK_EX)
    try:
        os.write(fd, b"x" * 4096)
        return fd
    except OSError as e:
        assert e.errno == errno.ENOSPC, e
        os.close(fd)
        return None


def wait_in_crowds(port):
    """Returns the callers, of which some have been refused."""
    crowd, refused = [], select.poll()
    for i in range(WAITING + 20):
        crowd.append(Caller(port, A))
        crowd[-1].send("/cache/read", key="a/never", not_version="0", timeout=3600)
        refused.register(crowd[-1].socket, select.POLLIN)
        if i % 200 == 0:  # the node closes connections if too many have not been read
            Caller(port, B).must("/queue/peek", queue_name="common")
    first = refused.poll()[0][0]
    assert next(c for c in crowd if c.socket.fileno() == first).answer()["error"] == "busy"
    return crowd


def readers(port):
    names, crowd = [f"a-{i}" for i in range(16)], []
    for name in names:
        Caller(port, A).must("/queue/push", queue_name=name, messages=[])
    for i in range(65536 // len(names) + 1):
        crowd.append(Caller(port, A))
        crowd[-1].send("/queue/pop", queue_names=names, timeout=3600)
        if i % 200 == 0:  # as in wait_in_crowds()
            Caller(port, A).must("/queue/peek", queue_name=names[0])
    print("ready", flush=True)
    time.sleep(3600)


def bugs(port, port2, pause, mount=None):
    a = Caller(port, A)
    for i in range(50):
        a.must("/queue/push", queue_name="common", message="of a", id=f"push-{i}")
    a.must("/queue/push", queue_name="a-jobs", messages=["x"] * (IN_FLIGHT + 100))
    until("in_hand", lambda i: a.ask("/queue/pop", queue_name="a-jobs", count=4096, ttl=3600))
    make_queues(port)
    until("no_space", lambda i: a.ask("/cache/write", key=f"a/{i}", value="x" * 8192, sync=False))
    until("no_space", lambda i: a.ask("/cache/write", key=f"a/small-{i}", value="", sync=False))
    if mount:
        held = list(itertools.takewhile(bool, (set_lock_value(mount, f"a-value-{i}") for i in range(1000))))
        assert len(held) == QUOTA // 4096, len(held)
    crowd = wait_in_crowds(port)
    print("ready", len(crowd), flush=True)
    callers = [Caller(port, A), Caller(port2, A)]
    for i in itertools.count():
        a = callers[i % 2]
        a.ask("/lock/acquire", lock_id=f"a-{i}", client_id=f"c{i}", ttl=3600)
        a.ask("/queue/pop", queue_name="a-jobs", ttl=3600)
        a.ask("/queue/push", queue_name=f"a-new-{i}", messages=[])
        a.ask("/queue/push", queue_name="common", message="of a", id=f"push-{i}")
        a.ask("/cache/write", key=f"a/new-{i}", value="x", sync=False)
        if mount:
            assert set_lock_value(mount, f"a-more-{i}") is None
        time.sleep(float(pause))


def work(port, rounds, seconds):
    b = Caller(port, B)

    def lock(i):
        assert b.must("/lock/acquire", lock_id=f"b-{i}", client_id=f"c{i}", timeout=600, ttl=600)["granted"]
        b.must("/lock/release", lock_id=f"b-{i}", client_id=f"c{i}")

    def job(i):
        b.must("/queue/push", queue_name="b-jobs", message=str(i))
        taken = b.must("/queue/pop", queue_name="b-jobs", timeout=600, ttl=600)
        assert taken["message"] == str(i), taken
        b.must("/queue/ack", queue_name="b-jobs", id=taken["id"])

    def value(i):
        b.must("/cache/write", key=f"b/{i}", value=str(i))
        assert b.must("/cache/read", key=f"b/{i}")["value"] == str(i)

    for i in range(int(rounds)):
        b.must("/queue/push", queue_name="common", message="of b", id=f"push-{i}")
    for step in lock, job, value:
        began, n = time.monotonic(), 0
        while n < int(rounds) or time.monotonic() < began + float(seconds):
            step(n)
            n += 1
        print(step.__name__ + "s", round(n / (time.monotonic() - began)))


def tokens():
    print(f"admin {A} name=a quota={QUOTA} write:queues/a- write:locks/a- write:cache/a/ push:queues/common")
    print(f"admin {B} name=b write:queues/b- write:locks/b- write:cache/b/ push:queues/common read:queues/common")


resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
{"bugs": bugs, "readers": readers, "work": work, "tokens": tokens}[sys.argv[1]](*sys.argv[2:])
