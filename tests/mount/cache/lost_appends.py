#!/usr/bin/env python3
"""lost_appends.py DIR - appends to small values and reads them, until its input ends.

The caller cuts the node off once the program has printed a line, so that appends are lost while readers wait
for pages. Each read must have whole records, or fail.
"""

import itertools
import os
import re
import sys
import threading
import time

VALUES = 12
READERS = 3  # of each value
RECORDS_MAX = 400  # only small values are read from the page cache

stop = threading.Event()
seen = set()
written = [threading.Event() for _ in range(VALUES)]


def read(path, pause_s):
    while not stop.wait(pause_s):
        try:
            with open(path, "rb", buffering=0) as f:
                while text := f.read(16000):
                    seen.update((path, record) for record in text.splitlines(keepends=True))
        except OSError:
            time.sleep(0.002)


def append(path, is_under_way):
    for n in itertools.takewhile(lambda _: not stop.is_set(), range(RECORDS_MAX)):
        try:
            with open(path, "ab", buffering=0) as f:
                f.write(b"%07d\n" % n)
        except OSError:
            time.sleep(0.01)
        if n == 5:
            is_under_way.set()


def main():
    paths = [f"{sys.argv[1]}/{i}" for i in range(VALUES)]
    for path in paths:
        with open(path, "wb") as f:
            os.fsync(f.fileno())
    threads = [threading.Thread(target=read, args=(path, 0.002 * i)) for path in paths for i in range(READERS)]
    threads += [threading.Thread(target=append, args=pair) for pair in zip(paths, written)]
    for thread in threads:
        thread.start()
    for event in written:
        event.wait()
    print("under way", flush=True)
    sys.stdin.read()
    stop.set()
    for thread in threads:
        thread.join()

    assert seen, "nothing was read"
    wrong = [(path, record[:16]) for path, record in seen if not re.fullmatch(rb"\d{7}\n", record)]
    assert not wrong, f"nobody has written {wrong}"


main()
