"""Periodic jobs."""

from history import LOSES_LOCKS, LOSES_WRITES, PAUSED
from model.rules import Finding, rule


@rule("L23")
def a_periodic_job_runs_until_it_has_succeeded_once(h):
    """`--once-per` runs its command if, and only if, the command has not succeeded yet in this period."""
    for name, calls in h.by("name", "once", "daily").items():
        successes = [call for call in calls if call.succeeded]
        for call in (call for call in calls if call.ok or call.started):
            if call.skipped and not any(success.succeeded < call.end for success in successes):
                yield Finding(f"{name} is skipped, and has never succeeded", calls[-4:] + [call])
            started = call.started or (call.op == "daily" and not call.skipped and call.began)
            is_late = h.harmed(call.machine, call.began, started or call.end, [PAUSED])  # to learn of the start
            for success in (s for s in successes if s.ok and s is not call and s.succeeded < (started or call.end)):
                may_be_lost = h.harmed(success.machine, success.succeeded, success.end, LOSES_LOCKS)
                # A paused coordctl loses its lock, and records the success when it wakes.
                is_unrecorded = (started and started < success.end
                                 and h.harmed(success.machine, success.succeeded, started, [PAUSED]))
                if h.judges(call, L12=is_late, L23=may_be_lost or is_unrecorded) and started:
                    yield Finding(f"{name} runs again after its success", [success, call])


@rule("J13")
def a_record_follows_earlier_writes(h):
    """A periodic job is recorded as done only when what it has written to cache/ is on disk."""
    runs = h.by("name", "once")
    for end in h.calls("daily"):
        successes = [run for run in runs[end.name] if run.succeeded]
        if end.ok and end.skipped and successes:
            # A later run, which is cut short, can leave its draft.
            is_cut_short = any(h.harmed(run.machine, run.started, run.succeeded or run.end, LOSES_WRITES)
                               or (run.ending == "success" and not run.succeeded)
                               for run in runs[end.name] if run.started)
            if h.judges(end, V14=is_cut_short) and not end.has_result:
                yield Finding(f"{end.name} is done, and has no result", successes + [end])
