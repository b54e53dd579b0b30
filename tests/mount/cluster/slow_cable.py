#!/usr/bin/env python3
"""slow_cable.py - joins two TAP devices by a link with a bandwidth, a delay and a long queue.

    slow_cable.py DEVICE DEVICE FILE

Makes the devices, prints "ready", and runs until it is killed. FILE has "KBIT/S ROUND-TRIP-MS", and is
read again for each packet. Many kernels lack netem, which would do the same.
"""
import collections
import fcntl
import os
import pathlib
import select
import struct
import sys
import time

TUNSETIFF, IFF_TAP, IFF_NO_PI = 0x400454CA, 0x0002, 0x1000
QUEUE_S = 5  # as in a router with far too large a buffer


def make_tap(name):
    fd = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(fd, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TAP | IFF_NO_PI))
    return fd


class Direction:
    def __init__(self, target):
        self.target = target
        self.packets = collections.deque()  # each with the time of its arrival
        self.free_at = 0.0

    def send(self, packet):
        kbit, trip_ms = map(int, pathlib.Path(sys.argv[3]).read_text().split())
        now = time.monotonic()
        if self.free_at < now + QUEUE_S:
            self.free_at = max(self.free_at, now) + len(packet) * 8 / (kbit * 1000)
            self.packets.append((self.free_at + trip_ms / 2000, packet))

    def deliver(self):
        """Returns the seconds until the next packet arrives."""
        while self.packets and self.packets[0][0] <= time.monotonic():
            try:
                os.write(self.target, self.packets.popleft()[1])
            except OSError:
                pass  # the device is not up yet
        return max(self.packets[0][0] - time.monotonic(), 0) if self.packets else QUEUE_S


one, other = make_tap(sys.argv[1]), make_tap(sys.argv[2])
directions = {one: Direction(other), other: Direction(one)}
print("ready", flush=True)
while True:
    for source in select.select(directions, [], [], min(d.deliver() for d in directions.values()))[0]:
        directions[source].send(os.read(source, 65536))
