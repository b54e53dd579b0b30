"""Puts the life of each job together from the calls that name it, for the rules about queues."""

import math

from calls.jobs import queues_of
from calls.workers import LEASE_S
from history import DAEMON, FROZEN, PAUSED

CLOCK_S = 0.3  # the cluster's time may differ by so much from the test's
WOKEN_S = 0.5  # for a coordd to give the answers that it had ready before a pause


class Job:
    def __init__(self, h, name, push):
        self.h, self.name, self.push = h, name, push
        self.settings = queues_of(h.mix)[push.queue]
        self.takes = []  # each has its `settle`, or None
        self.is_left = self.is_dead = False  # in the end
        self.died_at = math.inf

    @property
    def calls(self):
        return [self.push] + [call for take in self.takes[-5:] for call in (take, take.settle) if call]

    @property
    def was_seen(self):
        return bool(self.takes) or self.is_left or self.is_dead

    @property
    def may_be_doubled(self):
        """A push whose answer is lost may be repeated. The id of a push does not outlast its machine."""
        h, push = self.h, self.push
        if push.repeat and h.harmed(push.machine, push.began, push.repeat.end, [FROZEN]):
            return True
        return not push.ok or h.harmed(push.machine, push.began, push.end, [DAEMON, PAUSED])

    @property
    def has_no_order(self):
        """Is it unknown which delivery came first? A worker learns late of its own if it is paused, or its coordd."""
        return self.may_be_doubled or any(self.h.harmed(t.machine, t.began, t.end, [PAUSED]) or self.is_held_up(t)
                                          for t in self.takes)

    def is_held_up(self, take):
        """Has it ended just when its coordd woke from a pause?"""
        return any(take.machine in fault.woken and take.began < fault.mended < take.end < fault.mended + WOKEN_S
                   for fault in self.h.faults if fault.woken)

    def verdicts(self, *verdicts):
        return [t for t in self.takes if t.settle and t.settle.verdict in verdicts and not t.settle.refused]

    def may_be_purged(self):
        return any(purge.queue == self.push.queue and (not purge.ok or self.push.began < purge.end)
                   for purge in self.h.calls("purge"))

    def is_overdue(self, take, moment):
        return 0 < self.settings.get("timeout", 0) < moment - take.began + CLOCK_S


def jobs_of(h):
    if not hasattr(h, "jobs"):
        h.jobs = {name: Job(h, name, push) for push in h.calls("push") for name in push.jobs}
        for repeat in h.calls("repeat"):
            h.jobs[repeat.jobs[0]].push.repeat = repeat
        settles = {settle.take: settle for settle in h.calls("settle")}
        for take in sorted(h.calls("take"), key=lambda take: take.end):
            take.settle = settles.get(take.id)
            for name in set(take.jobs or ()) & h.jobs.keys():
                h.jobs[name].takes.append(take)
        for end in h.calls("rest", "dead"):
            for name in set(end.jobs or ()) & h.jobs.keys():
                setattr(h.jobs[name], "is_left" if end.op == "rest" else "is_dead", True)
        for death in h.calls("deaths"):
            for name in set(death.times or ()) & h.jobs.keys():
                h.jobs[name].died_at = death.times[name]
    return list(h.jobs.values())


def is_complete(h):
    """Is it known what was left in the end?"""
    return any(call.ok for call in h.calls("results"))


def may_have_ended(h, take, until):
    """A lease is not renewed while its worker waits for the cluster, and a worker gives up after an error."""
    if h.harmed(take.machine, take.began - 1, until):
        return True
    is_settled = take.settle and take.settle.ok and not take.settle.refused
    return not is_settled and h.disturbed(take.began, until)


def may_not_count(h, take):
    """A verdict is lost if its machine fails before it has reached the others. Silence is one when its lease ends."""
    given = h.after_lease(take.settle.end, LEASE_S) if take.settle.how == "silence" else take.settle.end
    return not take.settle.ok or h.harmed(take.machine, take.began, h.after_calm(given, 1.5))
