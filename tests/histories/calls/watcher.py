"""Changes of a tree in cache/, and recursive watchers that keep a mirror of it by its inotify events."""

import os
import stat

from calls import inotify
from calls.caller import Caller
from rig.system import now

KEY = "watched/tree"  # nobody watches its parent
TOP = f"cache/{KEY}"
DIRECTORIES = [TOP, f"{TOP}/a", f"{TOP}/a/b", f"{TOP}/c"]
DIRECTORY = "a directory"  # in a mirror
QUIET_S = (1, 3, 6)  # a mirror is compared after so long without events, until it is true
CATCH_UP_S = 15  # or after so long in any case
FLOOD_CHANGES, FLOOD_S, FLOOD_NAMES = 1500, 4, 60  # the most of each


def moves_directories(mix):
    return mix.only_trims or mix.random("moves directories").random() < 0.3


def floods(mix):
    return mix.only_trims or mix.random("floods").random() < 0.4


class Changer(Caller):
    """Changes each name only a few times, so that a later event seldom makes up for a missing one."""

    pause_s = 0.2

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.directories = list(DIRECTORIES)
        self.values = []
        self.may_flood = floods(self.mix)

    def prepare(self):
        for directory in DIRECTORIES:
            os.makedirs(directory)

    def new_path(self):
        return f"{self.random.choice(self.directories)}/{self.new_name()}"

    def step(self):
        try:
            if len(self.values) < 4:
                self.create()
            else:
                self.change()
        except OSError:  # it no longer knows which of its names exist
            self.directories, self.values = list(DIRECTORIES), []
            raise

    def change(self):
        path = self.values.pop(self.random.randrange(len(self.values)))
        change = self.one_of(rewrite=3, append=1, put=1, replace=2, rename=2, link=1, remove=2, resolve=1, mkdir=0.5,
                             burst=0.05, flood=0.5 * self.may_flood, move_directory=2 * moves_directories(self.mix))
        getattr(self, change)(path)

    def create(self):
        path = self.new_path()
        if self.chance(0.5):  # alone in its directory
            os.mkdir(path)
            path += "/value"
        self.write_file(path, self.new_name())
        self.values.append(path)

    def rewrite(self, path):
        self.write_file(path, self.new_name(), sync=self.chance(0.5))

    def append(self, path):
        """Watchers may read a write that a fault takes back."""
        file = self.open(path, os.O_WRONLY | os.O_APPEND)
        self.linger()
        os.write(file, b"more")

    def put(self, path):
        self.http("/cache/write", key=path.removeprefix("cache/"), value=self.new_name(), sync=False)

    def replace(self, path):
        self.write_file(new := self.new_path(), self.new_name())
        os.rename(new, path)

    def rename(self, path):
        os.rename(path, self.new_path())

    def link(self, path):
        """A write through the mount raises an event only for the name that it uses, as on a local disk."""
        os.link(path, self.new_path())
        self.linger()
        self.put(path)

    def remove(self, path):
        os.unlink(path)

    def resolve(self, path):
        os.path.realpath(path, strict=True)

    def mkdir(self, _):
        os.mkdir(directory := self.new_path())
        self.directories.append(directory)

    def burst(self, _):
        for _ in range(30):
            self.write_file(self.new_path(), self.new_name())

    def flood(self, _):
        """Changes one directory as fast as it can, so that coordd merges the events."""
        self.may_flood, paths, end = False, [], now() + FLOOD_S
        for _ in range(FLOOD_CHANGES):
            new = f"{DIRECTORIES[-1]}/{self.new_name()}"
            old = paths.pop(self.random.randrange(len(paths))) if len(paths) == FLOOD_NAMES else None
            if old is None:
                with open(new, "w", encoding="ascii") as file:
                    file.write(self.new_name())
                paths.append(new)
            elif self.chance(0.4):
                os.unlink(old)
            elif self.chance(0.5):
                os.rename(old, self.random.choice(paths))
            else:
                os.rename(old, new)
                paths.append(new)
            if now() > end:
                break

    def move_directory(self, _):
        old, new = self.directories[-1], f"{self.random.choice(DIRECTORIES)}/{self.new_name()}"
        if old not in DIRECTORIES:
            with self.call("move_directory", old=old, new=new):
                os.rename(old, new)
            self.directories[-1] = new
            self.values = [new + path[len(old):] if path.startswith(old + "/") else path for path in self.values]


