#!/usr/bin/env python3
"""history.py - what a history costs, on a running cluster of mount-cluster.sh. Run it as root.

put      a synced write over HTTP, by turns in a directory without a history and in one with it
past     a read in history/, by turns of a history with 1,000 entries and of one with 100,000
counter  rewrites a value all the time, and compares node 1's memory when the history is full with that at the end

Prints lines `WHO METRIC VALUE UNIT`, as the scripts of bench/ do. A ratio is the median of the ratios of all pairs.
"""

import argparse
import datetime
import http.client
import json
import os
import random
import shutil
import socket
import statistics
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

NAMES = 49  # in a directory, whose move makes 100 entries


class Node:
    def __init__(self, cluster: Path) -> None:
        self.dir, self.mount = cluster / "node1", cluster / "mnt1"
        self.connection = http.client.HTTPConnection("localhost")
        self.connection.sock = socket.socket(socket.AF_UNIX)
        self.connection.sock.connect(str(self.dir / "http.sock"))
        self.directories: list[tuple[str, bool]] = []

    def ask(self, path: str, **fields: object) -> Any:
        self.connection.request("POST", path, json.dumps(fields).encode())
        answer = self.connection.getresponse()
        body = answer.read()
        if answer.status != 200:
            sys.exit(f"history.py: {path}: {body.decode()}")
        return json.loads(body)

    def make(self, name: str, is_kept: bool) -> Path:
        directory = self.mount / "cache" / f"bench-{name}"
        directory.mkdir()
        if is_kept:
            self.ask("/history/set", key=directory.name, keep=86400)
        self.directories.append((directory.name, is_kept))
        return directory

    def clear(self) -> None:
        while self.directories:
            name, is_kept = self.directories.pop()
            if is_kept:
                self.ask("/history/set", key=name, keep=0)
            shutil.rmtree(self.mount / "cache" / name)

    def history(self, directory: Path) -> Any:
        return self.ask("/history/changes", key=f"{directory.name}/none")["histories"][0]

    def memory_kib(self) -> int:
        status = Path(f"/proc/{(self.dir / 'coordd.pid').read_text().strip()}/status").read_text()
        return int(status.partition("RssAnon:")[2].split()[0])


def compare(metric: str, pairs: int, **measures: Callable[[], object]) -> None:
    """Each of the two measures is first equally often."""
    times: dict[str, list[float]] = {who: [] for who in measures}
    for pair in range(pairs):
        for who in sorted(measures, reverse=pair % 2 == 0):
            began = time.perf_counter()
            measures[who]()
            times[who].append(time.perf_counter() - began)
    for who, taken in times.items():
        print(f"{who} {metric}_p50 {statistics.median(taken) * 1e6:.0f} us")
    ratio = statistics.median(second / first for first, second in zip(*times.values()))
    print(f"{'/'.join(reversed(measures))} {metric}_p50 {ratio:.3f} x")


def put(node: Node, options: argparse.Namespace) -> None:
    plain, kept = node.make("plain", False), node.make("kept", True)
    compare("put", options.pairs, plain=lambda: node.ask("/cache/write", key=f"{plain.name}/x", value="x" * 1024),
            kept=lambda: node.ask("/cache/write", key=f"{kept.name}/x", value="x" * 1024))


def reader_of(node: Node, entries: int) -> Callable[[], object]:
    """Makes a history with about so many entries. The result reads a value at a random moment of it."""
    top = node.make(str(entries), True)
    (top / "0").mkdir()
    for name in range(NAMES):
        node.ask("/cache/write", key=f"{top.name}/0/{name}", value="x")
    places = []
    for move in range(1, entries // 100):
        (top / str(1 - move % 2)).rename(top / str(move % 2))
        time.sleep(0.003)  # the cluster's clock has milliseconds
        moment = datetime.datetime.now(datetime.timezone.utc).isoformat()
        places.append(node.mount / "history" / moment / top.name / str(move % 2))
        time.sleep(0.003)
    print(f"{entries} entries {node.history(top)['entries']} entries")
    return lambda: (random.choice(places) / str(random.randrange(NAMES))).read_bytes()


def past(node: Node, options: argparse.Namespace) -> None:
    compare("past_read", options.pairs, short=reader_of(node, 1000), long=reader_of(node, options.entries))


def counter(node: Node, options: argparse.Namespace) -> None:
    top = node.make("counter", True)
    began, count, peaks = time.monotonic(), 0, [0, 0]
    print(f"before memory {node.memory_kib()} KiB")
    with open(top / "n", "wb", buffering=0) as file:
        while (share := (time.monotonic() - began) / options.seconds) < 1:
            count += 1
            os.pwrite(file.fileno(), b"%-1024d" % count, 0)
            os.fsync(file.fileno())
            if count % 100 == 0:
                peaks[share > 0.5] = max(peaks[share > 0.5], node.memory_kib())
    history = node.history(top)
    print(f"counter writes {count} writes\ncounter history {history['bytes'] / history['max_bytes']:.3f} full")
    print(f"first_half memory {peaks[0]} KiB\nsecond_half memory {peaks[1]} KiB")


def main() -> None:
    parts = {"put": put, "past": past, "counter": counter}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cluster", type=Path, help="the directory of the cluster")
    parser.add_argument("--only", choices=parts, action="append", help="a part; default all")
    parser.add_argument("--pairs", type=int, default=5000)
    parser.add_argument("--entries", type=int, default=100000, help="of the longer history")
    parser.add_argument("--seconds", type=float, default=600, help="of the counter")
    options = parser.parse_args()
    node = Node(options.cluster)
    for name in options.only or parts:
        try:
            parts[name](node, options)
        finally:
            node.clear()


main()
