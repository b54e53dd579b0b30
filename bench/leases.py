#!/usr/bin/env python3
"""leases.py - the load of leases.sh.

usage: leases.py pairs client_id|lease_id|etcd PORT COUNT
       leases.py renewals LEASES SECONDS PID,PID,PID PORT PORT PORT

pairs     prints the median time of an acquire and its release, in microseconds.
renewals  renews each lease every 10 s, at one node after the other. Prints the share of a core that the processes take
          together, and the renewals and log entries per second.
"""

import base64
import http.client
import json
import os
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

PERIOD_S = 10
THREADS = 48


def connect(port: str) -> http.client.HTTPConnection:
    return http.client.HTTPConnection("127.0.0.1", int(port))


def ask(node: http.client.HTTPConnection, path: str, **fields: object) -> Any:
    node.request("POST" if fields else "GET", path, json.dumps(fields).encode() if fields else None)
    answer = node.getresponse()
    if answer.status != 200:
        sys.exit(f"leases.py: {path}: {answer.read().decode()}")
    return json.load(answer)


def pairs(how: str, port: str, count: str) -> None:
    node = connect(port)
    lease = ask(node, "/v3/lease/grant", TTL=3600)["ID"] if how == "etcd" else None
    times = []
    for _ in range(int(count)):
        began = time.perf_counter()
        if how == "etcd":
            key = ask(node, "/v3/lock/lock", name=base64.b64encode(b"pair").decode(), lease=lease)["key"]
            ask(node, "/v3/lock/unlock", key=key)
        else:
            assert ask(node, "/lock/acquire", lock_id="pair", timeout=10, **{how: "bench"})["granted"]
            ask(node, "/lock/release", lock_id="pair", **{how: "bench"})
        times.append(time.perf_counter() - began)
    print(round(statistics.median(times) * 1e6))


def busy_s(pids: str) -> float:
    ticks = 0
    for pid in pids.split(","):
        with open(f"/proc/{pid}/stat") as stat:
            ticks += sum(map(int, stat.read().rpartition(")")[2].split()[11:13]))
    return ticks / os.sysconf("SC_CLK_TCK")


def renewals(leases_text: str, seconds: str, pids: str, *ports: str) -> None:
    leases = int(leases_text)
    total = leases * int(seconds) // PERIOD_S

    def acquire(thread: int) -> None:
        node = connect(ports[thread % len(ports)])
        for i in range(thread, leases, THREADS):
            ask(node, "/lock/acquire", lock_id=f"l{i}", lease_id=f"l{i}", ttl=6 * PERIOD_S)

    def renew(thread: int) -> None:
        nodes = [connect(port) for port in ports]
        for i in range(thread, total, THREADS):
            time.sleep(max(0, began + i * PERIOD_S / leases - time.monotonic()))
            assert ask(nodes[i % len(nodes)], "/lock/renew", lease_id=f"l{i % leases}")["locks"]

    def commit() -> int:
        return int(ask(connect(ports[0]), "/raft/status")["commit"])

    with ThreadPoolExecutor(THREADS) as pool:
        list(pool.map(acquire, range(THREADS)))
        index, busy, began = commit(), busy_s(pids), time.monotonic()
        list(pool.map(renew, range(THREADS)))
    took = time.monotonic() - began
    print(f"{(busy_s(pids) - busy) / took:.3f} {total / took:.0f} {(commit() - index) / took:.1f}")


if __name__ == "__main__":
    if len(sys.argv) == 5 and sys.argv[1] == "pairs":
        pairs(*sys.argv[2:])
    elif len(sys.argv) > 5 and sys.argv[1] == "renewals":
        renewals(*sys.argv[2:])
    else:
        sys.exit(__doc__)
