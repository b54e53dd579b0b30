"""Asks each machine for its problems: all the time, and at the end."""

import fcntl
import os
import subprocess

from calls.caller import Caller
from calls.jobs import drain
from rig.http import HttpError
from rig.system import wait_until

REST_S = 30
# These describe the computer that runs the test, and are no result of a fault.
SURROUNDINGS = {"no_exit_status", "no_descendants", "no_page_cache", "disk_filling"}
# These last for longer than a run, as docs/reference/problems.md says.
LASTING = {"crashing", "client_gone"}


def problems_of(machine):
    answer = machine.get("/problems")
    if answer is None:
        raise HttpError("no answer")
    return sorted({problem["problem"] for problem in answer["problems"]} - SURROUNDINGS)


class Status(Caller):
    pause_s = 0.4

    def prepare(self):
        self.write_file("queues/unread", "job\n")

    def enter_mount(self):
        """The status must not depend on the mount."""

    def step(self):
        with self.call("status") as call:
            call.problems = problems_of(self.machine)

    def finish(self):
        machines = self.run.cluster.machines
        wait_until(lambda: all("queue_stuck" in problems_of(m) for m in machines), REST_S, every=0.2)
        for m in machines:
            with self.call("stuck", asked=m.number) as call:
                call.problems = problems_of(m)
                call.said = subprocess.run(m.coordctl("status"), capture_output=True, text=True).stdout[-300:]
        for queue in ["unread", *(name for name in os.listdir("queues") if name.startswith("probe-"))]:
            drain(self, queue)
        wait_until(lambda: all(set(problems_of(m)) <= LASTING for m in machines), REST_S, every=0.2)
        for m in machines:
            with self.call("at_rest", asked=m.number) as call:
                call.problems = sorted(set(problems_of(m)) - LASTING)
        for m in machines:
            self.use_everything(m)

    def use_everything(self, m):
        with self.call("probe", asked=m.number) as call:
            fcntl.flock(self.open(f"{m.mount}/locks/probe{m.number}", os.O_RDWR | os.O_CREAT), fcntl.LOCK_EX)
            self.write_file(f"{m.mount}/cache/probe", "probe", sync=True)
            self.write_file(f"{m.mount}/queues/probe{m.number}", "job\n")
            call.job = self.read_file(f"{m.mount}/queues/probe{m.number}@drain")
