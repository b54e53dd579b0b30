"""The callers of the long run. None of them leaves more and more behind, so whatever grows is coordd's."""

import contextlib
import os
import time

from calls.caller import Caller
from calls.cron import Cron
from calls.past import date_of
from calls.services import COUNTER, Service
from calls.shell import FINAL
from rig.machine import Machine
from run import Run

ACCOUNTS = [f"bank/{name}" for name in "abcd"]
NUMBER = "bank/transfers"  # how many there have been
TOTAL = 4000
KEEP_S = 60
CLOCKS_S = 2  # by so much the time of a change in a history may be late
RESULT_S = 15  # a result is collected when it is so old
LITTER_S = 100  # and what a program has left unfinished, which it no longer uses by then


class ServiceByTurns(Service):
    """One service on each machine. A Go program deadlocks the last release, so Python is alone until the upgrade."""

    @classmethod
    def count_on_a_machine(cls, mix: object) -> int:
        return 1

    def prepare(self) -> None:
        super().prepare()
        self.coordctl("history", "--keep", f"{KEEP_S}s", os.path.dirname(COUNTER))

    def step(self) -> None:
        language = self.random.choice(self.mix.services) if self.run.is_upgraded.value else "python"
        self.index = self.mix.services.index(language)
        super().step()


class Scheduler(Cron):
    def finish(self) -> None:
        self.read_log()


class Teller(Caller):
    """Moves money between two accounts by a commit, and later reads all accounts in the history of that moment.

    The commit has the versions of all values as conditions, so its success proves that they belong together.
    """

    pause_s = 0.5
    audit: tuple[float, int] | None = None  # a moment, and the number of a transfer that was confirmed before it

    def prepare(self) -> None:
        os.mkdir("cache/bank")
        self.coordctl("history", "--keep", f"{KEEP_S}s", "bank")
        for key in ACCOUNTS:
            self.write_file(f"cache/{key}", str(TOTAL // len(ACCOUNTS)), sync=True)
        self.write_file(f"cache/{NUMBER}", "0", sync=True)

    def step(self) -> None:
        if self.audit and time.time() > self.audit[0] + CLOCKS_S:
            (moment, number), self.audit = self.audit, None
            if time.time() < moment + KEEP_S / 2:
                self.read_past(moment, number)
        if self.run.is_upgraded.value:
            self.transfer()

    def transfer(self) -> None:
        found = {key: self.http("/cache/read", key=key) for key in [*ACCOUNTS, NUMBER]}
        old = {key: int(answer["value"]) for key, answer in found.items()}
        (payer, payee), amount = self.random.sample(ACCOUNTS, 2), self.random.randint(1, 100)
        new = {payer: old[payer] - amount, payee: old[payee] + amount, NUMBER: old[NUMBER] + 1}
        body = {"if": [dict(key=key, version=answer["version"]) for key, answer in found.items()],
                "write": [dict(key=key, value=str(value)) for key, value in new.items()]}
        with self.call("transfer", number=new[NUMBER], balances=[old[key] for key in ACCOUNTS]) as call:
            call.refused = self.http("/cache/commit", refusals=["stale"], **body) is None
        if not call.refused and not self.audit:
            self.audit = time.time() + CLOCKS_S, call.number

    def read_past(self, moment: float, at_least: int) -> None:
        with self.call("audit", at_least=at_least) as call:
            texts = [self.read_file(f"history/{date_of(moment)}/{key}") for key in [*ACCOUNTS, NUMBER]]
            *call.balances, call.number = map(int, texts)

    def finish(self) -> None:
        self.transfer()


class Collector(Caller):
    """Records the results of jobs and removes them. It also removes temporary files, and the queues of probes."""

    pause_s = 2

    @classmethod
    def machines(cls, run: Run) -> list[Machine]:
        return list(run.cluster.clients[:1])

    def step(self) -> None:
        litter = [path for prefix in ("cache/results/", f"cache/{COUNTER}.", "queues/probe-")
                  for path in self.older_than(LITTER_S, prefix)]
        with self.call("results") as call:
            results = [path for path in self.older_than(RESULT_S, "cache/results/") if self.read_file(path) == FINAL]
            call.jobs = [os.path.basename(path) for path in results]
        for path in {*litter, *results}:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(path)

    def older_than(self, seconds: float, prefix: str) -> list[str]:
        paths, began = [], time.time()
        for entry in os.scandir(os.path.dirname(prefix)):
            with contextlib.suppress(FileNotFoundError):
                if entry.path.startswith(prefix) and entry.stat().st_mtime < began - seconds:
                    paths.append(entry.path)
        return paths
