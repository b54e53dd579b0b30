"""Jobs of `coordctl lock run --once-per`, which all machines start at about the same time, and which write a result."""

import os
import signal
import time

from calls.caller import Caller
from calls.shell import FINAL
from rig.system import now


class PeriodicJob(Caller):
    pause_s = 0.3

    def __init__(self, *arguments):
        super().__init__(*arguments)
        os.environ["TZ"] = f"NOON{time.gmtime(self.run.began).tm_hour - 12}"  # so that no day ends during the run

    def prepare(self):
        os.mkdir("cache/daily")

    def step(self):
        name = f"job{int(now() / 0.8) - self.random.choice([0, 0, 0, 1, 6])}"
        ending = self.one_of(success=6, failure=2, sigterm=1, sigkill=0.5)
        words = ["lock", "run", "--once-per", "day", "--ttl", 3, "-w", 8, "-E", 75, name]
        at_sigterm = self.one_of(ends=1, exits_with_0=1, goes_on=not ending.startswith("sig"))
        with self.call("once", name=name, ending=ending) as call:
            with self.shell_under(*words, at_sigterm=at_sigterm) as shell:
                if not shell.starts():
                    shell.must_end_with(0, 0, 75)
                    call.skipped = shell.end(0) == 0
                    return
                call.started = now()
                self.run.recorder.save(call)
                self.linger(0.3, 1.5)
                if ending == "success":
                    shell.write_unsynced(f"cache/daily/{name}")
                    call.succeeded = now()
                    self.run.recorder.save(call)
                    shell.must_end_with(0, 0)
                elif ending == "failure":
                    shell.must_end_with(3, 3)
                else:
                    shell.ask("echo")
                    shell.stop(getattr(signal, ending.upper()))

    def finish(self):
        for name in self.run.recorded().by("name", "once"):
            with self.call("daily", name=name) as call:
                call.has_result = self.read_file(f"cache/daily/{name}") == FINAL
                ran = self.coordctl("lock", "run", "--once-per", "day", "-w", 20, name, "--", "echo", "ran")
                call.skipped = not ran
