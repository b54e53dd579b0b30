"""How the failures of a job are counted, and what follows from them."""

from calls.workers import LEASE_S
from model.job_life import jobs_of, may_not_count
from model.rules import Finding, rule


def hidden_deliveries(h, job, until):
    """The excuses by which a delivery may have failed without a worker's learning of it. coordctl hides timeouts."""
    takes = [take for take in h.calls("take") if take["queue"] == job.push["queue"]]
    recent = [take for take in takes if take["began"] < until and job.push["began"] - LEASE_S < take.end]
    machines = {take.machine for take in takes}.union(h.servers if any(take.remote for take in recent) else ())
    return dict(J31=any(h.harmed(machine, job.push.began - 1, until) for machine in machines),
                C3=any(take.error for take in recent),
                C10=any(take.way == "coordctl" and h.in_failover(take.began, take.end + LEASE_S) for take in recent))


@rule("J7")
def a_job_runs_at_most_max_deliveries_times(h):
    """After max_deliveries failures, a job is kept in NAME@dead."""
    for job in jobs_of(h):
        failures = [t for t in job.verdicts("failed") if h.judges(t, J7=may_not_count(h, t), **job.disorder)]
        limit = job.settings["max_deliveries"]
        if len(failures) >= limit and (job.is_left or job.takes[-1] is not failures[limit - 1]):
            spared = any(take.settle.how in ("spare", "coordctl") for take in failures)
            yield Finding(f"{job.name} is delivered after {limit} failures", job.calls, "spare" * spared)


@rule("J6")
def a_job_dies_only_of_its_failures(h):
    """A job is a dead letter only if it was buried, or has failed max_deliveries times. Then it can be requeued."""
    for job in jobs_of(h):
        buried = [take for take in job.takes if take.settle and take.settle.verdict == "buried"]
        if job.is_dead and not buried and h.judges(job.push, **hidden_deliveries(h, job, job.died_at)):
            if len(job.takes) < job.settings["max_deliveries"]:
                yield Finding(f"{job.name} is dead after {len(job.takes)} deliveries", job.calls)
        for take in job.verdicts("buried"):
            is_back = job.is_left or take is not job.takes[-1]
            if h.judges(take, J31=may_not_count(h, take), **job.disorder) and is_back:
                yield Finding(f"{job.name} is delivered after it was buried", job.calls)
    for dead in h.calls("dead"):
        if dead.ok and sorted(dead.jobs) != sorted(dead.requeued):
            yield Finding(f"requeue has changed the dead letters: {set(dead.jobs) ^ set(dead.requeued)}", [])


@rule("J7")
def only_failures_count(h):
    """The number of a delivery is that of the job's failures, and one. A worker that is stopped has not failed."""
    for job in jobs_of(h):
        for n, take in enumerate(job.takes):
            earlier = job.takes[:n]
            if take.deliveries is None or not h.judges(take, **job.disorder, **hidden_deliveries(h, job, take.end)):
                continue
            stops = [t for t in job.verdicts("stopped") if t in earlier and not job.is_overdue(t, take.end)]
            failures = [t for t in job.verdicts("failed") if t in earlier and t.settle.how not in ("spare", "coordctl")]
            if not len(failures) < take.deliveries <= len(earlier) - len(stops) + 1:
                yield Finding(f"{job.name} has the delivery number {take.deliveries}", job.calls)


@rule()
def a_late_worker_touches_no_delivery(h):
    """A request that names an earlier delivery is refused."""
    for late in h.calls("late_verdict"):
        if late.ok and h.judges(late) and not late.refused:
            yield Finding(f"a late {late.how} has succeeded", [late])
