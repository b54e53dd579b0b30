"""The record of a run: calls and faults, each with the times at which it began and ended.

All processes append to one file, which no fault touches. A call is written before it begins, and again when
its caller has learnt something, so the last line about it counts. A call whose caller has died has no end.
"""

import contextlib
import json
import math
import os
import re

from rig.system import now

# What a fault may do to a machine, according to the manual.
SESSION = "session"  # it loses its locks, jobs in flight, ephemeral values and unsynced writes
DAEMON = "daemon"  # its coordd ends: calls fail, unsynced writes are lost, and jobs in flight count as failed
FROZEN = "frozen"  # its coordd and its callers stand still together
PAUSED = "paused"  # callers stand still, and a call that this interrupts may be made twice
KILLED = "killed"  # callers are killed
OUTAGE = "outage"  # it is well, but the cluster has no majority
SLOW = "slow"  # it reaches the cluster or its store late or not at all, but for less than --ttl
ANY_HARM = (SESSION, DAEMON, FROZEN, PAUSED, KILLED, OUTAGE, SLOW)
OF_COORDD = (SESSION, DAEMON, FROZEN, OUTAGE, SLOW)
LOSES_WRITES = (SESSION, DAEMON, OUTAGE)
LOSES_LOCKS = (SESSION, OUTAGE)

HUNG = "hung"  # in place of the exit status of a coordd that its supervisor has killed
GIVEN_UP_S = 2  # after --ttl: an election, and the second of C10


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


def entry_in(line):
    """SIGKILL can end a write at the end of a page. That entry is void, and the next one follows it on its line."""
    for brace in re.finditer("{", line):
        with contextlib.suppress(json.JSONDecodeError):
            return Entry(json.loads(line[brace.start():]))
    raise ValueError(f"this line has no entry: {line}")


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
        self.servers = range(1, mix.servers + 1)
        self.entries = sorted(entries, key=lambda entry: entry.began)
        self.selections = {}
        self.faults = self.calls("fault")
        self.failovers = [span for fault in self.faults for span in self.failovers_of(fault)]
        self.spans = {}
        self.excuses = {}  # of the present rule, by the id of a call: the number of a sentence, or None if it is judged

    @classmethod
    def load(cls, mix, path):
        lines = path.read_text().split("\n")[:-1]  # the last one may be incomplete
        return cls(mix, {entry.id: entry for entry in map(entry_in, lines)}.values())

    def calls(self, *ops):
        if ops not in self.selections:
            self.selections[ops] = [entry for entry in self.entries if entry["op"] in ops]
        return self.selections[ops]

    def by(self, field, *ops):
        """The calls of these kinds, grouped by one of their fields."""
        groups = {}
        for call in self.calls(*ops):
            groups.setdefault(call[field], []).append(call)
        return groups

    def faults_within(self, began, ended):
        return [fault for fault in self.faults if fault.began <= ended and began <= fault.end]

    def judges(self, call, **excuses):
        """Does the present rule apply to the call? Counts it as judged or excused.

        Each keyword is the number of a sentence of the contract, and says whether that sentence excuses the call.
        """
        excuse = next((number for number, applies in excuses.items() if applies), None)
        if excuse is None or call.id not in self.excuses:
            self.excuses[call.id] = excuse
        return excuse is None

    def harms_of(self, machine, harms):
        if (key := (machine, *harms)) not in self.spans:
            self.spans[key] = [(f.began, f.end) for f in self.faults if set(harms) & set(f.harm.get(str(machine), ()))]
        return self.spans[key]

    def harmed(self, machine, began, ended, harms=ANY_HARM):
        """May a fault have done one of these things to the machine in that time?"""
        return meets(self.harms_of(machine, harms), began, ended)

    def harmed_a_server(self, began, ended):
        """For a remote call, which any server may have got."""
        return any(self.harmed(server, began, ended, OF_COORDD) for server in self.servers)

    def failovers_of(self, fault):
        """Others wait for a coordd until it is given up, and when it returns. One that half works is never given up."""
        if any(harm in OF_COORDD for harms in fault.harm.values() for harm in harms):
            given_up = fault.began + self.mix.ttl + GIVEN_UP_S
            yield fault.began, fault.end if fault.is_partial else min(fault.end, given_up)
            if fault.exits and any(SESSION in harms for harms in fault.harm.values()):
                yield fault.began, given_up  # its old session runs out, even if it is back sooner
            yield fault.mended or fault.end, fault.end

    def in_failover(self, began, ended):
        """May healthy machines have waited in that time (C10)? That excuses lateness, and never a wrong answer."""
        return meets(self.failovers, began, ended)

    def after_calm(self, machine, moment, seconds):
        """The end of the first so many seconds after the moment in which nothing holds the machine up."""
        return after_gap(sorted(self.failovers + self.harms_of(machine, ANY_HARM)), moment, seconds)

    def after_lease(self, machine, moment, seconds):
        """The same for a lease, which also begins anew at a restart."""
        restarts = [(fault.began, fault.end) for fault in self.faults if fault.kind == "restart"]
        return after_gap(sorted(self.failovers + self.harms_of(machine, ANY_HARM) + restarts), moment, seconds)

    def settled(self, call):
        """By then, a call without an answer has taken effect or never will (C3)."""
        machines = [call.machine, *(self.servers if call.remote else ())]
        return max(self.after_calm(machine, call.ended or call.began + self.mix.timeo, 1) for machine in machines)


def meets(spans, began, ended):
    return any(first <= ended and began <= last for first, last in spans)


def after_gap(spans, moment, seconds):
    for first, last in spans:
        if first <= moment + seconds:
            moment = max(moment, last)
    return moment + seconds
