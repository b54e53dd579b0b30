"""programs.py - a program of one kind, which gets blocked when it is told to."""
import itertools
import os
import signal

from kinds import Files
from nodes import HERE, THERE, write
from processes import LIMIT_S, Event, rest, sleeps, spawn
from waiting import comes_true

CLOSES = 5000  # coordd needs some tenths of a second for them

numbers = itertools.count()


def new_name():
    return f"n{os.getpid()}-{next(numbers)}"


class Program:
    """Calls `before` in a new process, then waits for block(), and calls `after` if its main thread still runs.

    The program and its children block SIGTERM. So they stay as they are, and /proc shows that the signal is pending."""

    def __init__(self, kind, hanging, before=lambda: None, after=lambda: None, pause_s=0):
        self.kind, self.hanging, self.pause_s = kind, hanging, pause_s
        self.ready, self.told, self.begins = Event(), Event(), Event()
        self.name = new_name()
        spawn(self.run, before, after)
        self.pid = self.ready.wait(f"a program that {kind} starts")

    def files(self):
        if not self.kind.is_here:
            directory = self.hanging.directory_of(os.getpid())
            return Files(directory, f"{directory}/file", f"{directory}/closed")
        directory = f"{HERE}/cache/{self.name}.d"
        os.mkdir(f"{THERE}/cache/{self.name}.d")
        write(f"{THERE}/cache/{self.name}.d/file", b"#!/bin/sh\nexec sleep 1000\n")
        return Files(directory, f"{directory}/file", f"{directory}/file", CLOSES, self.pause_s)

    def run(self, before, after):
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
        before()
        wait = self.kind.wait(self.files())
        next(wait)
        self.ready.set(os.getpid())
        self.told.wait()
        self.begins.set()
        next(wait, None)
        after()
        rest()

    def block(self):
        self.told.set()
        self.begins.wait(f"a program that {self.kind} goes on")
        if not self.kind.is_here:
            self.hanging.await_hang(self.pid)
        elif not self.kind.goes_on():
            assert comes_true(sleeps, self.pid, seconds=LIMIT_S), "the program does not wait"
