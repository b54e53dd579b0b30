"""The cluster as a whole."""

import re

from calls.restricted import JOB
from history import DAEMON, LOSES_WRITES, OUTAGE, SESSION, SLOW
from model.job_life import jobs_of
from model.locks import is_renewed_late
from model.rules import Finding, rule

AFTERMATH_S = 1.5  # a call may learn so late of a fault
MAIN_CALLS = ["read", "write", "lock", "push", "take", "producer", "worker", "once", "instance", "mirror",
              "keyed_push", "delivery", "paced_ack", "fates", "service", "bystander", "transfer", "balance", "audit"]


@rule("C1")
def the_cluster_works_again(h):
    """A cluster works while a majority of its voting nodes run and reach each other."""
    for entry in h.calls("no_recovery"):
        yield Finding("machines do not serve after a fault", [entry], "no recovery")
    for entry in h.calls("no_service"):
        yield Finding(f"a call fails before or after the faults:\n{entry.text}", [], "no service")
    for entry in h.calls("hang"):
        calls = [call for call in h.entries if not call.ended and call.id.split(".")[0] in map(str, entry.pids)]
        yield Finding("callers still wait, long after the last fault", calls + [entry], "hang")
    for probe in h.calls("probe"):
        if probe.ok and h.judges(probe) and probe.job != "job\n":
            yield Finding("a job that was just pushed is not delivered", [probe])


@rule("C1", "C4", is_about_time=True)
def the_majority_keeps_working(h):
    """While a machine is away, the healthy ones get locks, write values, and push and take jobs."""
    for probe in h.calls("majority"):
        if h.judges(probe) and not probe.works:
            yield Finding(f"machine {probe.machine} is healthy, and does not work", [probe])


def reports_a_loss(h, call):
    """After a lost write, fsync fails until the value is written anew. A lost append is reported once."""
    may_meet_it = call.op in ("append", "lock", "sync", "write")
    if call.error != "EIO" or not may_meet_it:
        return False
    reports = [a.began - AFTERMATH_S for a in h.calls("append") if call.op == "append" and a.machine == call.machine
               and a.synced and a.error in (None, "EIO") and a.end < call.began]
    return h.harmed(call.machine, max(reports, default=0), call.end, LOSES_WRITES)


def misses_a_lost_value(h, call):
    """A Changer comes back to values that it has made without fsync, which its machine may have lost."""
    is_change = call.op == "step" and call.where[:2] == ["step", "change"]
    return call.error == "ENOENT" and is_change and h.harmed(call.machine, 0, call.end, LOSES_WRITES)


def nacks_a_job_that_has_left(h, call):
    """After its timeout, a job may have died or been done, and a purge removes it. There is nothing to give back."""
    return call.op == "settle" and call.how == "nack" and call.error == "ENODATA" and any(
        take.id == call.take and (job.is_overdue(take, call.end) or job.may_be_purged(before=call.end))
        for job in jobs_of(h) for take in job.takes)


def may_have_timed_out(h, call):
    """Programs do not tell why they have failed. The mount and the HTTP API do.

    A signal ends a call that still waits a second later.
    """
    is_timeout = call.error in (None, "ETIMEDOUT") or not re.match(r"E[A-Z]+$|(?!503)\d{3} ", call.error)
    is_timeout = is_timeout or call.error == "EINTR" and call.end - call.began > 1
    return is_timeout and h.in_failover(call.began - AFTERMATH_S, call.end)


@rule("C1", "C10", "C11")
def calls_fail_only_during_faults(h):
    """No call fails on a healthy machine, nor because of `coordctl restart`."""
    for call in (call for call in h.entries if call.since and call.ended):
        span = call.since - AFTERMATH_S, call.end
        if h.judges(call, C2=h.harmed(call.machine, *span, [OUTAGE]),
                    C11=h.harmed(call.machine, *span) or call.remote and h.harmed_a_server(*span),
                    V6=reports_a_loss(h, call), V5=misses_a_lost_value(h, call),
                    J17=nacks_a_job_that_has_left(h, call),
                    L22=is_renewed_late(call), C10=may_have_timed_out(h, call)) and call.error:
            yield Finding(f"{call.op} has failed with {call.error}", [call], f"{call.op} {call.error.split(':')[0]}")
    for fault in h.faults:
        for machine, status, said in fault.restarted or ():
            if h.judges(fault, C11=h.harmed(machine, fault.began, fault.end)) and status and "too long" not in said:
                yield Finding(f"the restart of machine {machine} has failed: {said}", [fault], "restart")


@rule("C5")
def a_session_survives_a_takeover(h):
    """A machine keeps its session through `coordctl restart`, a crash that is back in time, and faults of others."""
    injected = [fault for fault in h.faults if fault.kind != "lost_session"]
    for fault in injected:
        h.judges(fault)
    for lost in (fault for fault in h.faults if fault.kind == "lost_session"):
        harms = {harm for fault in injected if fault.began <= lost.at and lost.began - 1 <= fault.end
                 for harm in fault.harm.get(str(lost.machine), ())}
        if h.judges(lost, L5=harms & {SESSION, SLOW}, C2=OUTAGE in harms):
            yield Finding(f"machine {lost.machine} has lost its session", [lost])


@rule()
def coordd_does_not_crash(h):
    """coordd ends with 0 at SIGTERM. Any other end is one that a fault of its machine has caused."""
    for end in h.calls("exit"):
        caused = [status for fault in h.faults_within(end.began - h.mix.ttl, end.began)
                  if DAEMON in fault.harm.get(str(end.machine), ()) for status in fault.exits or ()]
        if h.judges(end) and end.status not in caused:
            yield Finding(f"the coordd of machine {end.machine} has ended with {end.status}", [end])


@rule()
def a_token_does_only_what_its_rules_allow(h):
    """No fault lets a token push or take the jobs of a queue for which it has no rule."""
    for call in h.calls("forbidden"):
        if call.ok and h.judges(call) and not call.refused:
            yield Finding(f"a forbidden {call.verb} has succeeded", [call])
    for rest in h.calls("forbidden_rest"):
        if rest.ok and h.judges(rest) and rest.jobs != [JOB]:
            yield Finding("the forbidden queue has changed", [rest])


@rule()
def the_test_has_run(h):
    """The callers have no mistake, and each kind of call that was made has also succeeded."""
    for mistake in h.calls("mistake"):
        yield Finding(mistake.text, [])
    for op, calls in h.by("op", *MAIN_CALLS).items():
        if h.judges(calls[0]) and not any(call.ok for call in calls):
            yield Finding(f"no {op} has succeeded", calls[:3])
