"""Puts the life of each job together from the calls that name it, for the rules about queues."""

import math

from calls import services
from calls.jobs import queues_of
from calls.workers import CLOSED_S, LEASE_S
from history import DAEMON, FROZEN, KILLED, OUTAGE, PAUSED, SESSION, SLOW

CLOCK_S = 0.3  # the cluster's time may differ by so much from the test's


def is_harmed(h, take, began, ended):
    """May a fault have met the worker, or the coordd that serves it?"""
    return h.harmed(take.machine, began, ended) or bool(take.remote) and h.harmed_a_server(began, ended)


class Job:
    def __init__(self, h, name, push):
        self.h, self.name, self.push = h, name, push
        self.settings = services.SETTINGS if push.queue == services.QUEUE else queues_of(h.mix)[push.queue]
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
    def has_a_late_worker(self):
        return any(map(self.is_late, self.takes))

    @property
    def disorder(self):
        """The excuses by which it is unknown which delivery came first."""
        return dict(C12=self.may_be_doubled, J17=self.has_a_late_worker)

    def is_late(self, take):
        """May its worker have learnt of the delivery only when that had ended, and the next worker had the job?"""
        return any(is_harmed(self.h, take, take.began, other.end) or self.is_overdue(take, other.end)
                   for other in self.takes if take.began < other.end < take.end)

    def verdicts(self, *verdicts):
        return [t for t in self.takes if t.settle and t.settle.verdict in verdicts and not t.settle.refused]

    def may_be_purged(self, before=float("inf")):
        return any(self.push.began < (purge.end if purge.ok else self.h.settled(purge))
                   for purge in self.h.calls("purge") if purge.queue == self.push.queue and purge.began < before)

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


def may_be_taken_back(h, take, until):
    """A crash that is back in time leaves a job with its worker, but may meet its take or lose its verdict."""
    is_at_work = take.settle and until < take.settle.began
    return (h.harmed(take.machine, take.began - 1, until, [SESSION, OUTAGE, FROZEN])
            or h.harmed(take.machine, take.began, take.end if is_at_work else until, [DAEMON]))


def is_settled(take):
    return take.settle and take.settle.ok and not take.settle.refused


def early_ends(h, take, until):
    """The excuses by which a delivery may have ended before its worker has said so.

    A lease is not renewed while its worker waits, and a worker gives up after an error.
    """
    span = take.began - 1, until
    has_failed = not is_settled(take) and (take.way == "coordctl" or not (take.settle and take.settle.refused))
    is_done = is_settled(take) and take.settle.verdict == "done"
    has_lapsed = take.promised and take.promised < until and not is_done
    return dict(J31=may_be_taken_back(h, take, until), J5=h.harmed(take.machine, *span, [KILLED]),
                L22=has_lapsed or take.way == "coordctl" and h.harmed(take.machine, *span, [PAUSED, SLOW]),
                C11=not is_settled(take) and is_harmed(h, take, *span), C10=has_failed and h.in_failover(*span))


def may_not_count(h, take):
    """A verdict is lost if its machine fails before it has reached the others. Silence is one when its lease ends."""
    given = take.settle.exited_at or take.settle.end
    if take.settle.how == "silence":
        given = h.after_lease(take.machine, given, LEASE_S)
    elif take.settle.how == "close" and not take.settle.exited_at:
        given += CLOSED_S
    return not take.settle.ok or is_harmed(h, take, take.began, h.after_calm(take.machine, given, 1.5))
