#!/usr/bin/env python3
"""queue_table.py ENDING SOCKET QUEUES URL SERVER - runs a job for each worker and setting, and checks their fates.

When all jobs run, it makes the file `running`. It then reads from its input the socket at which to ask for the fates.
SERVER is the socket for jobs under a lease, which a client mount refuses.
"""

import os
import pathlib
import signal
import subprocess
import sys

import node_socket
from waiting import comes_true

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "histories" / "calls"))
from job_table import FATES, SETTINGS, WORKERS  # noqa: E402

ENDING, SOCKET, QUEUES, URL, SERVER = sys.argv[1:]
LIMIT_S = 30 * int(os.environ.get("COORDFS_SLOW", "1"))
TTL_S = 600
JOB = 'exec 3<>"$0.status"; : >"$0.began"; read -r status <&3; exit "$status"'


def ask(path, at=SOCKET, headers=(), **body):
    return node_socket.ask(at, path, body, headers)


def wait_until(condition, complaint):
    assert comes_true(condition, seconds=LIMIT_S), complaint()


class Process:
    def __init__(self, kind, queue):
        os.mkfifo(f"{queue}.status")
        self.queue, self.status = queue, os.open(f"{queue}.status", os.O_RDWR)
        if kind == "file":
            command = ["bash", "-c", f'exec <"$1"; read -r _; {JOB}', queue, f"{QUEUES}/{queue}"]
        else:
            node = ["--url", URL] if kind == "url" else ["--socket", SOCKET]
            command = ["coordctl", *node, "queue", "run", "-1", "--ttl", str(TTL_S), queue, "--"]
            command += ["sh", "-c", JOB, queue]
        self.process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], stdin=subprocess.DEVNULL)

    def has_begun(self):
        return os.path.exists(f"{self.queue}.began")

    def exit(self, status):
        os.write(self.status, b"%d\n" % status)

    def signal(self, number):
        self.process.send_signal(number)

    def close(self):
        self.exit(0)
        self.process.wait(LIMIT_S)


class Client:
    def __init__(self, kind, queue):
        self.job = dict(queue_name=queue, **(dict(lease_id=queue, at=SERVER) if kind == "lease" else {}))
        self.job["id"] = ask("/queue/pop", ttl=TTL_S, timeout=LIMIT_S, **self.job).get("id")

    def has_begun(self):
        return self.job["id"] is not None

    def exit(self, status):
        ask("/queue/nack" if status else "/queue/ack", **self.job)

    def signal(self, number):
        """A client that is killed falls silent, and one that is stopped gives its job back."""
        if number == signal.SIGKILL:
            ask("/queue/renew", ttl=1, **self.job)
        else:
            ask("/queue/nack", failed=False, **self.job)

    def close(self):
        self.exit(0)


class Cell:
    def __init__(self, kind, setting):
        self.kind, self.setting, self.queue = kind, setting, f"{ENDING}-{kind}-{setting}"
        self.fate = FATES[ENDING][WORKERS.index(kind)]
        self.configure(**{"max_deliveries": 1, setting: SETTINGS[setting], "paused": False})
        self.push()
        self.worker = (Client if kind in ("http", "lease") else Process)(kind, self.queue)

    def configure(self, **settings):
        answer = ask("/queue/set", queue_name=self.queue, **settings)
        assert "error" not in answer, answer

    def push(self):
        keys = dict(headers={"Idempotency-Key": "key"}, id="id", unique="job")
        self.id = ask("/queue/push", queue_name=self.queue, message="job", **keys)["id"]

    def await_start(self):
        wait_until(self.worker.has_begun, lambda: f"{self.queue}: the job does not begin")
        if self.setting == "paused":
            self.configure(paused=True)

    def end(self):
        if ENDING == "removal":
            ask("/queue/delete", queue_name=self.queue)
            self.push()
        if ENDING.startswith("sig"):
            self.worker.signal(signal.Signals[ENDING.upper()])
        else:
            self.worker.exit(3 if ENDING in ("failure", "removal") else 0)

    def state(self, at):
        job = ask("/queue/show", at, queue_name=self.queue, id=self.id)
        if job.get("state") == "gone":
            return ask("/queue/results", at, queue_name=self.queue, first_id=self.id)["jobs"][0]["fate"]
        return "failed" if job.get("state") == "waiting" and job["deliveries"] > 0 else job.get("state", job)

    def check(self, at):
        wait_until(lambda: self.state(at) == self.fate, lambda: f"{self.queue}: {self.state(at)}, and not {self.fate}")


def main():
    assert set(SETTINGS) == set(ask("/version")["queue_settings"]), "job_table.py lacks a setting"
    cells = []
    try:
        cells.extend(Cell(kind, setting) for kind in WORKERS for setting in SETTINGS)
        for cell in cells:
            cell.await_start()
        pathlib.Path("running").touch()
        at = input()
        for cell in cells:
            cell.end()
        for cell in cells:
            cell.check(at)
    finally:
        for cell in cells:
            cell.worker.close()


main()
