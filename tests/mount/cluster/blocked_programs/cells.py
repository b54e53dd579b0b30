"""cells.py - one blocked program meets one occasion, while coordd runs."""
import os
import signal

import occasions
from kinds import CLOSERS, POLLERS
from processes import Event, kill, spawn
from programs import Program, new_name


def callers(kind):
    """Who can make the request. The other kinds wait for a running coordd too briefly to meet any."""
    if kind.is_here and kind.wait not in POLLERS + CLOSERS:
        return []
    return ["itself", "child"] if kind.goes_on() else ["child"]


def meet_plainly(occasion):
    """A program that is not blocked."""
    done = Event()

    def run():
        os.setpgid(0, 0)
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
        list(getattr(occasions, occasion)(new_name()))
        done.set()
    pid = spawn(run)
    done.wait(f"{occasion} of a plain program")
    kill(-pid)


def meet(occasion, kind, caller, hanging, probe):
    steps = getattr(occasions, occasion)(new_name())
    go, done = Event(), Event()

    def ask():
        go.wait()
        try:
            next(steps, None)
        except BaseException:
            done.set(False)
            raise
        done.set(True)

    def before():
        os.setpgid(0, 0)
        next(steps)
        if caller == "child":
            spawn(ask)

    program = Program(kind, hanging, before, ask if caller == "itself" else lambda: None)
    program.block()
    go.set()
    assert done.wait("the request is answered"), "the request has a wrong result"
    probe.is_answered()
    kill(-program.pid)
    meet_plainly("grant_of_flock")
