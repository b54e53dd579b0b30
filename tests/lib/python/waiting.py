"""waiting.py - waits for conditions, for the Python programs of mount tests."""
import os
import time

LIMIT_S = 60 * int(os.environ.get("COORDFS_SLOW", "1"))


def comes_true(condition, *args, seconds=LIMIT_S):
    """Repeats the call until its result is true. Returns whether that was in time."""
    end, pause = time.monotonic() + seconds, 0.002
    while not condition(*args):
        if time.monotonic() > end:
            return False
        time.sleep(pause)
        pause = min(pause * 1.2, 0.05)
    return True


def until(condition, *args, seconds=LIMIT_S):
    assert comes_true(condition, *args, seconds=seconds), "not in time"
