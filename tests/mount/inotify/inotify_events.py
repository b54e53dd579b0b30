#!/usr/bin/env python3
"""inotify_events.py - the cases of inotify_events.sh.

usage: inotify_events.py CASE CLUSTER MACHINE

Node 1 makes the changes, and programs on MACHINE watch. $TREE is its mount, if it is no part of CLUSTER.
"""

import concurrent.futures
import contextlib
import ctypes
import fcntl
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from watch import LIBC, MISSED, Watch, get, put, stopped, until, workers

CASE, CLUSTER, MACHINE = sys.argv[1:]
MOUNT, DATA = os.environ.get("TREE", f"{CLUSTER}/mnt{MACHINE}"), f"{CLUSTER}/node{MACHINE}"
THERE, HERE = (f"{mount}/cache/{CASE}-{MACHINE}" for mount in (f"{CLUSTER}/mnt1", MOUNT))
RENAME_EXCHANGE = 2

# Each runs in a directory with the value f, the directory sub and the symbolic link link, beside the value outside
# and the directory beside.
AS_ON_A_DISK = [
    "echo 1 >new && sync new",
    "echo 2 >f && sync f",
    "echo 3 >>f && sync f",
    "truncate -s 1 f && sync f",
    "chmod 600 f && sync f",
    "echo 4 >t && sync t && mv t f",
    "mv f g",
    "mv f sub/f",
    "mv f ../away",
    "mv ../outside f",
    "rm f",
    "mkdir new",
    "rmdir sub",
    "mv sub other",
    "mv sub ../away",
    "mv ../beside new",
    "mv -T ../beside sub",
    "chmod 700 sub",
    "ln -s f new",
    "ln f new && rm new",
    "ln -s x new && mv -T new link",
    "rm -r ../d",
]
OTHERWISE = {
    "touch f && sync f": {"d ATTRIB f", "f ATTRIB"},
}


def script(*words):
    path = os.path.join(os.path.dirname(__file__), "../../../mount-cluster.sh")
    subprocess.run([path, *words, "--dir", CLUSTER], check=True)


def mc(verb, machine=MACHINE):
    script(verb, machine)


def coordd(machine=MACHINE):
    return int(get(f"{CLUSTER}/node{machine}/coordd.pid"))


def lag_s(status=f"{MOUNT}/status"):
    return float(get(f"{status}/metrics").split("\ncoordfs_inotify_lag_seconds ")[1].split()[0])


def watch_dirs(*names, **values):
    """Makes and watches the directories, each with the value f. `values`: further labels and paths."""
    for name in names:
        os.makedirs(f"{THERE}/{name}")
        put(f"{THERE}/{name}/f", "old")
    paths = {name: name for name in names} | values
    watch = Watch(**{label: f"{HERE}/{path}" for label, path in paths.items()})
    for name in names:
        watch.rest(name, f"{THERE}/{name}")
    return watch


def commit(values=(), links=(), **fields):
    """Writes these paths below THERE in one step, and returns the answer."""
    top = os.path.basename(THERE)
    writes = [{"key": f"{top}/{path}", "value": "new"} for path in values]
    writes += [{"key": f"{top}/{path}", "value": "new", "type": "link"} for path in links]
    curl = ["curl", "-sS", "--unix-socket", f"{CLUSTER}/node1/http.sock", "-d", "@-"]
    body = json.dumps({"write": writes, **fields})
    answer = json.loads(subprocess.check_output([*curl, "http://localhost/cache/commit"], input=body, text=True))
    assert "error" not in answer, answer
    return answer


def change(command, top, watched):
    os.makedirs(f"{top}/d/sub")
    os.mkdir(f"{top}/beside")
    put(f"{top}/d/f", "old")
    put(f"{top}/outside", "old")
    os.symlink("f", f"{top}/d/link")
    watch = Watch(d=f"{watched}/d", f=f"{watched}/d/f", sub=f"{watched}/d/sub", beside=f"{watched}/beside")
    subprocess.run(command, shell=True, cwd=f"{top}/d", check=True)
    return watch


