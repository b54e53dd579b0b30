#!/usr/bin/env python3
"""last_resort.py TREE PLANT SAID - a leader whose epoll set makes a coordd with planted_hang.c hang for good.

Its main thread waits for the mount, and so takes its SIGTERM only when that wait has ended. It then creates SAID.
"""

import fcntl
import os
import select
import signal
import sys
import threading
import time
from pathlib import Path

tree, plant, said = map(Path, sys.argv[1:])
epoll = select.epoll()
planted = threading.Event()


def on_term(*_):
    said.touch()
    os._exit(0)


def make_coordd_look(lock):
    new = plant.with_suffix(".new")
    new.write_text(f"{threading.get_native_id()} {epoll.fileno()}")
    new.rename(plant)
    planted.set()
    fcntl.flock(lock, fcntl.LOCK_EX)


signal.signal(signal.SIGTERM, on_term)
Path("/proc/self/comm").write_text('lead "er"')
leader, other, setting = open(tree / "locks/leader", "a"), open(tree / "locks/other", "a"), open(tree / "cache/setting")
fcntl.flock(leader, fcntl.LOCK_EX)
threading.Thread(target=make_coordd_look, args=[other], daemon=True).start()
planted.wait()
while plant.exists():
    time.sleep(0.01)
epoll.register(setting, select.EPOLLIN)
signal.pause()
