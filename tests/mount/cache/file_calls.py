"""file_calls.py - the calls that random_files.py compares, and the processes that carry them out.

Each public function is one call. Its arguments and its result are plain values, which can be printed and
read back. A result leaves out what no file system promises: inode numbers, sizes and link counts of
directories, st_ctime, st_blocks, and times that nobody has set.
"""

import ctypes
import errno
import fcntl
import mmap
import multiprocessing
import os
import signal
import stat
import struct

fds = {}  # descriptors of this process, by their names in the calls
directories = set()  # the names of those descriptors that are directories
lock_file = None  # of this process alone, for hold()
libc = ctypes.CDLL(None, use_errno=True)
AT_FDCWD = -100
PR_SET_PDEATHSIG = 1


def flags_of(names, prefix="O_"):
    return sum({getattr(os, prefix + name) for name in names.split("|")})


def some_bytes(letter, size):
    """Text in which each part shows its position: a000a001a002 and so on."""
    part = "".join(f"{letter}{i:03}" for i in range(min(size // 4 + 1, 1000))).encode()
    return (part * (size // len(part) + 1))[:size]


def facts(st):
    """The result of stat(2), without the fields that no file system guarantees."""
    mtime = int(st.st_mtime) if st.st_mtime < 1e9 else "now"
    if stat.S_ISDIR(st.st_mode):
        return oct(st.st_mode), st.st_uid, st.st_gid
    return oct(st.st_mode), st.st_uid, st.st_gid, st.st_nlink, st.st_size, mtime


# --- descriptors ---


def open(fd, name, flags, mode=0o644):
    fds[fd] = os.open(name, flags_of(flags), mode)
    if is_directory(fds[fd]):
        directories.add(fd)


def is_directory(number):
    """Not by fstat(2), which would refresh what the kernel knows of the file, and so hide stale answers."""
    return os.access(f"/proc/self/fd/{number}/", os.F_OK)


def dup(fd, new):
    fds[new] = os.dup(fds[fd])
    if fd in directories:
        directories.add(new)


def close(fd):
    os.close(fds.pop(fd))


def read(fd, size):
    return os.read(fds[fd], size)


def pread(fd, size, offset):
    return os.pread(fds[fd], size, offset)


def write(fd, letter, size):
    return after_write(fd, os.write(fds[fd], some_bytes(letter, size)))


def after_write(fd, result):
    appends = fcntl.fcntl(fds[fd], fcntl.F_GETFL) & os.O_APPEND
    return result, "appended" if appends else "wrote", position(fd)


def position(fd):
    """Unlike seek(), this makes no call that coordd could notice."""
    return os.lseek(fds[fd], 0, os.SEEK_CUR)


def pwrite(fd, letter, size, offset):
    return os.pwrite(fds[fd], some_bytes(letter, size), offset)


def seek(fd, offset, whence):
    """Seek in files only: positions in directories differ between file systems."""
    if fd not in directories:
        return os.lseek(fds[fd], offset, flags_of(whence, "SEEK_"))


def ftruncate(fd, size):
    os.ftruncate(fds[fd], size)


def fsync(fd):
    os.fsync(fds[fd])


def fstat(fd):
    return facts(os.fstat(fds[fd]))


def fchmod(fd, mode):
    os.fchmod(fds[fd], mode)


def futimes(fd, atime, mtime):
    os.utime(fds[fd], (atime, mtime))
    return os.fstat(fds[fd]).st_atime


def flistdir(fd):
    return sorted(os.listdir(fds[fd]))


def sendfile(fd, size, offset=None):
    """Copy from the descriptor's position, or from an offset. coordfs.5 demands a call of fstat(2) before."""
    os.fstat(fds[fd])
    to = os.memfd_create("to")
    try:
        while (sent := os.sendfile(to, fds[fd], offset, size)) > 0:
            offset = None if offset is None else offset + sent
        return os.pread(to, 1 << 24, 0)
    finally:
        os.close(to)


def mapped(fd, kind):
    st = os.fstat(fds[fd])
    if st.st_size == 0 or stat.S_ISDIR(st.st_mode):
        return b""
    with mmap.mmap(fds[fd], st.st_size, flags=getattr(mmap, "MAP_" + kind), prot=mmap.PROT_READ) as m:
        return m[:]


def child_writes(fd, letter, size, how):
    """Let a child write through its inherited descriptor, and then exit with a status or be killed."""
    to, data = fds[fd], some_bytes(letter, size)
    child = os.fork()
    if child == 0:
        try:
            os.write(to, data)
        except OSError as e:
            end(e.errno)
        end(how)
    return after_write(fd, os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))


def is_named(fd, name):
    """Do descriptor and name lead to the same file?"""
    return os.path.samestat(os.fstat(fds[fd]), os.stat(name))


def inode(fd):
    return os.fstat(fds[fd]).st_ino


def is_removed(fd):
    return os.fstat(fds[fd]).st_nlink == 0


# --- locks, none of which waits ---


def unless_it_waits(mode):
    return fcntl.LOCK_UN if mode == "UN" else getattr(fcntl, "LOCK_" + mode) | fcntl.LOCK_NB


def hold():
    """Take a lock beside the files, which no other process wants."""
    if "lock" not in fds:  # a minimised run may have lost the release
        fds["lock"] = os.open(lock_file, os.O_RDWR | os.O_CREAT)
    fcntl.flock(fds["lock"], fcntl.LOCK_EX)
    return "locked"


def release():
    close("lock")


def flock(fd, mode):
    if fd not in directories:  # the kernel locks directories only on its own node
        fcntl.flock(fds[fd], unless_it_waits(mode))
        return "unlocked" if mode == "UN" else "locked"


def lockf(fd, mode, size, start):
    if fd not in directories:
        fcntl.lockf(fds[fd], unless_it_waits(mode), size, start)
        return "unlocked" if mode == "UN" else "locked"


def getlk(fd, mode, size, start):
    """Is there a conflicting lock?"""
    ask = struct.pack("hhqqi4x", getattr(fcntl, "F_" + mode), os.SEEK_SET, start, size, 0)
    return struct.unpack("hhqqi4x", fcntl.fcntl(fds[fd], fcntl.F_GETLK, ask))[0] != fcntl.F_UNLCK


# --- names ---


def get(name):
    """Read the whole file, like cat(1)."""
    fd = os.open(name, os.O_RDONLY)
    try:
        return b"".join(iter(lambda: os.read(fd, 1 << 17), b""))
    finally:
        os.close(fd)


def put(name, letter, size, flags="WRONLY|CREAT|TRUNC"):
    """Write to a file like > and >> of a shell."""
    fd = os.open(name, flags_of(flags), 0o644)
    try:
        return os.write(fd, some_bytes(letter, size))
    finally:
        os.close(fd)


def truncate(name, size):
    """Set the time as well: file systems differ in whether truncate(2) does if the size stays the same."""
    os.truncate(name, size)
    os.utime(name)


def lookup(name):
    return facts(os.stat(name))


def lstat(name):
    return facts(os.lstat(name))


def chmod(name, mode):
    os.chmod(name, mode)


def utimes(name, atime, mtime):
    os.utime(name, (atime, mtime))
    return os.stat(name).st_atime


def link(old, new):
    os.link(old, new, follow_symlinks=False)


def symlink(target, name):
    os.symlink(target, name)


def readlink(name):
    return os.readlink(name)


def mknod(name, mode):
    os.mknod(name, stat.S_IFREG | mode)


def rename(old, new, flags=0):
    if libc.renameat2(AT_FDCWD, os.fsencode(old), AT_FDCWD, os.fsencode(new), flags) != 0:
        raise OSError(ctypes.get_errno(), "")


def rename_noreplace(old, new):
    rename(old, new, 1)


def exchange(one, other):
    rename(one, other, 2)


def unlink(name):
    os.unlink(name)


def mkdir(name, mode=0o755):
    os.mkdir(name, mode)


def rmdir(name):
    os.rmdir(name)


def listdir(name):
    with os.scandir(name) as entries:
        return sorted((e.name, e.is_dir(follow_symlinks=False), e.is_symlink()) for e in entries)


def are_same(one, other):
    return os.path.samestat(os.stat(one), os.stat(other))


def tree():
    """List the whole tree with its content."""
    seen = []
    for dir, dirs, names in os.walk("."):
        dirs.sort()
        for name in sorted(dirs + names):
            path = os.path.join(dir, name)
            seen.append((path, lstat(path), os.path.isfile(path) and get(path)))
    return seen


def end(how):
    """End the process, which closes its files."""
    if how == "killed":
        os.kill(os.getpid(), signal.SIGKILL)
    os._exit(how)


# --- processes ---


def serve(dir, lock, calls):
    global lock_file
    lock_file = lock
    libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    fds.clear()
    os.chdir(dir)
    while True:
        call, *arguments = calls.recv()
        try:
            result = globals()[call](*arguments)
        except OSError as e:
            result = errno.errorcode[e.errno]
        except KeyError:
            result = "no such descriptor"  # the step that opens it was left out or has failed
        calls.send(result)


class Process:
    """A process that carries out calls in a directory, one at a time. If it ends, a new one replaces it."""

    def __init__(self, dir, lock):
        self.dir, self.lock = dir, lock
        self.start()

    def start(self):
        self.calls, other = multiprocessing.Pipe()
        self.process = multiprocessing.Process(target=serve, args=(self.dir, self.lock, other), daemon=True)
        self.process.start()
        other.close()

    def call(self, *step, limit_s=60 * int(os.environ.get("COORDFS_SLOW", "1"))):
        self.calls.send(step)
        if not self.calls.poll(limit_s):
            return f"no answer within {limit_s} s"
        try:
            return self.calls.recv()
        except EOFError:
            assert step[0] == "end", step
            self.process.join()
            self.start()
            return "ended"

    def stop(self):
        self.process.kill()
        self.process.join()
        self.calls.close()
