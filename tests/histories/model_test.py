"""Tests the model itself: each rule notices a small wrong history, and the search agrees with a simple one."""

import ast
import contextlib
import io
import itertools
import json
import math
import random
import re
from collections import Counter
from pathlib import Path

from calls import WORKLOADS
from faults import Faults
from history import ANY_HARM, Entry, History, entry_in
from mix import FIXED_SEEDS, Mix, fixed_seeds
from model.linearizable import ANY, SOME, Step, first_impossible, fits
from model.rules import RULES, SENTENCES
from redis_faults import BAD_DAYS
from report import judge, passes
from rig.runtimes import LANGUAGES

HERE = Path(__file__).parent
UNINVOLVED = 9  # a client that makes no call
ids = itertools.count()


def call(op, began, ended=None, **fields):
    return Entry({"id": f"1.{next(ids)}", "op": op, "machine": 1, "began": began, "ended": ended or began + 0.1,
                  **fields})


def fault(began, ended, kind="partition", **fields):
    return call("fault", began, ended, kind=kind, **{"harm": {}, **fields})


def old_read(key):
    return [call("write", 1, key=key, way="file", value="old", synced=True),
            call("write", 2, key=key, way="file", value="new"), call("read", 9, key=key, value="old")]


def lock(began, granted, confirmed, **fields):
    return call("lock", began, confirmed + 0.1, name="l", granted=granted, confirmed=confirmed,
                **{"way": "flock", **fields})


def push(began, job="a", queue="single", **fields):
    return call("push", began, queue=queue, jobs=[job], **fields)


def delivery(began, verdict, job="a", queue="single", ends=None, **fields):
    take = call("take", began, queue=queue, jobs=[job], way="http", **{"results": [], **fields})
    return [take, call("settle", ends or began + 0.2, take=take.id, verdict=verdict, how="ack")]


def synced(began, job="a"):
    take = call("take", began, queue="services", jobs=[job], way="ack", results=[])
    return [take, call("settle", began + 0.2, take=take.id, verdict="done", how="ack")]


def count(began, old, value):
    return call("write", began, key="services/counter", way="rename", synced=True, old=old, value=value)


def program(op, left, **fields):
    return [call(op, 1, queue="q", script="", **fields), call("left", 9, queue="q", jobs=left, done=["a"])]


def transfer(began, name="t", **fields):
    return call("transfer", began, name=name, serials={"bank/a": 2, "bank/b": 2}, **fields)


def balance(began, key, name, serial, **fields):
    return call("balance", began, key=f"bank/{key}", way="file", name=name, serial=serial, **fields)


