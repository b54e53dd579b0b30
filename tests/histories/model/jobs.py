"""Queues. The life of each job is put together from the calls that name it."""

import itertools
import math

from calls.jobs import LEASE_S, queues_of
from history import DAEMON, FROZEN, LOSES_WRITES, PAUSED
from model.rules import Finding, rule

CLOCK_S = 0.3  # the cluster's time may differ by so much from the test's
CLOSED_S = 6  # a job is done at most so long after its worker has succeeded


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
        """Is it unknown which delivery came first? A paused worker learns late of its own."""
        return self.may_be_doubled or any(self.h.harmed(t.machine, t.began, t.end, [PAUSED]) for t in self.takes)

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


@rule
def only_whole_jobs_are_delivered(h):
    """A worker gets what a producer has written, whole, and from the queue to which it was written."""
    queues = {job.name: job.push.queue for job in jobs_of(h)}
    for call in h.calls("take", "rest", "dead"):
        for name in call.jobs or ():
            if queues.get(name) != call.queue and not is_a_part_of_a_failed_push(h, name):
                yield Finding(f"{name} was never pushed to {call.queue}", [call])


def is_a_part_of_a_failed_push(h, name):
    """A producer that has written a part of a line, and then closes the queue, pushes that part."""
    part = name.partition(" bytes: ")[2][:-1]
    return part and any(not push.ok and push.jobs[0].startswith(part) for push in h.calls("push"))


def may_be_a_duplicate(h, job):
    """Was another job with its key perhaps still in the queue?"""
    def end_of(other):
        done = other.verdicts("done", "buried")
        last = done[-1].settle if done and done[-1] is other.takes[-1] and not other.is_left else None
        return h.after_calm(last.end, CLOSED_S) if last else math.inf

    return any(other is not job and other.push.key == job.push.key and other.was_seen
               and other.push.began < job.push.end and job.push.began < end_of(other) for other in jobs_of(h))


@rule
def no_job_is_lost(h):
    """A job that was written without an error stays until it is done, or is kept as a dead letter."""
    for job in jobs_of(h) if is_complete(h) else ():
        if job.is_left or job.is_dead or job.verdicts("done") or job.may_be_purged():
            continue
        if any(take.settle and take.settle.verdict == "done" and take.way == "coordctl" for take in job.takes):
            continue  # coordctl may have failed after its acknowledgement
        if any(t.settle and t.settle.how == "close" and h.harmed(t.machine, t.began, t.settle.end + 1, [PAUSED])
               for t in job.takes):
            continue  # the worker has lived on for five seconds
        if job.takes:
            how = job.takes[-1].settle.how if job.takes[-1].settle else "no verdict"
            yield Finding(f"{job.name} has not come back", job.calls, how)
        elif job.push.ok and not (job.push.key and may_be_a_duplicate(h, job)):
            yield Finding(f"{job.name} was never delivered", job.calls)


@rule
def a_job_comes_again_only_after_a_failure(h):
    """A job has one worker at a time, and is not delivered again when it is done, also across a restart."""
    for job in jobs_of(h):
        if job.has_no_order:
            continue
        for take, again in zip(job.takes, job.takes[1:] + [None] * (job.is_left or job.is_dead)):
            moment, settle = again.end if again else math.inf, take.settle
            if settle and settle.verdict != "done" and settle.began < moment:
                continue
            until = min(moment, h.after_calm(settle.end if settle else take.end + 5, 1.5))
            if not job.is_overdue(take, until) and not may_have_ended(h, take, until):
                yield Finding(f"{job.name} is back, although its worker has not failed", job.calls, take.way)


def may_have_ended(h, take, until):
    """A lease is not renewed while its worker waits for the cluster, and a worker gives up after an error."""
    if h.harmed(take.machine, take.began - 1, until):
        return True
    is_settled = take.settle and take.settle.ok and not take.settle.refused
    return not is_settled and h.disturbed(take.began, until)


def may_not_count(h, take):
    """A verdict is lost if its machine fails before it has reached the others."""
    return not take.settle.ok or h.harmed(take.machine, take.began, h.after_calm(take.settle.end, 1.5))


def hidden_deliveries(h, job):
    """May the job have been delivered without a worker's learning of it?"""
    return h.disturbed(job.push.began - 1, job.died_at)


@rule
def a_job_runs_at_most_max_deliveries_times(h):
    """After max_deliveries failures, a job is kept in NAME@dead."""
    for job in jobs_of(h):
        failures = [take for take in job.verdicts("failed") if not may_not_count(h, take)]
        if job.has_no_order or not failures:
            continue
        limit = job.settings["max_deliveries"]
        if len(failures) >= limit and (job.is_left or job.takes[-1] is not failures[limit - 1]):
            spared = any(take.settle.how in ("spare", "coordctl") for take in failures)
            yield Finding(f"{job.name} is delivered after {limit} failures", job.calls, "spare" * spared)


@rule
def a_job_dies_only_of_its_failures(h):
    """A job is a dead letter only if it was buried, or has failed max_deliveries times. Then it can be requeued."""
    for job in jobs_of(h):
        buried = [take for take in job.takes if take.settle and take.settle.verdict == "buried"]
        is_early = len(job.takes) < job.settings["max_deliveries"] and not hidden_deliveries(h, job)
        if job.is_dead and is_early and not buried:
            yield Finding(f"{job.name} is dead after {len(job.takes)} deliveries", job.calls)
        for take in job.verdicts("buried"):
            if not (may_not_count(h, take) or job.has_no_order) and (job.is_left or take is not job.takes[-1]):
                yield Finding(f"{job.name} is delivered after it was buried", job.calls)
    for dead in h.calls("dead"):
        if dead.ok and sorted(dead.jobs) != sorted(dead.requeued):
            yield Finding(f"requeue has changed the dead letters: {set(dead.jobs) ^ set(dead.requeued)}", [])


