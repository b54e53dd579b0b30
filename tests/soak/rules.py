"""The rules of the long run: those of the generated histories that hold for a part of a record, and a few others."""

import itertools
from collections.abc import Iterator

from history import Entry, History
from load import TOTAL
from model import causes, cluster, cron, jobs, services, values
from model.rules import Finding, rule

# Calls, and what their success confirms.
WORK = {"write": "updates", "push": "pushes", "settle": "jobs done", "transfer": "commits", "audit": "audits",
        "cron_run": "cron runs"}
IDLE_S = 120


def is_confirmed(call: Entry) -> bool:
    return bool(call.ok and not call.refused and call.verdict != "failed")


@rule("L1")
def a_lock_has_one_holder(h: History) -> Iterator[Finding]:
    """The model compares all pairs of holders, which takes too long here."""
    held = sorted((lock for lock in h.calls("lock") if lock.confirmed), key=lambda lock: lock.granted)
    for a, b in itertools.pairwise(held):
        if b.granted < a.confirmed:
            yield Finding(f"{a.name} has two holders", [a, b])


@rule("V37", "V38")
def no_transfer_is_lost(h: History) -> Iterator[Finding]:
    """A teller reads before its commit begins. So of two commits that succeed, the later one has the higher number."""
    for a, b in itertools.pairwise(filter(is_confirmed, h.calls("transfer"))):
        if b.number <= a.number:
            yield Finding(f"the transfer {b.number} follows the transfer {a.number}", [a, b])


@rule("V37", "V39")
def the_accounts_keep_their_sum(h: History) -> Iterator[Finding]:
    for call in filter(is_confirmed, h.calls("transfer", "audit")):
        if sum(call.balances) != TOTAL:
            yield Finding(f"the accounts have {sum(call.balances)}", [call])


@rule("V29", "V35")
def the_history_has_each_transfer(h: History) -> Iterator[Finding]:
    for audit in filter(is_confirmed, h.calls("audit")):
        if audit.number < audit.at_least:
            yield Finding(f"the history lacks the transfer {audit.at_least}", [audit])


@rule()
def all_work_goes_on(h: History) -> Iterator[Finding]:
    """Each kind of work succeeds again and again."""
    latest = max(call.began for call in h.calls("bystander"))
    for op in WORK if latest > h.entries[0].began + IDLE_S else ():
        if not any(is_confirmed(call) and call.began > latest - IDLE_S for call in h.calls(op)):
            yield Finding(f"no {op} has succeeded lately", [])


@rule()
def the_servers_have_equal_data(h: History) -> Iterator[Finding]:
    """All servers have the same data at the same place in the log."""
    for entry in h.calls("unequal"):
        yield Finding(entry.text, [entry])


RULES = [
    jobs.no_job_is_lost, jobs.only_whole_jobs_are_delivered, causes.a_job_that_is_done_has_its_result,
    values.a_holder_reads_the_last_update, no_transfer_is_lost, the_accounts_keep_their_sum,
    the_history_has_each_transfer, cron.each_time_is_run_or_reported,
    a_lock_has_one_holder, jobs.a_job_comes_again_only_after_a_failure, services.a_job_ends_with_its_fsync,
    cron.a_cron_job_does_not_overlap,
    cluster.the_cluster_works_again, cluster.coordd_does_not_crash, cluster.a_session_survives_a_takeover,
    cluster.calls_fail_only_during_faults, services.an_unrelated_program_never_stalls, cluster.the_test_has_run,
    all_work_goes_on, the_servers_have_equal_data,
]
