#!/usr/bin/env python3
"""idle.py - what idle objects cost a server, at a usual number of them and at ten times that.

For each kind and number, a new cluster of one node gets the objects. The figures are processor time:

  rest   of coordd while nothing happens, in percent of a core
  job    of coordd for a push, a pop and an ack in another queue, in us
  lock   of coordd to acquire and release another lock, in us
  dir    of coordd for a value in a new directory, in us
  watch  of coordd and `coordctl watch` together for one change in the directory, in ms; - if it is not reported

The figures of job, lock and dir are what the work adds to the rest. The limit for open files must be above 5,100.
"""

import argparse
import json
import resource
import select
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

SOURCE = Path(__file__).resolve().parent.parent
HOUR_S = 3600
CONNECTIONS = 50  # that make objects, and so share the writes to the disk
CHANGES = 10  # of a watched directory
REPORT_S = 10  # for the report of one change


class Connection:
    """A connection to a node's socket."""

    def __init__(self, path: Path) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(str(path))
        self.answers = self.socket.makefile("rb")

    def send(self, path: str, **fields: object) -> None:
        body = json.dumps(fields) if fields else ""
        method = "POST" if fields else "GET"
        head = f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n"
        self.socket.sendall((head + body).encode())

    def receive(self, expected: int = 200) -> Any:
        status, length = self.answers.readline(), 0
        while line := self.answers.readline().strip().lower():
            if line.startswith(b"content-length:"):
                length = int(line.split()[1])
        body = self.answers.read(length)
        if f" {expected} ".encode() not in status:
            sys.exit(f"{Path(sys.argv[0]).name}: {status.decode().strip()}: {body.decode()}")
        return json.loads(body)

    def ask(self, path: str, **fields: object) -> Any:
        self.send(path, **fields)
        return self.receive()

    def close(self) -> None:
        self.answers.close()
        self.socket.close()


def cpu_s(pid: int) -> float:
    return time.clock_gettime(~pid << 3 | 2)  # as clock_getcpuclockid(3) gives it


class Server:
    """A running node, and the connections that keep its objects."""

    def __init__(self, directory: Path, programs: Path, stack: ExitStack) -> None:
        self.socket = directory / "http.sock"
        self.pid = int((directory / "coordd.pid").read_text())
        self.programs = programs
        self.stack = stack

    def connect(self) -> Connection:
        connection = Connection(self.socket)
        self.stack.callback(connection.close)
        return connection

    def make(self, count: int, path: str, fields: Callable[[int], dict[str, object]]) -> None:
        """Send requests, and wait for their answers."""
        connections = [self.connect() for _ in range(CONNECTIONS)]
        for first in range(0, count, CONNECTIONS):
            busy = connections[: count - first]
            for i, connection in enumerate(busy):
                connection.send(path, **fields(first + i))
            for connection in busy:
                connection.receive()

    def wait(self, count: int, path: str, fields: Callable[[int], dict[str, object]]) -> None:
        """Send requests that wait, each on its own connection."""
        for i in range(count):
            self.connect().send(path, **fields(i))
            if i % CONNECTIONS == CONNECTIONS - 1 or i == count - 1:  # the node has accepted all connections then
                last = Connection(self.socket)
                last.ask("/version")
                last.close()


@contextmanager
def server_of(programs: Path, options: argparse.Namespace) -> Iterator[Server]:
    with tempfile.TemporaryDirectory(prefix="coordfs-bench-", dir=options.dir) as work, ExitStack() as stack:
        cluster = [str(SOURCE / "mount-cluster.sh"), "--dir", f"{work}/cluster"]
        stack.callback(lambda: subprocess.run([*cluster, "down"], stdout=subprocess.DEVNULL, check=False))
        up = ["up", "-n", "1", "--port", str(options.port), "--coordd", str(programs / "coordd")]
        subprocess.run([*cluster, *up], stdout=subprocess.DEVNULL, check=True)
        yield Server(Path(work, "cluster/node1"), programs, stack)


# --- the kinds of idle objects ---------------------------------------------------------------------------------------


def delays(s: Server, count: int) -> None:
    """queues with one delayed job each"""
    s.make(count, "/queue/push", lambda i: {"queue_name": f"q{i}", "message": "x", "delay": HOUR_S})


def pops(s: Server, count: int) -> None:
    """pops that wait, each at its own queue"""
    s.make(count, "/queue/push", lambda i: {"queue_name": f"q{i}", "messages": []})
    s.wait(count, "/queue/pop", lambda i: {"queue_name": f"q{i}", "timeout": HOUR_S})


def waits(s: Server, count: int) -> None:
    """requests that wait for the end of a job"""
    s.make(count, "/queue/push", lambda i: {"queue_name": f"q{i}", "message": "x"})
    s.wait(count, "/queue/wait", lambda i: {"queue_name": f"q{i}", "timeout": HOUR_S})


def acquires(s: Server, count: int) -> None:
    """locks with a lease and a waiter"""
    s.make(count, "/lock/acquire", lambda i: {"lock_id": f"l{i}", "client_id": f"holder{i}", "ttl": HOUR_S})
    s.wait(count, "/lock/acquire", lambda i: {"lock_id": f"l{i}", "client_id": f"waiter{i}", "timeout": HOUR_S})


def reads(s: Server, count: int) -> None:
    """reads that wait for a value"""
    s.wait(count, "/cache/read", lambda i: {"key": f"v{i}", "not_version": "0", "timeout": HOUR_S})


