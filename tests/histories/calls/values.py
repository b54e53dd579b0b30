"""Reads and changes of a few values that all machines share.

Each write has a new word, and fills the value with it. The calls "read" and "write" have that word as `value`, or
None for a missing name. A conditional write has the word that it replaces as `old`, where "*" is any word.
"""

import contextlib
import errno
import os

from calls.caller import READ_BYTES, Caller
from rig.system import checked, libc

LINE_BYTES = 24
LINES = {"large": 500}
AT_FDCWD, RENAME_NOREPLACE, RENAME_EXCHANGE = -100, 1, 2

READS = dict(read=6, read_http=2, read_coordctl=0.2, listing=0.5)
REPLACES = dict(write_http=1, write_coordctl=0.2, swap_file=1.5, swap_http=1, swap_coordctl=0.1)
IN_PLACE = dict(**READS, **REPLACES, read_open=3, write_in_place=2)
# The name of each value says how it is changed. The numbers are the weights of the methods.
STEPS = {
    "small": IN_PLACE,
    "large": IN_PLACE,
    "moved": dict(**READS, **REPLACES, move=3),
    "name": dict(**READS, link=2, rename_if_free=3, make_http=2, unlink=3, remove_http=3, write_http=1),
    "link": dict(**READS, replace_symlink=2),
    "directory/value": dict(**READS, exchange_directory=2),
    "log": dict(append=1),
    "counter": dict(add=1),
}


def filled(word, lines):
    return (word.ljust(LINE_BYTES - 1) + "\n") * lines


def word_in(text, lines):
    if text is None:
        return None
    word = text[:LINE_BYTES].strip()
    if word and text == filled(word, lines):
        return word
    return f"<{len(text)} bytes of {sorted(set(text.split()))[:3]}>"


