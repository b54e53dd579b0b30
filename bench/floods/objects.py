"""objects.py - the largest and deepest objects that the limits allow one token, for flood.py."""

import fcntl
import json
import os
import socket
import struct
from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from idle import HOUR_S, Connection, Server

RULES = ["write:cache/app/", "write:queues/app-", "write:locks/app-"]

# From docs/reference/limits.md.
NAMES = 2_097_152  # the share of a token
LOCKS = 1_048_576  # half of its share, as a lock and its holder both count
HOLDER_LOCKS = 65_536
MOVED_NAMES = 49_999  # whose move fills a history
LINKS = 10_000
LEVELS = 1_985  # of a key of 4,000 bytes
VALUE_BYTES = 256 << 20
MESSAGE_BYTES = 960 << 10
MESSAGES = 16_384  # in one push
CHANGES = 1_024  # of one commit
DEEP_CHANGES = 64  # at the greatest depth
PART = 4_096  # entries of one request of a commit
RANGES = 8_192
BACKLOG = 1 << 21  # a queue has no limit but the disk

DEEP = "app/deep" + "/d" * LEVELS


class TokenConnection(Connection):
    """A connection to a node's port."""

    def __init__(self, port: int, token: str) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.answers = self.socket.makefile("rb")
        self.token = token

    def send(self, path: str, **fields: object) -> None:
        self.socket.sendall(request_text(self.token, path, fields))


def request_text(token: str, path: str, fields: dict[str, object] | None) -> bytes:
    body = json.dumps(fields) if fields is not None else ""
    head = f"{'GET' if fields is None else 'POST'} {path} HTTP/1.1\r\nHost: localhost\r\n"
    return f"{head}Authorization: Bearer {token}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


class TokenServer(Server):
    """A node as the token reaches it."""

    port, token = 0, ""

    def connect(self) -> Connection:
        connection = TokenConnection(self.port, self.token)
        self.stack.callback(connection.close)
        return connection


@dataclass
class Team:
    """What a team has, and how the benchmark reaches it."""

    server: TokenServer
    mount: Path
    scale: float

    def part(self, limit: int) -> int:
        return max(round(limit * self.scale), 2)

    @cached_property
    def deep(self) -> int:
        """The deepest directory, opened. With the mount point, its path is too long for the kernel."""
        top = os.open(self.mount / "cache", os.O_RDONLY)
        try:
            fd = os.open(DEEP, os.O_RDONLY, dir_fd=top)
        finally:
            os.close(top)
        self.server.stack.callback(os.close, fd)
        return fd


def values(t: Team, top: str, count: int) -> None:
    t.server.make(count, "/cache/write", lambda i: {"key": f"{top}/v{i}", "value": "x", "sync": False})


def tree(t: Team) -> None:
    """the largest directory whose move a history keeps"""
    values(t, "app/tree", t.part(MOVED_NAMES))


def wide(t: Team) -> None:
    """a directory with all other names of the token"""
    values(t, "app/wide", t.part(NAMES - MOVED_NAMES - 2 * LINKS - LEVELS - 1000))


def links(t: Team) -> None:
    """a value at the greatest depth, with each of its links in another directory"""
    t.server.connect().ask("/cache/write", key=f"{DEEP}/v", value="0")
    for i in range(t.part(LINKS) - 2):  # one more link is allowed
        os.mkdir(str(i), dir_fd=t.deep)
        os.link("v", f"{i}/v", src_dir_fd=t.deep, dst_dir_fd=t.deep)


def large(t: Team) -> None:
    """the largest value"""
    with open(t.mount / "cache/app/large", "wb") as file:
        file.write(b"x" * t.part(VALUE_BYTES))
        os.fsync(file.fileno())


def backlog(t: Team) -> None:
    """a long queue, and one with the largest messages"""
    push: dict[str, object] = {"queue_name": "app-long", "messages": ["x"] * MESSAGES}
    t.server.make(t.part(BACKLOG // MESSAGES), "/queue/push", lambda i: push)
    t.server.make(t.part(100), "/queue/push", lambda i: {"queue_name": "app-large", "message": "x" * MESSAGE_BYTES})


def holder_of(lock: int) -> dict[str, object]:
    """The first locks are those of the lease "app", and the next ones those of the client "app"."""
    number = lock // HOLDER_LOCKS
    return {"client_id": "app"} if number == 1 else {"lease_id": f"app{number or ''}"}


def locks(t: Team) -> None:
    """all locks of the token, with as many for each holder as it may have"""
    count, step = t.part(LOCKS - 10_000), LOCKS // t.part(LOCKS)
    t.server.make(count, "/lock/acquire", lambda i: {"lock_id": f"app-{i}", "ttl": HOUR_S, **holder_of(i * step)})


def ranges(t: Team) -> None:
    """a lock with the most byte ranges"""
    # They belong to the open file: those of the process would go when a flood closes the lock.
    file = t.server.stack.enter_context(open(t.mount / "locks/app-ranges", "wb"))
    for i in range(t.part(RANGES) - 100):
        fcntl.fcntl(file, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, 2 * i, 1, 0))


OBJECTS: list[Callable[[Team], None]] = [tree, wide, links, large, backlog, locks, ranges]