def lists(s: Server, count: int) -> None:
    """listings that wait for a change, each in its own directory"""
    s.make(count, "/cache/write", lambda i: {"key": f"d{i}/v", "value": "x", "sync": True})
    node = s.connect()
    versions = [node.ask("/cache/list", key=f"d{i}")["version"] for i in range(count)]
    s.wait(count, "/cache/list", lambda i: {"key": f"d{i}", "not_version": versions[i], "timeout": HOUR_S})


def streams(s: Server, count: int) -> None:
    """streams of /events"""
    s.wait(count, "/events", lambda i: {})


def ttls(s: Server, count: int) -> None:
    """values with a time to live"""
    s.make(count, "/cache/write", lambda i: {"key": f"v{i}", "value": "x", "ttl": HOUR_S, "sync": False})


def names(s: Server, count: int) -> None:
    """values in a watched directory"""
    s.make(count, "/cache/write", lambda i: {"key": f"watched/v{i}", "value": "x", "sync": False})


WAITING = dict.fromkeys([pops, waits, acquires, reads, lists, streams], 500)
KINDS = {delays: 2000, **WAITING, ttls: 2000, names: 20000}  # with their usual numbers

# --- the measures ----------------------------------------------------------------------------------------------------


def job(node: Connection, _: int) -> None:
    node.ask("/queue/push", queue_name="work", message="x")
    node.ask("/queue/ack", queue_name="work", id=node.ask("/queue/pop", queue_name="work")["id"])


def lock(node: Connection, _: int) -> None:
    node.ask("/lock/acquire", lock_id="work", client_id="work")
    node.ask("/lock/release", lock_id="work", client_id="work")


def new_dir(node: Connection, i: int) -> None:
    node.ask("/cache/write", key=f"work/{i}/v", value="x", sync=True)


def rest_percent(s: Server, seconds: float) -> float:
    time.sleep(seconds / 2)  # values are written back, and a snapshot ends
    before = cpu_s(s.pid)
    time.sleep(seconds)
    return 100 * (cpu_s(s.pid) - before) / seconds


def work_us(s: Server, work: Callable[[Connection, int], None], seconds: float, rest: float) -> float:
    node, done = s.connect(), 0
    before, began = cpu_s(s.pid), time.monotonic()
    while done == 0 or time.monotonic() < began + seconds:
        work(node, done)
        done += 1
    return 1e6 * (cpu_s(s.pid) - before - rest / 100 * (time.monotonic() - began)) / done


def watch_ms(s: Server) -> str:
    command = [str(s.programs / "coordctl"), "--socket", str(s.socket), "watch", "watched"]
    watch = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0)
    s.stack.enter_context(watch)
    s.stack.callback(watch.kill)
    node, output = s.connect(), watch.stdout

    def is_reported(name: str, seconds: float) -> bool:
        assert output is not None
        node.ask("/cache/write", key=f"watched/{name}", value="x", sync=True)
        while select.select([output], [], [], seconds)[0] and (line := output.readline()):
            if line.decode().strip() == name:
                return True
        return False

    if not any(is_reported(f"first{i}", 1) for i in range(REPORT_S)):  # the watch may not have begun
        return "-"
    before = cpu_s(s.pid) + cpu_s(watch.pid)
    if not all(is_reported(f"new{i}", REPORT_S) for i in range(CHANGES)):
        return "-"
    return f"{1e3 * (cpu_s(s.pid) + cpu_s(watch.pid) - before) / CHANGES:.1f}"


def measure(s: Server, watched: bool, seconds: float) -> str:
    rest = rest_percent(s, seconds)
    figures = [f"{rest:.1f}", *(f"{work_us(s, w, seconds, rest):.0f}" for w in (job, lock, new_dir))]
    return "".join(f"{figure:>8}" for figure in [*figures, watch_ms(s) if watched else ""])


def main() -> None:
    kinds = "\n".join(f"  {kind.__name__:9} {count:,} {kind.__doc__}" for kind, count in KINDS.items())
    parser = argparse.ArgumentParser(
        description=__doc__, epilog=f"kinds:\n{kinds}", formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("programs", nargs="+", type=Path, help="a directory with coordd and coordctl")
    parser.add_argument("--only", nargs="+", choices=[kind.__name__ for kind in KINDS], metavar="KIND")
    parser.add_argument("--times", nargs="+", type=float, default=[1, 10], help="of the usual number; default 1 10")
    parser.add_argument("--seconds", type=float, default=2, help="of each measure; default 2")
    parser.add_argument("--port", type=int, default=7401, help="on 127.0.0.1; default 7401")
    parser.add_argument("--dir", default="/var/tmp", help="where the work directory is made; default /var/tmp")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the cluster is stopped
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    print(f"{'kind':9}{'number':>8}{'rest %':>8}{'job us':>8}{'lock us':>8}{'dir us':>8}{'watch ms':>9}  programs")
    for kind, usual in KINDS.items():
        for times in options.times if options.only is None or kind.__name__ in options.only else []:
            for programs in options.programs:
                count = round(usual * times)
                with server_of(programs.resolve(), options) as s:
                    kind(s, count)
                    figures = measure(s, kind is names, options.seconds)
                    print(f"{kind.__name__:9}{count:8}{figures}   {programs}", flush=True)


if __name__ == "__main__":
    main()