def changes_raise_the_events_of_a_local_disk():
    for i, command in enumerate([*AS_ON_A_DISK, *OTHERWISE]):
        with tempfile.TemporaryDirectory(dir=os.path.dirname(CLUSTER)) as disk:
            wanted = OTHERWISE.get(command) or set(change(command, disk, disk).read())
        watch = change(command, f"{THERE}/{i}", f"{HERE}/{i}")
        got = watch.take(*wanted)
        got += watch.rest("d", f"{THERE}/{i}/d") if os.path.exists(f"{THERE}/{i}/d") else []
        assert set(got) == wanted, (command, got, wanted)
    watch = watch_dirs("a", "b")
    paths = [f"{THERE}/{name}/f".encode() for name in "ab"]
    assert LIBC.renameat2(0, paths[0], 0, paths[1], RENAME_EXCHANGE) == 0, ctypes.get_errno()
    watch.take("a MOVED_FROM f", "b MOVED_TO f", "b MOVED_FROM f", "a MOVED_TO f")
    os.link(f"{THERE}/a/f", f"{THERE}/b/second")
    put(f"{THERE}/b/second", "through its second name")
    watch.take("b CLOSE_WRITE second")


def a_change_on_the_own_mount_is_reported_once():
    watch = watch_dirs("d")
    put(f"{HERE}/d/new", "1")
    put(f"{HERE}/d/f", "2", "a")
    os.chmod(f"{HERE}/d/f", 0o600)
    os.rename(f"{HERE}/d/f", f"{HERE}/d/g")
    os.mkdir(f"{HERE}/d/sub")
    os.chmod(f"{HERE}/d/sub", 0o700)
    os.unlink(f"{HERE}/d/g")
    wanted = "CREATE new,MODIFY new,CLOSE_WRITE new,MODIFY f,CLOSE_WRITE f,ATTRIB f,"
    wanted += "MOVED_FROM f,MOVED_TO g,CREATE sub/,ATTRIB sub/,DELETE g"
    got = watch.rest("d", f"{THERE}/d")
    assert got == [f"d {event}" for event in wanted.split(",")], got


def a_writer_is_heard_under_the_name_that_another_machine_gave():
    watch = watch_dirs("a", "b", "c", "d")
    for old, new, flags in ("a/f", "a/g", 0), ("b/f", "a/h", 0), ("c/f", "d/f", RENAME_EXCHANGE):
        label, name = new.split("/")
        paths = [f"{THERE}/{path}".encode() for path in ((new, old) if flags else (old, new))]
        with open(f"{HERE}/{old}", "ab", 0) as writer:
            with stopped(*workers(DATA)):  # the lookup comes before the event
                assert LIBC.renameat2(0, paths[0], 0, paths[1], flags) == 0, ctypes.get_errno()
                os.path.exists(f"{HERE}/{old}")
            watch.rest(label, f"{THERE}/{label}")
            os.fchmod(writer.fileno(), 0o600)
            os.fsync(writer.fileno())
            watch.take(f"{label} ATTRIB {name}")
            writer.write(b"last")
            os.fsync(writer.fileno())
        watch.take(f"{label} MODIFY {name}", f"{label} CLOSE_WRITE {name}")
    for label in "abcd":
        watch.rest(label, f"{THERE}/{label}")
    put(f"{HERE}/a/g", "a later writer is heard once", "a")
    got = watch.rest("a", f"{THERE}/a")
    assert got == ["a MODIFY g", "a CLOSE_WRITE g"], got


def a_writer_that_came_before_the_event_is_heard_after_a_local_rename():
    watch = watch_dirs("d")
    for old, new, flags in ("job", "claimed", 0), ("second", "f", RENAME_EXCHANGE):
        with stopped(*workers(DATA)):
            put(f"{THERE}/d/{old}", "work")
            writer = os.open(f"{HERE}/d/{old}", os.O_WRONLY)
        watch.rest("d", f"{THERE}/d")
        paths = [f"{HERE}/d/{name}".encode() for name in ((new, old) if flags else (old, new))]
        assert LIBC.renameat2(0, paths[0], 0, paths[1], flags) == 0, ctypes.get_errno()
        watch.rest("d", f"{THERE}/d")
        os.write(writer, b"done")
        os.close(writer)
        watch.take(f"d MODIFY {new}", f"d CLOSE_WRITE {new}")
        watch.rest("d", f"{THERE}/d")


