#!/usr/bin/env python3
"""random_files.py - random calls on files must give the same results as on a local disk.

usage: random_files.py [--seed N] [--seconds S] [--without CALL,CALL...] DIR...     one directory, by several mounts
       random_files.py --replay FILE DIR...     the calls that a difference was reported with

Several processes make one call at a time, so the order is known. Each call is made twice: in a local
directory (in /dev/shm), and in DIR by the mount of that process. The first difference ends
the test, with its seed and the fewest calls that still lead to it. All processes share the local
directory, so whatever one mount does has to be seen on the others at once.
"""

import argparse
import ast
import collections
import errno
import itertools
import os
import random
import shutil
import sys
import tempfile
import time

import file_calls

PROCESSES = 4
STEPS = 250  # with one seed: each begins with an empty directory
LATE_S = 3 * float(os.environ.get("COORDFS_SLOW", "1"))
MINIMISE_S = 60

late = collections.Counter()  # the longest time after which a result was right, in seconds

# The results of these calls may be out of date for a moment. They change nothing, so they can be repeated.
NAMES = {"lookup", "lstat", "readlink", "listdir", "flistdir", "is_named", "are_same", "tree"}

# Differences that coordfs.5 documents. Each has a reason, and a test that gets the call, the result, whether there are
# several mounts, and whether the descriptor's file was removed.
BY_DESIGN = [
    (
        "only small values have shared mappings",
        lambda call, got, mounts, removed: call[0] == "mapped" and call[2] == "SHARED" and got == "ENODEV",
    ),
    (
        "when a file was removed, each node that has it open goes on with its own",
        lambda call, got, mounts, removed: mounts and removed,
    ),
]


# --- choosing calls ---

FILES = ["a", "b", "p/a", "p/b", "q/a", "p/q/a"]
DIRS = ["p", "q", "p/q"]
ODD = ["", ".", "p/..", "a/", "p/", "a/a", "none/a", "x" * 255, "x" * 256, "a\nb"]
SIZES = [0, 1, 10, 100, 4095, 4096, 4097, 10000, 131072, 300000]
FLAGS = ["CREAT", "CREAT|EXCL", "CREAT|TRUNC", "CREAT|APPEND", "TRUNC", "APPEND", "NOFOLLOW", "CREAT|SYNC"]


