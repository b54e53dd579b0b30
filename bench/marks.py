"""Runs a program of bench/, and looks at other processes when its measure begins and ends. See bench/samples.h."""

import os
import re
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Generic, TypeVar

Look = TypeVar("Look")


@dataclass
class Measure(Generic[Look]):
    """The name is that of the program's last rate: `WHO METRIC`, without `_rate`."""

    name: str
    operations: float
    pid: int
    before: Look
    after: Look


def cpu_us(pid: int) -> float:
    """Returns the CPU time of all threads, also ended ones. The clock id is that of clock_getcpuclockid(3)."""
    return time.clock_gettime(~pid << 3 | 2) * 1e6


def measure(command: list[str], look: Callable[[int], Look]) -> Measure[Look]:
    """Prints the command's results, and exits if it fails. `look` gets the command's pid."""
    looks: list[tuple[float, Look]] = []
    rate = counted = ""
    with subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=os.environ | {"BENCH_MARKS": "1"}
    ) as program:
        assert program.stdin is not None and program.stdout is not None
        for line in program.stdout:
            if mark := re.fullmatch(r"# (?:begin|end) ?(\d*)\n", line):
                counted = mark[1]
                seen = look(program.pid)
                looks.append((time.monotonic(), seen))
                program.stdin.write("\n")
                program.stdin.flush()
            else:
                print(line, end="")
            if re.match(r"\S+ \S+_rate ", line):
                rate = line
    if program.returncode != 0 or len(looks) != 2 or not rate:
        sys.exit(1)
    (began, before), (ended, after) = looks
    who, metric, value, _ = rate.split()
    operations = max(float(counted) if counted else float(value) * (ended - began), 1)
    return Measure(f"{who} {metric.removesuffix('_rate')}", operations, program.pid, before, after)
