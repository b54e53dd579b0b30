#!/usr/bin/env python3
"""lost_lock.py - is a service told of its lost lock before the next grant, on a machine with many processes?

usage: lost_lock.py [--processes N] [--rounds N] CLUSTER

CLUSTER is a running cluster of mount-cluster.sh. A shell takes a lock on node 3, starts a service and ends. The other
processes start between the lock and the service, so the search meets them first. Each has five descriptors. Then node
3 is paused. Prints how long before the grant on node 1 the service got its signal, and fails if it was later.
"""

import argparse
import fcntl
import os
import signal
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from typing import IO

STARTER = 'exec 9>"$0"; flock 9 && echo && read -r _ && { python3 -uc "$1" & }'
CROWD = 'exec 3<&0; for _ in $(seq "$0"); do read -r _ <&3 & done; echo; wait'
SERVICE = """
import signal, time
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
print()
signal.sigtimedwait([signal.SIGTERM], 60)
print(time.monotonic())
"""


def start(stack: ExitStack, *script: str) -> tuple[IO[bytes], IO[bytes]]:
    """Returns the script's input and output after its first line. The script ends with its input."""
    shell = stack.enter_context(subprocess.Popen(["sh", "-c", *script], stdin=subprocess.PIPE, stdout=subprocess.PIPE))
    if shell.stdin is None or shell.stdout is None or not shell.stdout.readline():
        sys.exit(f"lost_lock.py: this has failed: {script[0]}")
    return shell.stdin, shell.stdout


def lead_ms(cluster: Path, processes: int) -> float:
    node = int((cluster / "node3/coordd.pid").read_text())
    with ExitStack() as stack:
        starter, service = start(stack, STARTER, f"{cluster}/mnt3/locks/service", SERVICE)
        start(stack, CROWD, str(processes))
        os.write(starter.fileno(), b"\n")
        service.readline()
        os.kill(node, signal.SIGSTOP)
        stack.callback(os.kill, node, signal.SIGCONT)
        with open(cluster / "mnt1/locks/service", "wb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            granted = time.monotonic()
        signalled = float(service.readline())
    return (granted - signalled) * 1000


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--processes", type=int, default=5000)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("cluster", type=Path)
    args = parser.parse_args()
    leads = sorted(lead_ms(args.cluster, args.processes) for _ in range(args.rounds))
    print("ms from the service's signal to the next grant:", *(f"{ms:.0f}" for ms in leads))
    sys.exit(leads[0] <= 0)


if __name__ == "__main__":
    main()
