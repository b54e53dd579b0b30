#!/usr/bin/env python3
"""slow_link.py HOST PORT MASTER_PORT BYTES_PER_SECOND - the link of a replica to its master at 127.0.0.1.

The link listens at HOST and connects from there, so the master lists the replica with that address.
"""

import socket
import sys
import threading
import time


def pump(source, to, bytes_per_second):
    try:
        while data := source.recv(16384):
            to.sendall(data)
            time.sleep(len(data) / bytes_per_second)
    except OSError:
        pass  # the other direction has ended
    to.close()


host, port, master_port, rate = sys.argv[1], *map(int, sys.argv[2:])
listener = socket.create_server((host, port))
while True:
    replica = listener.accept()[0]
    master = socket.create_connection(("127.0.0.1", master_port), source_address=(host, 0))
    for args in (replica, master, float("inf")), (master, replica, rate):
        threading.Thread(target=pump, args=args, daemon=True).start()