END = call("results", 99, jobs=[])
WRONG = {
    "the_cluster_works_again": [call("probe", 1, job=None)],
    "calls_fail_only_during_faults": [fault(1, 2, harm={"1": ["daemon"]}), call("read", 9, since=8, error="EIO")],
    "a_session_survives_a_takeover": [fault(1, 2, "restart"), fault(0, 4, "lost_session", at=3)],
    "the_majority_keeps_working": [call("majority", 1, works=False)],
    "a_token_does_only_what_its_rules_allow": [call("forbidden", 1, refused=False)],
    "coordd_does_not_crash": [call("exit", 1, status=-6)],
    "the_test_has_run": [call("take", 1, error="EIO")],
    "a_living_instance_stays_listed": [call("instance", 1, 9, name="i", registered=2, alive=8),
                                       call("instances", 5, names=[])],
    "a_dead_instance_goes": [call("instance", 1, name="i"), call("instances", 9, names=["i"])],
    "only_whole_jobs_are_delivered": [push(1), *delivery(2, "done", job="b")],
    "no_job_is_lost": [push(1), *delivery(2, "failed"), END],
    "a_job_comes_again_only_after_a_failure": [push(1), *delivery(2, "done"), *delivery(3, "done")],
    "coordctl_keeps_its_job": [push(1), call("take", 2, jobs=["a"], way="coordctl"), *delivery(3, "done")],
    "a_job_runs_at_most_max_deliveries_times": [push(0), *(c for n in range(1, 7) for c in delivery(n, "failed"))],
    "a_job_dies_only_of_its_failures": [push(1), *delivery(2, "failed"), call("dead", 9, jobs=["a"], requeued=["a"])],
    "a_job_ends_before_it_goes_back": [push(1), *delivery(2, "done", confirmed=5), *delivery(3, "done")],
    "only_failures_count": [push(1), *delivery(2, "stopped"), *delivery(3, "done", deliveries=2)],
    "a_late_worker_touches_no_delivery": [call("late_verdict", 1, refused=False)],
    "jobs_come_in_order": [push(1), push(2, "b"), *delivery(3, "done", "b"), *delivery(4, "done")],
    "a_delay_is_kept": [push(1, delay=2), *delivery(2, "done")],
    "a_key_is_in_the_queue_once": [push(1, key="k", delay=3), push(2, "b", key="k"), *delivery(5, "done"),
                                   *delivery(6, "done", "b")],
    "a_purge_leaves_no_job": [push(1), fault(1.5, 4, "blip", harm={"2": ["slow"]}), call("purge", 2, queue="single"),
                              *delivery(3, "done")],
    "a_push_follows_earlier_writes": [call("input", 1, job="a"), push(2), *delivery(3, "done"),
                                      call("inputs", 9, jobs=[])],
    "a_job_that_is_done_has_its_result": [push(1), *delivery(2, "done", results=["a"]), END],
    "a_result_is_that_of_an_acknowledgement": [call("paced_ack", 1, job="a", result="r", refused=True),
                                               call("fates", 2, ended_jobs=[dict(job="a", fate="done", result="r")])],
    "a_queue_keeps_its_rate": [call("paced_take", 1 + n / 8, job=f"j{n}") for n in range(6)],
    "a_lock_has_one_holder": [lock(1, 2, 5), lock(3, 4, 6, shared=True)],
    "a_command_ends_before_its_lock": [lock(1, 2, 5, way="coordctl"), lock(3, 4, 6)],
    "a_holder_is_signalled_in_time": [lock(1, 2, 3, unsignalled=5), lock(3, 4, 6)],
    "a_lock_is_lost_only_with_the_session": [lock(1, 2, 3, signalled=True), fault(2, 3, "restart")],
    "a_lock_that_is_renewed_stays": [lock(1, 2, 3, way="http", error="409 not_held")],
    "tokens_grow": [lock(1, 2, 3, token=7), lock(4, 5, 6, token=7)],
    "waiters_are_served_in_order": [lock(1, 7, 8, pid=7), lock(1.1, 5, 6, behind=[7])],
    "a_lock_is_free_when_its_holder_has_gone": [lock(1, 2, 3), call("lock", 9, name="l")],
    "a_lease_keeps_its_locks": [lock(1, 2, 3, way="lease", promised=6), fault(3, 9), lock(4, 5, 6)],
    "a_repeated_acquire_keeps_its_token": [lock(1, 2, 3, way="lease", tokens=[8, 7])],
    "a_job_stays_with_its_worker_at_any_node": [call("delivery", 1, job="a", has_lease=True, got=1.1, promised=4),
                                                fault(1, 9), call("delivery", 2, job="a", got=2.1, promised=5)],
    "any_node_acknowledges_a_job": [call("delivery", 1, job="a", is_done=True), call("delivery", 9, job="a")],
    "a_push_with_a_key_happens_once": [call("keyed_push", 1, job="a", ids=["1"]),
                                       call("delivery", 2, job="a", message="2")],
    "a_periodic_job_runs_until_it_has_succeeded_once": [call("once", 1, name="j", started=1, succeeded=1.05),
                                                        call("once", 2, name="j", started=2)],
    "a_record_follows_earlier_writes": [call("once", 1, name="j", started=1, succeeded=1.05),
                                        call("daily", 9, name="j", skipped=True)],
    "each_time_is_run_or_reported": [call("cron_run", 1, time=3), call("cron_run", 7, time=9)],
    "a_time_is_missed_only_for_a_reason": [call("cron_service", 1, 9, clock=0)],
    "only_a_run_that_was_cut_short_is_repeated": [call("cron_run", 1, time=3), call("cron_run", 2, time=3)],
    "a_cron_job_does_not_overlap": [call("cron_run", 1, 5, time=3), call("cron_run", 4, time=6)],
    "a_producer_that_succeeds_has_pushed_its_list": program("producer", [], status=0, lines=1),
    "a_producer_that_fails_pushes_no_half_line": program("producer", ["half"], fails="kill", lines=0),
    "a_failed_worker_loses_no_job": program("worker", ["c"]),
    "a_job_that_has_succeeded_is_done": program("worker", ["a", "b", "c"]),
    "the_status_names_what_is_stuck": [fault(1, 9, absent=[2], absent_since=1, mended=9),
                                       call("status", 8, problems=[])],
    "the_status_follows_the_work": [call("free_lock", 1, 9), call("status", 7, problems=["catching_up"])],
    "the_status_comes_to_rest": [call("at_rest", 1, problems=["member_dead"])],
    "redis_loses_bytes_only_when_emptied": [call("bulk_write", 1, name="a"), fault(2, 3, "redis_failover"),
                                            call("bulk_read", 4, name="a", found="bytes_lost")],
    "only_a_full_redis_refuses_bytes": [call("bulk_write", 1, name="a", refused=True)],
    "values_are_linearizable": old_read("values/small"),
    "a_holder_reads_the_last_update": old_read("locked"),
    "a_write_is_safe_or_reported": old_read("own/k") + [fault(2.5, 3, harm={"1": ["daemon"]}),
                                                        call("sync", 4, key="own/k", way="fsync")],
    "a_listing_is_never_of_an_empty_tree": [call("listing", 1, has_values=False)],
    "appends_stay_in_order": [call("append", 1, value="a"), call("append", 2, value="b"),
                              call("whole_log", 9, words=["b", "a"])],
    "a_counter_repeats_no_number": [call("add", 1, number=2), call("add", 2, number=1)],
    "transfers_keep_their_sum": [call("audit", 1, amounts=[1000, 1000, 1000, 990])],
    "a_commit_happens_only_on_its_conditions": [transfer(1), transfer(2, "u")],
    "an_answered_commit_is_never_lost": [transfer(1), balance(9, "a", "s", 1)],
    "no_reader_sees_half_of_a_commit": [transfer(1, ended=9), balance(2, "a", "t", 2),
                                        balance(3, "b", "s", 1, machine=2)],
    "a_past_moment_has_the_tree_of_that_time": [call("kept_change", 1, name="w", tree={"": [0o750, None]}),
                                                call("past_read", 3, moment=2, at=2, trees={})],
    "a_past_moment_never_changes": [call("past_read", 3, moment=2, trees={}),
                                    call("past_read", 4, moment=2, trees={"w": {}})],
    "a_job_ends_with_its_fsync": [push(1, queue="services"), *synced(2), call("take", 3, jobs=["a"], way="ack")],
    "an_unrelated_program_never_stalls": [call("bystander", 1, 9)],
    "a_watcher_keeps_a_true_mirror": [call("mirror", 1, differences=[["name", "old", "new"]], after_listing=[])],
}
# Wrong histories with a fault or an error that excuses less than it may seem to.
NOT_EXCUSED = [
    ("a_commit_happens_only_on_its_conditions", [transfer(1, error="503"), transfer(2, "u"), balance(3, "a", "t", 2)]),
    ("a_commit_happens_only_on_its_conditions", [transfer(1, holds_lock=False)]),
    ("a_commit_happens_only_on_its_conditions", [transfer(1, refused=True), balance(2, "a", "t", 2)]),
    ("an_answered_commit_is_never_lost", [transfer(1), fault(1.1, 5, "power_cut", harm={"1": ANY_HARM}),
                                          balance(9, "a", "u", 2)]),
    ("no_reader_sees_half_of_a_commit", [transfer(1, error="503"), fault(1, 5, "power_cut", harm={"1": ANY_HARM}),
                                         balance(2, "a", "t", 2), balance(3, "b", None, 0)]),
    ("no_reader_sees_half_of_a_commit", [transfer(1, ended=9), call("receipts", 2, names=["t"]),
                                         balance(3, "b", "s", 1)]),
    ("no_reader_sees_half_of_a_commit", [balance(1, "a", None, 0, torn="0 bytes")]),
    ("a_job_ends_with_its_fsync", [push(0, queue="services"), *synced(2), call("rest", 9, jobs=["a"]),
                                   fault(2.1, 5, "power_cut", harm={"1": ANY_HARM})]),
    ("a_job_ends_with_its_fsync", [push(0, queue="services"), *synced(2), *synced(2.1)]),
    ("no_job_is_lost", [push(0, queue="services"), synced(2)[0], END]),
    ("a_holder_reads_the_last_update", [count(1, None, "1 a"), count(2, "1 a", "2 b"), count(3, "1 a", "2 c")]),
    ("an_unrelated_program_never_stalls", [Entry(id="1.b", op="bystander", machine=1, began=1),
                                           fault(2, 3, "crash", harm={"1": ["daemon"]}),
                                           fault(20, 21, "kill_callers", harm={"1": ["killed"]})]),
    ("the_status_follows_the_work", [fault(1, 9, "closed_ports", is_unreported=True)]),
    ("the_status_follows_the_work", [fault(19, 20, "restart", restarted=[[1, 0, ""]]),
                                     call("status", 24, problems=["member_unreachable"])]),
    ("the_status_follows_the_work", [fault(19, 20, "restart"), call("status", 21, problems=["requests_hang"])]),
    ("redis_loses_bytes_only_when_emptied", [fault(0, 2, "redis_full"), call("bulk_write", 1, name="a", refused=True),
                                             call("bulk_read", 4, name="a", found="whole")]),
    ("each_time_is_run_or_reported", [call("cron_last", 1, has_run=False)]),
    ("only_a_run_that_was_cut_short_is_repeated", [call("cron_restored", 1, results=["done"])]),
    ("a_job_comes_again_only_after_a_failure", [push(0), *delivery(1, "done", ends=9), *delivery(5, "done"),
                                                fault(3, 3.3, "crash", harm={"1": ["daemon"]}, back_in_time=1)]),
    ("no_job_is_lost", [call("purge", 1, queue="single", error="503"), push(31), END]),
    ("coordd_does_not_crash", [fault(1, 2, harm={"1": ["daemon"]}, exits=[-9]), call("exit", 1.5, status=-6)]),
    ("calls_fail_only_during_faults", [fault(1, 5, harm={"2": ["session"]}), call("read", 2, since=2, error="ENOENT")]),
    ("calls_fail_only_during_faults", [fault(1, 5, harm={"2": ["session"]}), call("write", 2, since=2, error="EINTR")]),
    ("tokens_grow", [lock(1, 2, 3, token=7), fault(4, 5, "restore"), call("last_lock", 6, name="l", token=1)]),
]


