"""Runs the programs of services/, and an unrelated program beside them.

Each is the same service, in the way of its runtime's own library. Its threads do all this at once:
  - count under a lock. That is a call "lock", and in it a "write" that has the number before as `old`
  - read, watch and rewrite settings that all machines share
  - push jobs, and work on those of NAME@ack, with the calls of jobs.py. A child writes the result of each

Its arguments are the history, to which it appends its calls, its machine, the time of its start, and the number of its
workers. It prints a line once it handles signals. At SIGTERM or any error, it finishes the jobs that it has seen and
exits with 0, while its other threads still wait for jobs and locks.
"""

import contextlib
import errno
import fcntl
import os
import signal
import subprocess
import time

from calls.caller import Caller
from calls.jobs import drain
from calls.shell import FINAL, CommandError
from rig import runtimes
from rig.system import family, libc, now, send

QUEUE = "services"
SETTINGS = dict(max_deliveries=1000)  # a stop can fail a job that no worker has seen
COUNTER = "services/counter"
WORKERS = 3
TIMER_S = 0.02
STOP_S = 15  # beyond --timeo, a service that does not stop is killed. That also frees a coordd which waits for it


class Service(Caller):
    """Starts a service, interrupts its threads as the timer of a profiler does, and stops it after a while."""

    @classmethod
    def count_on_a_machine(cls, mix):
        return len(mix.services)

    def prepare(self):
        os.makedirs("cache/services/settings")
        os.makedirs("cache/results", exist_ok=True)
        self.write_file("cache/services/settings/limits", "first", sync=True)
        with self.call("write", key=COUNTER, way="file", value="0 first", synced=True) as call:
            self.write_file(f"cache/{COUNTER}", call.value, sync=True)
        self.http("/queue/set", queue_name=QUEUE, **SETTINGS)

    def has_the_view(self):
        """Older releases, which --programs can name, do not. Their jobs stay in the queue."""
        try:
            self.close(self.open(f"queues/{QUEUE}@ack", os.O_RDONLY))
        except OSError as error:
            if error.errno not in (errno.ENOENT, errno.EINVAL):
                raise
            return False
        return True

    def step(self):
        language, logs = self.mix.services[self.index], self.run.cluster.logs
        arguments = self.run.file, self.machine.number, self.since, WORKERS * self.has_the_view()
        words = [*runtimes.command_line(language, logs), *map(str, arguments)]
        with self.call("service", language=language), open(logs / f"{language}{self.machine.number}.log", "a") as log:
            with subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log) as process:
                process.stdout.readline()
                self.interrupt(process, now() + self.random.uniform(2, 15))
                self.stop(process)

    def interrupt(self, process, end):
        while now() < end and self.run.schedule.phase == 0 and process.poll() is None:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError, IndexError):  # it has just ended
                libc.tgkill(process.pid, int(self.random.choice(os.listdir(f"/proc/{process.pid}/task"))),
                            signal.SIGALRM)
            time.sleep(TIMER_S)

    def stop(self, process):
        process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(self.mix.timeo + STOP_S)
        if process.returncode is None:
            send(family(process.pid), signal.SIGKILL)
            raise CommandError("the service does not stop")
        if process.returncode != 0:
            raise CommandError(f"status {process.returncode}")

    def finish(self):
        with self.call("read", key=COUNTER, way="file") as call:
            call.value = self.read_file(f"cache/{COUNTER}")
        with self.call("rest", queue=QUEUE) as call:
            call.jobs = drain(self, QUEUE)
        with self.call("results") as call:
            call.jobs = [job for job in os.listdir("cache/results") if self.read_file(f"cache/results/{job}") == FINAL]


class Bystander(Caller):
    """Shares nothing with the services but the mount."""

    def step(self):
        with self.call("bystander"):
            self.read_file("status/raft")
            fcntl.flock(self.open(f"locks/bystander{os.getpid()}", os.O_RDWR | os.O_CREAT), fcntl.LOCK_EX)
            self.close_files()
