"""Callers on all machines that want the same lock, so that its wait queue is seldom empty.

A call "lock" of theirs has two more fields, by which the model knows the order of two requests without a clock:
  pid     of the process that makes this request, and no other
  behind  the requests that were in a wait queue before this one was made: their pids, or the ids of their calls
"""

import os

from calls.locks import NAME_S, Locker
from rig.http import request
from rig.system import now


class Waiter(Locker):
    per_machine = 1
    pause_s = 0.05

    def prepare(self):
        os.mkdir("cache/queued")

    def time_to_hold(self):
        return self.random.uniform(0.05, 0.3)

    def step(self):
        time_slot = int(now() / NAME_S)
        self.is_value, self.spans_fault = time_slot % 3 == 0, False
        self.name = f"{'value-' * self.is_value}queued.{time_slot}"
        self.path = f"cache/queued/{self.name}" if self.is_value else f"locks/{self.name}"
        if self.is_value:
            way = self.one_of(flock=2, fcntl=1)
        else:
            way = self.one_of(flock=2, fcntl=1, view=1, http=2, lease=2 * bool(self.mix.proxy))
        self.in_child(lambda: self.join_queue(way))

    def join_queue(self, way):
        _, report = request(self.machine.socket, "/lock/status")
        waiters = [waiter for lock in report.get("locks", ()) for waiter in lock["waiters"]]
        self.take(dict(name=self.name, way=way, shared=self.chance(0.25), waits=True, remote=way == "lease",
                       pid=os.getpid(), behind=[waiter.get("message") or waiter.get("pid") for waiter in waiters]),
                  then=self.close_files)
        return 0

    def finish(self):
        """The Locker checks that all locks are free."""
