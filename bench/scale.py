#!/usr/bin/env python3
"""scale.py - does an operation cost the same, whatever else the cluster holds?

For each kind of object, a new cluster of three nodes gets the usual number of them, then ten and a hundred times as
many, all through node 1. Each time, every operation runs beside them. The figures are processor time of node 1, so
they hold on a busy machine too: what one operation adds to the node's rest, and the longest turn of its loop.

The exit status is 1 if a turn takes more than 50 ms, or if a cost more than doubles that should not grow. Costs that
may grow are marked with *. A measure that fails is repeated, since a snapshot or a list may have fallen into it.
With --compare, the servers compare their data without a pause, and only the turns are judged.

BUILD must have coordd, bench/bench-crowd and bench/bench-turns.so. The limit for open files must be above 7,000.
"""

import argparse
import fcntl
import mmap
import os
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from itertools import count as counter
from pathlib import Path

from idle import HOUR_S, SOURCE, Connection, Server, cpu_s

TURN_MS = 50
SLACK_US = 150  # by so much a cost may grow in any case: caches of the processor are colder
REST_SLACK_US = 10_000  # the same for a second of rest
TRIES = 3
CROWD_MAX = 125  # clients in one process, as in clients.sh
LARGE = "x" * 200_000
# A busy machine must not end sessions or terms.
PATIENT = ("--ttl", "30s", "--election-timeout", "3s")


class Cluster(Server):
    """Node 1 of a running cluster."""

    def __init__(self, work: Path, options: argparse.Namespace, stack: ExitStack) -> None:
        super().__init__(work / "cluster/node1", options.build, stack)
        self.work, self.port = work, options.port
        self.mount, self.other_mount = work / "cluster/mnt1", work / "cluster/mnt2"
        self.numbers = counter()
        self.objects = 0
        self.node, self.second = self.connect(), self.connect()
        with open(work / "turns" / str(self.pid), "r+b") as file:
            self.longest = stack.enter_context(mmap.mmap(file.fileno(), 8))
        token = self.node.ask("/token/create", name="clients")["token"]
        self.client_env = {**os.environ, "COORDFS_CLIENT_TOKEN": token}

    def new(self, prefix: str) -> str:
        return f"{prefix}{next(self.numbers)}"

    def reconnect(self) -> None:
        """The node closes connections that are idle for long."""
        for old in (self.node, self.second):
            old.close()
        self.node, self.second = self.connect(), self.connect()
        for new in (self.node, self.second):
            new.ask("/version")

    def take_longest_ms(self) -> float:
        longest, self.longest[:] = int.from_bytes(self.longest[:], sys.byteorder), bytes(8)
        return longest / 1e6

    @contextmanager
    def clients(self, count: int) -> Iterator[None]:
        command: list[str | Path] = [self.programs / "bench/bench-crowd", str(count), *PATIENT[:2]]
        command += ["--dir", self.work / self.new("crowd"), "--connect", f"127.0.0.1:{self.port}"]
        with subprocess.Popen(command, env=self.client_env, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as crowd:
            try:
                if crowd.stdout is None or crowd.stdout.readline() != b"ready\n":
                    sys.exit("scale.py: the clients do not start")
                yield
            finally:
                crowd.kill()


def script(work: Path, *arguments: str, env: dict[str, str] | None = None) -> None:
    command = [str(SOURCE / "mount-cluster.sh"), "--dir", str(work / "cluster"), *arguments]
    subprocess.run(command, env=env, stdout=subprocess.DEVNULL, check=True)


@contextmanager
def cluster_of(o: argparse.Namespace) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="coordfs-bench-", dir=o.dir) as name, ExitStack() as stack:
        work = Path(name)
        (work / "turns").mkdir()
        # coordd leaves its mount points immutable, if it may.
        stack.callback(lambda: subprocess.run(["chattr", "-f", "-i", *work.glob("cluster/mnt*")], check=False))
        stack.callback(script, work, "down")
        env = {**os.environ, "LD_PRELOAD": str(o.build / "bench/bench-turns.so"), "BENCH_TURNS": str(work / "turns")}
        up = ["--port", str(o.port), "--coordd", str(o.build / "coordd"), "--", *PATIENT]
        up += ["--check-every", "1s"] if o.compare else []
        script(work, "up", "-n", "1", *up, env=env)  # so node 1 leads
        script(work, "up", "-n", "3")
        yield Cluster(work, o, stack)


# --- the kinds of objects: each function adds so many ----------------------------------------------------------------


