#!/usr/bin/env python3
"""cost.py - what each node spends on the operations that a benchmark makes.

usage: cost.py CLUSTER COMMAND...

CLUSTER is a directory of mount-cluster.sh, COMMAND a program of bench/ that uses its mounts. It says when
its measure begins and ends; what the nodes have spent in between is divided by the operations. Prints
the command's results, and for its last rate, METRIC_rate:

  METRIC_cpu_ROLE      processor time of a node in us. ROLE is leader, voter, learner, client, or caller if the command
                       uses the mount of a single node; nodes of one role are averaged. programs: the command itself.
                       busiest: the node that has spent most
  METRIC_sent_ROLE     bytes that a node sends to others
  METRIC_written_ROLE  bytes that a node writes to its disk, which takes whole blocks. The zeros of new segments of the
                       log are left out: they come 16 MiB at a time, and a short measure has all of them or none.
  METRIC_log           bytes of entries that each node adds to its log
  METRIC_batch         operations that share one durable write of the leader's log
  METRIC_sync          time of one such write in us (not divided by the operations)
"""

import json
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

sys.dont_write_bytecode = True

from marks import cpu_us, measure  # noqa: E402


@dataclass
class Node:
    """A node of the cluster."""

    mount: Path
    directory: Path
    pid: int
    role: str


class Spent(NamedTuple):
    """The resources that a process has spent."""

    cpu: float
    sent: float
    written: float


UNITS = ("us", "bytes", "bytes")


@dataclass
class Look:
    """The resources that all processes had spent at one time, and the leader's metrics."""

    spent: dict[int, Spent]
    metrics: dict[str, float]


def find_nodes(cluster: Path, command: list[str]) -> list[Node]:
    nodes = []
    mounts = sorted(mount for mount in cluster.glob("mnt*") if mount.is_mount())
    callers = [mount for mount in mounts if str(mount) in command]
    for mount in mounts:
        status = json.loads((mount / "status/raft").read_text())
        voters = [server["id"] for server in status["servers"] if server["voter"]]
        role = "voter" if status["id"] in voters else "learner"
        if status["leader"] == status["id"]:
            role = "leader"
        elif mount.name.startswith("mntc"):
            role = "client"
        elif callers == [mount]:
            role = "caller"
        directory = cluster / mount.name.replace("mnt", "node")
        nodes.append(Node(mount, directory, int((directory / "coordd.pid").read_text()), role))
    return nodes


def bytes_sent() -> dict[int, int]:
    """Returns the bytes that each process has sent. Nodes keep their connections, so the sockets have all of them."""
    sent: dict[int, int] = {}
    sockets = subprocess.run(["ss", "-tnpiHO"], stdout=subprocess.PIPE, text=True, check=True).stdout
    for pid, count in re.findall(r"pid=(\d+),.* bytes_sent:(\d+)", sockets):
        sent[int(pid)] = sent.get(int(pid), 0) + int(count)
    return sent


def bytes_written(node: Node) -> int:
    """Returns the bytes that the node has written, less the zeros with which the files of its log have grown."""
    if node.role == "client":
        return 0
    try:
        zeros = sum(file.stat().st_size for file in (node.directory / "log").iterdir())
    except FileNotFoundError:  # the node has just renamed a file
        return bytes_written(node)
    counters = dict(line.split(": ") for line in Path(f"/proc/{node.pid}/io").read_text().splitlines())
    return int(counters["write_bytes"]) - zeros


def look(nodes: list[Node], program: int) -> Look:
    sent = bytes_sent()
    leader = next(node for node in nodes if node.role == "leader")
    metrics = re.findall(r"^coordfs_(\w+) (\S+)$", (leader.mount / "status/metrics").read_text(), re.MULTILINE)
    spent = {node.pid: Spent(cpu_us(node.pid), sent.get(node.pid, 0), bytes_written(node)) for node in nodes}
    spent[program] = Spent(cpu_us(program), 0, 0)
    return Look(spent, {name: float(value) for name, value in metrics})


def mean_spent(pids: list[int], before: Look, after: Look, operations: float) -> Spent:
    """Returns what one of these processes has spent on one operation."""
    each = [[b - a for a, b in zip(before.spent[pid], after.spent[pid])] for pid in pids]
    return Spent(*(fmean(resource) / operations for resource in zip(*each)))


def report_nodes(name: str, roles: dict[str, Spent]) -> None:
    for role, spent in roles.items():
        for resource, value, unit in zip(Spent._fields, spent, UNITS):
            print(f"{name}_{resource}_{role} {value:.6g} {unit}")


def report_log(name: str, before: Look, after: Look, operations: float) -> None:
    log, syncs, sync_s = (
        after.metrics[metric] - before.metrics[metric]
        for metric in ("raft_log_bytes", "log_sync_duration_seconds_count", "log_sync_duration_seconds_sum")
    )
    if log >= 0:  # negative if a snapshot has shortened the log
        print(f"{name}_log {log / operations:.6g} bytes")
    if syncs > 0:
        print(f"{name}_batch {operations / syncs:.6g} ops")
        print(f"{name}_sync {sync_s / syncs * 1e6:.6g} us")


def main() -> int:
    if len(sys.argv) < 3:
        print(__doc__, file=sys.stderr)
        return 2
    nodes = find_nodes(Path(sys.argv[1]), sys.argv[2:])
    done = measure(sys.argv[2:], lambda program: look(nodes, program))
    name, before, after, operations = done.name, done.before, done.after, done.operations
    pids_of = {node.role: [other.pid for other in nodes if other.role == node.role] for node in nodes}
    report_nodes(name, {role: mean_spent(pids_of[role], before, after, operations) for role in pids_of})
    print(f"{name}_cpu_programs {mean_spent([done.pid], before, after, operations).cpu:.6g} us")
    busiest = max(mean_spent([node.pid], before, after, operations).cpu for node in nodes)
    print(f"{name}_cpu_busiest {busiest:.6g} us")
    report_log(name, before, after, operations)
    return 0


if __name__ == "__main__":
    sys.exit(main())
