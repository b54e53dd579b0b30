#!/usr/bin/env python3
"""new_directories.py SOCKET DIR: commits make directories in DIR, right below cache/, until this program is killed.

Threads look each one up as it appears. If DIR is watched, such a lookup waits for the directory's event.
"""

import contextlib
import itertools
import json
import os
import subprocess
import sys
import threading

socket, top = sys.argv[1:]
newest = 0


def look_up():
    while True:
        with contextlib.suppress(OSError):
            os.stat(f"{top}/{newest}/value")


for _ in range(2):
    threading.Thread(target=look_up, daemon=True).start()
for newest in itertools.count():
    body = json.dumps({"write": [{"key": f"{os.path.basename(top)}/{newest}/value", "value": "1"}]})
    subprocess.run(["curl", "-s", "--unix-socket", socket, "-d", body, "http://localhost/cache/commit"],
                   stdout=subprocess.DEVNULL, check=False)
