"""When callers act. Pauses that are only random seldom meet a window of a few milliseconds.

So the callers of a machine know when its next fault comes. They hurry just before it, and some then wait in the middle
of a step until it is under way or over. Callers also meet at the ticks of a common clock, so that their calls race.
"""

import ctypes
import mmap
import time

from rig.system import now, wait_until

HURRY_S = 0.5
TICK_S = 0.25
LONGEST_FAULT_S = 10


class Schedule(ctypes.Structure):
    """What the run tells all callers, in shared memory."""

    _fields_ = [
        ("phase", ctypes.c_int),  # 0 during the faults; 1 ends the callers that change things, and 2 the observers
        ("victim", ctypes.c_int),  # the machine that the next or present fault hits first
        ("fault_at", ctypes.c_double),
    ]

    @classmethod
    def shared(cls):
        return cls.from_buffer(mmap.mmap(-1, ctypes.sizeof(cls)))


class Timing:
    def __init__(self, schedule, machine, random):
        self.schedule, self.machine, self.random = schedule, machine, random

    def until_fault(self):
        """The seconds until the next fault of this machine, or None if none is announced."""
        left = self.schedule.fault_at - now()
        return left if self.schedule.victim == self.machine.number and left > 0 else None

    def sleep(self, seconds):
        left = self.until_fault()
        time.sleep(seconds if left is None else min(seconds, max(left - HURRY_S, 0.01)))

    def linger(self, probability=0.3, seconds=1.0):
        """Sometimes waits between two calls of a step, so that faults and other callers come between them."""
        left = self.until_fault()
        if left is not None and left < HURRY_S and self.random.random() < max(probability, 0.5):
            self.outwait_fault(left + self.random.uniform(0, 1) if self.random.random() < 0.3 else LONGEST_FAULT_S)
        elif self.random.random() < probability:
            self.sleep(self.random.uniform(0, seconds))

    def outwait_fault(self, seconds=LONGEST_FAULT_S):
        fault_at = self.schedule.fault_at
        wait_until(lambda: self.schedule.fault_at != fault_at or self.schedule.phase > 0, seconds, every=0.05)

    def meet_others(self):
        if self.random.random() < 0.7:
            time.sleep(TICK_S - now() % TICK_S)
