#!/usr/bin/env python3
"""wide_directory.py - lists a directory whose names the mount copies in three slices.

usage: wide_directory.py SOCKET HERE THERE    HERE and THERE are cache/ on two nodes
"""

import json
import os
import socket
import sys
from concurrent.futures import ThreadPoolExecutor

from file_verbs import write

SOCKET, HERE, THERE = sys.argv[1], f"{sys.argv[2]}/wide", f"{sys.argv[3]}/wide"
NAMES = sorted(f"v{i}" for i in range(2 * 16384 + 100))  # DIR_SLICE_NAMES


def make_values():
    """Over many connections, whose requests share their commits."""
    connections = [socket.socket(socket.AF_UNIX) for _ in range(128)]
    answers = [connection.makefile("rb") for connection in connections]
    for connection in connections:
        connection.connect(SOCKET)
    for first in range(0, len(NAMES), len(connections)):
        names = NAMES[first:first + len(connections)]
        for name, connection in zip(names, connections):
            body = json.dumps({"key": f"wide/{name}", "value": "x", "sync": False})
            head = f"POST /cache/write HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n"
            connection.sendall((head + body).encode())
        for answer in answers[:len(names)]:
            status = answer.readline()
            headers = dict(line.lower().split(b":", 1) for line in iter(answer.readline, b"\r\n"))
            body = answer.read(int(headers[b"content-length"]))
            assert b" 200 " in status, (status, body)


def each_name_comes_once_while_values_are_replaced():
    def replace():
        for name in NAMES[::331]:
            write(f"{THERE}.new", b"y")
            os.rename(f"{THERE}.new", f"{THERE}/{name}")

    with ThreadPoolExecutor(1) as pool:
        replacing, is_last = pool.submit(replace), False
        while not is_last:
            is_last = replacing.done()
            assert sorted(os.listdir(HERE)) == NAMES
        replacing.result()


def a_program_does_not_meet_its_own_renames():
    seen = []
    for entry in os.scandir(HERE):
        if len(seen) % 1000 == 0:
            os.rename(entry.path, f"{HERE}/z{len(seen)}")
        seen.append(entry.name)
    assert sorted(seen) == NAMES


def a_listing_can_begin_in_the_last_slice():
    fd = os.open(HERE, os.O_RDONLY)
    os.lseek(fd, len(NAMES), os.SEEK_SET)  # the dots count too
    assert len(os.listdir(fd)) == 2
    os.close(fd)


os.mkdir(HERE)
make_values()
each_name_comes_once_while_values_are_replaced()
a_program_does_not_meet_its_own_renames()
a_listing_can_begin_in_the_last_slice()