def names(c: Cluster, count: int) -> None:
    """values that node 1 has cached, half of them with a time to live"""
    c.make(count, "/cache/write", lambda i: {"key": c.new(f"many/{i % 10}/v"), "value": "x", "ttl": i % 2 * HOUR_S})


def queues(c: Cluster, count: int) -> None:
    """queues with a job, half of them with a delayed one"""
    c.make(count, "/queue/push", lambda i: {"queue_name": c.new("q"), "message": "x", "delay": i % 2 * HOUR_S})


def jobs(c: Cluster, count: int) -> None:
    """jobs in flight, each of its own queue"""
    prefix = c.new("q")
    c.make(count, "/queue/push", lambda i: {"queue_name": f"{prefix}-{i}", "message": "x"})
    c.make(count, "/queue/pop", lambda i: {"queue_name": f"{prefix}-{i}", "ttl": HOUR_S, "timeout": HOUR_S})


def locks(c: Cluster, count: int) -> None:
    """locks, each of its own client"""
    c.make(count, "/lock/acquire", lambda i: {"lock_id": c.new("l"), "client_id": c.new("c"), "ttl": HOUR_S})


def waiters(c: Cluster, count: int) -> None:
    """requests that wait, in turns for a lock, a job, and the end of a job"""
    p, each, hour = c.new("w"), max(count // 3, 1), {"timeout": HOUR_S}
    c.make(each, "/lock/acquire", lambda i: {"lock_id": f"{p}-{i}", "client_id": c.new("c"), "ttl": HOUR_S})
    c.wait(each, "/lock/acquire", lambda i: {"lock_id": f"{p}-{i}", "client_id": c.new("c"), **hour})
    c.make(each, "/queue/push", lambda i: {"queue_name": f"{p}-{i}", "message": "x", "delay": HOUR_S})
    c.wait(each, "/queue/pop", lambda i: {"queue_name": f"{p}-{i}", **hour})
    c.wait(each, "/queue/wait", lambda i: {"queue_name": f"{p}-{i}", **hour})


def watchers(c: Cluster, count: int) -> None:
    """watchers, in turns of a value and of a directory"""
    p, each, hour = c.new("watched/w"), max(count // 2, 1), {"timeout": HOUR_S}
    c.make(each, "/cache/write", lambda i: {"key": f"{p}-{i}/v", "value": "x", "sync": True})
    versions = [c.node.ask("/cache/list", key=f"{p}-{i}")["version"] for i in range(each)]
    c.wait(each, "/cache/list", lambda i: {"key": f"{p}-{i}", "not_version": versions[i], **hour})
    c.wait(each, "/cache/read", lambda i: {"key": f"{p}-{i}/missing", "not_version": "0", **hour})


def leases(c: Cluster, count: int) -> None:
    """leases of the cluster, each with a lock"""
    c.make(count, "/lock/acquire", lambda i: {"lock_id": c.new("l"), "lease_id": c.new("lease"), "ttl": HOUR_S})


def ephemerals(c: Cluster, count: int) -> None:
    """ephemeral values"""
    c.make(count, "/cache/hold", lambda i: {"key": c.new("up/v"), "client_id": c.new("c"), "value": "x", "ttl": HOUR_S})


def clients(c: Cluster, count: int) -> None:
    """idle clients"""
    for rest in range(count, 0, -CROWD_MAX):
        c.stack.enter_context(c.clients(min(rest, CROWD_MAX)))


def tokens(c: Cluster, count: int) -> None:
    """client tokens with rules"""
    c.make(count, "/token/create", lambda i: {"name": c.new("team"), "allow": [c.new("write:cache/team")]})


Kind = Callable[[Cluster, int], None]
USUAL: dict[Kind, int] = {
    names: 1000, queues: 200, jobs: 50, locks: 200, waiters: 30, watchers: 20, leases: 200, ephemerals: 100,
    clients: 2, tokens: 10,
}

# --- the operations --------------------------------------------------------------------------------------------------


def rest(c: Cluster) -> None:
    time.sleep(1)


def lock(c: Cluster) -> None:
    """A lock passes from one client to the next."""
    name = c.new("own")
    c.node.ask("/lock/acquire", lock_id=name, client_id="first")
    c.second.send("/lock/acquire", lock_id=name, client_id="second", timeout=HOUR_S)
    c.node.ask("/lock/renew", client_id="first")
    c.node.ask("/lock/release", lock_id=name, client_id="first")
    c.second.receive()
    c.node.ask("/lock/release", lock_id=name, client_id="second")


def flock(c: Cluster) -> None:
    """Two nodes take a lock in turns."""
    for mount in (c.mount, c.other_mount):
        with open(mount / "locks/own", "a") as file:
            fcntl.flock(file, fcntl.LOCK_EX)


def lease(c: Cluster) -> None:
    name = c.new("own")
    c.node.ask("/lock/acquire", lock_id=name, lease_id=name)
    c.node.ask("/lock/renew", lease_id=name)
    c.node.ask("/lease/end", lease_id=name)


def job(c: Cluster) -> None:
    """A job fails once, and is done then."""
    c.node.ask("/queue/push", queue_name="own", message="x")
    first = c.node.ask("/queue/pop", queue_name="own", timeout=HOUR_S)
    c.node.ask("/queue/nack", queue_name="own", id=first["id"], delay=0)
    c.node.ask("/queue/ack", queue_name="own", id=c.node.ask("/queue/pop", queue_name="own", timeout=HOUR_S)["id"])


def queue(c: Cluster) -> None:
    """A queue is made, emptied and removed, in the mount."""
    path = c.mount / "queues" / c.new("own")
    path.write_text("job\n")
    path.with_name(f"{path.name}@drain").read_bytes()
    path.unlink()


def value(c: Cluster) -> None:
    """Another node reads what this one writes, and this one watches what the other writes."""
    version = c.node.ask("/cache/write", key="own/value", value="x", sync=True)["version"]
    c.second.send("/cache/read", key="own/value", not_version=version)
    with open(c.other_mount / "cache/own/value", "r+") as file:
        file.write(file.read())
    c.second.receive()


def tree(c: Cluster) -> None:
    """A directory is made, moved, linked to, listed and removed."""
    top = c.mount / "cache" / c.new("own")
    (top / "new").mkdir(parents=True)
    (top / "new").rename(top / "moved")
    (top / "link").symlink_to("moved")
    c.node.ask("/cache/list", key=top.name, recursive=True)
    shutil.rmtree(top)


def expiry(c: Cluster) -> None:
    """A value expires. A late expiry fails, as a watcher that times out gets the value."""
    version = c.node.ask("/cache/write", key="own/beat", value="x", ttl=0.05, sync=True)["version"]
    c.node.send("/cache/read", key="own/beat", not_version=version, timeout=10)
    c.node.receive(404)


def ephemeral(c: Cluster) -> None:
    key = c.new("own/up")
    c.node.ask("/cache/hold", key=key, client_id="own", value="x")
    c.node.ask("/cache/renew", key=key, client_id="own")
    c.node.ask("/cache/release", key=key, client_id="own")


def token(c: Cluster) -> None:
    name = c.new("own")
    c.node.ask("/token/create", name=name)
    c.node.ask("/token/revoke", name=name)


def fan_out(c: Cluster) -> None:
    """One write of 200 KB is sent to as many watchers as there are objects, up to 1,000."""
    key = c.new("own/large")
    with ExitStack() as stack:
        waiting = [Connection(c.socket) for _ in range(min(c.objects, 50))]
        while len(waiting) < min(c.objects, 1000):
            waiting[-1].ask("/version")  # the node has accepted the connections so far
            waiting += [Connection(c.socket) for _ in range(50)]
        for watcher in waiting:
            stack.callback(watcher.close)
            watcher.send("/cache/read", key=key, not_version="0")
        c.node.ask("/cache/write", key=key, value=LARGE)
        for watcher in waiting:
            watcher.receive()


def reports(c: Cluster) -> None:
    for path in ("/lock/status", "/queue/status", "/cache/status", "/sessions", "/clients", "/problems", "/token/list"):
        c.node.ask(path)
    (c.mount / "status/metrics").read_bytes()


def client(c: Cluster) -> None:
    """A client joins, which gets all names and locks."""
    with c.clients(1):
        pass


def member(c: Cluster) -> None:
    """Another node restarts, which begins a membership epoch."""
    script(c.work, "restart", "3")
    c.reconnect()
    value(c)
    job(c)


@dataclass
class Operation:
    run: Callable[[Cluster], None]
    repeats: int
    grows_with: tuple[Kind, ...] = ()


# Each client is sent the changes of all names and locks, and keeps its session alive.
OPERATIONS = (
    Operation(rest, 1, (clients,)),
    *(Operation(run, 30, (clients,)) for run in (lock, flock, lease, job, queue, value, tree, ephemeral, token)),
    Operation(expiry, 5, (clients,)),
    *(Operation(run, 1, tuple(USUAL)) for run in (fan_out, reports, client, member)),
)

# --- the measures ----------------------------------------------------------------------------------------------------


@dataclass
class Figures:
    cost_us: float
    turn_ms: float

    def __str__(self) -> str:
        return f"{self.cost_us:12,.0f}{self.turn_ms:8.1f}"


def measure(c: Cluster, run: Callable[[], None], repeats: int, rest_us: float) -> Figures:
    c.reconnect()
    c.take_longest_ms()
    before, began = cpu_s(c.pid), time.monotonic()
    for _ in range(repeats):
        run()
    cost_us = 1e6 * (cpu_s(c.pid) - before) - rest_us * (time.monotonic() - began)
    return Figures(max(cost_us, 0) / repeats, c.take_longest_ms())


def fault_of(now: Figures, most_us: float | None) -> str:
    if now.turn_ms > TURN_MS:
        return f"a turn takes {now.turn_ms:.0f} ms"
    return f"costs {now.cost_us:,.0f} us, above {most_us:,.0f}" if most_us and now.cost_us > most_us else ""


def measure_kind(kind: Kind, o: argparse.Namespace) -> list[str]:
    """Prints a table, and returns the faults."""
    operations = [op for op in OPERATIONS if op.run is rest or op.run.__name__ in o.operations]
    rows: dict[str, list[Figures]] = {}
    faults = []

    def note(name: str, figures: Figures, fault: str) -> None:
        rows.setdefault(name, []).append(figures)
        faults.extend([f"{name.rstrip('*')} beside {c.objects:,} {kind.__name__}: {fault}"] if fault else [])

    with cluster_of(o) as c:
        for times in o.times:
            more = round(USUAL[kind] * times) - c.objects
            c.objects += more
            made = measure(c, lambda: kind(c, more), 1, 0)
            note("making one*", Figures(made.cost_us / more, made.turn_ms), fault_of(made, None))
            rest(c)  # values are written back
            rest_us = 0.0
            for op in operations:
                name = op.run.__name__ + "*" * (kind in op.grows_with)
                slack_us = REST_SLACK_US if op.run is rest else SLACK_US + rest_us / 200
                judged = name in rows and kind not in op.grows_with and not o.compare
                most_us = 2 * rows[name][0].cost_us + slack_us if judged else None
                for _ in range(TRIES):
                    figures = measure(c, lambda: op.run(c), op.repeats, rest_us)
                    if not fault_of(figures, most_us):
                        break
                note(name, figures, fault_of(figures, most_us))
                rest_us = figures.cost_us if op.run is rest else rest_us
    print(f"\n{kind.__name__:12}", *(f"{round(USUAL[kind] * times):20,}" for times in o.times), sep="")
    print(f"{'':12}" + f"{'cost us':>12}{'turn ms':>8}" * len(o.times))
    for name, row in rows.items():
        print(f"{name:12}", *row, sep="", flush=True)
    return faults


def main() -> int:
    kinds = {kind.__name__: kind for kind in USUAL}
    operations = [op.run.__name__ for op in OPERATIONS]
    listed = "\n".join(f"  {name:11}{USUAL[kind]:6,} {kind.__doc__}" for name, kind in kinds.items())
    parser = argparse.ArgumentParser(
        description=__doc__,
        epilog=f"kinds, with their usual numbers:\n{listed}\n\noperations:\n  {' '.join(operations)}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("build", type=Path, metavar="BUILD")
    parser.add_argument("--only", nargs="+", choices=kinds, default=kinds, metavar="KIND")
    parser.add_argument("--operations", nargs="+", choices=operations, default=operations, metavar="OPERATION")
    parser.add_argument("--times", nargs="+", type=int, default=[1, 10, 100], help="the usual number; default 1 10 100")
    parser.add_argument("--compare", action="store_true", help="while the servers compare their data")
    parser.add_argument("--port", type=int, default=7401, help="the first of three on 127.0.0.1; default 7401")
    parser.add_argument("--dir", default="/var/tmp", help="where the work directory is made; default /var/tmp")
    o = parser.parse_args()
    o.build, o.times = o.build.resolve(), sorted(set(o.times))
    if o.times[0] < 1:
        parser.error("--times must be at least 1")
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the cluster is stopped
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    faults = [fault for name in o.only for fault in measure_kind(kinds[name], o)]
    print("", *(faults or ["no cost grows that should not"]), sep="\n")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