class Chooser:
    """Chooses random calls that fit the files in the local directory and the open descriptors."""

    def __init__(self, seed, local, without, mounts):
        self.mounts = mounts
        self.may_read_on = set()  # descriptors that have read, or share their position
        self.rng = rng = random.Random(seed)
        self.fds = [[] for _ in range(PROCESSES)]
        self.new = map("f{}".format, itertools.count(1))

        def name():
            if rng.random() < 0.6 and (there := [name for name in FILES if os.path.lexists(f"{local}/{name}")]):
                return rng.choice(there)
            return rng.choice(rng.choices([FILES, DIRS, ODD], [90, 8, 2])[0])

        def dir():
            return rng.choice(rng.choices([FILES, DIRS, ODD], [5, 90, 5])[0])

        def any():
            return rng.choice([name, dir])()

        def two():
            kind = rng.choice([name, name, any])
            return kind(), kind()

        def size():
            return rng.choice(SIZES)

        def data():
            return rng.choice("abcdefgh"), size()

        def flags():
            if rng.random() < 0.1:
                return "RDONLY|DIRECTORY"
            return "|".join([rng.choice(["RDONLY", "WRONLY", "RDWR", "RDWR"])] + rng.sample(FLAGS, rng.randint(0, 1)))

        def mode():
            return rng.choice([0o644, 0o600, 0o755, 0o777, 0o444, 0])

        def times():
            return rng.randint(1, 1000), rng.randint(1, 1000)

        def range_():
            return rng.randint(0, 20), rng.randint(0, 20)

        # The weight of each call and its arguments, without the descriptor if it has one.
        self.by_name = {
            "open": (20, lambda: (name(), flags(), mode())),
            "get": (10, lambda: (name(),)),
            "put": (8, lambda: (name(), *data(), rng.choice(["WRONLY|CREAT|TRUNC", "WRONLY|CREAT|APPEND"]))),
            "truncate": (3, lambda: (name(), size())),
            "lookup": (5, lambda: (any(),)),
            "lstat": (5, lambda: (any(),)),
            "chmod": (2, lambda: (any(), mode())),
            "utimes": (2, lambda: (any(), *times())),
            "link": (4, lambda: (name(), name())),
            "symlink": (2, lambda: (any(), name())),
            "readlink": (2, lambda: (name(),)),
            "mknod": (1, lambda: (name(), mode())),
            "rename": (6, two),
            "rename_noreplace": (1, two),
            "exchange": (2, two),
            "unlink": (5, lambda: (name(),)),
            "mkdir": (5, lambda: (dir(),)),
            "rmdir": (2, lambda: (dir(),)),
            "listdir": (4, lambda: (dir(),)),
            "are_same": (1, lambda: (name(), name())),
            "tree": (2, lambda: ()),
            "end": (1, lambda: (rng.choice(["killed", 0, 3]),)),
        }
        self.by_fd = {
            "dup": (1, lambda: ()),
            "close": (8, lambda: ()),
            "read": (6, lambda: (size(),)),  # used on one mount; on several, read_anew is used:
            "read_anew": (6, lambda: (size(),)),
            "pread": (4, lambda: (size(), size())),
            "write": (10, data),
            "pwrite": (5, lambda: (*data(), size())),
            "seek": (2, lambda: (rng.randint(-10, 10000), rng.choice(["SET", "CUR", "END"]))),
            "ftruncate": (3, lambda: (size(),)),
            "fsync": (3, lambda: ()),
            "fstat": (5, lambda: ()),
            "fchmod": (1, lambda: (mode(),)),
            "futimes": (1, times),
            "flistdir": (1, lambda: ()),
            "sendfile": (2, lambda: (size() + 1, rng.choice([None, 0, 5000]))),
            "mapped": (2, lambda: (rng.choice(["PRIVATE", "SHARED"]),)),
            "child_writes": (1, lambda: (*data(), rng.choice(["killed", 0, 3]))),
            "is_named": (3, lambda: (name(),)),
            "flock": (9, lambda: (rng.choice(["SH", "EX", "UN"]),)),
            "lockf": (9, lambda: (rng.choice(["SH", "EX", "UN"]), *range_())),
            "getlk": (2, lambda: (rng.choice(["RDLCK", "WRLCK"]), *range_())),
        }
        for call in [*without, *rng.choice([["flock"], ["lockf", "getlk"]])]:  # both kinds conflict in coordfs
            self.by_name.pop(call, None)
            self.by_fd.pop(call, None)

    def choose(self):
        process = self.rng.randrange(PROCESSES)
        fds = self.fds[process]
        if fds and self.rng.random() < max(0.5, len(fds) / 5):
            calls, first = self.by_fd, (self.rng.choice(fds),)
        else:
            calls, first = self.by_name, ()
        call = self.rng.choices(list(calls), [weight for weight, _ in calls.values()])[0]
        if call == "dup":
            return process, call, *first, next(self.new)
        if call == "open":
            first = (next(self.new),)
        return self.without_old_values(process, call, *first, *calls[call][1]())

    def without_old_values(self, process, call, *arguments):
        """Avoid the calls that coordfs.5 allows to show a value that another node has replaced."""
        if self.mounts > 1 and call == "pread" and arguments[0] in self.may_read_on:
            call = "pread_anew"
        if self.mounts > 1 and call in ("sendfile", "mapped") and process >= self.mounts:
            return process, "fstat", arguments[0]  # the first process of this mount may be using the old pages
        return process, call, *arguments

    def happened(self, step, result):
        process, call, *arguments = step
        fds = self.fds[process]
        if call in ("read_anew", "pread", "sendfile", "dup"):
            self.may_read_on.update(arguments if call == "dup" else arguments[:1])
        if call in ("open", "dup") and result is None:
            fds.append(arguments[-1] if call == "dup" else arguments[0])
        elif call == "close":
            fds.remove(arguments[0])
        elif call == "end":
            fds.clear()


# --- comparing ---


