"""Upgrades a cluster from the last release, and keeps it under load and faults for a long time. See tests/README.md."""

import argparse
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
SOURCE = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(SOURCE / "tests/histories"), str(SOURCE / "bench")]

from main import NAMESPACES  # noqa: E402
from rig import runtimes  # noqa: E402
from soak import Soak  # noqa: E402

LIMIT_S = 900  # beyond its minutes, the run has hung


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/run.sh soak", description=__doc__)
    parser.add_argument("minutes", type=float, help="the length of the run after the upgrade; at least 2")
    parser.add_argument("--every", type=float, default=60, metavar="SECONDS", help="from fault to fault (60)")
    parser.add_argument("--seed", type=int, default=random.randrange(10**9), help="draws the faults (a new one)")
    parser.add_argument("--build", required=True, type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--older", required=True, type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.minutes < 2 or not 0 < options.every <= 60:
        parser.error("it needs at least 2 minutes, and a fault at least every 60 seconds")
    return options


def run_inside(options: argparse.Namespace) -> int:
    """The first process of the namespaces. It adopts orphans, and its end kills them."""
    if child := os.fork():
        while (ended := os.wait())[0] != child:
            pass
        return os.waitstatus_to_exitcode(ended[1])
    return 0 if Soak(options, options.inside).passes() else 1


def main() -> int:
    options = arguments()
    if options.inside:
        return run_inside(options)
    logs = Path(tempfile.mkdtemp(prefix="coordfs-soak.", dir="/var/tmp"))
    logs.chmod(0o755)
    print(f"seed {options.seed}; {logs} has the logs, and stays after a failure")
    for language in runtimes.LANGUAGES:
        runtimes.build(language, logs)
    words = ["nice", "-n", "-10", *NAMESPACES, sys.executable, "-u", __file__, *sys.argv[1:]]
    process = subprocess.Popen([*words, "--seed", str(options.seed), "--inside", str(logs)])
    for number in signal.SIGTERM, signal.SIGINT, signal.SIGALRM:
        signal.signal(number, lambda number, _: (print(f"ended by {signal.Signals(number).name}"), process.kill()))
    signal.alarm(round(60 * options.minutes) + LIMIT_S)
    if process.wait() != 0:
        return 1
    shutil.rmtree(logs)
    return 0


if __name__ == "__main__":
    sys.exit(main())