def wrong_histories():
    for rule in RULES:
        yield rule, WRONG[rule.__name__]
        yield from ((rule, entries) for name, entries in NOT_EXCUSED if name == rule.__name__)


def each_rule_notices_a_wrong_history():
    for rule, entries in wrong_histories():
        history = History(Mix(0, 0), entries)
        assert list(rule(history)), f"{rule.__name__} notices nothing"
        assert None in history.excuses.values(), f"{rule.__name__} does not count the calls that it judges"


def a_fault_of_an_uninvolved_machine_excuses_nothing():
    """It lasts throughout, or begins at any moment. Only a rule about time may allow for the failover."""
    for rule, entries in wrong_histories():
        starts = [-10] if rule.is_about_time else [-10, *(n / 2 for n in range(20))]
        for harm, began, ended in itertools.product(ANY_HARM, starts, (None, 100)):
            other = fault(began, ended or began + 0.3, harm={str(UNINVOLVED): [harm]}, exits=[-6], woken=[UNINVOLVED],
                          mended=ended or began + 0.3)
            assert list(rule(History(Mix(0, 0), [*entries, other]))), f"{rule.__name__} accepts {other} as an excuse"


def nodes_in(pattern):
    return [node for file in HERE.glob(pattern) for node in ast.walk(ast.parse(file.read_text()))]


