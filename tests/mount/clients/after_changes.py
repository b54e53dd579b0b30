#!/usr/bin/env python3
"""after_changes.py CLUSTER CHECK - changes something on one machine, and asks another one at once.

A shell would be too slow: the other machine hears of the change within milliseconds.
"""

import contextlib
import errno
import importlib
import json
import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import node_socket

CLUSTER = Path(sys.argv[1])
NOBODY = 65534


def mount(node):
    return CLUSTER / f"mnt{node}"


def server():
    return json.loads((mount("c1") / "status/raft").read_text())["server"]


def pairs(rounds):
    """Yields a new name, the node that changes and the node that asks. Neither is the server of c1."""
    for i in range(rounds):
        one, other, *_ = {1, 2, 3} - {server()}
        for here, there in (one, "c1"), ("c1", one), (one, other):
            yield f"{sys.argv[2]}_{here}_{there}_{i}", here, there


@contextlib.contextmanager
def unheard_by(node, changer):
    """Keeps the changes from a client, also for a moment after the block, by stopping its server."""
    stopped = server()
    if node != "c1" or stopped in (0, changer):  # the client may have moved to another server
        yield
        return
    pid = int((CLUSTER / f"node{stopped}/coordd.pid").read_text())
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        threading.Timer(0.05, os.kill, (pid, signal.SIGCONT)).start()


def nobody_may_open(path):
    os.setegid(NOBODY)
    os.seteuid(NOBODY)
    try:
        os.close(os.open(path, os.O_WRONLY | os.O_CREAT))
        return True
    except OSError as error:
        assert error.errno == errno.EACCES, error
        return False
    finally:
        os.seteuid(0)
        os.setegid(0)


def renamed_queue():
    for name, here, there in pairs(2):
        (mount(there) / "queues" / name).write_text("before\n")
        with unheard_by(there, here):
            os.rename(mount(here) / "queues" / name, mount(here) / f"queues/{name}.old")
        (mount(there) / "queues" / name).write_text("after\n")
        assert (mount(here) / f"queues/{name}.old@peek").read_text() == "before\n", name
        assert (mount(here) / f"queues/{name}@peek").read_text() == "after\n", name


def removed_queue():
    for name, here, there in pairs(2):
        (mount(there) / "queues" / name).write_text("before\n")
        with unheard_by(there, here):
            (mount(here) / "queues" / name).unlink()
        subprocess.run(["touch", mount(there) / "queues" / name], check=True)
        assert (mount(here) / "queues" / name).stat().st_size == 0, name


def mode_of_queue():
    for name, here, there in pairs(1):
        for mode in 0o666, 0o600:
            (mount(there) / "queues" / name).write_text("job\n")
            with unheard_by(there, here):
                (mount(here) / "queues" / name).chmod(mode)
            assert nobody_may_open(mount(there) / "queues" / name) == (mode == 0o666), (name, oct(mode))


def mode_of_lock():
    for name, here, there in pairs(2):
        with open(mount(here) / "locks" / name, "w") as lock:
            os.fchmod(lock.fileno(), 0o600)
        assert (mount(there) / "locks" / name).stat().st_mode & 0o777 == 0o600, name
        assert not nobody_may_open(mount(there) / "locks" / name), name
        with unheard_by(there, here):
            (mount(here) / "locks" / name).chmod(0o666)
        assert nobody_may_open(mount(there) / "locks" / name), name


def await_time(path, mtime):
    """The time of a directory may be a moment old."""
    end = time.monotonic() + 2 * int(os.environ.get("COORDFS_SLOW", "1"))
    while path.stat().st_mtime != mtime:
        assert time.monotonic() < end, (path, mtime, path.stat().st_mtime)
        time.sleep(0.01)


def time_of_directory():
    for name, here, there in pairs(2):
        (mount(here) / "cache" / name).mkdir()
        for dir in "cache", f"cache/{name}":
            a, b = mount(here) / dir / "a", mount(here) / dir / "b"
            changes = [(a.touch,), (os.link, a, b), (a.unlink,), (b.rename, a), (b.mkdir,), (b.rmdir,), (a.unlink,)]
            for change, *arguments in changes:
                before = (mount(here) / dir).stat().st_mtime
                change(*arguments)
                now = (mount(here) / dir).stat().st_mtime
                assert now != before, (name, dir, change)
                await_time(mount(there) / dir, now)
        os.utime(mount(here) / "cache" / name, (1, 2))
        await_time(mount(there) / "cache" / name, 2)


def added_module():
    sys.dont_write_bytecode = True
    (mount(1) / "cache/modules").mkdir()
    for dir in "cache", "cache/modules":
        for name, here, there in pairs(4):
            name += dir.replace("/", "_")
            sys.path[0] = str(mount(there) / dir)
            (mount(here) / dir / f"{name}.py").write_text("answer = 42\n")
            await_time(mount(there) / dir, (mount(here) / dir).stat().st_mtime)
            assert importlib.import_module(name).answer == 42


def read_over_http(node, key):
    return node_socket.ask(CLUSTER / f"node{node}/http.sock", "/cache/read", {"key": key}).get("value")


def renamed_directory():
    for name, here, there in pairs(4):
        dir = mount(here) / "cache" / name
        dir.mkdir()
        (dir / "value").write_text("old")
        assert read_over_http(there, f"{name}/value") == "old", name
        dir.rename(f"{dir}.old")
        assert read_over_http(there, f"{name}/value") is None, name


def changes_in_renamed_directory():
    """After the first rename, the node may still change the value without asking, but has no right to the name."""
    changes = [("write", {"value": "2"}), ("write", {"value": "2", "sync": False}), ("add", {}), ("remove", {})]
    for verb, fields in changes:
        for name, here, there in pairs(1):
            name += f"_{verb}{len(fields)}"
            dir, at = mount(here) / "cache" / name, CLUSTER / f"node{there}/http.sock"
            assert "version" in node_socket.ask(at, "/cache/write", {"key": f"{name}.new/value", "value": "1"}), name
            os.rename(f"{dir}.new", dir)
            node_socket.ask(at, "/cache/list", {"key": ""})  # the node catches up
            with unheard_by(there, here):
                dir.rename(f"{dir}.old")
            answer = node_socket.ask(at, f"/cache/{verb}", {"key": f"{name}/value"} | fields)
            assert Path(f"{dir}.old/value").read_text() == "1", (name, answer)
            assert answer.get("error") == ("not_found" if verb == "remove" else None), (name, answer)


globals()[sys.argv[2]]()
