"""inotify(7)."""

import os
import select
import struct

from rig.system import checked, libc

MODIFY, ATTRIB, CLOSE_WRITE, MOVED_FROM, MOVED_TO, CREATE, DELETE = 0x2, 0x4, 0x8, 0x40, 0x80, 0x100, 0x200
CHANGES = MODIFY | ATTRIB | CLOSE_WRITE | MOVED_FROM | MOVED_TO | CREATE | DELETE
MISSED = ".coordfs-missed"
HEADER = struct.Struct("iIII")


class Inotify:
    def __init__(self):
        self.file = checked(libc.inotify_init1(os.O_CLOEXEC))

    def watch(self, path, mask):
        return checked(libc.inotify_add_watch(self.file, path.encode(), mask))

    def events(self, seconds):
        """Waits for events, and returns the watch and the name of each."""
        data = os.read(self.file, 1 << 16) if select.select([self.file], [], [], seconds)[0] else b""
        events, at = [], 0
        while at < len(data):
            watch, _, _, length = HEADER.unpack_from(data, at)
            at += HEADER.size + length
            events.append((watch, data[at - length:at].rstrip(b"\0").decode()))
        return events