def each_excuse_is_a_sentence():
    for node in (node for node in nodes_in("model/*.py") if isinstance(node, ast.Call)):
        for name in (keyword.arg for keyword in node.keywords if keyword.arg):
            if getattr(node.func, "attr", None) == "judges" or name[0].isupper():
                assert name in SENTENCES, f"the excuse {name} is no sentence of docs/reference/contract.md"


def the_rules_read_no_misspelt_field():
    """An Entry would give None for it."""
    known = {name for owner in (str, list, set, dict, Path, itertools, math, re) for name in dir(owner)} | {"__name__"}
    for node in nodes_in("**/*.py"):
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and len(node.value) < 50:
            known.update(node.value.split())
        elif isinstance(node, (ast.keyword, ast.FunctionDef)) or isinstance(getattr(node, "ctx", None), ast.Store):
            known.update(getattr(node, field, None) for field in ("arg", "name", "attr", "id"))
    unknown = {node.attr for node in nodes_in("model/*.py") if isinstance(node, ast.Attribute)} - known
    assert not unknown, f"nothing sets {unknown}"


def only_rules_about_time_get_a_second_run():
    def verdict(*names):
        with contextlib.redirect_stdout(io.StringIO()):
            return judge(History(Mix(0, 0), [entry for name in names for entry in WRONG[name]]))

    right, unsafe, late = verdict(), verdict("tokens_grow"), verdict("the_majority_keeps_working")
    both = verdict("tokens_grow", "the_majority_keeps_working")
    for first, second in itertools.product([right, unsafe, late, both, None], repeat=2):
        assert passes(first, lambda: second) == (first is right or (first is late and second is right))
    assert "tokens_grow" in late.idle_rules() and "tokens_grow" not in unsafe.idle_rules()


