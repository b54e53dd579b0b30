"""What a queue delivers, and when."""

import itertools
import math

from calls.workers import CLOSED_S, LEASE_S
from history import FROZEN, OF_COORDD, PAUSED
from model.job_life import CLOCK_S, early_ends, is_complete, is_settled, jobs_of
from model.rules import Finding, rule

DONE_S = 6  # a job is done at most so long after its worker has succeeded
LIVES_ON_S = 4  # the five seconds of J29, less the time that an exit may take


@rule()
def only_whole_jobs_are_delivered(h):
    """A worker gets what a producer has written, whole, and from the queue to which it was written."""
    queues = {job.name: job.push.queue for job in jobs_of(h)}
    for call in h.calls("take", "rest", "dead"):
        for name in call.jobs or ():
            if h.judges(call, J21=is_a_part_of_a_failed_push(h, name)) and queues.get(name) != call.queue:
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
        return h.after_calm(last.machine, last.end, DONE_S) if last else math.inf

    return any(other is not job and other.push.key == job.push.key and other.was_seen
               and other.push.began < job.push.end and job.push.began < end_of(other) for other in jobs_of(h))


def has_lived_on(h, settle):
    """Has a failing worker outlived its close for so long that its job counts as done?"""
    if settle.how != "close":
        return False
    exited_at = settle.exited_at or settle.end + CLOSED_S
    return exited_at - settle.began > LIVES_ON_S or h.harmed(settle.machine, settle.began, exited_at + 1, [PAUSED])


@rule("J1", "J5", "J43")
def no_job_is_lost(h):
    """A job that was written without an error stays until it is done, or is kept as a dead letter."""
    for job in jobs_of(h) if is_complete(h) else ():
        lives_on = any(has_lived_on(h, take.settle) for take in job.takes if take.settle)
        if job.may_be_purged() or not h.judges(job.push, C3=not job.push.ok and not job.takes, J29=lives_on):
            continue
        if job.is_left or job.is_dead or job.verdicts("done"):
            continue
        if any(take.settle and take.settle.verdict == "done" and take.way == "coordctl" for take in job.takes):
            continue  # coordctl may have failed after its acknowledgement
        if job.takes:
            how = job.takes[-1].settle.how if job.takes[-1].settle else "no verdict"
            yield Finding(f"{job.name} has not come back", job.calls, how)
        elif not (job.push.key and may_be_a_duplicate(h, job)):
            yield Finding(f"{job.name} was never delivered", job.calls)


def returns(h, applies_to):
    for job in jobs_of(h):
        for take, again in zip(job.takes, job.takes[1:] + [None]):
            moment, settle = again.end if again else math.inf, take.settle
            if not applies_to(take):
                continue
            # A worker learns only afterwards that coordctl has ended its command.
            if settle and settle.verdict != "done" and (settle.began < moment or settle.verdict == "killed"):
                continue
            until = min(moment, h.after_calm(take.machine, settle.end if settle else take.end + 5, 1.5))
            is_late = job.has_a_late_worker or job.is_overdue(take, until)
            if not h.judges(take, C12=job.may_be_doubled, J17=is_late, **early_ends(h, take, until)):
                continue
            if again or job.is_left or job.is_dead:
                yield Finding(f"{job.name} is back, although its worker has not failed", job.calls, take.way)


@rule("C5", "C12", "J31")
def a_job_comes_again_only_after_a_failure(h):
    """A job has one worker at a time, and is not delivered again when it is done, also across a restart."""
    yield from returns(h, lambda take: take.way != "coordctl" or is_settled(take))


@rule("C5", is_about_time=True)
def coordctl_keeps_its_job(h):
    """`queue run` renews its job in time. Otherwise it gives the job up and says so, which the next rule makes safe."""
    yield from returns(h, lambda take: take.way == "coordctl")


