#!/usr/bin/env python3
"""churn.py - uses ever new names on a server and a client, and says whether anything grows with them.

Starts a supervised server and a client. Each round makes locks, a queue, values and directories with new names, on
the server and on the client, through the mount and over HTTP. The other machine reads and removes them. Every tenth
round also has a new token, and a client that mounts with it for a moment.

Prints what each machine takes, once a minute. The log and the journal grow and shrink in turns, so the verdict
compares peaks: that of the last sixth of the time with that of the first sixth. The exit status is 1 if something has
grown.
"""

import argparse
import contextlib
import fcntl
import functools
import http.client
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

SOURCE = Path(__file__).resolve().parent.parent
# By so much a peak may be higher, besides a tenth. All but the descriptors are in KiB. When the first segment of the
# log is full, a server keeps it as a spare one.
SLACK = {"coordd": 2048, "supervisor": 64, "guard": 64, "shm": 1024, "descriptors": 8, "disk": 16384}
# With the default, a moderate churn would not reach its first snapshot within an hour.
LOG = ("--snapshot-log", "256K")

Figures = dict[tuple[str, str], int]


class Machine:
    def __init__(self, cluster: Path, name: str) -> None:
        self.name = name
        self.dir = cluster / f"node{name}"
        self.mount = cluster / f"mnt{name}"

    def ask(self, path: str, **fields: object) -> Any:
        """Sends a request over a new connection."""
        node = http.client.HTTPConnection("localhost")
        node.sock = socket.socket(socket.AF_UNIX)
        node.sock.connect(str(self.dir / "http.sock"))
        node.request("POST", path, json.dumps(fields).encode())
        answer = node.getresponse()
        body = answer.read()
        node.close()
        if answer.status != 200:
            sys.exit(f"churn.py: {path} on {self.name}: {body.decode()}")
        return json.loads(body)

    @functools.cached_property
    def guards(self) -> list[str]:
        return [p for p in os.listdir("/proc") if p.isdigit() and command_of(p).startswith(f"coordd-guard {self.dir} ")]

    def figures(self) -> Figures:
        pid = (self.dir / "coordd.pid").read_text().strip()
        parent = status_of(pid, "PPid")
        guards = self.guards
        supervisors = [str(parent)] if "--supervise" in command_of(str(parent)) else []
        found = {
            "coordd": status_of(pid, "RssAnon"),
            "supervisor": sum(status_of(p, "RssAnon") for p in supervisors),
            "guard": sum(status_of(p, "RssAnon") for p in guards),
            "shm": (self.dir / "journal").stat().st_blocks // 2,
            "descriptors": sum(len(os.listdir(f"/proc/{p}/fd")) for p in [pid, *supervisors, *guards]),
            "disk": sum(kib_of(Path(d, f)) for d, _, files in os.walk(self.dir) for f in files if f != "coordd.log"),
        }
        return {(self.name, what): number for what, number in found.items()}


def status_of(pid: str, field: str) -> int:
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(f"{field}:"))


def command_of(pid: str) -> str:
    try:
        return Path(f"/proc/{pid}/cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace")
    except OSError:
        return ""  # it has ended


def kib_of(path: Path) -> int:
    try:
        return path.lstat().st_blocks // 2
    except FileNotFoundError:
        return 0  # a snapshot has replaced it


def use_mount(here: Path, there: Path, name: str) -> None:
    with open(here / "locks" / f"{name}-flock", "a") as f:
        fcntl.flock(f, fcntl.LOCK_EX)
    with open(here / "locks" / f"{name}-fcntl", "a") as f:
        fcntl.lockf(f, fcntl.LOCK_EX, 1)
    (here / "locks" / f"{name}-view@sh").read_bytes()
    (here / "locks" / f"{name}-dir").mkdir()
    (there / "locks" / f"{name}-dir").stat()
    (here / "locks" / f"{name}-dir").rmdir()

    (here / "queues" / name).write_text("job\n")
    (here / "queues" / f"{name}@peek").read_bytes()
    (there / "queues" / f"{name}@drain").read_bytes()
    (there / "queues" / name).unlink()

    (here / "cache" / name).mkdir()
    (here / "cache" / name / "new").write_text(name)
    (here / "cache" / name / "new").rename(here / "cache" / name / "value")
    (there / "cache" / name / "value").read_bytes()
    shutil.rmtree(there / "cache" / name)


def use_http(here: Machine, there: Machine, name: str) -> None:
    here.ask("/lock/acquire", lock_id=name, client_id=name, ttl=60)
    here.ask("/lock/release", lock_id=name, client_id=name)

    here.ask("/queue/push", queue_name=name, message="job", id=name, unique=name)
    here.ask("/queue/push", queue_name=name, message="later", delay=3600)
    job = here.ask("/queue/pop", queue_name=name, timeout=60, worker=name)
    here.ask("/queue/ack", queue_name=name, id=job["id"])
    (there.mount / "queues" / name).unlink()

    here.ask("/cache/write", key=f"{name}/value", value=name, sync=False)
    here.ask("/cache/write", key=f"{name}-ttl", value=name, ttl=1, sync=False)
    there.ask("/cache/read", key=f"{name}/value")
    shutil.rmtree(there.mount / "cache" / name)


