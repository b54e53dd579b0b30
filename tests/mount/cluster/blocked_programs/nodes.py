"""nodes.py - the paths of the node under test and of another one, and a probe that uses the first one all the time."""
import fcntl
import json
import mmap
import os
import sys
import time

from processes import LIMIT_S, spawn
from waiting import comes_true

CLUSTER = sys.argv[1]
HERE, THERE = f"{CLUSTER}/mnt2", f"{CLUSTER}/mnt1"
SOCKET = f"{CLUSTER}/node2/http.sock"


def open_lock(mount, name):
    return os.open(f"{mount}/locks/{name}", os.O_RDWR | os.O_CREAT)


def take(mount, name):
    fd = open_lock(mount, name)
    fcntl.flock(fd, fcntl.LOCK_EX)
    return fd


def write(path, data):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o755)
    os.write(fd, data)
    os.close(fd)


def post(connection, path, **fields):
    connection.request("POST", path, json.dumps(fields))
    response = connection.getresponse()
    body = response.read()
    assert response.status == 200, f"{path}: {response.status} {body}"


class Probe:
    """Reads a file for which coordd needs no other node."""

    def __init__(self):
        self.count = memoryview(mmap.mmap(-1, 8)).cast("Q")
        spawn(self.run)

    def run(self):
        while True:
            try:
                with open(f"{HERE}/status/raft") as report:
                    self.count[0] += "leader" in json.load(report)
            except (OSError, ValueError):
                pass  # coordd is being replaced, or has gone
            time.sleep(0.02)

    def is_answered(self):
        enough = self.count[0] + 2  # the first may have had its answer already
        assert comes_true(lambda: self.count[0] >= enough, seconds=LIMIT_S), "the mount does not answer"
