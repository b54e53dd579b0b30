"""Producers and workers on a few queues, whose settings the seed draws.

  push    `jobs` were written. A call "input" may have written a value for the first one.
  take    `jobs` were delivered; there are none if the queue was empty.
  settle  the worker gives its `verdict` on the jobs of a take: done, failed or buried; or it is stopped or killed.
"""

import ctypes
import os
import signal
import time

from calls.caller import READ_BYTES, Caller
from calls.shell import FINAL, CommandError
from rig.system import checked, libc, now, wait_until

LEASE_S = 3
PART_BYTES = 50  # more than the name of a job


def queues_of(mix):
    random = mix.random("queues")
    return {
        "shared": dict(max_deliveries=random.choice([1, 2, 3]), timeout=random.choice([0, 0, 2])),
        "single": dict(max_deliveries=5, backoff=random.choice([0, 0, 0.3])),  # has one worker
        "purged": dict(max_deliveries=random.choice([2, 5])),
    }


def text_of(job):
    """The name of a job says whether it always fails, and how long its text is."""
    return job + " " + "x" * int(job.rpartition(".")[2])


def job_in(text):
    job = text.partition(" ")[0]
    is_whole = job.rpartition(".")[2].isdigit() and text == text_of(job)
    return job if is_whole else f"<{len(text)} bytes: {text[:40]}>"


def drain(caller, queue):
    """Takes all that is left in a queue, also what is delayed or still in flight, and returns the texts."""
    def is_empty():
        if messages := caller.http("/queue/pop", queue_name=queue, count=1000, timeout=0.3)["messages"]:
            texts.extend(message["message"] for message in messages)
            caller.http("/queue/ack", queue_name=queue, ids=[message["id"] for message in messages])
        return caller.http("/queue/wait", queue_name=queue, timeout=0)["empty"]

    texts = []
    if not caller.http("/queue/wait", queue_name=queue, timeout=0)["empty"] and not wait_until(is_empty, 30, 0):
        raise CommandError(f"the queue {queue} has jobs that it does not deliver")
    return texts


class Producer(Caller):
    per_machine = 2
    pause_s = 0.6

    def prepare(self):
        os.mkdir("cache/inputs")
        os.mkdir("cache/results")
        for queue, settings in queues_of(self.mix).items():
            self.http("/queue/set", queue_name=queue, **settings)

    def new_job(self):
        return f"{self.new_name()}.{self.one_of(good=9, poison=1)}.{self.random.choice([0, 0, 100, 100, 9000])}"

    def step(self):
        queue = self.one_of(shared=5, single=2, purged=3)
        if queue == "purged" and self.chance(0.1):
            return self.purge(queue)
        way = self.one_of(file=4, packet=1, http=3, coordctl=0.5)
        key = f"key{int(now() / 3)}" if queue == "shared" and self.chance(0.25) else None
        delay = self.random.uniform(0.7, 2) if self.chance(0.5 if key else 0.35) else None
        jobs = [self.new_job() for _ in range(1 if key or way == "packet" else self.random.choice([1, 1, 3]))]
        if self.chance(0.5):
            with self.call("input", job=jobs[0]):
                self.write_unsynced(f"cache/inputs/{jobs[0]}")
        with self.call("push", queue=queue, way=way, jobs=jobs, key=key, delay=delay) as call:
            getattr(self, f"push_{way}")(call)
        if way == "http" and self.chance(0.5):
            self.linger(0.5)
            with self.call("repeat", push=call.id, jobs=jobs):  # as if the answer had been lost
                self.push_http(call)

    def push_file(self, push, flags=0, end="\n"):
        file = self.open(f"queues/{push.queue}", os.O_WRONLY | flags)
        if push.delay:
            os.setxattr(file, "user.coordfs.delay", b"%.3f" % push.delay)
        if push.key:
            os.setxattr(file, "user.coordfs.unique", push.key.encode())
        text = "".join(text_of(job) + end for job in push.jobs).encode()
        first = self.random.randint(1, 12) if end and not push.key and self.chance(0.3) else 0
        if first:
            os.write(file, text[:first])
        self.linger()
        push.sent = now()
        if os.write(file, text[first:]) != len(text) - first:
            raise CommandError("a short write")
        self.close(file)

    def push_packet(self, push):
        self.push_file(push, os.O_DIRECT, end="")

    def push_http(self, push):
        texts = [text_of(job) for job in push.jobs]
        fields = dict(messages=texts) if len(texts) > 1 else dict(message=texts[0])
        fields.update({name: value for name, value in (("delay", push.delay), ("unique", push.key)) if value})
        self.http("/queue/push", queue_name=push.queue, id=push.id, **fields)

    def push_coordctl(self, push):
        options = ["--delay", f"{push.delay:.3f}"] if push.delay else []
        options += ["--unique", push.key] if push.key else []
        texts = [text_of(job) for job in push.jobs]
        if push.key or self.chance(0.5):
            self.coordctl("queue", "push", *options, push.queue, *texts)
        else:
            self.coordctl("queue", "push", *options, push.queue, text="\n".join(texts))

    def purge(self, queue):
        with self.call("purge", queue=queue):
            if self.chance(0.3):
                self.coordctl("queue", "purge", queue)
            else:
                self.http("/queue/purge", queue_name=queue)

    def finish(self):
        for queue in queues_of(self.mix):
            with self.call("rest", queue=queue) as call:
                call.jobs = [job_in(text) for text in drain(self, queue)]
            with self.call("deaths", queue=queue) as call:
                letters = self.http("/queue/peek", [404], queue_name=f"{queue}@dead", count=1000) or {"messages": []}
                call.times = {job_in(m["message"]): m["failed_at"] - time.time() + now() for m in letters["messages"]}
            with self.call("dead", queue=queue) as call:
                with open(f"queues/{queue}@dead@peek") as dead:
                    call.jobs = [job_in(line[:-1]) for line in dead]
                call.requeued = []
                while self.http("/queue/requeue", [404], queue_name=queue) and (texts := drain(self, queue)):
                    call.requeued += map(job_in, texts)  # of those with one key, one in each round
        for directory in "inputs", "results":
            with self.call(directory) as call:
                jobs = os.listdir(f"cache/{directory}")
                call.jobs = [job for job in jobs if self.read_file(f"cache/{directory}/{job}") == FINAL]


