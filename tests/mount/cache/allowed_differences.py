"""allowed_differences.py - every way in which random_files.py lets cache/ differ from a local disk.

Each function in ALLOWED or MAY_BE_LATE is one rule of coordfs.5. It gets a Difference, and says whether the rule
explains it. That other nodes wait for a new or emptied value needs no function: it changes no result.
"""

import dataclasses
import os

READS = {"read", "pread", "sendfile", "mapped"}
LOCKS = {"hold", "flock", "lockf"}
RENAMES = {"rename", "rename_noreplace", "exchange"}


@dataclasses.dataclass
class Difference:
    call: str
    arguments: list  # the first one is the descriptor, if the call has one
    want: object
    got: object
    several_mounts: bool
    is_removed: bool  # the descriptor's file has no name
    position: int  # of the descriptor, before the call
    versions: list  # see Reader; empty unless another node has emptied the value
    has_new_lock: bool  # see Reader
    was_kept: bool  # see History
    is_under_lock: bool  # see History
    has_moved_directory: bool  # see History


def reader_finishes_its_version(d):
    """A reader in the middle of a value that another node has emptied may go on in the version that it was reading."""
    if d.call == "read":
        begin, size = d.position, d.arguments[1]
    elif d.call == "pread":
        begin, size = d.arguments[2], d.arguments[1]
    elif d.call == "sendfile":
        begin, size = d.position if d.arguments[2] is None else d.arguments[2], 1 << 30
    else:
        return False
    return begin > 0 and not d.has_new_lock and any(d.got == old[begin : begin + size] for old in d.versions)


def kept_version_is_another_inode(d):
    """While a reader keeps its version, the name may show another inode number on its node, as after mv(1)."""
    return d.call == "is_named" and d.got is False and d.was_kept


def position_after_append_needs_a_lock(d):
    """The kernel computes the position after an append from the size that it knows, which only a lock makes current."""
    both_wrote = d.call in ("write", "child_writes") and isinstance(d.want, tuple) and d.got[:2] == d.want[:2]
    return both_wrote and d.want[1] == "appended" and d.several_mounts and not d.is_under_lock


def removed_file_is_not_shared(d):
    """When a file was removed, each node that has it open goes on with a copy of its own."""
    return d.several_mounts and d.is_removed


def only_small_values_have_shared_mappings(d):
    """A shared mapping needs a size of up to 4096 bytes."""
    return d.call == "mapped" and d.arguments[1] == "SHARED" and d.got == "ENODEV"


def release_of_a_lock_takes_a_moment(d):
    """LOCK_UN and close(2) return before other nodes, or even coordd, know of the release."""
    return d.call in ("flock", "lockf", "getlk") and d.got in ("EAGAIN", True)


def moved_directory_waits_for_renames(d):
    """The kernel cannot follow the move of an open directory while any program renames between two directories."""
    return d.got == "ESTALE" and d.has_moved_directory


ALLOWED = [
    reader_finishes_its_version,
    kept_version_is_another_inode,
    position_after_append_needs_a_lock,
    removed_file_is_not_shared,
    only_small_values_have_shared_mappings,
]

# The call is repeated, and has to give the right result soon.
MAY_BE_LATE = [release_of_a_lock_takes_a_moment, moved_directory_waits_for_renames]


@dataclasses.dataclass
class Reader:
    """An open file description for reading. The page cache hides whether it has begun."""

    inode: int
    # The contents from its last read until another node has last emptied the value. A reader of the page cache may have
    # read any of them without a request.
    versions: list = dataclasses.field(default_factory=list)
    later: list = dataclasses.field(default_factory=list)
    is_emptied: bool = False  # by another node
    has_new_lock: bool = False  # its next read gets the present bytes