def the_last_event_of_a_name_fits_its_last_state():
    watch = watch_dirs("d")
    with stopped(*workers(DATA)):
        os.unlink(f"{THERE}/d/f")
        os.mknod(f"{HERE}/d/f")
    got = watch.rest("d", f"{THERE}/d")
    assert "d DELETE f" in got and got[-1] == "d CREATE f", got


def a_read_after_an_event_is_not_older():
    watch = watch_dirs("d")
    for i in range(10):
        put(f"{THERE}/d/t", str(i) * (10 - i))
        os.rename(f"{THERE}/d/t", f"{THERE}/d/f")
        watch.take("d MOVED_TO f")
        assert get(f"{HERE}/d/f") == str(i) * (10 - i) and "t" not in os.listdir(f"{HERE}/d")


def a_watch_outlasts_a_reader_of_an_old_version():
    watch = watch_dirs("d", f="d/f")
    put(f"{THERE}/d/f", "old\n" * 100)
    with open(f"{HERE}/d/f", "rb", 0) as reader:
        reader.read(4)
        put(f"{THERE}/d/f", "new")
        assert get(f"{HERE}/d/f") == "new"
        watch.rest("d", f"{THERE}/d")
        assert reader.read() == b"old\n" * 99
    for mount in (HERE, THERE):
        put(f"{mount}/d/f", mount)
        assert "f MODIFY" in watch.rest("d", f"{THERE}/d")
        put(f"{THERE}/d/other", "other")
        swaps = ("f", "other", RENAME_EXCHANGE)
        for old, new, flags in ("f", "g", 0), ("g", "f", 0), swaps, swaps:
            paths = [f"{mount}/d/{name}".encode() for name in (old, new)]
            assert LIBC.renameat2(0, paths[0], 0, paths[1], flags) == 0, ctypes.get_errno()
            got = [event for event in watch.rest("d", f"{THERE}/d") if event.startswith("f ")]
            assert got == ["f MOVE_SELF"], (mount, old, new, got)
    os.unlink(f"{THERE}/d/f")
    watch.take("f DELETE_SELF")


def a_flood_ends_with_the_last_state():
    watch = watch_dirs("d", "quiet", f="d/f")
    put(f"{THERE}/d/f", "now the writer does not need the watcher's machine")
    watch.rest("d", f"{THERE}/d")
    with stopped(coordd()), concurrent.futures.ThreadPoolExecutor() as threads:
        list(threads.map(os.mknod, (f"{THERE}/d/{i}" for i in range(1100))))
        put(f"{THERE}/d/f", "last")
        list(threads.map(os.unlink, (f"{THERE}/d/{i}" for i in range(100))))
        os.rename(f"{THERE}/d/1099", f"{THERE}/d/moved")
        os.mknod(f"{THERE}/quiet/new")
    got = watch.take("f MODIFY", "d CLOSE_WRITE f", "d MOVED_TO moved", "d MOVED_FROM 1099", "quiet CREATE new")
    got += watch.rest("d", f"{THERE}/d")
    last = {name: kind for _, kind, name in (event.split() for event in got if event.startswith("d "))}
    wanted = {str(i): "DELETE" if i < 100 else "CREATE" for i in range(1099)}
    assert last == wanted | {"1099": "MOVED_FROM", "moved": "MOVED_TO", "f": "CLOSE_WRITE"}
    assert [event for event in got if event.startswith("quiet")] == ["quiet CREATE new"]


