"""Writers in a directory that has a history, and readers of its past.

Each writer has a directory of its own there, and records the tree that each of its changes has stored.
A tree is a dictionary from paths to their modes and contents.
"""

import math
import os
import shutil
import stat
import time

from calls.caller import Caller
from rig.system import now

KEPT = "kept"
GRID_S = 0.25  # of the moments that are read, so that machines often read the same one
REACH_S = 8


def date_of(moment):
    return time.strftime("%FT%T", time.gmtime(moment)) + f".{round(moment % 1 * 1000):03}+00:00"


class PastWriter(Caller):
    pause_s = 0.4
    name = None

    def prepare(self):
        os.mkdir(f"cache/{KEPT}")
        self.coordctl("history", "--keep", "1h", KEPT)

    def step(self):
        """A change that has failed may still take effect, so the writer then begins another directory."""
        name, self.name = self.name, None
        if name is None:
            name, self.tree = self.new_name(), {}
        with self.call("kept_change", name=name) as call:
            self.change(f"cache/{KEPT}/{name}", f"cache/outside-{name}")
            call.tree = dict(self.tree)
        self.name = name

    def change(self, top, outside):
        file, other = self.random.sample(["/a", "/b", "/sub/a"], 2)
        way = self.one_of(write=4, move_in=2, rename=2, remove=1, remove_all=0.5, move_out=0.5)
        if not self.tree:
            for directory in "", "/sub":
                os.mkdir(top + directory)
                os.chmod(top + directory, 0o750)
                self.tree[directory] = [0o750, None]
        elif way in ("remove_all", "move_out"):
            if way == "move_out":
                os.rename(top, top := f"{outside}.{self.new_name()}")
            shutil.rmtree(top)
            self.tree = {}
        elif way == "rename" and file in self.tree:
            os.rename(top + file, top + other)
            self.tree[other] = self.tree.pop(file)
        elif way == "remove" and file in self.tree:
            os.unlink(top + file)
            del self.tree[file]
        else:
            self.tree[file] = self.store(outside if way == "move_in" else top + file)
            if way == "move_in":
                os.rename(outside, top + file)

    def store(self, path):
        mode, text = self.random.choice([0o600, 0o644]), self.new_name()
        file = self.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
        os.write(file, text.encode())
        os.fchmod(file, mode)
        os.fsync(file)
        self.close(file)
        return [mode, text]


class PastReader(Caller):
    pause_s = 0.4

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.first = time.time() + GRID_S

    def step(self):
        if time.time() > self.first:
            self.read(self.random.uniform(max(self.first, time.time() - REACH_S), time.time()))

    def read(self, near):
        moment = math.floor(near / GRID_S) * GRID_S
        top = f"history/{date_of(moment)}/{KEPT}"
        with self.call("past_read", moment=moment, at=moment - time.time() + now()) as call:
            call.trees = {name: dict(self.walk(f"{top}/{name}", "")) for name in os.listdir(top)}

    def walk(self, top, path):
        mode = os.stat(top + path).st_mode
        yield path, [stat.S_IMODE(mode), None if stat.S_ISDIR(mode) else self.read_file(top + path)]
        for name in os.listdir(top + path) if stat.S_ISDIR(mode) else []:
            yield from self.walk(top, f"{path}/{name}")

    def finish(self):
        """Some runs have restored a backup by now."""
        for read in self.run.recorded().calls("past_read")[::10]:
            self.read(read.moment)
