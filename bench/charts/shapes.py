#!/usr/bin/env python3
"""shapes.py - checks that a run of bench/scenarios.sh has the shapes that the captions of choosing.md describe.

usage: shapes.py FIGURES...

The figures of a machine differ from day to day, so each shape is a bound on the ratio of two medians of one run.
Prints a line for each shape, with its ratios. The exit status is 1 if a shape is missed. A shape whose figures were not
measured, such as those of a system that is not installed, is left out.
"""

import sys
from math import inf
from pathlib import Path
from typing import NamedTuple


class Shape(NamedTuple):
    """`top` / `bottom` is between `least` and `most`, with each word of `each` in place of {}."""

    text: str
    top: str
    bottom: str
    least: float
    most: float
    each: str = "-"


SHAPES = [
    # locks.svg
    Shape("a lock takes less time than in durable Redis",
          "coordfs lock_{}c_p50", "redis lock_{}c_p50", 0, 0.8, "1 16 64"),
    Shape("a lock takes less than a tenth of etcd's time",
          "coordfs lock_{}c_p50", "etcd lock_{}c_p50", 0, 0.1, "1 16 64"),
    Shape("a lock takes about as long as in an empty FUSE",
          "coordfs lock_1c_p50", "fuse-floor lock_1c_p50", 0.5, 2),
    Shape("one lock: more grants than durable Redis",
          "coordfs handover_8c_rate", "redis handover_8c_rate", 1.5, inf),
    Shape("one lock: ten times the grants of etcd",
          "coordfs handover_8c_rate", "etcd handover_8c_rate", 10, inf),
    Shape("one lock: each grant goes to another client",
          "coordfs handover_8c_changes", "coordfs handover_8c_rate", 0.9, 1.1),
    Shape("one lock: Redis that is not durable mostly grants it to the last holder",
          "redis-everysec handover_8c_changes", "redis-everysec handover_8c_rate", 0, 0.5),
    # locks-nodes.svg
    Shape("more nodes do not slow one client",
          "nodes-{} lock_1c_p50", "nodes-1 lock_1c_p50", 0.5, 1.5, "3 5 7"),
    Shape("more nodes slow a lock that all want",
          "nodes-{} handover_8c_p50", "nodes-1 handover_8c_p50", 1.5, inf, "3 5 7"),
    Shape("one lock for all is slowest",
          "coordfs handover_{}c_rate", "coordfs lock_{}c_rate", 0, 0.33, "2 8 64"),
    # queues.svg
    Shape("a push is quickest at the leader",
          "push-leader queue_1p_put_p50", "push-{} queue_1p_put_p50", 0.5, 1, "owner other"),
    Shape("the queue's owner has no advantage",
          "push-owner queue_1p_put_p50", "push-other queue_1p_put_p50", 0.8, 1.25),
    Shape("more producers push more",
          "coordfs queue_{}p_rate", "coordfs queue_1p_rate", 1.5, inf, "4 16 64"),
    Shape("messages are about as many as in durable Redis",
          "coordfs queue_{}p_rate", "redis queue_{}p_rate", 0.4, 1.6, "1 4 16 64"),
    Shape("messages are more than in Valkey with as many synced copies",
          "coordfs queue_{}p_rate", "valkey queue_{}p_rate", 1, inf, "1 16 256"),
    Shape("messages are more than in NATS",
          "coordfs queue_{}p_rate", "nats queue_{}p_rate", 1, inf, "1 16"),
    Shape("few producers: Redis is several times faster if it need not be durable",
          "coordfs queue_{}p_rate", "redis-everysec queue_{}p_rate", 0, 0.33, "1 4"),
    Shape("more queues do not help",
          "queues-{} queue_16p_rate", "queues-1 queue_16p_rate", 0.5, 1.25, "4 16"),
    Shape("more nodes on the same cores do not help queues",
          "nodes-{} queue_16p_rate", "nodes-1 queue_16p_rate", 0, 0.8, "3 5 7"),
    # values.svg
    Shape("a hit needs no daemon",
          "coordfs read_1c_p50", "nokcache read_1c_p50", 0, 0.1),
    Shape("a miss takes longer than a hit with nokcache",
          "coordfs value_miss_p50", "nokcache read_1c_p50", 1, inf),
    Shape("a miss takes longer than a GET",
          "coordfs value_miss_p50", "redis value_miss_p50", 1, inf),
    Shape("a write takes longer than a miss",
          "coordfs value_take_p50", "coordfs value_miss_p50", 1.5, inf),
    Shape("values: more calls than durable Redis",
          "coordfs value_{}_12c_rate", "redis value_{}_12c_rate", 1, inf, "mix uniform"),
    Shape("values: about as many calls as Redis that is not durable",
          "coordfs value_{}_12c_rate", "redis-everysec value_{}_12c_rate", 0.5, 2, "mix uniform"),
    # growth.svg
    Shape("three nodes carry more than one, but not in proportion",
          "machines-3 queue_rate", "machines-1 queue_rate", 1.3, 3),
    Shape("seven nodes carry more than three, but not in proportion",
          "machines-7 queue_rate", "machines-3 queue_rate", 1.2, 2.3),
    Shape("clients add to what three servers carry",
          "clients-{} queue_rate", "clients-0 queue_rate", 1.2, inf, "4 8 12"),
    Shape("about eight busy clients saturate three servers",
          "clients-12 queue_rate", "clients-8 queue_rate", 0.8, 1.2),
    Shape("lists carry several times as much",
          "coordfs lists_rate", "machines-3 queue_rate", 5, inf),
    Shape("four clusters carry about four times as much as one",
          "clusters-4 queue_rate", "clusters-1 queue_rate", 3.5, 4.5),
    Shape("the leader is the busiest machine",
          "{} queue_cpu_leader", "{} queue_cpu_voter", 0.95, inf, "machines-7 clients-12"),
]


def read_medians(paths: list[str]) -> dict[str, float]:
    lines = [line for path in paths for line in Path(path).read_text().splitlines()]
    rows = [line.split() for line in lines if line.strip() and not line.startswith("#")]
    return {f"{who} {metric}": float(median) for who, metric, median, *_ in rows}


def judge(shape: Shape, medians: dict[str, float]) -> tuple[str, str]:
    """Returns the verdict, and the ratios as text."""
    try:
        ratios = [medians[shape.top.format(x)] / medians[shape.bottom.format(x)] for x in shape.each.split()]
    except KeyError as missing:
        return "left out", f"there is no {missing}"
    verdict = "ok" if all(shape.least <= ratio <= shape.most for ratio in ratios) else "MISSED"
    return verdict, f"{' '.join(f'{ratio:.3g}' for ratio in ratios)}, wanted {shape.least} to {shape.most}"


def main() -> int:
    if len(sys.argv) < 2 or sys.argv[1].startswith("-"):
        print(__doc__, file=sys.stderr)
        return 2
    try:
        medians = read_medians(sys.argv[1:])
    except (OSError, ValueError) as error:
        print(f"shapes.py: these are no figures of bench/scenarios.sh: {error}", file=sys.stderr)
        return 2
    missed = False
    for shape in SHAPES:
        verdict, ratios = judge(shape, medians)
        print(f"{verdict:8} {shape.text}: {ratios}")
        missed |= verdict == "MISSED"
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