def a_busy_directory_does_not_delay_a_quiet_one():
    watch = watch_dirs("busy", "quiet")
    cache = os.open(f"{MOUNT}/cache", os.O_PATH)
    with covered():
        for i in range(200):
            os.mknod(f"{THERE}/busy/{i}")
        os.mknod(f"{THERE}/quiet/new")
        os.listdir(f"/proc/self/fd/{cache}")  # the machine has applied the changes
    got = watch.take("busy CREATE 199", "quiet CREATE new")
    assert got.index("quiet CREATE new") < 50, got


def has_session(client):
    return any(session["node"] == client for session in json.loads(get(f"{CLUSTER}/mnt1/status/clients"))["clients"])


def a_new_value_that_is_lost_is_deleted():
    """Other machines get a new value at its close, or after a second. In that case this tries again."""
    watch = watch_dirs("d")
    client, pid = json.loads(get(f"{MOUNT}/status/raft"))["id"], int(os.environ["COORDD_PID"])
    for name in range(10):
        with contextlib.suppress(OSError), open(f"{HERE}/d/{name}", "wb"), stopped(pid):
            until(lambda: not has_session(client))
        until(lambda: has_session(client))
        if not os.path.exists(f"{THERE}/d/{name}"):
            watch.take(f"d CREATE {name}", f"d DELETE {name}")
            return
    raise AssertionError("no value was lost")


def has_text(path, text):
    with contextlib.suppress(OSError):
        return get(path) == text


def a_write_that_is_lost_in_a_kill_raises_an_event():
    watch = watch_dirs("d")
    put(f"{HERE}/d/g", "old")  # a server that has used a value would get the next write, too
    os.link(f"{HERE}/d/g", f"{HERE}/d/link")
    file = os.open(f"{HERE}/d/g", os.O_WRONLY | os.O_APPEND)  # a close would have the write saved
    os.write(file, b", and more")
    watch.rest("d", f"{THERE}/d")
    os.kill(int(os.environ["COORDD_PID"]), signal.SIGKILL)
    until(lambda: has_text(f"{HERE}/d/g", "old"))
    watch.take("d MODIFY g", "d MODIFY link")


LOSABLE = {
    "appended": lambda file: os.pwrite(file, b", and more", 3),
    "overwritten": lambda file: os.pwrite(file, b"n", 0),
    "shortened": lambda file: os.ftruncate(file, 1),
    "extended": lambda file: os.ftruncate(file, 9),
    "mode": lambda file: os.fchmod(file, 0o600),
    "time": lambda file: os.utime(file, (1, 1)),
}


def each_kind_of_lost_change_raises_an_event_each_time():
    client, pid = json.loads(get(f"{MOUNT}/status/raft"))["id"], int(os.environ["COORDD_PID"])
    directory = watch_dirs("d")
    for _ in range(2):
        for name in LOSABLE:
            put(f"{HERE}/d/{name}", "old")
        files = {name: os.open(f"{HERE}/d/{name}", os.O_WRONLY) for name in LOSABLE}  # a close would save the change
        directory.rest("d", f"{THERE}/d")
        for name, make_change in LOSABLE.items():
            make_change(files[name])
        with stopped(pid):
            directory.take()
            until(lambda: not has_session(client))
        until(lambda: has_session(client))
        directory.take(*(f"d MODIFY {name}" for name in LOSABLE))
        for name in LOSABLE:
            until(lambda name=name: has_text(f"{HERE}/d/{name}", "old"))


def a_reader_hears_that_the_write_of_another_machine_is_lost():
    """The write meets the reader at another step in each round, and may be saved before the kill."""
    watch, lost = watch_dirs("d"), 0
    for name in range(10):
        put(f"{THERE}/d/{name}", "old")
        watch.rest("d", f"{THERE}/d")
        # A close would have the write saved, and so would a child of the process that has the file open.
        append = ["dd", f"of={THERE}/d/{name}", "oflag=append", "conv=notrunc", "bs=100", "status=none"]
        with subprocess.Popen(append, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0) as writer:
            writer.stdin.write(b", and more")
            while get(f"{HERE}/d/{name}") == "old":
                assert writer.poll() is None
            with stopped(*map(coordd, "123")):
                for node in "123":
                    mc("kill", node)
            script("up")
            if get(f"{HERE}/d/{name}") == "old":
                watch.take(f"d MODIFY {name}")
                lost += 1
    assert lost > 0


