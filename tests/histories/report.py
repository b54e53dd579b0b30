"""Checks a history against the model, and prints what is broken with the few calls that show it."""

import json
from collections import Counter, defaultdict

import model.rules

TIMES = {"granted", "confirmed", "unsignalled", "sent", "started", "succeeded", "registered", "alive",
         "promised", "lost_at", "released_at", "got", "acked_at", "refused_at", "exited_at", "renew_by"}
HIDDEN = {"id", "op", "machine", "began", "ended", "settle", "repeat", "since", "mended",
          "absent_since", "at", "exits", "clock"}
FIELD_CHARACTERS = 400


def line_of(entry, start):
    fields = []
    for name, value in entry.items():
        if name in TIMES:
            fields.append(f"{name}={value - start:.3f}")
        elif name not in HIDDEN and (value is not None or name in ("value", "old")):
            fields.append(f"{name}={json.dumps(value)[:FIELD_CHARACTERS]}")
    where = f"machine {entry.machine}" if entry.machine else ""
    return f"{entry.began - start:7.3f} to {entry.end - start:7.3f}  {where:10} {entry.op} {' '.join(fields)}"


def show(history, rule, findings):
    finding, start = findings[0], history.entries[0].began
    print(f"  {rule.__name__}{f' ({finding.case})' * bool(finding.case)}, {len(findings)} times")
    for sentence in model.rules.sentences_of(rule):
        print(f"    broken: {sentence}")
    print(f"    {finding.text}")
    times = [time for call in finding.calls for time in (call.began, call.ended) if time] or [start]
    faults = history.faults_within(0, min(times))[-1:] + history.faults_within(min(times) - 1, max(times))
    shown = {entry.id: entry for entry in [*finding.calls, *faults[:8]]}
    for entry in sorted(shown.values(), key=lambda entry: entry.began):
        print(f"    {line_of(entry, start)}")


class Verdict:
    """The names of the rules that are broken, and how many calls each rule has judged and excused."""

    def __init__(self):
        self.broken = set()
        self.counts = defaultdict(Counter)  # by rule, and by the sentence that excuses; None: judged

    def add(self, other):
        self.broken |= other.broken
        for name, counts in other.counts.items():
            self.counts[name] += counts

    def is_only_late(self):
        return bool(self.broken) and self.broken <= {rule.__name__ for rule in model.rules.RULES if rule.is_about_time}

    def idle_rules(self):
        return [rule.__name__ for rule in model.rules.RULES if not self.counts[rule.__name__][None]]

    def print_table(self):
        print(f"  {'rule':50} {'judged':>7} {'excused':>7}  by")
        for rule in model.rules.RULES:
            excused = self.counts[rule.__name__].copy()
            judged = excused.pop(None, 0)
            sentences = ", ".join(f"{number}: {count}" for number, count in excused.most_common())
            print(f"  {rule.__name__:50} {judged:7} {excused.total():7}  {sentences}".rstrip())


def judge(history):
    """Prints the findings, and returns the verdict."""
    verdict = Verdict()
    for rule in model.rules.RULES:
        history.excuses, cases = {}, {}
        for finding in rule(history):
            cases.setdefault(finding.case, []).append(finding)
        verdict.counts[rule.__name__].update(history.excuses.values())
        for findings in cases.values():
            show(history, rule, findings)
            verdict.broken.add(rule.__name__)
    return verdict


def passes(first, run_again):
    """One finding about safety fails a seed. Rules about time, which a busy computer can break, get a second run.

    A verdict is None if its run has not come to an end.
    """
    if first is None or not first.is_only_late():
        return first is not None and not first.broken
    second = run_again()
    return second is not None and (not second.broken or second.is_only_late() and not first.broken & second.broken)
