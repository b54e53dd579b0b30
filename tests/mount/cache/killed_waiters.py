#!/usr/bin/env python3
"""killed_waiters.py - a program that is killed ends, although it waits in the kernel behind another one's write.

usage: killed_waiters.py VALUE TWIN SECONDS PID...

The node of VALUE must not have the right to change it. The other nodes, PID..., are stopped meanwhile.
TWIN is the same value on the mount of one of them.
SECONDS is below --timeo.
"""

import errno
import os
import select
import signal
import sys
import time

VALUE, TWIN, SECONDS, OTHERS = sys.argv[1], sys.argv[2], float(sys.argv[3]), [int(pid) for pid in sys.argv[4:]]


class Program:
    """Opens the value, makes its call when it is told to, and exits with the error number."""

    def __init__(self, call, opens=VALUE):
        ready, is_ready = os.pipe()
        told, self.tell = os.pipe()
        self.pid = os.fork()
        if self.pid == 0:
            try:
                fd = os.open(opens, os.O_WRONLY | os.O_APPEND) if opens else None
                if opens == TWIN:
                    os.open(VALUE, os.O_RDONLY)
                os.write(is_ready, b".")
                os.read(told, 1)
                call(fd)
            except OSError as e:
                os._exit(e.errno)
            os._exit(0)
        os.read(ready, 1)

    def state(self):
        with open(f"/proc/{self.pid}/status") as f:
            return dict(line.split(":", 1) for line in f)["State"].split()[0]

    def call(self):
        with open(f"/proc/{self.pid}/syscall") as f:
            return f.read().split()[0]

    def wait_until(self, is_true):
        end = time.monotonic() + SECONDS
        while not is_true():
            assert time.monotonic() < end, f"state {self.state()}, call {self.call()}"
            time.sleep(0.01)

    def go(self, state):
        """Returns when the program sleeps in its call."""
        self.wait_until(lambda: self.state() == "S")
        idle = self.call()
        os.write(self.tell, b".")
        self.wait_until(lambda: self.call() not in (idle, "running") and self.state() == state)

    def status(self):
        ended = os.pidfd_open(self.pid)
        assert select.select([ended], [], [], SECONDS)[0], f"it has not ended, and is in state {self.state()}"
        return os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])


def append(fd):
    os.write(fd, b"y")


def signal_others(number):
    for pid in OTHERS:
        os.kill(pid, number)


def main():
    victims = [(Program(append), signal.SIGKILL), (Program(append), signal.SIGTERM),
               (Program(lambda _: os.unlink(VALUE), opens=None), signal.SIGKILL)]
    writers = [(Program(append), Program(append)) for _ in victims]
    survivors = Program(append), Program(append)
    elsewhere, bystander = Program(append, TWIN), Program(append, TWIN)
    signal_others(signal.SIGSTOP)
    try:
        for (victim, number), (first, second) in zip(victims, writers):
            first.go("S")
            second.go("D")
            victim.go("D")
            os.kill(victim.pid, number)
            assert victim.status() == -number
            assert (first.status(), second.status()) == (errno.ETIMEDOUT, errno.ETIMEDOUT)
            time.sleep(0.6)  # calls fail at once for half a second after a timeout
        survivors[0].go("S")
        survivors[1].go("D")
        # The bystander has the value open, and waits for a file with the same inode number.
        elsewhere.go("S")
        bystander.go("D")
        os.kill(bystander.pid, signal.SIGKILL)
        time.sleep(2.5)  # longer than a write waits before coordd looks for killed programs
    finally:
        signal_others(signal.SIGCONT)
    assert [program.status() for program in survivors] == [0, 0], "no killed program has waited behind these writes"
    assert (elsewhere.status(), bystander.status()) == (0, -signal.SIGKILL)


main()
