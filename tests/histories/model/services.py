"""Services with threads. The rules about locks, values and jobs judge their calls too."""

from history import KILLED
from model.job_life import jobs_of
from model.rules import Finding, rule

STALL_S = 5


@rule("J44")
def a_job_ends_with_its_fsync(h):
    """Once fsync on NAME@ack has succeeded, no fault brings the job back, and no other worker's fsync succeeds."""
    for job in jobs_of(h):
        synced = [take for take in job.verdicts("done") if take.way == "ack" and take.settle.ok]
        if synced and h.judges(synced[0].settle, C12=job.may_be_doubled):
            if len(synced) > 1 or job.is_left or any(synced[0].settle.end < take.began for take in job.takes):
                yield Finding(f"{job.name} is back after its fsync", job.calls)


@rule("C22", is_about_time=True)
def an_unrelated_program_never_stalls(h):
    """Whatever the services do, another program on their mount gets its answers."""
    for call in h.calls("bystander"):
        due = h.after_calm(call.machine, call.began, STALL_S)
        is_killed = not call.ended and h.harmed(call.machine, call.began, due, [KILLED])
        if h.judges(call, C11=is_killed) and due < call.end:
            yield Finding(f"the mount of machine {call.machine} does not answer", [call])
