"""Judges a record while it grows, and forgets what it has judged.

A finding counts once one of its calls is SETTLED_S old, so that all that follows from the call is recorded. Calls stay
for SETTLED_S after that, as the past of later ones. A finding among only those calls may lack its own past, and has
had its turn.
"""

import copy
import json
import math
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from history import Entry, History, entry_in
from report import show
from rig.machine import Machine
from rig.system import command, now
from rules import RULES, WORK, is_confirmed
from run import Run

SETTLED_S = 120
AGAIN_S = 30  # so much is judged twice, in case a finding has come late


class Tail:
    def __init__(self, path: Path, offset: int = 0) -> None:
        self.path, self.offset = path, offset

    def new_lines(self) -> list[str]:
        with open(self.path, "rb") as file:
            file.seek(self.offset)
            lines = file.read().split(b"\n")[:-1]  # the last one is incomplete
        self.offset += sum(len(line) + 1 for line in lines)
        return [line.decode(errors="replace") for line in lines]


class Window:
    def __init__(self, run: Run) -> None:
        self.run, self.logs = run, run.cluster.logs
        self.record, self.marks = Tail(run.file), Tail(self.logs / "cron-marks")
        self.machine_logs = {m: Tail(m.log) for m in run.cluster.machines}
        self.entries: dict[str, Entry] = {}
        self.judged_until = -math.inf
        self.broken: set[str] = set()
        self.confirmed: Counter[str] = Counter()

    def logged(self, m: Machine) -> Iterator[Entry]:
        recent = copy.copy(m)
        recent.log = self.run.cluster.work / "recent.log"
        recent.log.write_text("\n".join(self.machine_logs[m].new_lines()))
        yield from self.run.logged(recent)
        for at, fields in recent.logged("state.differs"):
            yield Entry(op="unequal", began=at, text=f"the server has found a difference:{fields}")

    def read(self) -> None:
        for m in self.machine_logs:
            for entry in self.logged(m):
                self.run.recorder.save(Entry(entry, id=f"log{m.number}.{entry.op}.{entry.began}", machine=m.number))
        suspended = time.clock_gettime(time.CLOCK_BOOTTIME) - now()
        for mark, token, due, machine, moment in map(str.split, self.marks.new_lines()):
            run = Entry(id=f"cron.{token}", op="cron_run", time=int(due), machine=int(machine))
            self.entries.setdefault(run.id, run)[mark] = float(moment) - suspended
            self.confirmed["cron_run"] += mark == "ended"
        for entry in map(entry_in, self.record.new_lines()):
            self.entries[entry.id] = entry
            if entry.op in WORK:
                self.confirmed[entry.op] += is_confirmed(entry)
            elif entry.op in ("settings", "child") and entry.ok:  # most calls; only their errors matter
                del self.entries[entry.id]
        command("fallocate", "--punch-hole", "--length", self.record.offset, self.record.path)

    def history(self, since: float, until: float) -> History:
        """Makes the entries look to the model like a whole record."""
        results = [job for entry in self.entries.values() if entry.op == "results" for job in entry.jobs or ()]
        entries = [Entry(id="results", op="results", began=now(), ended=now(), jobs=set(results))]
        for entry in map(Entry, self.entries.values()):
            if entry.op == "write" and entry.began < since - AGAIN_S:
                entry.error = "forgotten"  # the counter begins with any of these
            is_too_new = entry.op == "cron_run" and entry.began > until + SETTLED_S / 2  # for the logs of cron
            if entry.op != "results" and not is_too_new:
                entries.append(entry)
        return History(self.run.mix, entries)

    def judge(self, is_last: bool = False) -> None:
        """Prints the first finding of each rule, and saves the calls around it."""
        self.read()
        since, until = self.judged_until - AGAIN_S, math.inf if is_last else now() - SETTLED_S
        h = self.history(since, until)
        for rule in (rule for rule in RULES if rule.__name__ not in self.broken):
            if findings := [finding for finding in rule(h)
                            if not finding.calls or any(since <= call.began < until for call in finding.calls)]:
                show(h, rule, findings)
                self.broken.add(rule.__name__)
                (self.logs / rule.__name__).write_text("".join(f"{json.dumps(e)}\n" for e in self.entries.values()))
        self.judged_until = until
        self.entries = {name: entry for name, entry in self.entries.items()
                        if entry.began > until - AGAIN_S - SETTLED_S}