def watches_survive_a_restart_and_a_kill():
    watch = watch_dirs("written", "removed", "renamed", "quiet", "removed/sub", w="written/f", r="removed/f")
    mc("restart")
    put(f"{THERE}/written/f", "after the restart")
    got = watch.take("w MODIFY", "written CLOSE_WRITE f") + watch.rest("quiet", f"{THERE}/quiet")
    assert all(event.startswith("w") for event in got), got
    with covered():  # no event is raised before the kill
        put(f"{THERE}/written/f", "before the kill")
        os.unlink(f"{THERE}/removed/f")
        os.rename(f"{THERE}/renamed/f", f"{THERE}/renamed/g")
        os.rename(f"{THERE}/removed/sub", f"{THERE}/renamed/sub")
        mc("kill")
    mc("start")
    got = watch.take("w MODIFY", "written CLOSE_WRITE f", "r DELETE_SELF", "removed DELETE f", "renamed MOVED_TO g",
                     "removed MOVED_FROM sub/", "renamed MOVED_TO sub/", "removed/sub MOVE_SELF")
    assert not any(event.startswith("quiet") for event in got + watch.rest("quiet", f"{THERE}/quiet"))


def the_events_of_a_commit_survive_a_kill():
    """Both commits have staged their files before an event that is raised, and end after it."""
    watch = watch_dirs("d")
    before, during = (commit([f"d/{name}/f"], [f"d/{name}-link"], more=True) for name in ("before", "during"))
    watch.rest("d", f"{THERE}/d")
    with covered():
        commit(**before)
        mc("kill")
    commit(**during)
    mc("start")
    watch.take("d MOVED_TO before/", "d MOVED_TO before-link", "d MOVED_TO during/", "d MOVED_TO during-link")


@contextlib.contextmanager
def covered():
    """Mounts a local directory with the same names over the mount point, and checks that it stays as it is."""

    def tree():
        return subprocess.check_output(["find", cover, "-printf", "%p %C@\n"])

    with tempfile.TemporaryDirectory(dir=os.path.dirname(CLUSTER)) as cover:
        shutil.copytree(THERE, f"{cover}/cache/{os.path.basename(THERE)}")
        before = tree()
        assert LIBC.mount(cover.encode(), MOUNT.encode(), None, 4096, None) == 0, ctypes.get_errno()  # MS_BIND
        try:
            yield
        finally:
            assert LIBC.umount2(MOUNT.encode(), 2) == 0, ctypes.get_errno()  # MNT_DETACH
        assert tree() == before


def events_wait_while_the_mount_is_covered():
    watch = watch_dirs("d")
    status = os.open(f"{MOUNT}/status", os.O_PATH)
    with covered():
        os.unlink(f"{THERE}/d/f")
        os.mkdir(f"{THERE}/d/new")
        until(lambda: "the mount is covered" in get(f"/proc/self/fd/{status}/problems"))
        until(lambda: os.path.exists(f"{CLUSTER}/seen-late"))
        assert lag_s(f"/proc/self/fd/{status}") >= 10
    watch.take("d DELETE f", "d CREATE new/")


def a_blocked_directory_does_not_block_others():
    watch = watch_dirs("blocked", "other")
    for pid in workers(DATA):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    until(lambda: not workers(DATA))
    watch.rest("other", f"{THERE}/other")
    with stopped(*workers(DATA)):
        os.mknod(f"{THERE}/blocked/new")
        os.rename(f"{THERE}/blocked/f", f"{THERE}/other/g")
        os.mknod(f"{THERE}/other/new")
        watch.take("other MOVED_TO g", "other CREATE new")
        mc("stop")
        until(lambda: not workers(DATA))
    mc("start")


