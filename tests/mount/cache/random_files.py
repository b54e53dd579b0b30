#!/usr/bin/env python3
"""random_files.py - random calls on files must give the same results as on a local disk.

usage: random_files.py [--seed N] [--seeds COUNT] [--without CALL,CALL...] DIR...     one directory, by several mounts
       random_files.py --replay FILE DIR...     the calls that a difference was reported with

Several processes make one call at a time, so the order is known. Each call is made twice: in a local
directory (in /dev/shm), and in DIR by the mount of that process. The first difference ends
the test, with its seed and the fewest calls that still lead to it. All processes share the local
directory, so whatever one mount does has to be seen on the others at once. allowed_differences.py has the exceptions.
"""

import argparse
import ast
import collections
import itertools
import os
import pathlib
import random
import shutil
import sys
import tempfile
import time

import allowed_differences
import file_calls

PROCESSES = 4
STEPS = 250  # with one seed: each begins with an empty directory
LATE_S = 3 * float(os.environ.get("COORDFS_SLOW", "1"))
MINIMISE_S = 60

allowed = collections.Counter()  # how often each rule has explained a difference


# --- choosing calls ---

FILES = ["a", "b", "p/a", "p/b", "q/a", "p/q/a"]
DIRS = ["p", "q", "p/q"]
ODD = ["", ".", "p/..", "a/", "p/", "a/a", "none/a", "x" * 255, "x" * 256, "a\nb"]
SIZES = [0, 1, 10, 100, 4095, 4096, 4097, 10000, 131072, 300000]
FLAGS = "CREAT CREAT CREAT|EXCL TRUNC APPEND APPEND NOFOLLOW SYNC DSYNC NONBLOCK NOATIME".split()


class Chooser:
    """Chooses random calls that fit the files in the local directory and the open descriptors."""

    def __init__(self, seed, local, without):
        self.rng = rng = random.Random(seed)
        self.fds = [[] for _ in range(PROCESSES)]
        self.new = map("f{}".format, itertools.count(1))

        self.planned = []  # steps that come next
        # Half of the seeds keep to few files and to their bytes, so that readers and writers meet often.
        files = FILES[: rng.choice([1, 2])] if seed % 2 else FILES
        sizes = rng.sample(SIZES, 4) if seed % 2 else SIZES

        def name():
            if rng.random() < 0.6 and (there := [name for name in files if os.path.lexists(f"{local}/{name}")]):
                return rng.choice(there)
            return rng.choice(rng.choices([files, DIRS, ODD], [90, 8, 2])[0])

        def dir():
            return rng.choice(rng.choices([FILES, DIRS, ODD], [5, 90, 5])[0])

        def any():
            return rng.choice([name, dir])()

        def two():
            kind = rng.choice([name, name, any])
            return kind(), kind()

        def size():
            return rng.choice(sizes)

        def data():
            return rng.choice("abcdefgh"), max(size(), size())

        def flags():
            if rng.random() < 0.1:
                return "RDONLY|DIRECTORY"
            access = rng.choice(["RDONLY", "RDONLY", "WRONLY", "RDWR", "RDWR"])
            return "|".join([access] + rng.sample(FLAGS, rng.randint(0, 2)))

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
            "read": (14, lambda: (min(size(), size()),)),
            "pread": (8, lambda: (size(), min(size(), size()))),
            "write": (10, data),
            "pwrite": (8, lambda: (*data(), min(size(), size()))),
            "seek": (4, lambda: (rng.choice([0, rng.randint(-10, 10000)]), rng.choice(["SET", "CUR", "END"]))),
            "ftruncate": (3, lambda: (rng.choice([0, size()]),)),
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
        if seed % 2:
            without = [*without, "rename_noreplace", "exchange", "symlink", "readlink", "mknod", "mkdir", "rmdir"]
            without += rng.choice([[], ["rename", "unlink"]])
        for call in [*without, *rng.choice([["flock"], ["lockf", "getlk"]])]:  # both kinds conflict in coordfs
            self.by_name.pop(call, None)
            self.by_fd.pop(call, None)

    def choose(self):
        if not self.planned:
            process = self.rng.randrange(PROCESSES)
            step = self.choose_for(process)
            locks = step[1] != "end" and self.rng.random() < 0.2
            steps = [step]
            if step[1] in ("open", "ftruncate") and self.rng.random() < 0.9:
                steps.append((process, "fsync", step[2]))  # saves other nodes the wait for a new or emptied value
            elif step[1] in ("read", "pread", "write") and self.rng.random() < 0.3:
                steps.append((process, step[1], step[2], *self.by_fd[step[1]][1]()))
            self.planned = [(process, "hold"), *steps, (process, "release")] if locks else steps
        return self.planned.pop(0)

    def choose_for(self, process):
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
        return process, call, *first, *calls[call][1]()

    def happened(self, step, result):
        process, call, *arguments = step
        fds = self.fds[process]
        if call in ("open", "dup") and result is None:
            fds.append(arguments[-1] if call == "dup" else arguments[0])
        elif call == "close":
            fds.remove(arguments[0])
        elif call == "end":
            fds.clear()


