"""The programs of blocked_programs.sh. Each line of the input names a method of Commands or of Crowd.

usage: blocked_programs CLUSTER DIRECTORY

Each answer is a line that begins with "ok" or "no". All programs are killed at the end of the input.
"""
import os
import re
import signal
import sys
import traceback

import cells
from crowd import Crowd
from hanging_mount import HangingMount
from kinds import KINDS, POLLERS, WAITS, obstacle
from nodes import Probe
from processes import ENDING_SIGNALS, children, kill, libc

PR_SET_CHILD_SUBREAPER = 36


class Commands:
    def __init__(self):
        self.kinds = {str(kind): kind for kind in KINDS
                      if not obstacle(kind.wait) and re.search(os.environ.get("COORDFS_KINDS", ""), str(kind))}
        self.hanging = HangingMount(sys.argv[2])
        self.probe = Probe()

    def obstacles(self):
        return "; ".join(filter(None, map(obstacle, WAITS)))

    def cells(self):
        return " ".join(f"{name}/{caller}" for name, kind in self.kinds.items() for caller in cells.callers(kind))

    def meet(self, occasion, cell):
        name, caller = cell.split("/")
        cells.meet(occasion, self.kinds[name], caller, self.hanging, self.probe)

    def meet_plainly(self, *occasions):
        for occasion in occasions:
            cells.meet_plainly(occasion)

    def gather(self, coordd):
        """Only pollers wait for a running coordd again and again. The other kinds need one that is "stopped"."""
        self.crowd = Crowd([kind for kind in self.kinds.values()
                            if coordd == "stopped" or not kind.is_here or kind.wait in POLLERS], self.hanging)
        self.crowd.block(is_here=False)

    def block_here(self):
        self.crowd.block(is_here=True)

    def answers(self):
        self.probe.is_answered()

    def __getattr__(self, name):
        return getattr(self.__dict__["crowd"], name)


def kill_descendants(pid):
    for child in children(pid):
        kill_descendants(child)
        kill(child)


def end():
    for _ in range(2):  # a program may have been starting another
        kill_descendants(os.getpid())
    os._exit(0)


def main():
    lines, answers = os.fdopen(os.dup(0)), os.fdopen(os.dup(1), "w", buffering=1)
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)
    libc.prctl(PR_SET_CHILD_SUBREAPER, 1)
    for number in ENDING_SIGNALS:
        signal.signal(number, lambda *_: end())
    try:
        commands = Commands()
        for line in lines:
            name, *args = line.split()
            try:
                print("ok", getattr(commands, name)(*args) or "", file=answers)
            except (AssertionError, OSError) as error:
                print("no", error, file=answers)
    except Exception:
        traceback.print_exc()
    end()


main()
