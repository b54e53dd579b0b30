#!/usr/bin/env python3
"""many_clients.py - what do thousands of clients cost three servers, and do they survive the death of the leader?

  idle      memory of a server for each of 3,000 idle clients; the target is 64 KiB
  start     peak memory of a server when 1,000 clients start at once beside 50,000 names; 250 MiB
  failover  5,000 clients with the default TTL: no client of a surviving server loses its session, and all are back
            within 15 s
  long-ttl  10,000 clients with a TTL of 20 s: no session is lost

The clients are simulated by bench-crowd, on the servers' processors. In the last two parts, nine real client mounts
hold a lock each, and must keep it. These parts need a quiet machine. The exit status is 1 if a target is missed.

BUILD must have coordd, coordctl and bench/bench-crowd. The hard limit for open files must be 16,384 or more.
"""

import argparse
import fcntl
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from idle import SOURCE, cpu_s

SERVERS = (1, 2, 3)
CROWDS = 4  # processes, each with a token of its own: a server takes only 4,096 clients of one token
HOLDERS = 9
STARTING = 24  # clients of one crowd at a time
WAIT_S = 600
SETTLE_S = 6  # a server trims its heap every five seconds
BACK_S = 15
PATIENT = ("--ttl", "10m", "--election-timeout", "5s")  # a busy machine must not end sessions or terms


class Client(NamedTuple):
    since_ms: int
    server: int  # 0: it has none, or not the server's state
    session: int  # 0: it has no lease


def now_ms() -> int:
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1_000_000


def memory_kib(pid: int, field: str) -> int:
    return int(Path(f"/proc/{pid}/status").read_text().split(f"{field}:")[1].split()[0])


def target(what: str, value: float, most: float) -> bool:
    print(f"{'met' if value <= most else 'MISSED':6} {what}: {round(value, 1)}, at most {most}", flush=True)
    return value <= most


def note(text: str) -> None:
    print(f"       {text}", flush=True)


