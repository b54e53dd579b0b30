"""`coordctl cron` on all machines, with several crontabs. It is stopped, killed and started again."""

import json
import os
import shutil
import signal
import subprocess
import time

from calls.caller import NICENESS, Caller
from history import Entry
from rig.system import libc, now, wait_until

EVERY_S = 3
LOCK_S = 3
LONGEST_S = 4
LAST_RUN_S = 30
PR_SET_PDEATHSIG = 1
# Some runs outlast the next time, and some fail.
CRONTAB = """
# name: tick
# grace: 4s
@every {every}s mark() {{ read -r now _ </proc/uptime; \
echo "$1 $COORDFS_TOKEN $COORDFS_TIME $MACHINE $now" >>{marks}; }}; \
mark began; case $COORDFS_TIME in *0) sleep {longest} ;; *) sleep 1 ;; esac; \
mark ended; case $COORDFS_TIME in *7) exit 3 ;; esac
"""


class Cron(Caller):
    pause_s = 1.5
    tab = None  # the name of the crontab
    user = None

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.crontab, self.marks = self.run.file.with_name("crontab"), self.run.file.with_name("cron-marks")

    def prepare(self):
        self.crontab.write_text(CRONTAB.format(every=EVERY_S, longest=LONGEST_S, marks=self.marks))
        self.marks.touch()

    def call(self, op, **fields):
        return super().call(op, tab=self.tab, **fields)

    def jobs(self):
        return ["tick"]

    def forget(self):
        self.coordctl("cron", "forget", "tick", refusals=[1])

    def start(self):
        words = self.machine.coordctl("cron", "--ttl", LOCK_S, "--machine", self.machine.number,
                                      "--grace", self.random.choice([0, 0, 2]), self.crontab)
        service = subprocess.Popen(words, env={"MACHINE": str(self.machine.number), "PATH": "/usr/bin:/bin"},
                                   stderr=subprocess.DEVNULL, cwd="/", user=self.user,
                                   preexec_fn=lambda: libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL))
        os.setpriority(os.PRIO_PROCESS, service.pid, os.nice(0) - NICENESS)  # it is a daemon too
        return service

    def serve_until(self, condition, seconds, stop):
        service = self.start()
        with self.call("cron_service", clock=time.time() - now()):
            is_met = wait_until(condition, seconds)
        with self.call("cron_stop", how=stop):
            service.send_signal(getattr(signal, stop))
            service.wait()
        self.read_log()
        return is_met

    def step(self):
        self.serve_until(lambda: self.run.schedule.phase >= self.last_phase, self.random.uniform(2, 12),
                         self.one_of(SIGTERM=3, SIGKILL=1))

    def read_log(self):
        """It has only the last 20 entries, so it is read often."""
        with self.call("cron_log") as call:
            logs = [self.coordctl("--json", "cron", "log", job, refusals=[1]) or "" for job in self.jobs()]
            call.log = [json.loads(line) for log in logs for line in log.splitlines()]

    def count_runs(self):
        return self.marks.read_text().count("began")

    def finish(self):
        with self.call("cron_last") as call:
            before = self.count_runs()
            call.has_run = self.serve_until(lambda: self.count_runs() > before, LAST_RUN_S, "SIGTERM")
        self.forget()
        runs, suspended = {}, time.clock_gettime(time.CLOCK_BOOTTIME) - now()
        for mark, token, due, machine, moment in map(str.split, self.marks.read_text().splitlines()):
            run = runs.setdefault(token, Entry(id=f"0.{self.tab}.{token}", op="cron_run", tab=self.tab,
                                               time=int(due), machine=int(machine)))
            run[mark] = float(moment) - suspended
        for run in runs.values():
            self.run.recorder.save(run)


class NamedCron(Cron):
    """Each machine has its own copy, and edits its line now and then: the command, or else the name. An edit of both
    would make another job."""

    tab = "shop"
    user = 4711

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.crontab = self.run.file.with_name(f"crontab{self.machine.number}")
        self.marks = self.run.file.with_name("named-cron-marks")

    def prepare(self):
        self.marks.touch()
        self.marks.chmod(0o666)

    def edit(self, release):
        renames = self.mix.seed % 2 == 1
        names = ["# name: last"] if release == "last" else ["", "", "# name: a", "# name: b"]
        name = self.random.choice(names) if renames else ""
        line = CRONTAB.format(every=EVERY_S, longest=LONGEST_S, marks=self.marks).replace("# name: tick", name)
        self.crontab.write_text(f"CRONTAB_NAME={self.tab}{line.rstrip()} # {0 if renames else release}\n")

    def jobs(self):
        names = [json.loads(line)["name"] for line in self.coordctl("--json", "cron", "list").splitlines()]
        return [name for name in names if name.startswith(f"{self.tab}/")]

    def forget(self):
        shutil.rmtree(f"cache/once-per-cron.{self.tab}")

    def step(self):
        self.edit(self.random.randrange(3))
        super().step()

    def finish(self):
        self.edit("last")  # an unchanged copy may be outdated, and then waits three minutes for a killed service
        super().finish()


class RestoredCron(NamedCron):
    """The backup has a request to run a job. The new cluster cannot know whether the old one has served it."""

    tab = "billing"
    user = 4712

    @classmethod
    def machines(cls, run):
        return []

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.crontab = self.run.file.with_name("restored-crontab")

    def prepare(self):
        self.crontab.write_text(f"CRONTAB_NAME={self.tab}\n# name: bill\n0 0 30 2 * true\n")

    def before_restore(self):
        self.serve_until(self.jobs, LAST_RUN_S, "SIGTERM")
        self.coordctl("cron", "run", "billing/bill")

    def results(self):
        log = self.coordctl("--json", "cron", "log", "billing/bill")
        return [json.loads(line)["result"] for line in log.splitlines()]

    def finish(self):
        if self.mix.has_restore:
            with self.call("cron_restored") as call:
                self.serve_until(self.results, LAST_RUN_S, "SIGTERM")
                call.results = self.results()
            self.forget()
