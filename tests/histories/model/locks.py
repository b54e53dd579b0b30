"""Locks. A lock is certainly held from its grant to its last confirmation, and perhaps during its whole call."""

import itertools
import math

from calls.locks import BY_NAME, LEASE_S, WAIT_S, WITH_A_COMMAND
from history import DAEMON, FROZEN, KILLED, LOSES_LOCKS, PAUSED, SLOW
from model.rules import Finding, rule

RENEWED = ("http", "coordctl", "lease")
FREE_S = 1.5  # within this time, all nodes know of a release


def exclude_each_other(a, b):
    (a_from, a_to), (b_from, b_to) = a.bytes or (0, math.inf), b.bytes or (0, math.inf)
    return a is not b and not (a.shared and b.shared) and a_from < b_to and b_from < a_to


def pairs(h):
    """All pairs of granted requests that exclude each other, in the order of their grants."""
    for locks in h.by("name", "lock").values():
        granted = sorted((lock for lock in locks if lock.granted), key=lambda lock: lock.granted)
        yield from (pair for pair in itertools.combinations(granted, 2) if exclude_each_other(*pair))


def may_be_lost_silently(h, lock):
    return lock.way == "mkdir" and h.harmed(lock.machine, lock.began, lock.end, LOSES_LOCKS)


def runs_a_command(lock):
    return lock.way in WITH_A_COMMAND


def is_in_cache(lock):
    return lock.name.startswith("value")


def wakes_unguarded(h, lock):
    """A command that no coordd could kill during its pause runs for a moment, whether it has the lock or not."""
    return runs_a_command(lock) and h.harmed(lock.machine, lock.began, lock.end, [PAUSED if lock.remote else FROZEN])


def overlaps(h, with_commands):
    for a, b in pairs(h):
        if a.confirmed and b.confirmed and with_commands == (runs_a_command(a) or runs_a_command(b)):
            if h.judges(a, L13=may_be_lost_silently(h, a) or may_be_lost_silently(h, b),
                        L10=wakes_unguarded(h, a) or wakes_unguarded(h, b)) and b.granted < a.confirmed:
                yield a, b


@rule("L1", "L2", "L6")
def a_lock_has_one_holder(h):
    """An exclusive lock has one holder in the whole cluster, however it was taken."""
    for a, b in overlaps(h, with_commands=False):
        yield Finding(f"{a.name} has two holders", [a, b])


@rule("L9", "L18")
def a_command_ends_before_its_lock(h):
    """A command of `coordctl lock run` or flock(1) is ended in time, unless its whole machine is frozen."""
    for a, b in overlaps(h, with_commands=True):
        yield Finding(f"a command runs beside another holder of {a.name}", [a, b])


@rule("L6")
def a_holder_is_signalled_in_time(h):
    """The holders of a lost lock get SIGTERM before another machine gets the lock."""
    for a, b in pairs(h):
        if a.way in ("flock", "fcntl", "view", "O_EXCL") and a.unsignalled and b.confirmed:
            if h.judges(a, L6=h.harmed(a.machine, a.began, a.end, [FROZEN]), L13=may_be_lost_silently(h, b),
                        L12=h.harmed(b.machine, b.began, b.end, [PAUSED])) and b.granted < a.unsignalled:
                yield Finding(f"{a.name} has passed on, and its holder has no signal", [a, b])


def is_renewed_late(call):
    return call.renew_by and call.renew_by < call.end


def losses(h, locks):
    for lock in (lock for lock in locks if lock.confirmed):
        span = lock.began - 1, lock.end
        was_told = lock.signalled or (lock.error or "").startswith(("409", "the renewal", "the command"))
        if lock.error == "EIO":  # a write that a crash has met fails too
            was_told = not h.harmed(lock.machine, *span, [DAEMON]) and not is_in_cache(lock)
        if h.judges(lock, L5=h.harmed(lock.machine, *span, LOSES_LOCKS), L4=h.harmed(lock.machine, *span, [KILLED]),
                    L22=is_renewed_late(lock) or lock.way in RENEWED and h.harmed(lock.machine, *span, [PAUSED, SLOW]),
                    C10=lock.way == "coordctl" and h.in_failover(*span)) and was_told:  # coordctl gives up sooner
            yield Finding(f"the holder of {lock.name} has lost it", [lock], lock.way)


