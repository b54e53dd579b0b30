#!/usr/bin/env python3
"""flood.py - does one team's work cost another team a lock?

A new cluster of three nodes with the default timeouts gets the largest and deepest objects that the limits allow. A
token for these objects then repeats each request of the HTTP API at full speed, and so do threads with each operation
of the mount. Meanwhile another team holds locks, and takes one on each node in turn. At the end, a server gets a
planned restart.

Prints, for each flood, the other team's longest wait, the longest turn of a node in processor time, and the answers.
The exit status is 1 if that team loses a lock or waits for more than a second, or if the term changes.

BUILD must have coordd, coordctl and bench/bench-turns.so. At --scale 1, the nodes need about 10 GiB of memory together.
"""

import argparse
import os
import re
import resource
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from floods.calls import all_calls
from floods.load import flood_of_calls, flood_of_requests
from floods.objects import OBJECTS, RULES, Team, TokenServer
from floods.probe import NODES, Probe
from floods.routes import all_requests
from idle import HOUR_S, Connection
from scale import script

WAIT_S = 1


@dataclass
class Result:
    name: str
    wait_s: float
    turn_ms: float
    answers: Counter[str]

    def __str__(self) -> str:
        answers = ", ".join(f"{count:,} x {answer}" for answer, count in self.answers.most_common())
        return f"{self.name:28}{self.wait_s * 1000:9.0f}{self.turn_ms:9.0f}  {answers}"


class Cluster:
    def __init__(self, work: Path, o: argparse.Namespace, stack: ExitStack) -> None:
        self.work, self.dir, self.coordctl = work, work / "cluster", o.build / "coordctl"
        server = TokenServer(self.dir / "node1", o.build, stack)
        self.team = Team(server, self.dir / "mnt1", o.scale)
        server.port = o.port + len(NODES)
        server.token = str(self.ask("/token/create/http", name="app", role="admin", allow=RULES)["token"])

    def ask(self, path: str, **fields: object) -> dict[str, object]:
        connection = Connection(self.team.server.socket)
        try:
            return dict(connection.ask(path, **fields))
        finally:
            connection.close()

    def take_longest_turn_ms(self) -> float:
        longest_ns = 0
        for path in (self.work / "turns").iterdir():
            with open(path, "r+b", buffering=0) as file:
                longest_ns = max(longest_ns, int.from_bytes(file.read(8), sys.byteorder))
                os.pwrite(file.fileno(), bytes(8), 0)
        return longest_ns / 1e6


@contextmanager
def cluster_of(o: argparse.Namespace) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="coordfs-bench-", dir=o.dir) as name, ExitStack() as stack:
        work = Path(name)
        (work / "turns").mkdir()
        # coordd leaves its mount points immutable, if it may.
        stack.callback(lambda: subprocess.run(["chattr", "-f", "-i", *work.glob("cluster/mnt*")], check=False))
        stack.callback(script, work, "down")
        env = {**os.environ, "LD_PRELOAD": str(o.build / "bench/bench-turns.so"), "BENCH_TURNS": str(work / "turns")}
        ports = ["--port", str(o.port), "--http-port", str(o.port + len(NODES))]
        options = ["--coordd", str(o.build / "coordd"), "--", "--store-quota", "16G"]
        script(work, "up", "-n", "3", *ports, *options, env=env)
        yield Cluster(work, o, stack)


def make_objects(c: Cluster) -> None:
    (c.team.mount / "cache/app").mkdir()
    for make in OBJECTS:
        began = time.monotonic()
        make(c.team)
        seconds, turn_ms = time.monotonic() - began, c.take_longest_turn_ms()
        print(f"made {make.__doc__}: {seconds:.0f} s, turns of up to {turn_ms:.0f} ms", flush=True)
    c.ask("/history/set", key="app", keep=HOUR_S)


def fill_history(c: Cluster) -> None:
    """A move there and back. Floods may have emptied the history."""
    tree = c.team.mount / "cache/app/tree"
    tree.rename(tree.with_suffix(".moved")).rename(tree)


def floods_of(c: Cluster, o: argparse.Namespace) -> Iterator[tuple[str, Callable[[], Counter[str]]]]:
    server = c.team.server
    for call in all_calls():
        yield call.__name__, partial(flood_of_calls, c.team, call, o.seconds)
    for request in all_requests():
        if request.path.startswith("/history/") and re.search(o.only, str(request)):
            fill_history(c)
        yield str(request), partial(flood_of_requests, server.port, request.text(server.token), o.callers, o.seconds)


def restart(c: Cluster, probe: Probe) -> list[str]:
    """The node replays the costly commands since its last snapshot. The probe's connections would not survive that."""
    probe.stop()
    for _ in range(20):
        fill_history(c)
    subprocess.run([c.coordctl, "--cluster", c.dir / "mnt3", "restart"], check=True, stdout=subprocess.DEVNULL)
    print(f"restart of node 3: turns of up to {c.take_longest_turn_ms():.0f} ms")
    time.sleep(1)  # a holder that has lost its lock ends
    return [] if probe.holds_locks() else ["restart: a lock is lost"]


def run(c: Cluster, o: argparse.Namespace) -> list[str]:
    """Returns the faults."""
    make_objects(c)
    probe = Probe(c.dir, c.coordctl, c.team.server.stack)
    probe.start()
    results: list[Result] = []
    faults: list[str] = []
    print(f"\n{'':28}{'wait ms':>9}{'turn ms':>9}")
    for name, flood in floods_of(c, o):
        if not re.search(o.only, name):
            continue
        term = c.ask("/raft/status")["term"]
        probe.take_longest_s()  # of fill_history(), whose move has a flood of its own
        answers = flood()
        results.append(Result(name, probe.take_longest_s(), c.take_longest_turn_ms(), answers))
        print(results[-1], flush=True)
        if not probe.holds_locks() or not probe.user.is_alive():
            return [*faults, f"{name}: a lock is lost"]
        faults += [f"{name}: the other team waits for {results[-1].wait_s:.1f} s"] * (results[-1].wait_s > WAIT_S)
        faults += [f"{name}: the term has changed"] * (c.ask("/raft/status")["term"] != term)
    print("\nthe five slowest:", *sorted(results, key=lambda result: -result.wait_s)[:5], sep="\n")
    return faults + restart(c, probe)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path, metavar="BUILD", nargs="?")
    parser.add_argument("--list", action="store_true", help="print the floods; fails if any is missing")
    parser.add_argument("--only", default="", metavar="REGEX", help="only the floods with such names")
    parser.add_argument("--scale", type=float, default=1, help="the objects have this part of their limits; default 1")
    parser.add_argument("--seconds", type=float, default=3, help="of each flood; default 3")
    parser.add_argument("--callers", type=int, default=200, help="connections of each flood of requests; default 200")
    parser.add_argument("--port", type=int, default=7401, help="the first of six on 127.0.0.1; default 7401")
    parser.add_argument("--dir", default="/var/tmp", help="where the work directory is made; default /var/tmp")
    o = parser.parse_args()
    names = [*(call.__name__ for call in all_calls()), *all_requests()]
    if o.list:
        print(*names, sep="\n")
        return 0
    if o.build is None or not 0 < o.scale <= 1:
        parser.error("give a BUILD, and a --scale above 0 and up to 1")
    o.build = o.build.resolve()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the cluster is stopped
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with cluster_of(o) as c:
        faults = run(c, o)
    print("", *(faults or ["the other team has lost nothing"]), sep="\n")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
