"""A few queues, whose settings the seed draws, and their producers. These and workers.py record:

  push    `jobs` were written. A call "input" may have written a value for the first one.
  take    `jobs` were delivered; there are none if the queue was empty.
  settle  the worker gives its `verdict` on the jobs of a take: done, failed or buried; or it is stopped or killed.
"""

import os
import time

from calls.caller import Caller
from calls.job_table import SETTINGS
from calls.shell import FINAL, CommandError
from rig.system import now, wait_until

HOLD_JOBS_BACK = ("paused", "rate", "backoff")  # drawn only for the queue whose order and keys no rule checks


def queues_of(mix):
    random = mix.random("queues")
    queues = {
        "shared": dict(max_deliveries=random.choice([1, 2, 3]), timeout=random.choice([0, 0, 2])),
        "single": dict(max_deliveries=5, backoff=random.choice([0, 0, 0.3])),  # has one worker
        "purged": dict(max_deliveries=random.choice([2, 5])),
    }
    for queue, settings in queues.items():
        for name in (name for name in SETTINGS if name not in settings):
            if (queue == "purged" or name not in HOLD_JOBS_BACK) and random.random() < 0.4:
                settings[name] = SETTINGS[name]
    return queues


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
        return caller.http("/queue/wait", queue_name=queue, timeout=0.1)["empty"]

    texts = []
    if not caller.http("/queue/wait", queue_name=queue, timeout=0)["empty"] and not wait_until(is_empty, 30, 0):
        raise CommandError(f"the queue {queue} has jobs that it does not deliver")
    return texts


class Producer(Caller):
    per_machine = 2
    pause_s = 0.6

    def prepare(self):
        os.mkdir("cache/inputs")
        os.makedirs("cache/results", exist_ok=True)
        for queue, settings in queues_of(self.mix).items():
            self.http("/queue/set", queue_name=queue, **dict(settings, paused=False))

    def new_job(self):
        return f"{self.new_name()}.{self.one_of(good=9, poison=1)}.{self.random.choice([0, 0, 100, 100, 9000])}"

    def step(self):
        queue = self.one_of(shared=5, single=2, purged=3)
        if queue == "purged" and self.chance(0.1):
            return self.purge(queue)
        if queues_of(self.mix)[queue].get("paused") and self.machine.is_server and self.chance(0.2):
            return self.pause(queue)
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
            end = "\n" if queues_of(self.mix)[push.queue].get("whole_lines") else ""
            self.coordctl("queue", "push", *options, push.queue, text="\n".join(texts) + end)

    def pause(self, queue):
        self.http("/queue/set", queue_name=queue, paused=True)
        time.sleep(self.random.uniform(0, 0.3))
        self.http("/queue/set", queue_name=queue, paused=False)

    def purge(self, queue):
        with self.call("purge", queue=queue):
            if self.chance(0.3):
                self.coordctl("queue", "purge", queue)
            else:
                self.http("/queue/purge", queue_name=queue)

    def finish(self):
        for queue in queues_of(self.mix):
            self.http("/queue/set", queue_name=queue, paused=False)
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