@contextlib.contextmanager
def client_of(server: Machine, o: argparse.Namespace, name: str, token_name: str) -> Iterator[Machine]:
    """Runs a client with a new token, and a guard of its own."""
    token = server.ask("/token/create", name=token_name)["token"]
    client = Machine(server.dir.parent, name)
    client.dir.mkdir()
    log = client.dir / "coordd.log"
    command = [o.build / "coordd", "--dir", client.dir, "--mount", client.mount, "--connect", f"127.0.0.1:{o.port}"]
    env = {**os.environ, "COORDFS_CLIENT_TOKEN": token}
    with log.open("w") as out, subprocess.Popen(command, env=env, stderr=out) as process:
        try:
            while "session.live" not in log.read_text():
                if process.poll() is not None:
                    sys.exit(f"churn.py: a client does not start: {log.read_text()}")
                time.sleep(0.02)
            yield client
        finally:
            process.terminate()
    shutil.rmtree(client.dir)
    server.ask("/token/revoke", name=token_name)


def show(title: str, figures: Figures) -> None:
    for machine in dict.fromkeys(machine for machine, _ in figures):
        print(f"{title:>8} {machine:>7}", *(f"{figures[machine, what]:>11}" for what in SLACK), flush=True)


def churn(cluster: Path, o: argparse.Namespace) -> tuple[Figures, Figures]:
    """Returns the peaks of the first and the last sixth."""
    machines = [Machine(cluster, name) for name in (*map(str, range(1, o.servers + 1)), "c1")]
    server, client = machines[0], machines[-1]
    first: Figures = {}
    last: Figures = {}
    began = time.monotonic()
    rounds = samples = lines = 0

    print(f"{'second':>8} {'machine':>7}", *(f"{what:>11}" for what in SLACK))
    while (now := time.monotonic() - began) < o.seconds or not last:
        for here, there in ((server, client), (client, server)):
            use_mount(here.mount, there.mount, f"mount-{here.name}-{rounds}")
            use_http(here, there, f"http-{here.name}-{rounds}")
        if rounds % 10 == 0:
            with client_of(server, o, "guest", f"token-{rounds}") as guest:
                (guest.mount / "locks" / f"guest-{rounds}@ex").read_bytes()
        rounds += 1
        if now >= samples * min(5, o.seconds / 60):
            samples += 1
            figures = {key: number for machine in machines for key, number in machine.figures().items()}
            peaks = first if now <= o.seconds / 6 else last if now >= o.seconds * 5 / 6 else {}
            peaks.update({key: max(number, peaks.get(key, 0)) for key, number in figures.items()})
            if now >= lines * min(60, o.seconds / 6):
                lines += 1
                show(f"{now:.0f}", figures)
        time.sleep(max(0, began + rounds * 60 / o.rate - time.monotonic()))
    print(f"{rounds} rounds; the peaks of the first and the last sixth:")
    return first, last


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=Path, default=SOURCE / "build", help="has coordd (default: build)")
    parser.add_argument("--seconds", type=int, default=3600, help="default: 3600")
    parser.add_argument("--rate", type=int, default=60, help="rounds a minute, each with 22 new names (default: 60)")
    parser.add_argument("--servers", type=int, default=1, help="the others only follow the first (default: 1)")
    parser.add_argument("--port", type=int, default=7701, help="of the first server (default: 7701)")
    parser.add_argument("--dir", default="/var/tmp", help="where the cluster is made (default: /var/tmp)")
    o = parser.parse_args()
    o.build = o.build.resolve()
    if o.seconds < 1 or o.rate < 1:
        parser.error("--seconds and --rate must be at least 1")

    cluster = Path(tempfile.mkdtemp(prefix="coordfs-churn-", dir=o.dir)).resolve()
    script = [str(SOURCE / "mount-cluster.sh"), "--dir", str(cluster)]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        up = ["up", "-n", str(o.servers), "--port", str(o.port), "--coordd", str(o.build / "coordd")]
        subprocess.run([*script, *up, "--", "--supervise", *LOG], check=True, stdout=subprocess.DEVNULL)
        with client_of(Machine(cluster, "1"), o, "c1", "churn"):
            first, last = churn(cluster, o)
    finally:
        subprocess.run([*script, "down"], check=True, stdout=subprocess.DEVNULL)
        # coordd leaves its mount points immutable, if it may.
        subprocess.run(["chattr", "-f", "-i", *cluster.glob("mnt*")], check=False)
        shutil.rmtree(cluster)
    show("first", first)
    show("last", last)
    grown = [f"{what} of {m}" for (m, what), peak in last.items() if peak > first[m, what] * 1.1 + SLACK[what]]
    print(f"has grown: {', '.join(grown)}" if grown else "nothing has grown")
    return 1 if grown else 0


if __name__ == "__main__":
    sys.exit(main())