class Watcher(Caller):
    """Reads only the names for which an ordinary event has come. After an error, as with a new mount, it begins again.

    Only at the end does it list the directories that have had an event for MISSED, to see what that would mend.
    """

    last_phase = 2
    pause_s = 0

    def step(self):
        with self.call("mirror") as call:
            self.inotify = inotify.Inotify()
            self.files.append(self.inotify.file)
            self.watched, self.mirror, self.due, self.missed = {}, {}, {TOP}, set()
            self.mount = os.stat(".").st_dev
            while self.run.schedule.phase < self.last_phase:
                self.follow(0.3)
            for quiet_s in QUIET_S:
                end = now() + CATCH_UP_S
                while (self.follow(quiet_s) or self.due) and now() < end:
                    pass
                call.differences = self.differences()
                if not call.differences:
                    return
            for directory in sorted({self.watched[watch] for watch in self.missed}):
                self.list_again(directory)
            self.follow(0)
            call.after_listing = self.differences()

    def follow(self, seconds):
        """Returns whether events have come within the time."""
        events = self.inotify.events(0.1 if self.due else seconds)
        for watch, name in events:
            if watch in self.watched and name == inotify.MISSED:
                self.missed.add(watch)
            elif watch in self.watched and name:
                self.due.add(f"{self.watched[watch]}/{name}")
        if os.stat(self.machine.mount).st_dev != self.mount:
            raise OSError("the mount has ended")
        for path in sorted(self.due):
            try:
                self.due.remove(path)
                self.copy(path)
            except (FileNotFoundError, NotADirectoryError):
                self.due.add(path)  # it has changed again meanwhile
            except OSError:
                self.due.add(path)
                if not os.path.isdir("status"):
                    raise
        return bool(events)

    def list_again(self, directory):
        """The subdirectories that are known have watches of their own."""
        if not os.path.isdir(directory):
            return self.copy(directory)
        known = {path for path in self.mirror if os.path.dirname(path) == directory}
        listed = {f"{directory}/{name}" for name in os.listdir(directory)}
        self.due.update(path for path in known | listed if path not in known & listed or self.mirror[path] != DIRECTORY)

    def copy(self, path):
        for name in [name for name in self.mirror if name == path or name.startswith(path + "/")]:
            del self.mirror[name]
        self.mirror.update(self.tree(path, self.watch))

    def watch(self, directory):
        self.watched[self.inotify.watch(directory, inotify.CHANGES)] = directory

    def tree(self, path, enter):
        try:
            is_directory = stat.S_ISDIR(os.lstat(path).st_mode)
        except FileNotFoundError:
            return {}
        if not is_directory:
            text = self.read_file(path)
            return {} if text is None else {path: text}
        enter(path)
        contents = {path: DIRECTORY}
        for name in os.listdir(path):
            contents.update(self.tree(f"{path}/{name}", enter))
        return contents

    def differences(self):
        """Asks over HTTP, so that the mount learns of no name in this way."""
        truth = {TOP: DIRECTORY}
        for entry in self.http("/cache/list", key=KEY, recursive=True)["entries"]:
            path = f"{TOP}/{entry['name']}"
            if entry["type"] == "directory":
                truth[path] = DIRECTORY
            elif answer := self.http("/cache/read", [404], key=path.removeprefix("cache/")):
                truth[path] = answer["value"]
        return [[path, self.mirror.get(path), truth.get(path)]
                for path in sorted({*truth, *self.mirror}) if self.mirror.get(path) != truth.get(path)]
