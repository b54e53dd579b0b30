#!/usr/bin/env python3
"""old_names.py - the cases of old_names.sh. HERE and THERE are two mounts.

usage: old_names.py churn HERE COUNT                      opens so many locks with new names
       old_names.py list FD                               reads a directory, with no other request before
       old_names.py dropped HERE THERE [SHELL-COMMAND]    the command runs before the names are removed
       old_names.py bytes HERE THERE
       old_names.py forgotten HERE THERE
       old_names.py used HERE THERE
       old_names.py mounted HERE THERE                    in a mount namespace of its own

A descriptor with O_PATH shows whether the kernel has dropped a name, without a lookup: its link in /proc
then says "(deleted)".
"""

import ctypes
import fcntl
import itertools
import os
import select
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

LIMIT_S = 20 * int(os.environ.get("COORDFS_SLOW", "1"))
IN_OPEN = 0x20
OWN = f"{os.getpid()}"
numbers = itertools.count()


def churn(here: Path, count: int) -> None:
    for _ in range(count):
        os.close(os.open(f"{here}/locks/once-{OWN}-{next(numbers)}", os.O_CREAT))


def pin(path: Path) -> int:
    return os.open(path, os.O_PATH | os.O_NOFOLLOW)


def path_of(fd: int) -> str:
    return os.readlink(f"/proc/self/fd/{fd}")


def is_held(lock: Path) -> bool:
    return subprocess.run(["flock", "-n", lock, "true"], check=False).returncode == 1


def await_dropped(pins: list[int], meanwhile: Callable[[], None]) -> None:
    end = time.monotonic() + LIMIT_S
    while left := [path_of(fd) for fd in pins if not path_of(fd).endswith(" (deleted)")]:
        assert time.monotonic() < end, f"the kernel still has {left}"
        meanwhile()


def await_a_round(here: Path, there: Path) -> None:
    """Returns when this mount knows what the other one has done, and has checked all its names since."""
    for i in range(2):
        mark = f"cache/mark-{OWN}-{i}"
        (here / mark).mkdir()
        fd = pin(here / mark)
        (there / mark).rmdir()
        await_dropped([fd], lambda: churn(here, 100))


def dropped(here: Path, there: Path, command: str = ":") -> None:
    d = f"cache/{OWN}"
    (here / d).mkdir()
    for name in ("value", "new", "moved"):
        (here / d / name).write_text(name)
    os.link(here / d / "value", here / d / "link")
    os.symlink("value", here / d / "symlink")
    os.mknod(here / d / "node")
    (here / "queues" / OWN).write_text("job\n")
    (there / "locks" / f"{OWN}-dir").mkdir()
    names = [f"{d}/{name}" for name in ("value", "link", "symlink", "node")] + [f"queues/{OWN}", f"locks/{OWN}-dir"]
    pins = [pin(here / name) for name in (*names, f"{d}/new", f"{d}/moved", f"queues/{OWN}@peek")]
    (here / d / "new").rename(here / d / "renamed")
    subprocess.run(command, shell=True, check=True)
    (there / d / "moved").rename(there / d / "elsewhere")
    for name in (*names[:-1], f"{d}/renamed"):
        (there / name).unlink()
    (there / "locks" / f"{OWN}-dir").rmdir()
    pins.append(pin(here / "locks" / f"{OWN}@sh"))
    await_dropped(pins, lambda: churn(here, 100))

    pins = [pin(here / d)]
    (there / d / "elsewhere").unlink()
    (there / d).rmdir()
    await_dropped(pins, lambda: churn(here, 100))


def large(here: Path, there: Path) -> None:
    (here / "cache" / OWN).write_bytes(b"x" * (2 << 20))
    fd = pin(here / "cache" / OWN)
    with open(here / "cache" / OWN, "rb") as f:  # otherwise a client keeps no bytes
        f.read(1)
        (there / "cache" / OWN).unlink()
        await_dropped([fd], lambda: time.sleep(0.02))


def forgotten(here: Path, there: Path) -> None:
    """The kernel forgets directories with their names, and files get the numbers of their inodes."""
    for i in range(20):
        d = f"cache/{OWN}-{i}"
        (here / d).mkdir()
        (here / d / "value").touch()
        (there / d / "value").unlink()
        (there / d).rmdir()
        assert not (here / d).exists()
        for j in range(5):
            (here / f"{d}-{j}").touch()
    await_a_round(here, there)


def used(here: Path, there: Path) -> None:
    libc = ctypes.CDLL(None)
    d = here / "cache" / OWN
    (d / "cwd").mkdir(parents=True)
    (d / "value").write_text("kept")
    (d / "removed").write_text("open")
    os.chdir(d / "cwd")
    with (
        open(d / "value") as value,
        open(d / "removed") as removed,
        open(here / "locks" / f"{OWN}-free", "a") as free,
        open(here / "locks" / f"{OWN}-held", "a") as held,
    ):
        fcntl.flock(held, fcntl.LOCK_EX)
        paths = {f.fileno(): path_of(f.fileno()) for f in (value, free, held)}
        inotify = libc.inotify_init()
        with open(here / "locks" / f"{OWN}-watched", "a") as watched:
            assert libc.inotify_add_watch(inotify, f"/proc/self/fd/{watched.fileno()}".encode(), IN_OPEN) > 0
        cwd = os.getcwd()
        (there / "cache" / OWN / "removed").unlink()
        (there / "cache" / OWN / "cwd").rename(there / "cache" / OWN / "moved")

        await_a_round(here, there)

        assert paths == {fd: path_of(fd) for fd in paths}
        assert (value.read(), removed.read(), os.getcwd()) == ("kept", "open", cwd)
        Path("file").write_text("in the moved directory")
        assert (there / "cache" / OWN / "moved" / "file").exists()
        fcntl.flock(free, fcntl.LOCK_EX)
        for name in ("free", "held"):
            assert is_held(there / "locks" / f"{OWN}-{name}")
        assert not select.select([inotify], [], [], 0)[0]
        os.close(os.open(here / "locks" / f"{OWN}-watched", os.O_CREAT))
        assert select.select([inotify], [], [], 0)[0], "the watch has ended"


def mounted(here: Path, there: Path) -> None:
    d = here / "cache" / OWN
    (d / "covered").mkdir(parents=True)
    (d / "lock").touch()
    subprocess.run(["mount", "-t", "tmpfs", "none", d / "covered"], check=True)
    with open(here / "locks" / OWN, "a") as f:
        fcntl.flock(f, fcntl.LOCK_EX)
        subprocess.run(["mount", "--bind", here / "locks" / OWN, d / "lock"], check=True)

    await_a_round(here, there)

    assert (d / "covered").is_mount()
    with open(d / "lock") as f:
        fcntl.flock(f, fcntl.LOCK_EX)
        assert is_held(there / "locks" / OWN)


if __name__ == "__main__":
    if sys.argv[1] == "churn":
        churn(Path(sys.argv[2]), int(sys.argv[3]))
    elif sys.argv[1] == "list":
        getdents = ctypes.CDLL(None).getdents64
        print("ready", flush=True)
        getdents(int(sys.argv[2]), ctypes.create_string_buffer(4096), 4096)
    else:
        cases: dict[str, Callable[..., None]] = {
            "dropped": dropped, "bytes": large, "forgotten": forgotten, "used": used, "mounted": mounted}
        cases[sys.argv[1]](Path(sys.argv[2]), Path(sys.argv[3]), *sys.argv[4:])
