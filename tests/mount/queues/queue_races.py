#!/usr/bin/env python3
"""queue_races.py QUEUE ROUNDS [NEW-NAME] - creates and removes a queue in a loop, while other nodes do the same.

With NEW-NAME, it renames the queue before it removes it. The creation must succeed. The other calls may find no queue,
but must not fail for another reason.
"""

import contextlib
import os
import sys

path, rounds = sys.argv[1], int(sys.argv[2])
last_path = sys.argv[3] if len(sys.argv) > 3 else path

for _ in range(rounds):
    os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o666))
    with contextlib.suppress(FileNotFoundError):
        if last_path != path:
            os.rename(path, last_path)
        os.unlink(last_path)