def programs_run_and_keep_their_directory():
    watch = watch_dirs("d")
    shutil.copy("/bin/true", f"{THERE}/d/run")
    for i in range(30):
        put(f"{THERE}/d/run", "\0", "a")
        subprocess.run([f"{HERE}/d/run"], check=True)  # the call for the event is in flight
        os.mkdir(f"{THERE}/d/{i}")
        os.chdir(f"{HERE}/d/{i}")
        watch.rest("d", f"{THERE}/d")
        assert os.getcwd() == f"{HERE}/d/{i}"
    with stopped(*workers(DATA)):  # the program is certainly there first
        os.mkdir(f"{THERE}/d/late")
        os.chdir(f"{HERE}/d/late")
        os.mkdir(f"{THERE}/d/seen")
        os.stat(f"{HERE}/d/seen")
    watch.take("d ATTRIB late/", f"d DELETE {MISSED}", "d CREATE seen/")
    assert os.getcwd() == f"{HERE}/d/late"
    os.rename(f"{THERE}/d/late", f"{THERE}/d/renamed")
    watch.take("d MOVED_TO renamed/")
    assert os.getcwd() == f"{HERE}/d/renamed"
    watch = watch_dirs("from", "to")
    os.mkdir(f"{HERE}/from/job")
    os.chdir(f"{HERE}/from/job")
    os.rename(f"{THERE}/from/job", f"{THERE}/to/job")
    assert watch.take("to MOVED_TO job/")[-2:] == ["from MOVED_FROM job/", "to MOVED_TO job/"]
    assert os.getcwd() == f"{HERE}/to/job"
    with stopped(*workers(DATA)):  # a program finds it first
        os.mknod(f"{THERE}/from/first")
        os.rename(f"{THERE}/to/job", f"{THERE}/from/job")
        os.stat(f"{HERE}/from/job")
    watch.take("to DELETE job/", "from ATTRIB job/")
    assert os.getcwd() == f"{HERE}/from/job"
    watch.rest("from", f"{THERE}/from")
    with stopped(*workers(DATA)):  # and no call takes it from its present name
        os.mknod(f"{THERE}/from/second")
        os.rename(f"{THERE}/from/job", f"{THERE}/to/job")
        os.rename(f"{THERE}/to/job", f"{THERE}/from/job")
        os.stat(f"{HERE}/from/job")
    assert "to MOVED_TO job/" not in watch.take("to DELETE job/", "from ATTRIB job/")
    assert os.getcwd() == f"{HERE}/from/job"


def a_moved_directory_keeps_its_watches():
    watch = watch_dirs("from", "to", "from/job", "from/job/sub")
    for old, new in (("from", "to"), ("to", "from")):
        os.rename(f"{THERE}/{old}/job", f"{THERE}/{new}/job")
        os.mknod(f"{THERE}/{new}/job/{new}")
        os.mknod(f"{THERE}/{new}/job/sub/{new}")
        wanted = {f"{old} MOVED_FROM job/", f"{new} MOVED_TO job/", "from/job MOVE_SELF"}
        wanted |= {f"from/job CREATE {new}", f"from/job/sub CREATE {new}"}
        assert set(watch.take(*wanted)) == wanted
    paths = [f"{THERE}/{name}".encode() for name in ("from/job", "to/f")]
    assert LIBC.renameat2(0, paths[0], 0, paths[1], RENAME_EXCHANGE) == 0, ctypes.get_errno()
    watch.take("from MOVED_FROM job/", "to MOVED_TO f/", "to MOVED_FROM f", "from MOVED_TO job", "from/job MOVE_SELF")


def inotifywait_prints_the_new_path_of_a_moved_directory():
    def await_line(line):
        until(lambda: f"{line}\n" in get(output.name))

    watch = watch_dirs("from", "to", "from/job", "from/job/sub")
    command = ["inotifywait", "-m", "-r", "-e", "create,move", "--format", "%e %w%f", HERE]
    with tempfile.NamedTemporaryFile() as output, subprocess.Popen(command, stdout=output, stderr=output) as program:
        try:
            await_line("Watches established.")
            os.rename(f"{THERE}/from/job", f"{THERE}/to/job")
            watch.take("to MOVED_TO job/")
            os.mknod(f"{THERE}/to/job/sub/new")
            await_line(f"CREATE {HERE}/to/job/sub/new")
        finally:
            program.kill()