# --- comparing ---


def mount_of(dir):
    dir = os.path.realpath(dir)
    return dir if os.path.ismount(dir) else mount_of(os.path.dirname(dir))


class Comparison:
    """The processes of both sides, each side in an empty directory."""

    def __init__(self, dirs):
        self.local = tempfile.mkdtemp(prefix="random_files.", dir="/dev/shm")
        self.name = os.path.basename(self.local)
        self.dir = os.path.join(dirs[0], self.name)
        os.mkdir(self.dir, 0o700)
        self.here, self.there = [], []
        for i in range(PROCESSES):
            dir = dirs[i % len(dirs)]
            self.here.append(file_calls.Process(self.local, f"{self.local}.lock{i}"))
            self.there.append(file_calls.Process(f"{dir}/{self.name}", f"{mount_of(dir)}/locks/{self.name}.{i}"))
        self.history = allowed_differences.History(self.local, self.here, len(dirs))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.here + self.there:
            process.stop()
        for process in self.here:
            pathlib.Path(process.lock).unlink(missing_ok=True)
        shutil.rmtree(self.local)
        shutil.rmtree(self.dir, ignore_errors=True)  # if files cannot be removed, listdir or tree finds out

    def step(self, process, *call):
        """Make the call on both sides. Returns both results, or the local one twice if a rule allows the difference."""
        here, there = self.here[process], self.there[process]
        position = here.call("position", call[1]) if call[0] in allowed_differences.READS else None
        self.history.before(process, *call)
        want, got = here.call(*call), there.call(*call)

        def is_explained(rules):
            difference = self.history.difference(want, got, position, process, *call)
            names = [rule.__name__ for rule in rules if rule(difference)]
            allowed.update(names[:1])
            return bool(names)

        if got != want and is_explained(allowed_differences.ALLOWED):
            got = want
            if isinstance(position := there.call("position", call[1]), int):
                here.call("seek", call[1], position, "SET")
        end = time.monotonic() + LATE_S
        while got != want and time.monotonic() < end and is_explained(allowed_differences.MAY_BE_LATE):
            time.sleep(0.01)
            got = there.call(*call)
        self.history.after(want, process, *call)
        return want, got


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
        chooser = Chooser(seed, both.local, without)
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
    options.add_argument("--seed", type=int, default=1)
    options.add_argument("--seeds", type=int, default=10)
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
    without = options.without.split(",")
    for seed in range(options.seed, options.seed + options.seeds):
        found = random_steps(seed, options.dirs, without)
        if found:
            print(f"# seed {seed}, after {len(found[0])} calls")
            report(minimise(found, options.dirs))
    print(f"seeds {options.seed} to {seed}, {STEPS} calls each; allowed differences: {dict(allowed)}")


main()
