#!/usr/bin/env python3
"""cache_lru.py - compares a node's cache, which has room for a tenth of the values, with an ideal LRU cache.

usage: cache_lru.py STEPS HERE THERE STATUS    HERE and THERE are an empty directory in cache/ through two mounts;
                                               STATUS is status/cache of the first one

Values are read, and some written, with frequencies by Zipf's law. Each read must get what was written, and so must
the other node at the end. The cache may have more misses than an ideal LRU cache in at most 2 of 100 steps. A client
asks for the right to write only at a write, and gives up each right that it has not used for IDLE_S. So does its ideal.
"""

import collections
import concurrent.futures
import itertools
import json
import math
import os
import random
import sys
import time

STEPS, HERE, THERE, STATUS = int(sys.argv[1]), *sys.argv[2:]
VALUES = 850
SIZES = 4000, 15000, 15000, 15000  # used in turn; the kernel caches pages of the first size
WARM = 500  # steps that fill the cache, and are not counted
LINE_BYTES = 256  # CACHE_LINE_OVERHEAD of core/cache/caches.h
IDLE_S = 5  # IDLE_MS of core/cache/idle.c

rng = random.Random(1)
written = [0] * VALUES


def size(i):
    return SIZES[i % len(SIZES)]


def text(i):
    return (b"%d %d " % (i, written[i])).ljust(size(i), b".")


def read(dir, i):
    with open(f"{dir}/{i}", "rb", buffering=0) as f:
        assert f.read(size(i) + 1) == text(i), i


def create(i):
    with open(f"{HERE}/{i}", "wb", buffering=0) as f:
        f.write(text(i))


def write(i):
    written[i] += 1
    with open(f"{HERE}/{i}", "r+b", buffering=0) as f:
        f.write(text(i))


def status():
    with open(STATUS) as f:
        return json.load(f)


def is_client():
    with open(os.path.join(os.path.dirname(STATUS), "raft")) as f:
        return json.load(f)["role"] == "client"


def ideal_misses(steps, room, idle_s):
    lines, used, misses = collections.OrderedDict(), 0, []  # of each value: when it was last used, and last written
    for i, is_write, began, ended in steps:
        was_used, was_written = lines.get(i, (0, -math.inf))
        may_read = i in lines and ended - was_used <= idle_s
        may_write = ended - was_written <= idle_s
        misses.append((not may_read) + (is_write and not may_write))
        used += (i not in lines) * (LINE_BYTES + size(i))
        lines[i] = began, began if is_write else was_written
        lines.move_to_end(i)
        while used > room:
            used -= LINE_BYTES + size(lines.popitem(last=False)[0])
    return misses


def step(i, is_write):
    began = time.monotonic()
    if is_write:
        write(i)
    else:
        read(HERE, i)
    return i, is_write, began, time.monotonic()


def main():
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(create, range(VALUES)))
    room = status()["cache_size"]
    assert 0.08 < room / sum(map(size, range(VALUES))) < 0.11
    weights = list(itertools.accumulate(1 / (i + 1) for i in range(VALUES)))
    order = rng.sample(range(VALUES), VALUES)  # so that neighbours differ in frequency
    steps = [order[i] for i in rng.choices(range(VALUES), cum_weights=weights, k=STEPS + WARM)]
    done = [step(i, False) for i in steps[:WARM]]
    before = status()["counters"]["misses"]
    done += [step(i, rng.random() < 0.05) for i in steps[WARM:]]
    misses = (status()["counters"]["misses"] - before) / STEPS
    ideal = sum(ideal_misses(done, room, IDLE_S if is_client() else math.inf)[WARM:]) / STEPS
    print(f"{100 - 100 * misses:.1f} % hits, {100 - 100 * ideal:.1f} % of an ideal LRU")
    assert misses <= ideal + 0.02
    for i in range(VALUES):
        read(THERE, i)


main()
