"""Checks a history against the model, and prints what is broken with the few calls that show it."""

import json

import model.rules
from known import KNOWN

TIMES = {"requested", "granted", "confirmed", "unsignalled", "sent", "started", "succeeded", "registered", "alive",
         "promised", "lost_at", "released_at", "got", "acked_at", "refused_at"}
HIDDEN = {"id", "op", "machine", "began", "ended", "settle", "repeat", "since", "mended",
          "absent_since", "at", "disturbs"}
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
    faults = history.faults_within(min(times) - 1, max(times))
    shown = {entry.id: entry for entry in [*finding.calls, *faults[:8]]}
    for entry in sorted(shown.values(), key=lambda entry: entry.began):
        print(f"    {line_of(entry, start)}")


def judge(history):
    """Prints the findings, and returns whether there are only known ones."""
    groups = {}
    for rule in model.rules.RULES:
        for finding in rule(history):
            groups.setdefault((rule, finding.case), []).append(finding)
    is_right = True
    for (rule, case), findings in groups.items():
        if (rule.__name__, case) in KNOWN:
            print(f"  known: {rule.__name__} ({case})")
        else:
            show(history, rule, findings)
            is_right = False
    return is_right