def an_event_in_a_forgotten_parent_makes_no_rename_fail():
    """The call for the event puts the directory into an inode of its parent that no program has seen."""
    watch = watch_dirs("doing", "done", "todo/job")
    subprocess.run(["mount", "--internal-only", "-o", "remount", MOUNT], check=True)  # drops unused entries
    for i in range(20):  # they get the numbers of the forgotten inodes
        os.mkdir(f"{HERE}/done/{i}")
    os.chmod(f"{THERE}/todo/job", 0o700)
    watch.take("todo/job ATTRIB")
    until(lambda: lag_s() == 0)
    with stopped(*workers(DATA)):
        os.rename(f"{THERE}/todo/job", f"{THERE}/doing/job")
        os.rename(f"{HERE}/doing/job", f"{HERE}/done/job")
    os.mknod(f"{THERE}/done/job/new")
    watch.take("todo/job CREATE new")


def a_program_does_not_overtake_a_move():
    """Unless the move takes as long as a program waits for it."""
    watch = watch_dirs("from", "to", "from/job")
    for old, new in (("from", "to"), ("to", "from")) * 5:
        began = time.monotonic()
        os.rename(f"{THERE}/{old}/job", f"{THERE}/{new}/job")
        os.listdir(f"{MOUNT}/cache")  # the machine has applied the change
        os.stat(f"{HERE}/{new}/job")
        is_slow = time.monotonic() - began >= 0.2
        until(lambda: lag_s() == 0)
        got = watch.rest(new, f"{THERE}/{new}")
        assert f"{new} MOVED_TO job/" in got or is_slow, got


def a_program_does_not_overtake_the_new_directory_of_a_commit():
    """Unless its event takes as long as a program waits for it."""
    watch = watch_dirs("d")
    for name in "new", "newer", "newest":
        last_part = commit([*(f"d/{i}" for i in range(20)), f"d/{name}/f"], more=True)
        began = time.monotonic()
        commit(**last_part)
        os.listdir(f"{MOUNT}/cache")  # the machine has applied the change
        os.chdir(f"{HERE}/d/{name}")
        is_slow = time.monotonic() - began >= 0.2
        until(lambda: lag_s() == 0)
        got = watch.rest("d", f"{THERE}/d")
        assert got[0] == f"d CREATE {name}/" or (is_slow and f"d ATTRIB {name}/" in got), got


def a_committed_value_has_not_moved():
    watch = watch_dirs("d")
    with stopped(*workers(DATA)):  # the watch comes before the events
        commit(["d/f"])
        own = Watch(f=f"{HERE}/d/f")
    watch.take("d MOVED_TO f", "d CLOSE_WRITE f")
    assert "f MOVE_SELF" not in own.read()


@contextlib.contextmanager
def slow_rename():
    """A rename between two directories waits on this machine, as a stopped client has the value that it replaces."""
    for name in "slow", "slower":
        os.mkdir(f"{THERE}/{name}")
        put(f"{THERE}/{name}/f", name)
    get(f"{CLUSTER}/mntc1/cache/{os.path.basename(THERE)}/slower/f")
    for name in "slow", "slower":
        get(f"{HERE}/{name}/f")
    command = [sys.executable, "-c", "import os, sys; os.rename(*sys.argv[1:])", f"{HERE}/slow/f", f"{HERE}/slower/f"]
    with contextlib.ExitStack() as after, stopped(int(get(f"{CLUSTER}/nodec1/coordd.pid"))):
        mover = after.enter_context(subprocess.Popen(command))
        until(lambda: "vfs_rename" in get(f"/proc/{mover.pid}/stack"))
        yield
        assert mover.poll() is None


def a_move_waits_for_a_slow_request():
    watch = watch_dirs("from", "to", "from/job")
    os.chdir(f"{HERE}/from/job")
    with slow_rename():
        os.rename(f"{THERE}/from/job", f"{THERE}/to/job")
        until(lambda: lag_s() >= 2.5 or watch.read())  # longer than all retries
        assert os.getcwd() == f"{HERE}/from/job"
    watch.take("from MOVED_FROM job/", "to MOVED_TO job/")
    assert os.getcwd() == f"{HERE}/to/job"