class Farm:
    """Three servers and their clients, until the stack is closed."""

    def __init__(self, stack: ExitStack, args: argparse.Namespace, *options: str) -> None:
        self.stack = stack
        self.build: Path = args.build.resolve()
        self.work = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="coordfs-bench-", dir=args.dir)))
        # Each client syncs two files at its start, which must not delay the servers' logs.
        self.client_dirs = Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm")))
        self.addresses = ",".join(f"127.0.0.1:{args.port + i - 1}" for i in SERVERS)
        self.children: list[subprocess.Popen[bytes]] = []
        stack.callback(self.cluster, "down")
        self.cluster("up", "--port", str(args.port), "--http-port", str(args.port + 3),
                     "--coordd", str(self.build / "coordd"), "--", *options)
        self.pids = {i: int((self.work / f"cluster/node{i}/coordd.pid").read_text()) for i in SERVERS}

    def cluster(self, command: str, *options: str) -> None:
        subprocess.run([SOURCE / "mount-cluster.sh", command, "--dir", self.work / "cluster", *options],
                       check=True, stdout=subprocess.DEVNULL)

    def status(self, mount: str, field: str) -> int:
        return int(json.loads((self.work / mount / "status/raft").read_text())[field])

    def spawn(self, name: str, program: str, *options: str) -> "subprocess.Popen[bytes]":
        token = self.work / f"{name}.token"
        token.touch(0o600)
        token.write_text(json.loads(subprocess.check_output(
            [self.build / "coordctl", "--socket", self.work / "cluster/node1/http.sock", "--json", "token",
             "--client", "--name", name]))["token"])
        with open(self.work / f"{name}.out", "w") as out, open(self.work / f"{name}.log", "w") as log:
            child = subprocess.Popen([self.build / program, *options, "--dir", self.client_dirs / name,
                                      "--connect", self.addresses, "--client-token", token],
                                     stdout=out, stderr=log, start_new_session=True)
        self.stack.callback(child.wait)
        self.stack.callback(child.terminate)
        self.children.append(child)
        return child

    def wait_until(self, done: Callable[[], bool]) -> None:
        end = time.monotonic() + WAIT_S
        while not done():
            if time.monotonic() > end or any(child.poll() is not None for child in self.children):
                sys.exit("the clients do not start:\n" + "".join(p.read_text()[-500:] for p in self.work.glob("*.log")))
            time.sleep(0.5)

    def start_crowds(self, clients: int, starting: int, ttl: str) -> list[int]:
        began = time.monotonic()
        pids = [self.spawn(f"crowd{i}", "bench/bench-crowd", "--report", str(starting), str((clients + i) // CROWDS),
                           "--ttl", ttl).pid for i in range(CROWDS)]
        self.wait_until(lambda: all("ready" in p.read_text() for p in self.work.glob("crowd*.out")))
        note(f"{clients} clients have started in {time.monotonic() - began:.0f} s")
        return pids

    def start_holder(self, name: str, ttl: str) -> None:
        mount = self.work / name
        mount.mkdir()
        self.spawn(name, "coordd", "--mount", str(mount), "--ttl", ttl)
        self.wait_until(mount.is_mount)
        with open(mount / "locks" / name, "w") as lock:
            holder = subprocess.Popen(["sleep", "infinity"], stdout=lock,
                                      preexec_fn=lambda: fcntl.flock(1, fcntl.LOCK_EX))
        self.stack.callback(holder.wait)
        self.stack.callback(holder.kill)

    def histories(self, since_ms: int) -> list[list[Client]]:
        """For each simulated client: its state at that time, and all later ones."""
        found: dict[tuple[Path, int], list[Client]] = {}
        for path in self.work.glob("crowd*.out"):
            for line in path.read_text().replace("ready\n", "").split("\n")[:-1]:
                number, *fields = map(int, line.split())
                state = Client(*fields)
                found[path, number] = (found[path, number] if state.since_ms > since_ms else []) + [state]
        return list(found.values())


def watch_processors(when: str, seconds: int, servers: list[int], crowds: list[int]) -> None:
    before = {pid: cpu_s(pid) for pid in servers + crowds}
    time.sleep(seconds)
    of_servers, of_crowds = (sum(cpu_s(pid) - before[pid] for pid in pids) / seconds for pids in (servers, crowds))
    note(f"cores {when}: servers {of_servers:.2f}, the crowd {of_crowds:.2f}, "
         f"which is {of_crowds / (of_servers + of_crowds):.0%} of both")


def idle(stack: ExitStack, args: argparse.Namespace) -> list[bool]:
    farm, clients = Farm(stack, args, *PATIENT), args.clients or 3000
    before = sum(memory_kib(pid, "VmRSS") for pid in farm.pids.values())
    farm.start_crowds(clients, STARTING, "60s")
    time.sleep(60 / 4 + 2 * SETTLE_S)  # each client gets the later sessions with its next keep-alive
    after = sum(memory_kib(pid, "VmRSS") for pid in farm.pids.values())
    return [target("KiB of all servers for an idle client", (after - before) / clients, 64)]


def start(stack: ExitStack, args: argparse.Namespace) -> list[bool]:
    farm, clients = Farm(stack, args, *PATIENT), args.clients or 1000
    names = [f"{directory}/value-{i}" for directory in range(50) for i in range(1000)]
    cache = farm.work / "cluster/mnt1/cache"
    for directory in range(50):
        (cache / str(directory)).mkdir()
    subprocess.run(["xargs", "-P50", "-n1000", "truncate", "-s0"], input="\n".join(names), text=True, cwd=cache,
                   check=True)
    note(f"the largest server has {max(memory_kib(pid, 'VmRSS') for pid in farm.pids.values()) // 1024} MiB")
    farm.start_crowds(clients, clients, "10m")
    return [target("peak MiB of a server", max(memory_kib(pid, "VmHWM") for pid in farm.pids.values()) / 1024, 250)]


def count_lost(histories: list[list[Client]]) -> int:
    return sum(len({state.session for state in states} - {0, states[-1].session}) for states in histories)


def failover(stack: ExitStack, args: argparse.Namespace, long_ttl: bool = False) -> list[bool]:
    clients, ttl_s = (10_000, 20) if long_ttl else (5000, 5)
    farm, holders = Farm(stack, args), [f"holder{i}" for i in range(HOLDERS)]
    for name in holders:
        farm.start_holder(name, f"{ttl_s}s")
    crowds = farm.start_crowds(args.clients or clients, STARTING, f"{ttl_s}s")
    time.sleep(SETTLE_S)
    watch_processors("at rest", 5, list(farm.pids.values()), crowds)
    note(f"the largest server has {max(memory_kib(pid, 'VmRSS') for pid in farm.pids.values()) // 1024} MiB")

    leader, term = farm.status("cluster/mnt1", "leader"), farm.status("cluster/mnt1", "term")
    moving = sum(farm.status(name, "server") == leader for name in holders)
    killed_ms = now_ms()
    os.kill(farm.pids.pop(leader), signal.SIGKILL)
    watch_processors(f"in the {BACK_S} s after the kill", BACK_S, list(farm.pids.values()), crowds)
    time.sleep(ttl_s / 2 + 1)

    histories = farm.histories(killed_ms)
    stayed = [states for states in histories if states[0].server != leader]
    away = sum(states[-1].server in (0, leader) or states[-1].session == 0 for states in histories)
    back_s = (max((state.since_ms for states in histories for former, state in zip(states, states[1:])
                   if former.server in (0, leader) or former.session != state.session), default=killed_ms)
              - killed_ms) / 1000
    note(f"{len(histories) - len(stayed)} clients and {moving} holders have lost their server; "
         f"{sum(len(states) > 1 for states in stayed)} others were disturbed")
    note(f"{count_lost(histories)} sessions lost, the last client back after {back_s:.1f} s, "
         f"{farm.status(f'cluster/mnt{min(farm.pids)}', 'term') - term} new terms")
    met = [target("clients still away", away, 0),
           target("locks lost", sum("session.lost" in (farm.work / f"{name}.log").read_text() for name in holders), 0)]
    if long_ttl:
        return [*met, target("sessions lost", count_lost(histories), 0)]
    return [*met, target("sessions lost at surviving servers", count_lost(stayed), 0),
            target("seconds until all are back", float("inf") if away else back_s, BACK_S)]


PARTS: dict[str, Callable[[ExitStack, argparse.Namespace], list[bool]]] = {
    "idle": idle, "start": start, "failover": failover, "long-ttl": lambda stack, args: failover(stack, args, True)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path, metavar="BUILD")
    parser.add_argument("--only", choices=PARTS, action="append", help="this part; may be repeated")
    parser.add_argument("--clients", type=int, help="in the place of each part's number")
    parser.add_argument("--port", type=int, default=7301, help="the first of six ports on 127.0.0.1; default 7301")
    parser.add_argument("--dir", default="/var/tmp", help="for the servers' data, on a real disk; default /var/tmp")
    args = parser.parse_args()
    if args.clients is not None and args.clients < CROWDS:
        parser.error(f"--clients must be at least {CROWDS}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    met = []
    for part in args.only or PARTS:
        print(f"# {part}", flush=True)
        with ExitStack() as stack:
            met += PARTS[part](stack, args)
    sys.exit(not all(met))


if __name__ == "__main__":
    main()
