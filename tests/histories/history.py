"""The record of a run: calls and faults, each with the times at which it began and ended.

All processes append to one file, which no fault touches. A call is written before it begins, and again when
its caller has learnt something, so the last line about it counts. A call whose caller has died has no end.
"""

import json
import math
import os

from rig.system import now

# What a fault may do to a machine, according to the manual.
SESSION = "session"  # it loses its locks, jobs in flight, ephemeral values and unsynced writes
DAEMON = "daemon"  # its coordd ends: calls fail, unsynced writes are lost, and jobs in flight count as failed
FROZEN = "frozen"  # its coordd and its callers stand still together
PAUSED = "paused"  # callers stand still, and a call that this interrupts may be made twice
KILLED = "killed"  # callers are killed
OUTAGE = "outage"  # it is well, but the cluster has no majority
ANY_HARM = (SESSION, DAEMON, FROZEN, PAUSED, KILLED, OUTAGE)
LOSES_WRITES = (SESSION, DAEMON, OUTAGE)
LOSES_LOCKS = (SESSION, OUTAGE)


class Entry(dict):
    """A call or a fault. A field that it lacks is None."""

    __getattr__ = dict.get
    __setattr__ = dict.__setitem__

    @property
    def end(self):
        return self.get("ended", math.inf)

    @property
    def ok(self):
        """Did the caller get an answer, and no error? Otherwise the call may or may not have taken effect."""
        return "ended" in self and "error" not in self


class Recorder:
    def __init__(self, path):
        self.file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
        self.count = 0

    def begin(self, op, **fields):
        self.count += 1
        entry = Entry(id=f"{os.getpid()}.{self.count}", op=op, began=now(), **fields)
        self.save(entry)
        return entry

    def save(self, entry):
        os.write(self.file, json.dumps(entry).encode() + b"\n")

    def end(self, entry):
        entry.ended = now()
        self.save(entry)


class History:
    def __init__(self, mix, entries):
        self.mix = mix
        self.entries = sorted(entries, key=lambda entry: entry.began)
        self.selections = {}
        self.faults = self.calls("fault")

    @classmethod
    def load(cls, mix, path):
        lines = path.read_text().split("\n")[:-1]  # the last one may be incomplete
        return cls(mix, {entry["id"]: Entry(entry) for entry in map(json.loads, lines)}.values())

    def calls(self, *ops):
        if ops not in self.selections:
            self.selections[ops] = [entry for entry in self.entries if entry.op in ops]
        return self.selections[ops]

    def by(self, field, *ops):
        """The calls of these kinds, grouped by one of their fields."""
        groups = {}
        for call in self.calls(*ops):
            groups.setdefault(call[field], []).append(call)
        return groups

    def faults_within(self, began, ended):
        return [fault for fault in self.faults if fault.began <= ended and began <= fault.end]

    def harmed(self, machine, began, ended, harms=ANY_HARM):
        """May a fault have done one of these things to the machine in that time?"""
        return any(set(harms) & set(fault.harm.get(str(machine), ())) for fault in self.faults_within(began, ended))

    def disturbed(self, began, ended):
        """Was there a fault in that time for which the calls of any machine may wait or fail?"""
        return any(fault.harm or fault.disturbs for fault in self.faults_within(began, ended))

    def after_calm(self, moment, seconds):
        """The end of the first so many undisturbed seconds after the moment."""
        return after_gap([fault for fault in self.faults if fault.harm or fault.disturbs], moment, seconds)

    def after_lease(self, moment, seconds):
        """The same for a lease, which also begins anew at a restart."""
        return after_gap(self.faults, moment, seconds)


def after_gap(faults, moment, seconds):
    for fault in faults:
        if fault.began <= moment + seconds:
            moment = max(moment, fault.end)
    return moment + seconds