def an_open_substitute_keeps_its_lock_and_takes_no_watch():
    def is_locked():
        other = os.open(f"{HERE}/to/job", os.O_RDONLY)
        try:
            fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
        finally:
            os.close(other)
        return False

    early = watch_dirs("from", "to", "from/job")
    with slow_rename():
        os.rename(f"{THERE}/from/job", f"{THERE}/to/job")
        holder = os.open(f"{HERE}/to/job", os.O_RDONLY)
    assert int(get(f"{MOUNT}/status/metrics").split('guess="move_was_refused"}')[1].split()[0]) > 0
    fcntl.flock(holder, fcntl.LOCK_EX)
    early.take("from MOVED_FROM job/", "to MOVED_TO job/")
    watch = Watch(job=f"{HERE}/to/job")
    os.mknod(f"{THERE}/to/job/new")
    watch.take("job CREATE new")
    assert is_locked()
    mc("restart")
    assert is_locked()
    os.close(holder)
    assert not is_locked()
    os.mknod(f"{HERE}/to/job/own")
    watch.take("job CREATE own")


def events_wait_while_the_mount_is_read_only():
    watch = watch_dirs("d")
    subprocess.run(["mount", "--bind", "-o", "ro", MOUNT, MOUNT], check=True)
    try:
        os.unlink(f"{THERE}/d/f")
        until(lambda: "has become read-only" in get(f"{MOUNT}/status/problems"))
    finally:
        assert LIBC.umount2(MOUNT.encode(), 2) == 0, ctypes.get_errno()  # MNT_DETACH
    watch.take("d DELETE f")


def a_restart_raises_the_waiting_events_first():
    """The kernel has none of the names, so the successor could not find them."""
    names = [str(i) for i in range(20)]
    os.makedirs(f"{THERE}/d")
    for name in names:
        os.mknod(f"{THERE}/d/{name}")
    watch = watch_dirs("other", d="d")
    pids, log = workers(DATA), f"{DATA}/coordd.log"
    drains = get(log).count("relay.drains")
    with concurrent.futures.ThreadPoolExecutor() as threads:
        with stopped(*pids):
            for name in names:
                os.unlink(f"{THERE}/d/{name}")
            os.listdir(HERE)  # the machine has applied the changes
            began = time.monotonic()
            restart = threads.submit(mc, "restart")
            until(lambda: get(log).count("relay.drains") > drains)
        until(lambda: not set(pids) & set(workers(DATA)))
        in_time = time.monotonic() - began < 1
        restart.result()
    got = watch.rest("d", f"{THERE}/d")
    assert {f"d DELETE {name}" for name in names} <= set(got) or (not in_time and f"d DELETE {MISSED}" in got), got


def no_call_reaches_another_mount():
    watch = watch_dirs("d", "d/sub", f="d/f")
    with tempfile.TemporaryDirectory(dir=os.path.dirname(CLUSTER)) as disk, contextlib.ExitStack() as mounts:
        put(f"{disk}/f", "local")
        local = Watch(disk=disk, f=f"{disk}/f")
        for source, target in ((disk, f"{HERE}/d/sub"), (f"{disk}/f", f"{HERE}/d/f")):
            assert LIBC.mount(source.encode(), target.encode(), None, 4096, None) == 0, ctypes.get_errno()  # MS_BIND
            mounts.callback(LIBC.umount2, target.encode(), 2)  # MNT_DETACH
        os.unlink(f"{THERE}/d/sub/f")
        put(f"{THERE}/d/f", "new")
        until(lambda: "a mount in cache/ covers" in get(f"{MOUNT}/status/problems"))
        watch.rest("d", f"{THERE}/d")
        until(lambda: lag_s() == 0)
        assert not local.read() and get(f"{disk}/f") == "local"


globals()[CASE]()