@rule("L9")
def a_job_ends_before_it_goes_back(h):
    """The command of `queue run` is killed before another worker gets its job, unless its machine is frozen."""
    for job in jobs_of(h):
        for n, take in (pair for pair in enumerate(job.takes) if pair[1].confirmed):
            is_frozen = h.harmed(take.machine, take.began, take.confirmed, [PAUSED if take.remote else FROZEN])
            is_late = any(map(job.is_late, job.takes[n + 1:]))
            if h.judges(take, C12=job.may_be_doubled, L10=is_frozen, J17=is_late):
                if any(again.end < take.confirmed for again in job.takes[n + 1:]):
                    yield Finding(f"a command runs beside the next worker of {job.name}", job.calls)


@rule("J4")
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
        for job in (job for job in jobs if job.push.end < later.began):
            if h.judges(take, J31=h.harmed(take.machine, job.push.began - LEASE_S - h.mix.ttl, take.end)):
                if not job.takes or take.end < job.takes[0].end:
                    yield Finding(f"{job.name} was passed over", job.calls[:2] + [later, take], "empty" * is_empty)


@rule()
def a_delay_is_kept(h):
    """A delayed job is not delivered before its time."""
    for job in jobs_of(h):
        pushed = job.push.sent or job.push.began
        if job.push.delay and job.takes and h.judges(job.push) and job.takes[0].end < pushed + job.push.delay - CLOCK_S:
            yield Finding(f"{job.name} has come early", job.calls)
        for take, retry in zip(job.takes, job.takes[1:]):
            settle = take.settle
            if settle and settle.ok and settle.delay and not settle.refused:
                is_late = job.has_a_late_worker or job.is_overdue(take, settle.end)
                is_harmed = h.harmed(take.machine, take.began, retry.end)
                if h.judges(settle, C12=job.may_be_doubled, J17=is_late, J31=is_harmed):
                    if retry.end < settle.began + settle.delay - CLOCK_S:
                        yield Finding(f"the retry of {job.name} has come early", job.calls, "retry")


@rule()
def a_key_is_in_the_queue_once(h):
    """A push adds nothing while a job with its key is delayed, waiting or, without free_key, in flight."""
    keyed = [job for job in jobs_of(h) if job.push.key and job.push.ok]
    for a, b in (pair for pair in itertools.permutations(keyed, 2) if pair[0].takes):
        take = a.takes[-1]
        if a.settings.get("free_key") and a.push.began + (a.push.delay or 0) - CLOCK_S < b.push.end:
            continue  # the owner frees the key at an unknown time before the take
        if a.push.key == b.push.key and a.push.end < b.push.began and take.settle and b.push.end < take.settle.began:
            is_late = a.is_overdue(take, b.push.end) or a.has_a_late_worker or b.has_a_late_worker
            is_doubled = a.may_be_doubled or b.may_be_doubled
            if h.judges(b.push, C12=is_doubled, J17=is_late, **early_ends(h, take, b.push.end)) and b.takes:
                yield Finding(f"{a.name} and {b.name} have one key", a.calls[:2] + b.calls[:2])


def may_not_know_of(h, purge, take):
    """Was the machine of the take cut off or halted during the purge, and did that fault last until the take?"""
    return any(began <= purge.end and take.began <= ended for began, ended in h.harms_of(take.machine, OF_COORDD))


@rule("J18")
def a_purge_leaves_no_job(h):
    """A purge removes all jobs that were pushed before it. Only a machine that it has not reached still gets one."""
    purges = [purge for purge in h.calls("purge") if purge.ok]
    for job in jobs_of(h):
        purge = next((p for p in purges if p.queue == job.push.queue and job.push.end < p.began), None)
        if not purge or not h.judges(job.push, C12=job.may_be_doubled):
            continue
        later = [take for take in job.takes if purge.end < take.began]
        if job.is_left or any(h.judges(take, J18=may_not_know_of(h, purge, take)) for take in later):
            yield Finding(f"{job.name} has survived a purge", job.calls + [purge])
