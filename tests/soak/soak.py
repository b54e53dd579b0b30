"""The course of the long run: the upgrade, the faults, and the comparison of the servers."""

import argparse
import ctypes
import filecmp
import itertools
import mmap
import re
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from calls.services import Bystander
from faults import Faults
from load import Collector, Scheduler, ServiceByTurns, Teller
from mix import Mix
from rig.machine import Machine
from rig.runtimes import LANGUAGES
from rig.system import command, now, send, wait_until
from rules import WORK
from run import NoRecovery, Run
from usage import Usage
from window import Tail, Window

# After these faults, the same coordd still runs.
MILD = ["pause_callers", "kill_callers", "partition", "blip", "half_partition", "outage", "trim", "slow_link",
        "hung_disks", "closed_ports"]
END_OTHERS = ["restart", "blackout"]  # these end more than the coordd of their victim
MEASURE_S = 2
STEP_S = 3  # of load before each step of the upgrade
COMPARE_S = 20


class LongMix(Mix):
    """Redis is left out. The options are the defaults, except that snapshots and comparisons come sooner."""

    def __init__(self, seed: int, seconds: float) -> None:
        super().__init__(seed, seconds, faults=[kind for kind in Faults.KINDS if kind != "redis_crash"],
                         services=LANGUAGES)
        self.servers, self.clients, self.ttl, self.timeo = 3, 2, 5, 30
        self.is_supervised = True
        self.proxy = self.has_redis = self.has_rules = self.has_restore = False
        self.options: list[str] = []
        self.server_options = ["--snapshot-log", "256K", "--check-every", f"{COMPARE_S}s"]


class FaultsAndUpgrade(Faults):
    def upgrade(self, m: Machine) -> None:
        """It may harm nothing. coordd refuses while it is too busy."""
        wait_until(lambda: subprocess.run(m.coordctl("restart"), stdout=subprocess.DEVNULL).returncode == 0, 30, 1)
        if not filecmp.cmp(f"/proc/{m.daemon()}/exe", m.programs / "coordd", shallow=False):
            raise RuntimeError(f"machine {m.number} still runs the last release")


class Soak(Run):
    def __init__(self, options: argparse.Namespace, logs: Path) -> None:
        self.installed, self.newer, self.every = logs / "programs", logs / "newer", options.every
        for build, copy in (options.older, self.installed), (options.build, self.newer):  # the build may change
            copy.mkdir()
            for program in "coordd", "coordctl":
                shutil.copy(build / program, copy)
        disk_program = options.build.resolve() / "tests/histories/histories_disk"
        super().__init__(LongMix(options.seed, 60 * options.minutes), self.installed, disk_program, logs)
        self.roles = [ServiceByTurns, Bystander, Teller, Scheduler, Collector]
        self.is_upgraded = ctypes.c_bool.from_buffer(mmap.mmap(-1, 1))  # shared with the callers
        self.faults = FaultsAndUpgrade(self, self.mix.random("faults"))
        self.window = Window(self)
        self.usage = Usage(self.cluster.machines, self.mix.seconds, logs / "usage.tsv")

    def version(self) -> str:
        return str(command(self.installed / "coordd", "--version").splitlines()[0])

    def upgrade(self) -> None:
        """As the manual says: the clients first and the leader last, and then one restart of each supervisor."""
        leader = self.cluster.leader()
        machines = sorted(self.cluster.machines, key=lambda m: (m.is_server, m is leader))
        print(f"upgrading from {self.version()}")
        for program in self.newer.iterdir():
            program.rename(self.installed / program.name)
        for kind, m in itertools.product(["upgrade", "stop"], machines):
            time.sleep(STEP_S)
            self.faults.inject(kind, m)
        self.is_upgraded.value = True
        print(f"upgraded to {self.version()}")

    def draw_faults(self, half: float) -> Iterator[tuple[str, Machine]]:
        """A restart would hide a leak. So in the second half, one server and one client keep their coordd."""
        spared = self.cluster.servers[0], self.cluster.clients[-1]
        while True:
            for kind in self.faults.random.sample(self.mix.faults, len(self.mix.faults)):
                if now() < half or kind not in END_OTHERS:
                    victims = (self.faults.victim_of(kind) for _ in itertools.count())
                    yield kind, next(m for m in victims if now() < half or kind in MILD or m not in spared)

    def inject_faults(self) -> None:
        self.upgrade()
        began = now()
        end, faults = began + self.mix.seconds, self.draw_faults(half=began + self.mix.seconds / 2)
        for due in itertools.count(began + self.every / 2, self.every):
            while True:
                time.sleep(MEASURE_S)
                self.recover()
                self.usage.measure(now() - began)
                if now() > min(due, end):
                    break
            if now() > end:
                return
            kind, victim = next(faults)
            self.faults.inject(kind, victim)
            self.window.judge()
            print(f"{(now() - began) / 60:6.1f} min  {kind:14} machine {victim.number}  {self.counts()}")

    def counts(self) -> str:
        return ", ".join(f"{self.window.confirmed[op]} {name}" for op, name in WORK.items())

    def compare_servers(self) -> None:
        """Each server compares all its data with the others. Their backups show it without trusting that."""
        def has_compared(m: Machine) -> bool:
            passes[m] += sum(bool(re.search(r"state\.compared slices=(\d+) compared=\1 odd=0", line))
                             for line in logs[m].new_lines())
            return passes[m] >= 2  # the first may have begun under load

        servers, work = self.cluster.servers, self.cluster.work
        logs, passes = {m: Tail(m.log, m.log.stat().st_size) for m in servers}, dict.fromkeys(servers, 0)
        for m in servers:
            if not wait_until(lambda: has_compared(m), 6 * COMPARE_S, every=1):
                self.recorder.begin("unequal", machine=m.number, text="the server does not find all its data equal")
        for m in servers:
            command(self.installed / "coordctl", "restore", m.back_up()[1], "--to", work / f"files{m.number}")
            diff = subprocess.run(["diff", "-r", "files1", f"files{m.number}"], cwd=work, capture_output=True)
            if diff.returncode != 0:
                self.recorder.begin("unequal", machine=m.number, text=f"the backups differ: {diff.stdout[:400]!r}")

    def passes(self) -> bool:
        self.cluster.start()
        monitor = self.fork(None, self.record_stalls)
        try:
            self.on_one_machine("prepare", self.roles)
            self.start_callers()
            self.inject_faults()
            self.schedule.phase = 1
            self.wait_for(list(self.callers.values()), 90)
            self.on_one_machine("finish", self.roles)
            self.compare_servers()
        except NoRecovery:
            self.recorder.begin("no_recovery", machines=[m.number for m in self.cluster.machines if not m.serves()])
        finally:
            send([monitor], signal.SIGKILL)
            self.cluster.end()
        self.window.judge(is_last=True)
        print(f"  {self.counts()}")
        is_flat = self.usage.is_flat()
        for name in sorted(self.window.broken):
            print(f"  broken: {name}")
        return is_flat and not self.window.broken
