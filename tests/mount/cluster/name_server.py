#!/usr/bin/env python3
"""A name server on 127.0.0.53 for slow_names.sh and poor_network.sh. Usage: name_server.py DIR

Every name has the address 127.0.0.1. DIR/delay has the seconds before each answer. DIR/listens is made at the start.
"""
import pathlib
import socket
import struct
import sys
import threading

HEADER = struct.Struct("!HHHHHH")
TYPE_A = 1


def answer(query):
    end = query.index(b"\0", HEADER.size) + 5
    wants_a = struct.unpack_from("!H", query, end - 4)[0] == TYPE_A
    record = struct.pack("!HHHIH", 0xC000 | HEADER.size, TYPE_A, 1, 60, 4) + socket.inet_aton("127.0.0.1")
    head = HEADER.pack(HEADER.unpack_from(query)[0], 0x8180, 1, wants_a, 0, 0)
    return head + query[HEADER.size:end] + (record if wants_a else b"")


def main(directory):
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind(("127.0.0.53", 53))
    (directory / "listens").touch()
    while True:
        query, client = server.recvfrom(512)
        delay = float((directory / "delay").read_text() or 0)
        threading.Timer(delay, server.sendto, (answer(query), client)).start()


main(pathlib.Path(sys.argv[1]))
