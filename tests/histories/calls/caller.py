"""What all callers have in common: the record of their calls, and the three ways to reach coordd."""

import contextlib
import errno
import os
import signal
import subprocess
import time
import traceback

from calls.timing import Timing
from history import Entry
from calls.shell import FINAL, CommandError, Shell
from rig.http import HttpError, request
from rig.system import libc, now

READ_BYTES = 1 << 20
NICENESS = 8  # of callers: the daemons go first


def name_of(error):
    return errno.errorcode.get(error.errno) or str(error)


class Caller:
    """A process on one machine that does random steps. Paths are relative to the mount."""

    per_machine = 1
    last_phase = 1  # see Schedule
    pause_s = 0.1  # between two steps, on average

    @classmethod
    def machines(cls, run):
        return run.cluster.machines

    @classmethod
    def count_on_a_machine(cls, mix):
        return cls.per_machine

    def __init__(self, run, machine, index):
        self.run, self.mix, self.machine, self.index = run, run.mix, machine, index
        self.random = run.mix.random(type(self).__name__, machine.number, index, run.forks)
        self.timing = Timing(run.schedule, machine, self.random)
        self.linger = self.timing.linger
        self.files = []  # are closed after each step
        self.old_descriptor = None  # stays open until a step fails
        self.since = now()  # no descriptor or lease of the caller is older
        self.names = 0
        self.signalled = False
        signal.signal(signal.SIGTERM, self.lost_a_lock)
        signal.signal(signal.SIGALRM, lambda *_: None)

    def lost_a_lock(self, *_):
        self.signalled = True

    def prepare(self):
        """Runs on one machine before the first step."""

    def before_restore(self):
        """Runs on one machine when all callers have ended, if a backup and a restore follow."""

    def finish(self):
        """Runs on one machine when all callers have ended, and records what is left."""

    def once(self, method):
        os.chdir(self.machine.mount)
        try:
            getattr(self, method)()
        except OSError:
            self.run.recorder.begin("no_service", machine=self.machine.number, text=traceback.format_exc())

    def loop(self):
        while self.run.schedule.phase < self.last_phase:
            began = now()
            if self.old_descriptor is None:
                self.since = began
            try:
                self.enter_mount()
                self.step()
            except OSError as error:
                self.record_failure(began, error)
                self.forget_descriptor()
                time.sleep(0.1)
            self.close_files()
            self.timing.sleep(self.random.uniform(0, 2 * self.pause_s))

    def record_failure(self, began, error):
        """Records an error between the calls that the model knows, such as while a file is prepared."""
        if not hasattr(error, "call"):
            where = [frame.name for frame in traceback.extract_tb(error.__traceback__)][1:]
            step = self.run.recorder.begin("step", machine=self.machine.number, since=self.since, where=where)
            self.run.recorder.end(Entry(step, began=began, error=name_of(error)))

    def enter_mount(self):
        """Without coordd, the mount point is an empty directory, whose answers would look like those of the tree."""
        os.chdir(self.machine.mount)
        if not os.path.isdir("status"):
            raise OSError(errno.ENOTCONN, "not mounted")

    def forget_descriptor(self):
        if self.old_descriptor is not None:
            self.files.append(self.old_descriptor)
        self.old_descriptor = None

    def close_files(self):
        while self.files:
            libc.close(self.files.pop())

    @contextlib.contextmanager
    def call(self, op, **fields):
        """Records the block as one call. The block adds what the caller was told."""
        entry = self.run.recorder.begin(op, machine=self.machine.number, since=self.since, **fields)
        try:
            yield entry
        except OSError as error:
            entry.error, error.call = name_of(error), entry
            raise
        finally:
            self.run.recorder.end(entry)

    def new_name(self):
        """A word that no other caller has."""
        self.names += 1
        return f"m{self.machine.number}p{os.getpid()}n{self.names}"

    def chance(self, probability):
        return self.random.random() < probability

    def one_of(self, **weights):
        return self.random.choices(list(weights), list(weights.values()))[0]

    def open(self, path, flags):
        self.files.append(os.open(path, flags, 0o666))
        return self.files[-1]

    def close(self, file):
        self.files.remove(file)
        os.close(file)

    def read_file(self, path):
        """The text of a file, or None if there is no such file."""
        try:
            file = self.open(path, os.O_RDONLY)
        except FileNotFoundError:
            return None
        text = os.read(file, READ_BYTES).decode(errors="replace")
        self.close(file)
        return text

    def write_file(self, path, text, sync=False):
        file = self.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
        os.write(file, text.encode())
        if sync:
            os.fsync(file)
        self.close(file)

    def write_unsynced(self, path):
        """Leaves FINAL in a value, as a change that only this machine has. A new value would reach others sooner."""
        self.write_file(path, "draft\n", sync=True)
        self.write_file(path, FINAL)

    @contextlib.contextmanager
    def interrupted_after(self, seconds):
        """For the functions of libc. Those of Python are repeated after a signal."""
        signal.setitimer(signal.ITIMER_REAL, seconds, seconds)
        try:
            yield
        finally:
            signal.setitimer(signal.ITIMER_REAL, 0)

    def in_child(self, work):
        """Runs the function in a new process, whose end matters. The function returns the exit status."""
        seed = self.random.random()
        if pid := os.fork():
            return os.waitpid(pid, 0)[1]
        status, began = 1, now()
        try:
            self.random.seed(seed)
            status = work()
        except OSError as error:
            self.record_failure(began, error)
        except Exception:
            self.run.recorder.begin("mistake", text=traceback.format_exc())
        finally:
            os._exit(status)

    def http(self, path, refusals=(), **body):
        """Returns the answer, or None if its error is among the refusals."""
        status, answer = request(self.machine.socket, path, body)
        if status == 200:
            return answer
        if status in refusals or answer.get("error") in refusals:
            return None
        raise HttpError(f"{status} {answer.get('error')}")

    def renew_lease(self, call, path, **body):
        """Notes in the call when the next renewal is due."""
        sent = now()
        answer = self.http(path, **body)
        call.renew_by = sent + body["ttl"]
        return answer

    def command_line(self, words, remote):
        """A remote call goes to any server, instead of the coordd of this machine."""
        first = self.run.cluster.proxy.coordctl(self.random) if remote else self.machine.coordctl()
        return [*first, *map(str, words)]

    def draws_remote(self):
        return bool(self.mix.proxy) and self.chance(0.5)

    def coordctl(self, *words, refusals=(), text="", remote=False):
        """Returns the output, or None if the exit status is among the refusals."""
        done = subprocess.run(self.command_line(words, remote), input=text, capture_output=True, text=True, cwd="/")
        if done.returncode == 0:
            return done.stdout
        if done.returncode in refusals:
            return None
        raise CommandError(f"status {done.returncode}: {done.stderr.strip()}")

    def shell_under(self, *words, at_sigterm=None, remote=False):
        """coordctl has a lease to renew, so it gets the priority of the daemons."""
        supervisor = ["nice", "-n", str(-NICENESS), *self.command_line(words, remote), "--"]
        return Shell(supervisor, at_sigterm or self.one_of(ends=1, goes_on=1))