@rule("C5")
def a_lock_is_lost_only_with_the_session(h):
    """Locks survive a restart of coordd, and a crash if it is back in time."""
    yield from losses(h, (lock for lock in h.calls("lock") if lock.way not in RENEWED))


@rule("C5", is_about_time=True)
def a_lock_that_is_renewed_stays(h):
    """The same holds for the locks of the HTTP API and of coordctl, whose renewals must arrive in time."""
    yield from losses(h, (lock for lock in h.calls("lock") if lock.way in ("http", "coordctl")))


@rule("L7")
def tokens_grow(h):
    """Each grant has a larger fencing token than the grant before, also the last one, which may follow a restore."""
    locks = h.by("name", "lock")
    for a, b in itertools.chain(pairs(h), ((a, last) for last in h.calls("last_lock") for a in locks[last.name])):
        if a.token and b.token and h.judges(b, L10=wakes_unguarded(h, b)) and a.token >= b.token:
            yield Finding(f"the token of {a.name} went from {a.token} to {b.token}", [a, b])


@rule("L3")
def waiters_are_served_in_order(h):
    """A request gets the lock after each one that it has seen in the wait queue."""
    for pair in pairs(h):
        early, late = sorted(pair, key=lambda lock: lock.began)
        if early.pid and {early.pid, early.id} & set(late.behind or ()):
            span = early.began, early.granted
            if h.judges(late, L3=h.harmed(early.machine, *span), C11=early.remote and h.harmed_a_server(*span)):
                if late.granted < early.granted:
                    yield Finding(f"a later request got {late.name} first", [early, late], early.way)


def may_be_retried(lock):
    return lock.retried or (lock.remote and lock.way == "coordctl")


def may_have_held(lock):
    """A lease can get its lock between two requests, or by a request whose answer is lost."""
    return lock.granted or not lock.ok or (lock.remote and (lock.waits or may_be_retried(lock)))


def surely_released(h, lock):
    """A lock by name stays if its program fails, and a lease or a session may have to end first."""
    if lock.way in BY_NAME and not lock.ok:
        return math.inf
    end = lock.ended or next((fault.end for fault in h.faults_within(lock.began, math.inf)
                              if KILLED in fault.harm.get(str(lock.machine), ())), math.inf)
    if may_be_retried(lock):  # an earlier try may still wait at a node
        end = h.after_calm(lock.machine, end, WAIT_S)
    if lock.way in RENEWED and (lock.abandoned or may_be_retried(lock) or not lock.ok):
        return h.after_lease(lock.machine, end, FREE_S + (lock.ttl or LEASE_S))
    return h.after_calm(lock.machine, end, FREE_S)


@rule("L4", is_about_time=True)
def a_lock_is_free_when_its_holder_has_gone(h):
    """A lock is free as soon as its holder releases it or dies."""
    locks = h.by("name", "lock")
    for name, these in locks.items():
        for refused in (lock for lock in these if lock.ok and not lock.granted):
            others = [lock for lock in these if lock is not refused and may_have_held(lock)]
            may_hold = any(lock.began < refused.end and refused.end < surely_released(h, lock) for lock in others)
            span = refused.began - h.mix.ttl, refused.end
            if h.judges(refused, C11=h.harmed(refused.machine, *span), C10=h.in_failover(*span)) and not may_hold:
                earlier = [lock for lock in others if lock.began < refused.end]
                yield Finding(f"{name} is refused, and nobody has it", earlier[-3:] + [refused])
    for last in h.calls("last_lock"):
        is_released = all(surely_released(h, lock) < last.began for lock in locks[last.name])
        if last.ok and is_released and h.judges(last) and not last.granted:
            granted = [lock for lock in locks[last.name] if lock.granted]
            yield Finding(f"{last.name} is taken in the end", granted[-3:] + [last])
