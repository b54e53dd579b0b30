#!/usr/bin/env python3
"""terminal.py - simulates a user at a terminal who runs a command with a lock.

usage: terminal.py SCENARIO RUN ELSEWHERE

RUN is the beginning of a command line, which runs the rest of the line with the lock. The command ELSEWHERE succeeds if
the lock is free. There is no time limit: the caller must set one.
"""
import os
import pty
import re
import sys


class Terminal:
    """A program with its own terminal, and its output."""

    def __init__(self, *argv):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.execvp(argv[0], argv)
        self.seen = ""

    def expect(self, pattern):
        while not (match := re.search(pattern, self.seen)):
            self.seen += os.read(self.fd, 4096).decode()
        self.seen = self.seen[match.end() :]

    def type(self, text):
        os.write(self.fd, text.encode())

    def wait(self):
        return os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])


def shell():
    t = Terminal("bash", "--norc", "--noprofile", "-i")
    t.type("PS1=next\\: ; stty -echo\n")  # the echo of this line is no prompt
    t.expect("next:$")
    return t


def job(run, elsewhere):
    """The user types, stops the job, checks the lock, continues the job, and interrupts it."""
    t = shell()
    t.type(run + " cat\n")
    t.type("one\n")
    t.expect("one")
    t.type("\x1a")
    t.expect("Stopped")
    t.type(elsewhere + "; echo elsewhere $?\n")
    t.expect("elsewhere 1")
    t.type("fg\n")
    t.type("two\n")
    t.expect("two")
    t.type("\x03")
    t.expect("next:$")  # the terminal drops earlier input
    t.type("echo status $?\n")
    t.expect("status 130")
    t.type("exit\n")
    t.wait()


def pipeline(run, elsewhere):
    """The command writes endless output to a program that asks for input from the terminal."""
    t = shell()
    t.type(run + " yes | sh -c 'head -n1; read -r line </dev/tty; echo got $line'\n")
    t.expect("y")
    t.type("this\n")
    t.expect("got this")
    t.expect("next:$")
    t.type("exit\n")
    t.wait()


def alone(run, elsewhere):
    """As with ssh -t, there is no shell that could continue a stopped command."""
    t = Terminal(*run.split(), "sh", "-c", "echo begun; read -r line; echo got $line")
    t.expect("begun")
    t.type("\x1a")
    t.type("this\n")
    t.expect("got this")
    assert t.wait() == 0


def worker(run, elsewhere):
    """RUN is a worker with many brief jobs. One Ctrl-C ends it, whenever it comes. ELSEWHERE is not used."""
    t = shell()
    for _ in range(8):
        t.type(run + " echo a job\n")
        t.expect("a job")
        t.type("\x03")
        t.expect("next:$")
    t.type(run + " sh -c 'echo begun; read -r line </dev/tty; echo got $line'\n")
    t.expect("begun")
    t.type("this\n")
    t.expect("got this")
    t.expect("begun")
    t.type("\x03")
    t.expect("next:$")
    t.type("exit\n")
    t.wait()


def pool(run, elsewhere):
    """RUN is a pool with -n, whose jobs are scripts. Two ask for the terminal, and then one waits for the file `go`."""
    t = shell()
    t.type(run + " sh\n")
    t.expect("(?s)(?=.*begun)(.*needs the terminal){2}")
    t.type("\x1a")
    t.expect("Stopped")
    t.type("touch go; fg; echo status $?\n")
    t.expect("status 0")
    t.type("exit\n")
    t.wait()


{"pool": pool, "worker": worker, "job": job, "pipeline": pipeline, "alone": alone}[sys.argv[1]](*sys.argv[2:])
