"""The jobs of `coordctl cron`."""

import itertools
import math

from calls.cron import EVERY_S, LOCK_S, LONGEST_S
from history import FROZEN, PAUSED
from model.rules import Finding, rule

RECORDED_S = 2  # after its command has ended, a run is recorded


def of(h, tab, op):
    return [call for call in h.calls(op) if call.tab == tab]


def logged(h, tab, *results):
    return [entry for call in of(h, tab, "cron_log") for entry in call.log or () if entry["result"] in results]


def covers(entries, time):
    return any(entry["time"] <= time < entry.get("until", entry["time"] + 1) for entry in entries)


@rule("L11")
def each_time_is_run_or_reported(h):
    """Each time of a job has a run, or its log says that it was missed or that its run was cut short.

    The job runs once more after the faults, so that holds up to the end.
    """
    for tab in {run.tab for run in h.calls("cron_run")}:
        runs = of(h, tab, "cron_run")
        times, reports = {run.time for run in runs if h.judges(run)}, logged(h, tab, "missed", "lost", "stopped")
        for time in range(min(times, default=0), max(times, default=0), EVERY_S):
            if time not in times and not covers(reports, time):
                yield Finding(f"the time {time} has no run, and the log is silent",
                              [run for run in runs if abs(run.time - time) <= 2 * EVERY_S])
    for last in h.calls("cron_last"):
        if last.ok and h.judges(last) and not last.has_run:
            yield Finding("the job does not run in a healthy cluster", [last], "never")


@rule("L11", is_about_time=True)
def a_time_is_missed_only_for_a_reason(h):
    """While a scheduler of the unedited crontab runs, and the job's lock is free, each time has its run."""
    services, runs = of(h, None, "cron_service"), of(h, None, "cron_run")
    for service in (service for service in services if service.ok):
        for time in range(math.ceil(service.began + service.clock + 1), int(service.end + service.clock - 1)):
            moment = time - service.clock
            span = moment - LOCK_S, moment + EVERY_S
            is_busy = any(run.time < time and moment < (run.ended or run.began + LONGEST_S + LOCK_S) for run in runs)
            is_killed = any(stop.how == "SIGKILL" and span[0] < stop.began < span[1]
                            for stop in of(h, None, "cron_stop"))
            if time % EVERY_S or is_busy:
                continue
            # Any machine with a scheduler may have the lock.
            if h.judges(service, C11=any(h.harmed(other.machine, *span) for other in services), L22=is_killed):
                if not any(run.time == time for run in runs):
                    yield Finding(f"the time {time} has no run, although a scheduler was free", [service])


@rule("L11", "L27")
def only_a_run_that_was_cut_short_is_repeated(h):
    """A job without retries runs again for the same time only if its run, or the record of its end, was cut short."""
    for time, runs in h.by("time", "cron_run").items():
        for index, first in enumerate(runs):
            second = next((run for run in runs[index + 1:] if run.tab == first.tab), None)
            end = min(h.after_calm(first.machine, first.end, RECORDED_S), second.began if second else math.inf)
            was_stopped = any(stop.machine == first.machine and stop.began <= end and first.began <= stop.end
                              for stop in of(h, first.tab, "cron_stop"))
            has_timed_out = h.in_failover(first.began, end) and covers(logged(h, first.tab, "lost"), time)
            if h.judges(first, L27=not first.ok or was_stopped, L23=h.harmed(first.machine, first.began, end),
                        C10=has_timed_out) and second:
                yield Finding(f"the time {time} has a second run", [first, second])
    for restored in h.calls("cron_restored"):
        if restored.ok and h.judges(restored) and restored.results != ["missed"]:
            yield Finding("a request of the backup is repeated, or not reported", [restored])


@rule()
def a_cron_job_does_not_overlap(h):
    """A run of a job begins only when the one before has ended."""
    for first, second in itertools.combinations(h.calls("cron_run"), 2):
        if first.tab != second.tab:
            continue
        if first.ok and h.judges(first, L12=h.harmed(first.machine, first.began, first.end, [FROZEN, PAUSED])):
            if second.began < first.end:
                yield Finding("two runs overlap", [first, second])