class Worker(Caller):
    per_machine = 2

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.earlier = {}  # the last delivery over HTTP of each message

    def step(self):
        is_the_single = self.index == 0 and self.machine is self.mix.random("single").choice(self.machines(self.run))
        self.queue = "single" if is_the_single else self.one_of(shared=3, purged=1)
        way = self.one_of(file=2, batch=0.5, http=3, coordctl=0.7)
        if way in ("file", "batch"):
            self.in_child(lambda: self.read_jobs(way))
        else:
            getattr(self, f"work_{way}")()

    def take(self, way):
        return self.call("take", queue=self.queue, way=way)

    def settle(self, take, verdict, how):
        return self.call("settle", take=take.id, jobs=take.jobs, verdict=verdict, how=how)

    def work(self, take, write, renew=lambda: None):
        """Returns whether the jobs have succeeded, and then may write a result."""
        longest = 0 if self.queue == "single" else self.random.choices([0.01, 0.7, 4], [12, 4, 0.5])[0]
        end = now() + self.random.uniform(0, longest)
        while now() < end:
            time.sleep(max(0, min(0.5, end - now())))
            renew()
        if any(".poison." in job for job in take.jobs) or self.chance(0.1):
            return False
        take.results = [job for job in take.jobs[:1] if not job.startswith("<") and self.chance(0.5)]
        self.run.recorder.save(take)
        for job in take.results:
            write(f"cache/results/{job}.{take.id}")
        if self.queue != "single":
            self.linger(0.2, 0.5)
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
            if self.work(take, self.write_unsynced):
                with self.settle(take, "done", "read or exit"):
                    continue
            with self.settle(take, "failed", self.one_of(exit=2, close=1, kill=2, nack=2)) as settle:
                if settle.how == "nack":
                    settle.delay = self.retry_delay()
                    os.setxattr(file, "user.coordfs.nack", b"%.3f" % settle.delay)
                    continue
            if settle.how == "close":
                self.close(file)
                time.sleep(self.random.choice([0, 0.05, 0.8]))  # well within the five seconds
            elif settle.how == "kill":
                os.kill(os.getpid(), signal.SIGKILL)
            return 1
        return 0

    def work_http(self):
        with self.take("http") as take:
            answer = self.http("/queue/pop", queue_name=self.queue, timeout=self.random.choice([0, 1, 1]), ttl=LEASE_S,
                               worker=f"worker{self.index}")
            take.jobs = [] if answer.get("message") is None else [job_in(answer["message"])]
            take.deliveries = answer.get("deliveries")
        if not take.jobs:
            return
        message = dict(queue_name=self.queue, id=answer["id"], deliveries=answer["deliveries"])
        earlier = self.earlier.get((self.queue, answer["id"]), message)
        self.earlier[self.queue, answer["id"]] = message
        if earlier["deliveries"] < message["deliveries"]:  # as a worker that has been late
            with self.call("late_verdict", jobs=take.jobs, how=self.one_of(ack=1, nack=1, renew=1)) as late:
                late.refused = not self.http(f"/queue/{late.how}", ["not_held"], **earlier)
        if self.work(take, self.write_http, lambda: self.http("/queue/renew", ["not_held"], ttl=LEASE_S, **message)):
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

    def write_http(self, path):
        self.http("/cache/write", key=path.removeprefix("cache/"), value="draft", sync=True)
        self.http("/cache/write", key=path.removeprefix("cache/"), value=FINAL, sync=False)

    def work_coordctl(self):
        words = ["queue", "run", "--once", "-w", 1, "--ttl", LEASE_S, "--dead", 65, self.queue]
        stop = self.random.choice([None] * 5 + [signal.SIGTERM] * 2 + [signal.SIGKILL])
        with self.shell_under(*words, at_sigterm=stop and "ends") as shell:
            with self.take("coordctl") as take:
                take.jobs = []
                if not shell.starts():
                    return shell.must_end_with(0, 1, *[125] * (self.queue == "purged"))
                take.update(jobs=[job_in(shell.variables["MESSAGE"])], deliveries=int(shell.variables["DELIVERIES"]))
            if stop:
                with self.settle(take, "stopped" if stop == signal.SIGTERM else "killed", "coordctl"):
                    return shell.stop(stop)
            try:
                verdict = "done" if self.work(take, shell.write_unsynced) else self.one_of(failed=3, buried=1)
            except OSError:
                if self.queue == "single":
                    raise
                with self.settle(take, "killed", "coordctl"):  # at the timeout of the queue, or by a purge
                    return
            with self.settle(take, verdict, "coordctl") as settle:
                status = {"done": 0, "buried": 65}.get(verdict, 3)
                if verdict == "failed" and self.chance(0.4):
                    status = 128 + signal.SIGKILL
                    shell.send("kill -KILL $PPID; exit")
                settle.refused = shell.end(status) != status
