"""probe.py - the other team of flood.py: it holds locks, and takes and renews others all the time."""

import fcntl
import multiprocessing
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from idle import Connection

NODES = (1, 2, 3)


def use_cluster(cluster: Path, longest_s: Any, rounds: Any) -> None:
    """A lock that passes between machines needs the log each time. So does the renewal of a lease need the leader."""
    connections = {node: Connection(cluster / f"node{node}/http.sock") for node in NODES}
    while True:
        for node, connection in connections.items():
            began = time.monotonic()
            with open(cluster / f"mnt{node}/locks/other", "a") as file:
                fcntl.flock(file, fcntl.LOCK_EX)
            locked = time.monotonic()
            connection.ask("/lock/renew", lease_id="other", ttl=5)
            longest_s.value = max(longest_s.value, locked - began, time.monotonic() - locked)
        rounds.value += 1
        time.sleep(0.02)


class Probe:
    def __init__(self, cluster: Path, coordctl: Path, stack: ExitStack) -> None:
        self.cluster, self.stack = cluster, stack
        self.longest_s: Any = multiprocessing.Value("d")
        self.rounds: Any = multiprocessing.Value("q")
        self.holders = [self.hold(coordctl, node) for node in NODES]
        self.user = multiprocessing.Process()

    def hold(self, coordctl: Path, node: int) -> "subprocess.Popen[bytes]":
        """The command ends when its lock is lost, or its input is closed."""
        command = [str(coordctl), "--cluster", str(self.cluster / f"mnt{node}"), "lock", "run", f"other-{node}", "cat"]
        holder = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        self.stack.enter_context(holder)
        assert holder.stdin is not None and holder.stdout is not None
        holder.stdin.write(b"\n")
        holder.stdout.readline()
        return holder

    def start(self) -> None:
        connection = Connection(self.cluster / "node1/http.sock")
        connection.ask("/lock/acquire", lock_id="other-leased", lease_id="other", ttl=5)
        connection.close()
        self.user = multiprocessing.Process(target=use_cluster, args=(self.cluster, self.longest_s, self.rounds))
        self.user.start()
        self.stack.callback(self.stop)

    def stop(self) -> None:
        self.user.kill()
        self.user.join()

    def take_longest_s(self) -> float:
        """Waits for the calls that are under way."""
        rounds = self.rounds.value
        while self.rounds.value < rounds + 2 and self.user.is_alive():
            time.sleep(0.01)
        longest_s, self.longest_s.value = self.longest_s.value, 0
        return float(longest_s)

    def holds_locks(self) -> bool:
        return all(holder.poll() is None for holder in self.holders)
