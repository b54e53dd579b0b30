"""Real producers and workers, each on a queue of its own. program_texts.py has the parts of which they are made."""

import errno
import os
import shutil
import signal
import subprocess

from calls import program_texts
from calls.caller import Caller
from calls.jobs import drain
from rig.system import family, send

LIMIT_S = 20


class Programs(Caller):
    pause_s = 0.2

    def prepare(self):
        problems = self.machine.get("/problems")["problems"]
        if any(problem["problem"] == "no_exit_status" for problem in problems):
            self.run.recorder.begin("no_exit_status")

    def step(self):
        self.queue = f"program-{self.new_name()}"
        self.directory = self.run.cluster.work / "programs" / self.queue
        self.directory.mkdir(parents=True)
        self.random.choice([self.produce, self.work])()

    def execute(self, program):
        """Returns the exit status. The program finds its queue in $Q, and its own files in $D."""
        (self.directory / "script").write_text(program.script)
        variables = dict(os.environ, Q=f"queues/{self.queue}", D=str(self.directory), CODE=program.code)
        process = subprocess.Popen(
            [*program.shell.split(), self.directory / "script"], env=variables, start_new_session=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            return process.wait(LIMIT_S)
        except subprocess.TimeoutExpired:
            send(family(process.pid), signal.SIGKILL)
            process.wait()
            raise TimeoutError("the program hangs") from None

    def produce(self):
        program = program_texts.producer(self.random, shutil.which)
        lines = [f"line {n} of {self.queue}" for n in range(self.random.choice([0, 0, 1, 3, 400]))]
        last = "half" if program.fails else self.random.choice(["", "unterminated"] if lines else ["unterminated"])
        (self.directory / "list").write_text("".join(line + "\n" for line in lines) + last)
        file = self.open(f"queues/{self.queue}", os.O_WRONLY | os.O_CREAT)
        whole_lines = bool(program.fails) and self.chance(0.4) and self.asks_for_whole_lines(file)
        self.close(file)
        self.linger(0.7)
        with self.call("producer", queue=self.queue, lines=len(lines), last=last, whole_lines=whole_lines,
                       **program._asdict()) as call:
            call.status = self.execute(program)

    def asks_for_whole_lines(self, file):
        """Older releases, which --programs can name, do not have the setting."""
        try:
            os.setxattr(file, "user.coordfs.whole_lines", b"1")
        except OSError as error:
            if error.errno not in (errno.EPERM, errno.EOPNOTSUPP):
                raise
            return False
        return True

    def work(self):
        program = program_texts.worker(self.random, shutil.which)
        self.write_file(f"queues/{self.queue}", "a\nb\nc\n")
        self.linger()
        with self.call("worker", queue=self.queue, **program._asdict()) as call:
            call.status = self.execute(program)

    def finish(self):
        made = self.run.recorded().by("queue", "producer", "worker")
        for queue in {*made, *(name for name in os.listdir("queues") if name.startswith("program-"))}:
            done = self.run.cluster.work / "programs" / queue / "done"
            with self.call("left", queue=queue) as call:
                call.jobs = drain(self, queue)
                call.done = done.read_text().split() if done.exists() else []
