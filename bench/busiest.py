#!/usr/bin/env python3
"""busiest.py - the processor time that the busiest server of another system spends on an operation.

usage: busiest.py "PID..." COMMAND...

COMMAND is a program of bench/ that uses these servers. Prints its results, and METRIC_cpu_busiest, as cost.py does
for coordfs.
"""

import sys

sys.dont_write_bytecode = True

from marks import cpu_us, measure  # noqa: E402


def main() -> int:
    if len(sys.argv) < 3:
        print(__doc__, file=sys.stderr)
        return 2
    pids = [int(word) for word in sys.argv[1].split()]
    done = measure(sys.argv[2:], lambda _: [cpu_us(pid) for pid in pids])
    most = max(after - before for before, after in zip(done.before, done.after))
    print(f"{done.name}_cpu_busiest {most / done.operations:.6g} us")
    return 0


if __name__ == "__main__":
    sys.exit(main())
