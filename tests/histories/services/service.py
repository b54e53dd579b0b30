"""The service of calls/services.py in Python: threads, fcntl.flock and subprocess."""

import contextlib
import ctypes
import errno
import fcntl
import itertools
import json
import os
import random
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

HISTORY, MACHINE, SINCE, WORKERS = sys.argv[1], int(sys.argv[2]), float(sys.argv[3]), int(sys.argv[4])
SETTINGS, COUNTER = Path("cache/services/settings/limits"), Path("cache/services/counter")
IN_MODIFY = 2

history = open(HISTORY, "ab", buffering=0)
numbers = itertools.count()
stopping = threading.Event()


def new_name():
    return f"{os.getpid()}.{next(numbers)}"


def save(entry):
    history.write(json.dumps(entry).encode() + b"\n")


@contextlib.contextmanager
def call(op, **fields):
    save(entry := dict(id=new_name(), op=op, machine=MACHINE, since=SINCE, began=time.monotonic(), **fields))
    try:
        yield entry
    except Exception as error:
        entry["error"] = errno.errorcode.get(getattr(error, "errno", None), repr(error))
        raise
    finally:
        save(dict(entry, ended=time.monotonic()))


def count():
    with call("lock", name="services", way="flock", waits=True) as held, open("locks/services", "a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        held["granted"] = time.monotonic()
        old, name = COUNTER.read_text(), new_name()
        new = f"{int(old.split()[0]) + 1} {name}"
        with call("write", key="services/counter", way="rename", synced=True, old=old, value=new):
            with open(f"{COUNTER}.{name}", "w") as part:
                print(new, end="", file=part, flush=True)
                os.fsync(part)
            os.rename(part.name, COUNTER)
            moment = time.monotonic()
            os.fsync(lock)
            held["confirmed"] = moment


def read_settings():
    with call("settings"):
        SETTINGS.read_text()


def rewrite_settings():
    with call("settings"):
        SETTINGS.write_text(new_name() * random.randint(1, 100))


def watch_settings():
    libc = ctypes.CDLL(None, use_errno=True)
    with call("settings"):
        events = libc.inotify_init1(os.O_CLOEXEC)
        if libc.inotify_add_watch(events, bytes(SETTINGS.parent), IN_MODIFY) < 0:
            raise OSError(ctypes.get_errno(), "inotify")
    while os.read(events, 4096):
        read_settings()


def push():
    job = new_name()
    with call("push", queue="services", way="file", jobs=[job]), open("queues/services", "a") as queue:
        print(job, file=queue)


def work(at_work):
    with contextlib.ExitStack() as at_end:
        with call("take", queue="services", way="ack") as take:
            queue = at_end.enter_context(open("queues/services@ack"))
            jobs = queue.readline().split()
            at_end.enter_context(at_work)
            take.update(jobs=jobs, results=jobs)
        if not jobs:
            return stopping.set()  # coordd has stopped
        verdict = "failed" if random.random() < 0.1 else "done"
        with call("child"):
            subprocess.run(["sh", "-c", 'echo final >"$0"', f"cache/results/{jobs[0]}.{take['id']}"], check=True)
        with call("settle", take=take["id"], jobs=jobs, verdict=verdict, how="ack"):
            if verdict == "done":
                os.fsync(queue)


def start(pause_s, step, *arguments):
    def repeat():
        try:
            while not stopping.wait(random.uniform(0, 2 * pause_s)):
                step(*arguments)
        except (OSError, subprocess.CalledProcessError):  # the history has it
            stopping.set()

    threading.Thread(target=repeat).start()


signal.signal(signal.SIGALRM, lambda *_: None)
signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=stopping.set).start())
threading.excepthook = lambda failure: (sys.excepthook(*failure[:3]), os._exit(1))
print("ready", flush=True)
workers = [threading.Lock() for _ in range(WORKERS)]
for at_work in workers:
    start(0.05, work, at_work)
for pause_s, step in [(1, count), (1, count), (0.2, read_settings), (0.5, rewrite_settings), (0, watch_settings),
                      (0.6, push)]:
    start(pause_s, step)
while not stopping.is_set():
    time.sleep(0.05)  # only this thread runs the handlers, whichever gets the signal
for at_work in workers:
    at_work.acquire()
os._exit(0)
