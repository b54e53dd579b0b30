"""cells.py - one blocked program meets one occasion, while coordd runs."""
import os

import occasions
from kinds import CLOSERS, POLLERS
from nodes import HERE, take
from processes import Event, kill, spawn
from programs import Program, new_name


def callers(kind):
    """Who can make the request. The other kinds wait for a running coordd too briefly to meet any."""
    if kind.is_here and kind.wait not in POLLERS + CLOSERS:
        return []
    return ["itself", "child"] if kind.goes_on() else ["child"]


def use_a_lock(done):
    os.close(take(HERE, new_name()))
    done.set()


def meet(occasion, kind, caller, hanging, probe):
    steps = getattr(occasions, occasion)(new_name())
    go, done, unrelated = Event(), Event(), Event()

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
    spawn(use_a_lock, unrelated)
    unrelated.wait("another program gets a lock")