@rule
def only_failures_count(h):
    """The number of a delivery is that of the job's failures, and one. A worker that is stopped has not failed."""
    for job in jobs_of(h):
        for n, take in enumerate(job.takes):
            earlier = job.takes[:n]
            if take.deliveries is None or job.may_be_doubled or h.disturbed(job.push.began - 1, take.end):
                continue
            stops = [t for t in job.verdicts("stopped") if t in earlier and not job.is_overdue(t, take.end)]
            failures = [t for t in job.verdicts("failed") if t in earlier and t.settle.how not in ("spare", "coordctl")]
            if not len(failures) < take.deliveries <= len(earlier) - len(stops) + 1:
                yield Finding(f"{job.name} has the delivery number {take.deliveries}", job.calls)


@rule
def a_late_worker_touches_no_delivery(h):
    """A request that names an earlier delivery is refused."""
    for late in h.calls("late_verdict"):
        if late.ok and not late.refused:
            yield Finding(f"a late {late.how} has succeeded", [late])


@rule
def jobs_come_in_order(h):
    """A queue hands its jobs out in the order in which they were written, and is not empty while it has one.

    Only one worker can tell that order.
    """
    jobs = [job for job in jobs_of(h) if job.push.queue == "single" and job.push.ok and not job.push.delay]
    takes = [take for take in h.calls("take") if take.queue == "single"]
    first = {job.takes[0].id: job for job in reversed(jobs) if job.takes}
    for take in takes:
        is_empty = take.ok and not take.jobs and not take.interrupted
        if not is_empty and take.id not in first:
            continue
        later = take if is_empty else first[take.id].push
        for job in jobs:
            if job.push.end < later.began and (not job.takes or take.end < job.takes[0].end):
                if not h.harmed(take.machine, job.push.began - LEASE_S - h.mix.ttl, take.end):
                    yield Finding(f"{job.name} was passed over", job.calls[:2] + [later, take], "empty" * is_empty)


@rule
def a_delay_is_kept(h):
    """A delayed job is not delivered before its time."""
    for job in jobs_of(h):
        pushed = job.push.sent or job.push.began
        if job.push.delay and job.takes and job.takes[0].end < pushed + job.push.delay - CLOCK_S:
            yield Finding(f"{job.name} has come early", job.calls)
        for take, retry in zip(job.takes, job.takes[1:]):
            settle = take.settle
            if settle and settle.ok and settle.delay and not settle.refused and not job.has_no_order:
                if retry.end < settle.began + settle.delay - CLOCK_S and not job.is_overdue(take, settle.end):
                    if not h.harmed(take.machine, take.began, retry.end):
                        yield Finding(f"the retry of {job.name} has come early", job.calls, "retry")


@rule
def a_key_is_in_the_queue_once(h):
    """A push adds nothing while a job with its key is delayed, waiting or in flight."""
    keyed = [job for job in jobs_of(h) if job.push.key and job.push.ok and job.takes]
    for a, b in itertools.permutations(keyed, 2):
        take = a.takes[-1]
        if a.push.key == b.push.key and a.push.end < b.push.began and take.settle and b.push.end < take.settle.began:
            may_be_gone = a.is_overdue(take, b.push.end) or may_have_ended(h, take, b.push.end)
            if not (may_be_gone or a.has_no_order or b.has_no_order):
                yield Finding(f"{a.name} and {b.name} have one key", a.calls[:2] + b.calls[:2])


@rule
def a_purge_leaves_no_job(h):
    """A purge removes all jobs that were pushed before it."""
    purges = [purge for purge in h.calls("purge") if purge.ok]
    for job in jobs_of(h):
        purge = next((p for p in purges if p.queue == job.push.queue and job.push.end < p.began), None)
        if purge and not job.may_be_doubled and (job.is_left or any(purge.end < take.began for take in job.takes)):
            yield Finding(f"{job.name} has survived a purge", job.calls + [purge])


@rule
def a_push_follows_earlier_writes(h):
    """What a machine does after it has closed a value comes after that write."""
    jobs = {job.name: job for job in jobs_of(h)}
    for kept in (call for call in h.calls("inputs") if call.ok):
        for write in h.calls("input"):
            job = jobs.get(write.job)
            if job and job.was_seen and job.name not in kept.jobs:
                if not h.harmed(write.machine, write.began, job.push.sent or job.push.began, LOSES_WRITES):
                    yield Finding(f"{job.name} has no input", [write] + job.calls)


@rule
def a_job_that_is_done_has_its_result(h):
    """A job leaves the queue only when what its worker has written to cache/ is on disk."""
    for kept in (call for call in h.calls("results") if call.ok):
        for job in jobs_of(h):
            done = job.verdicts("done")
            if not done or job.is_left or job.is_dead or job.may_be_purged():
                continue
            if all(job.name in take.results and f"{job.name}.{take.id}" not in kept.jobs for take in done):
                yield Finding(f"{job.name} is done, and has no result", job.calls, job.takes[-1].way)
