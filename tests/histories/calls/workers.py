"""Workers on the queues of jobs.py, which describes their calls."""

import contextlib
import ctypes
import os
import signal
import time

from calls.caller import READ_BYTES, Caller
from calls.jobs import job_in
from calls.shell import FINAL
from rig.system import checked, libc, now

LEASE_S = 3
CLOSED_S = 2.5  # the longest that a worker lives on after its close: well within the five seconds
PART_BYTES = 50  # more than the name of a job


class Worker(Caller):
    per_machine = 2

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.earlier = {}  # the last delivery over HTTP of each message

    def step(self):
        is_the_single = self.index == 0 and self.machine is self.mix.random("single").choice(self.machines(self.run))
        self.queue = "single" if is_the_single else self.one_of(shared=3, purged=1)
        # Just before a fault of its machine, a worker may begin to fail, and exit only after the fault.
        is_near = 0 < (self.timing.until_fault() or 0) < CLOSED_S - 1
        self.fails_slowly = is_near and not is_the_single and self.chance(0.4)
        way = "file" if self.fails_slowly else self.one_of(file=2, batch=0.5, http=3, coordctl=1)
        if way in ("file", "batch"):
            self.in_child(lambda: self.read_jobs(way))
        else:
            getattr(self, f"work_{way}")()

    def take(self, way, **fields):
        return self.call("take", queue=self.queue, way=way, **fields)

    def settle(self, take, verdict, how):
        return self.call("settle", take=take.id, jobs=take.jobs, verdict=verdict, how=how, remote=take.remote)

    def work(self, take, write, renew=lambda: None):
        """Returns whether the jobs have succeeded, and then may write a result."""
        longest = 0 if self.queue == "single" else self.random.choices([0.01, 0.7, 4], [12, 4, 0.5])[0]
        end = now() + self.random.uniform(0, longest)
        while now() < end:
            time.sleep(max(0, min(0.5, end - now())))
            renew()
        if any(".poison." in job for job in take.jobs) or self.chance(0.1):
            return False
        writers = [] if take.remote else take.jobs[:1]  # an ack by --url does not wait for the writes of this machine
        take.results = [job for job in writers if not job.startswith("<") and self.chance(0.5)]
        self.run.recorder.save(take)
        for job in take.results:
            write(f"cache/results/{job}.{take.id}")
        if self.queue != "single":
            self.linger(0.2, 0.5)
            renew()
        return True

    def deliveries_of(self, file):
        try:
            return int(os.getxattr(file, "user.coordfs.deliveries"))
        except OSError:
            return None  # the job has been purged, or has gone back

    def retry_delay(self):
        return self.random.choice([0, 0, 1])

    def read_jobs(self, way):
        """A process that reads jobs, and returns its exit status."""
        waits = self.chance(0.6)
        view = "@batch" * (way == "batch") + "@drain" * (not waits)
        file = self.open(f"queues/{self.queue}{view}", os.O_RDONLY)
        buffer = ctypes.create_string_buffer(READ_BYTES)
        for _ in range(self.random.choice([1, 3, 10])):
            is_partial = way == "file" and self.chance(0.05)
            with self.take(way) as take:
                try:
                    with self.interrupted_after(1 if waits else 0):
                        length = checked(libc.read(file, buffer, PART_BYTES if is_partial else READ_BYTES))
                except InterruptedError:
                    take.update(jobs=[], interrupted=True)
                    return 0
                text = ctypes.string_at(buffer, length).decode()
                is_partial = is_partial and not text.endswith("\n")
                take.jobs = text.split()[:1] if is_partial else [job_in(line) for line in text.splitlines()]
                if take.jobs and way == "file":
                    take.deliveries = self.deliveries_of(file)
            if not take.jobs:
                return 0
            if is_partial:
                with self.settle(take, "failed", "not read to its end"):
                    return 0
            if not self.fails_slowly and self.work(take, self.write_unsynced):
                with self.settle(take, "done", "read or exit"):
                    continue
            how = "close" if self.fails_slowly else self.one_of(exit=2, close=1, kill=2, nack=2)
            with self.settle(take, "failed", how) as settle:
                if settle.how == "nack":
                    settle.delay = self.retry_delay()
                    os.setxattr(file, "user.coordfs.nack", b"%.3f" % settle.delay)
                    continue
            if settle.how == "close":
                self.close_and_live_on(file, settle)
            elif settle.how == "kill":
                os.kill(os.getpid(), signal.SIGKILL)
            return 1
        return 0

    def close_and_live_on(self, file, settle):
        """A child may have inherited the descriptor, close it last, and succeed. Another may open the queue anew."""
        seconds = self.random.choice([0, 0.05, 2, 2])
        if self.fails_slowly:
            seconds = min((self.timing.until_fault() or 0) + 1, CLOSED_S)
        settle.has_child = self.chance(0.6)
        if settle.has_child and os.fork() == 0:
            time.sleep(0.02)
            libc.close(file)
            time.sleep(seconds * 0.9)
            os._exit(0)
        self.close(file)
        if self.chance(0.7) and os.fork() == 0:
            time.sleep(seconds * 0.8)
            libc.open(f"queues/{self.queue}".encode(), os.O_RDONLY)
            os._exit(0)
        time.sleep(seconds)
        settle.exited_at = now()
        self.run.recorder.save(settle)

    def work_http(self):
        has_lease = self.machine.is_server and self.queue != "single" and self.chance(0.3)
        lease = dict(lease_id=self.new_name()) if has_lease else {}
        with self.take("http") as take:
            answer = self.http("/queue/pop", queue_name=self.queue, timeout=self.random.choice([0, 1, 1]), ttl=LEASE_S,
                               worker=f"worker{self.index}", **lease)
            take.jobs = [] if answer.get("message") is None else [job_in(answer["message"])]
            take.update(deliveries=answer.get("deliveries"), promised=take.began + LEASE_S)
        if not take.jobs:
            return
        message = dict(queue_name=self.queue, id=answer["id"], deliveries=answer["deliveries"], **lease)
        earlier = self.earlier.get((self.queue, answer["id"]), message)
        self.earlier[self.queue, answer["id"]] = message
        if earlier["deliveries"] < message["deliveries"]:  # as a worker that has been late
            with self.call("late_verdict", jobs=take.jobs, how=self.one_of(ack=1, nack=1, renew=1)) as late:
                late.refused = not self.http(f"/queue/{late.how}", ["not_held"], **earlier)
        if self.work(take, self.write_http, lambda: self.renew(take, message)):
            verdict, how = "done", "ack"
        else:
            how = self.one_of(nack=3, spare=3, bury=1, silence=0.5 * (self.queue != "single"))
            verdict = "buried" if how == "bury" else "failed"
        with self.settle(take, verdict, how) as settle:
            if how == "spare":
                settle.refused = not self.http("/queue/nack", ["not_held"], spare="auto", **message)
            elif how == "nack" and (delay := self.retry_delay()):
                settle.update(delay=delay, refused=not self.http("/queue/nack", ["not_held"], delay=delay, **message))
            elif how != "silence":
                settle.refused = not self.http(f"/queue/{how}", ["not_held"], **message)

    def renew(self, take, message):
        sent = now()
        if self.http("/queue/renew", ["not_held"], ttl=LEASE_S, **message):
            take.promised = sent + LEASE_S
            self.run.recorder.save(take)

    def write_http(self, path):
        self.http("/cache/write", key=path.removeprefix("cache/"), value="draft", sync=True)
        self.http("/cache/write", key=path.removeprefix("cache/"), value=FINAL, sync=False)

    def confirm(self, take, shell):
        """Records that the command still runs."""
        moment = now()
        shell.ask("echo")
        take.confirmed = moment
        self.run.recorder.save(take)

    def work_coordctl(self):
        words = ["queue", "run", "--once", "-w", 1, "--ttl", LEASE_S, "--dead", 65, self.queue]
        stop = self.random.choice([None] * 5 + [signal.SIGTERM] * 2 + [signal.SIGKILL])
        remote = self.queue != "single" and self.draws_remote()
        with contextlib.ExitStack() as at_end:
            with self.take("coordctl", remote=remote) as take:  # begins before coordctl, which may have its job at once
                take.jobs = []
                shell = at_end.enter_context(self.shell_under(*words, at_sigterm=stop and "ends", remote=remote))
                if not shell.starts():
                    return shell.must_end_with(0, 1, *[125] * (self.queue == "purged"))
                take.update(jobs=[job_in(shell.variables["MESSAGE"])], deliveries=int(shell.variables["DELIVERIES"]))
            if stop:
                with self.settle(take, "stopped" if stop == signal.SIGTERM else "killed", "coordctl"):
                    return shell.stop(stop)
            try:
                succeeds = self.work(take, shell.write_unsynced, lambda: self.confirm(take, shell))
            except OSError:
                if self.queue == "single":
                    raise
                with self.settle(take, "killed", "coordctl"):  # at the timeout of the queue, or by a purge
                    return
            verdict = "done" if succeeds else self.one_of(failed=3, buried=1)
            with self.settle(take, verdict, "coordctl") as settle:
                status = {"done": 0, "buried": 65}.get(verdict, 3)
                if verdict == "failed" and self.chance(0.4):
                    status = 128 + signal.SIGKILL
                    shell.send("kill -KILL $PPID; exit")
                settle.refused = shell.end(status) != status