def the_fixed_seeds_give_each_feature_a_part():
    mixes = [Mix(seed, 0) for seed in range(FIXED_SEEDS)]
    seeds = Counter(name for mix in mixes for name in {*mix.workloads, *mix.faults, *mix.features()})
    for least, names in (4, [*WORKLOADS, "rules", "restore"]), (2, ["nginx", "haproxy", "Redis", "no supervisor"]):
        assert all(seeds[name] >= least for name in names), seeds
    assert all(seeds[kind] for kind in Faults.KINDS + BAD_DAYS), seeds
    with_bank = {name for mix in mixes if "bank" in mix.workloads for name in [*mix.features(), *mix.faults]}
    assert {"Redis", "rules", "restore", "partition", "blackout", "slow_link"} <= with_bank, with_bank


def each_feature_also_runs_with_the_defaults():
    mixes = [mix for seed in range(FIXED_SEEDS) if (mix := Mix(seed, 0)).has_defaults]
    have = {name for mix in mixes for name in [*mix.workloads, *mix.faults, *mix.features()]}
    lacking = {*WORKLOADS, "restart", "crash", "rules", "restore", "nginx", "haproxy", "Redis"} - have
    assert not lacking, f"no fixed seed has the defaults and {lacking}"


def the_fixed_seeds_have_the_services():
    for seeds, languages in (FIXED_SEEDS, ["go", "python"]), (FIXED_SEEDS + 1, LANGUAGES):
        assert {name for seed in fixed_seeds(seeds) for name in Mix(seed, 0).services} == set(languages)


def has_an_order(steps, value=None):
    """Tries each step that may come first."""
    for step in steps:
        if fits(step, value) and not any(other.ended < step.began for other in steps):
            if has_an_order([other for other in steps if other is not step], value if step.new is ANY else step.new):
                return True
    return not steps


def the_search_agrees_with_trying_all_orders():
    draw, verdicts = random.Random(1), []
    for _ in range(5000):
        steps = []
        for n in range(draw.randint(1, 7)):
            began = draw.uniform(0, 3)
            old, new = draw.choice([ANY, ANY, SOME, None, "a", "b"]), draw.choice([ANY, None, "a", "b"])
            steps.append(Step(began, began + draw.uniform(0.01, 2), old, new, n))
        verdicts.append(has_an_order(steps))
        assert (first_impossible(steps) is None) == verdicts[-1], steps
    assert 1000 < sum(verdicts) < 4000


def a_torn_entry_does_not_spoil_the_next():
    entry = fault(1, 2, harm={"1": ["killed"]}, log=[{"id": "inner", "text": "{}"}])
    line = json.dumps(entry)
    for length in range(len(line) + 1):
        assert entry_in(line[:length] + line) == entry, length


TESTS = [each_rule_notices_a_wrong_history, a_fault_of_an_uninvolved_machine_excuses_nothing, each_excuse_is_a_sentence,
         the_rules_read_no_misspelt_field, only_rules_about_time_get_a_second_run,
         the_fixed_seeds_give_each_feature_a_part, each_feature_also_runs_with_the_defaults,
         the_fixed_seeds_have_the_services, the_search_agrees_with_trying_all_orders,
         a_torn_entry_does_not_spoil_the_next]