class History:
    """Follows the calls on the local side, for what the rules must know of the past."""

    def __init__(self, local, processes, mounts):
        self.local, self.processes, self.mounts = local, processes, mounts
        self.description = {}  # by descriptor: the name of the descriptor that open(2) has returned
        self.readers = {}  # by process and description
        self.kept = set()  # (mount, inode): another node has emptied the file under a reader of that mount
        self.under_lock = set()  # processes that hold a lock, and since whose grant no other node has written
        self.moved = set()  # mounts with an open directory to which another node has given another parent

    def reader(self, process, fd):
        return self.readers.get((process, self.description.get(fd, fd)))

    def are_apart(self, one, other):
        return one % self.mounts != other % self.mounts

    def inode_of(self, name):
        try:
            return os.stat(os.path.join(self.local, name)).st_ino
        except OSError:
            return None

    def change_by(self, process, call, *arguments):
        """Returns the inode whose bytes the call may change, or None, and whether the call empties it."""
        if call in ("write", "pwrite", "child_writes", "ftruncate"):
            return self.processes[process].call("inode", arguments[0]), call == "ftruncate" and arguments[1] == 0
        if call == "truncate":
            return self.inode_of(arguments[0]), arguments[1] == 0
        if call == "put":
            return self.inode_of(arguments[0]), "TRUNC" in arguments[3]
        if call == "open" and "TRUNC" in arguments[2]:
            return self.inode_of(arguments[1]), True
        return None, False

    def note_moves(self, process, call, *names):
        if call not in RENAMES or os.path.dirname(names[0]) == os.path.dirname(names[1]):
            return
        moving = [name for name in names[: 2 if call == "exchange" else 1] if os.path.isdir(f"{self.local}/{name}")]
        for (other, _), reader in self.readers.items():
            if self.are_apart(process, other) and reader.inode in map(self.inode_of, moving):
                self.moved.add(other % self.mounts)

    def before(self, process, *call):
        self.note_moves(process, *call)
        inode, empties = self.change_by(process, *call)
        if inode is not None:
            self.under_lock = {other for other in self.under_lock if not self.are_apart(process, other)}
        for (other, description), reader in self.readers.items():
            if reader.inode == inode:
                fds = [description, *(fd for fd, of in self.description.items() if of == description)]
                contents = (self.processes[other].call("pread", fd, 1 << 24, 0) for fd in fds)
                reader.later += [content for content in contents if isinstance(content, bytes)]
                if empties and self.are_apart(process, other):
                    reader.versions, reader.later, reader.is_emptied = reader.versions + reader.later, [], True
                    if reader.versions:
                        self.kept.add((other % self.mounts, inode))

    def after(self, want, process, call, *arguments):
        if call == "dup":
            self.description[arguments[1]] = self.description.get(arguments[0], arguments[0])
        elif (call in READS and isinstance(want, bytes)) or (call == "open" and "RDONLY" in arguments[2]):
            reader = self.reader(process, arguments[0])
            # A call that gets no bytes, or gets them from pages, may leave the descriptor in its former version.
            has_read = call in ("read", "pread") and len(want) > 0
            if reader is None or (has_read and (reader.has_new_lock or not reader.is_emptied)):
                key = process, self.description.get(arguments[0], arguments[0])
                self.readers[key] = Reader(self.processes[process].call("inode", arguments[0]))
            else:
                reader.has_new_lock = False
        elif call in LOCKS and want == "locked":
            self.under_lock.add(process)
            self.set_new_lock(process, True)
        elif call in LOCKS or call in ("release", "close", "end", "get", "put", "tree"):  # any close may end a lock
            self.under_lock.discard(process)
            self.set_new_lock(process, False)

    def set_new_lock(self, process, holds):
        for (other, _), reader in self.readers.items():
            if other == process:
                reader.has_new_lock = holds

    def difference(self, want, got, position, process, call, *arguments):
        fd = arguments[0] if arguments else None
        reader = self.reader(process, fd)
        return Difference(
            call,
            arguments,
            want,
            got,
            several_mounts=self.mounts > 1,
            is_removed=self.processes[process].call("is_removed", fd) is True,
            position=position,
            versions=reader.versions if reader and reader.is_emptied else [],
            has_new_lock=bool(reader and reader.has_new_lock),
            was_kept=(process % self.mounts, self.processes[process].call("inode", fd)) in self.kept,
            is_under_lock=process in self.under_lock,
            has_moved_directory=process % self.mounts in self.moved,
        )