class Comparison:
    """The processes of both sides, each side in an empty directory."""

    def __init__(self, dirs):
        self.local = tempfile.mkdtemp(prefix="random_files.", dir="/dev/shm")
        self.name = os.path.basename(self.local)
        self.mounts = len(dirs) > 1
        self.dir = os.path.join(dirs[0], self.name)
        os.mkdir(self.dir, 0o700)
        self.here = [file_calls.Process(self.local) for _ in range(PROCESSES)]
        self.there = [file_calls.Process(os.path.join(dirs[i % len(dirs)], self.name)) for i in range(PROCESSES)]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.here + self.there:
            process.stop()
        shutil.rmtree(self.local)
        shutil.rmtree(self.dir, ignore_errors=True)  # if files cannot be removed, listdir or tree finds out

    def step(self, process, *call):
        """Make the call on both sides. Returns both results, or the local one twice if they differ by design."""
        want = self.here[process].call(*call)
        got = self.there[process].call(*call)
        if got != want and self.is_by_design(process, call, got):
            return want, want
        began = time.monotonic()
        while got != want and self.may_be_late(call, got) and time.monotonic() - began < LATE_S:
            time.sleep(0.01)
            got = self.there[process].call(*call)
            late[call[0]] = max(late[call[0]], time.monotonic() - began)
        return want, got

    def may_be_late(self, call, got):
        """May the result become right soon? Names that another node has changed may be out of date, and the kernel
        reports the end of a lock only after close(2)."""
        if call[0] in ("flock", "lockf", "getlk"):
            return got in ("EAGAIN", True)
        of_dir = call[0] == "fstat" and got[0].startswith("0o4")  # the kernel keeps its attributes for 0.1 s
        return self.mounts and (call[0] in NAMES or of_dir or got in errno.errorcode.values())

    def is_by_design(self, process, call, got):
        removed = len(call) > 1 and self.here[process].call("is_removed", call[1])
        return any(differs(call, got, self.mounts, removed is True) for _, differs in BY_DESIGN)


def first_difference(steps, dirs):
    """Returns the steps up to the first difference, and both results, or None if there is none."""
    with Comparison(dirs) as both:
        for i, step in enumerate(steps):
            want, got = both.step(*step)
            if want != got:
                return steps[: i + 1], want, got
    return None


def random_steps(seed, dirs, without):
    steps = []
    with Comparison(dirs) as both:
        chooser = Chooser(seed, both.local, without, len(dirs))
        while len(steps) < STEPS:
            steps.append(chooser.choose() if len(steps) < STEPS - 1 else (0, "tree"))
            want, got = both.step(*steps[-1])
            if want != got:
                return steps, want, got
            chooser.happened(steps[-1], want)
    return None


def minimise(found, dirs):
    """Remove steps, first many at a time and then single ones, as long as the last call still differs."""
    end = time.monotonic() + MINIMISE_S
    size = len(found[0]) // 2
    while size > 0 and time.monotonic() < end:
        before = len(found[0])
        start = before - 1 - size
        while start > -size and time.monotonic() < end:
            steps = found[0]
            fewer = first_difference(steps[: max(start, 0)] + steps[start + size :], dirs)
            if fewer and fewer[0][-1][1] == steps[-1][1]:
                found = fewer
                start = min(start, len(found[0]) - 1)
            start -= size
        if size > 1 or len(found[0]) == before:
            size //= 2
    return found


def show(want, got):
    if isinstance(want, list) and isinstance(got, list):
        want, got = [x for x in want if x not in got], [x for x in got if x not in want]
    for what, value in ("wanted", want), ("got", got):
        text = repr(value)
        print(f"# {what}: {text if len(text) < 400 else f'{text[:300]}... {len(value)} in all'}")
    if isinstance(want, bytes) and isinstance(got, bytes):
        same = len(os.path.commonprefix([want, got]))
        print(f"# {len(got)} bytes, not {len(want)}; other ones from {same} on")


def report(found):
    steps, want, got = found
    print("# the last of these calls differs from a local disk: process, call, arguments")
    for step in steps:
        print(step)
    show(want, got)
    sys.exit(1)


def main():
    options = argparse.ArgumentParser(usage=__doc__.split("usage: ")[1])
    options.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    options.add_argument("--seconds", type=float, default=10)
    options.add_argument("--without", default="")
    options.add_argument("--replay", type=argparse.FileType())
    options.add_argument("dirs", nargs="+")
    options = options.parse_args()
    if options.replay:
        steps = [ast.literal_eval(line) for line in options.replay if line.startswith("(")]
        found = first_difference(steps, options.dirs)
        if found:
            report(found)
        return
    without = [*options.without.split(","), "read" if len(options.dirs) > 1 else "read_anew"]
    end = time.monotonic() + options.seconds
    for seed in itertools.count(options.seed):
        found = random_steps(seed, options.dirs, without)
        if found:
            print(f"# seed {seed}, after {len(found[0])} calls")
            report(minimise(found, options.dirs))
        if time.monotonic() > end:
            break
    moments = ", ".join(f"{call} {seconds:.2f} s" for call, seconds in late.most_common(3))
    print(f"seeds {options.seed} to {seed}, {STEPS} calls each; right a moment later: {moments or 'none'}")


main()