class Values(Caller):
    """Each caller has one value, so a call that waits for the end of a fault keeps no other value from being used."""

    per_machine = 5
    pause_s = 0.2

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.keys = ["name", *self.mix.random("values").sample(sorted(set(STEPS) - {"name"}), self.per_machine - 1)]

    def use(self, key):
        self.key, self.path, self.lines = f"values/{key}", f"cache/values/{key}", LINES.get(key, 1)
        self.word = self.new_name()
        self.text = filled(self.word, self.lines)

    def prepare(self):
        os.makedirs("cache/values/directory")
        os.mkdir("cache/parts")
        for key in "small", "large", "moved", "directory/value":
            self.use(key)
            with self.write("file"):
                self.write_file(self.path, self.text, sync=True)
        self.use("link")
        self.replace_symlink()

    def step(self):
        key = self.keys[self.index]
        self.use(key)
        getattr(self, self.one_of(**STEPS[key]))()

    def finish(self):
        for key in set(self.keys) - {"log", "counter"}:
            self.use(key)
            self.read()
        with self.call("whole_log") as call:
            call.words = (self.read_file("cache/values/log") or "").split()

    def write(self, way, **fields):
        return self.call("write", **{"key": self.key, "way": way, "value": self.word, "synced": True, **fields})

    def read(self):
        with self.call("read", key=self.key, way="file") as call:
            call.value = word_in(self.read_file(self.path), self.lines)

    def read_open(self):
        """A descriptor that can write always gets the present bytes, and so does any of a small value."""
        with self.call("read", key=self.key, way="old descriptor") as call:
            if self.old_descriptor is None:
                self.old_descriptor = os.open(self.path, os.O_RDWR if self.lines > 1 else os.O_RDONLY)
            call.value = word_in(os.pread(self.old_descriptor, READ_BYTES, 0).decode(), self.lines)

    def read_http(self):
        with self.call("read", key=self.key, way="http") as call:
            answer = self.http("/cache/read", [404], key=self.key, follow=True) or {}
            call.update(value=word_in(answer.get("value"), self.lines), version=answer.get("version"))
        return call

    def read_coordctl(self):
        with self.call("read", key=self.key, way="coordctl", remote=self.draws_remote()) as call:
            call.value = word_in(self.coordctl("get", self.key, refusals=[1], remote=call.remote), self.lines)
        return call

    def listing(self):
        with self.call("listing") as call:
            call.has_values = "values" in os.listdir("cache")

    def write_in_place(self):
        with self.write("file", synced=self.chance(0.6)) as call:
            file = self.open(self.path, os.O_WRONLY | (os.O_SYNC if call.synced and self.chance(0.3) else 0))
            os.write(file, self.text.encode())
            if call.synced:
                os.fsync(file)

    def write_http(self, **condition):
        synced = self.chance(0.6) or self.key == "values/name"
        with self.write("http", synced=synced, **condition) as call:
            version = {"version": call.version} if condition else {}
            answer = self.http("/cache/write", ["stale"], key=self.key, value=self.text, sync=synced, **version)
            call.refused = not answer

    def write_coordctl(self):
        with self.write("coordctl", remote=self.draws_remote()) as call:
            self.coordctl("put", self.key, text=self.text, remote=call.remote)

    def swap_http(self):
        read = self.read_http()
        self.linger(0.3, 0.2)
        self.timing.meet_others()
        self.write_http(old=read.value, version=read.version or "0")

    def swap_coordctl(self):
        version = (self.coordctl("get", "--print-version", self.key) or "").strip()
        with self.write("coordctl", old=self.read_coordctl().value, version=version) as call:
            call.refused = self.coordctl("put", "--if-version", version, self.key, text=self.text, refusals=[3]) is None

    def swap_file(self):
        file = self.open(self.path, os.O_RDWR)
        self.linger(0.3, 0.2)
        try:
            version = os.getxattr(file, "user.coordfs.version")
        except OSError as error:
            if error.errno != errno.ESTALE:
                raise
            return  # the value has been replaced
        old = word_in(os.pread(file, READ_BYTES, 0).decode(), self.lines)
        os.setxattr(file, "user.coordfs.if_version", version)
        self.linger(0.3, 0.3)
        with self.write("file", old=old, version=version.decode()) as call:
            call.refused = is_refused(errno.ESTALE, os.pwrite, file, self.text.encode(), 0)
            if not call.refused:
                os.fsync(file)

    def new_part(self, sync=False):
        self.write_file(path := f"cache/parts/{self.word}", self.text, sync)
        return path

    def move(self):
        part = self.new_part()
        with self.write("rename"):
            os.rename(part, self.path)

    def link(self):
        part = self.new_part()
        self.timing.meet_others()
        with self.write("link", old=None) as call:
            call.refused = is_refused(errno.EEXIST, os.link, part, self.path)
        os.unlink(part)

    def rename_if_free(self):
        part = self.new_part()
        self.timing.meet_others()
        with self.write("rename", old=None) as call:
            call.refused = is_refused(errno.EEXIST, rename, part, self.path, RENAME_NOREPLACE)

    def unlink(self):
        with self.write("unlink", old="*", value=None) as call:
            call.refused = is_refused(errno.ENOENT, os.unlink, self.path)

    def make_http(self):
        self.timing.meet_others()
        self.write_http(old=None, version="0")

    def remove_http(self):
        read = self.read_http()
        if read.value:
            self.linger(0.7, 0.5)
            with self.write("http", old=read.value, version=read.version, value=None) as call:
                call.refused = not self.http("/cache/remove", [404, "stale"], key=self.key, version=read.version)

    def replace_symlink(self):
        part = self.new_part(sync=True)
        os.symlink(f"../parts/{self.word}", f"{part}.link")
        with self.write("symlink"):
            os.rename(f"{part}.link", self.path)

    def exchange_directory(self):
        os.mkdir(new := f"cache/parts/{self.word}")
        self.write_file(f"{new}/value", self.text, sync=True)
        with self.write("exchange"):
            rename(new, "cache/values/directory", RENAME_EXCHANGE)

    def append(self):
        with self.call("append", value=self.word, synced=self.chance(0.5)) as call:
            file = self.open(self.path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
            os.write(file, self.text.encode())
            if call.synced:
                os.fsync(file)

    def add(self):
        with self.call("add") as call:
            call.number = int(self.http("/cache/add", key=self.key, sync=True)["value"])


class Committer(Values):
    """Changes several of the values in one commit, while the others write, move and remove them.

    Each change is recorded as a write of its own. Only "name" has a condition, so a refusal tells about that value.
    """

    per_machine = 1
    pause_s = 0.5

    def prepare(self):
        """Values does that, and the final reads."""

    finish = prepare

    def step(self):
        self.use("name")
        change, body = self.one_of(write=1, swap=2, remove=1), {"if": [], "write": [], "remove": []}
        fields = {}
        if change != "write":
            read = self.read_http()
            fields.update(old=read.value, version=read.version or "0")
            body["if"].append(dict(key=self.key, version=fields["version"]))
        self.timing.meet_others()
        with contextlib.ExitStack() as stack:
            if change == "remove" and read.value:
                fields.update(value=None)
                body["remove"].append(dict(key=self.key))
            else:
                body["write"].append(dict(key=self.key, value=self.text))
            calls = [stack.enter_context(self.write("commit", **fields))]
            for key in self.random.sample(["moved", "directory/value"], self.random.randint(1, 2)):
                self.use(key)
                body["write"].append(dict(key=self.key, value=self.text))
                calls.append(stack.enter_context(self.write("commit")))
            refused = not self.http("/cache/commit", ["stale"] * bool(body["if"]), **body)
            for call in calls:
                call.refused = refused


def rename(old, new, flags):
    checked(libc.renameat2(AT_FDCWD, old.encode(), AT_FDCWD, new.encode(), flags))


def is_refused(code, function, *arguments):
    try:
        function(*arguments)
    except OSError as error:
        if error.errno != code:
            raise
        return True
    return False
