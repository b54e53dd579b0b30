"""What a seed draws: the cluster, its options, the workloads and the kinds of fault.

A run has only some of each, so that its faults meet the same calls often. Seeds that follow each other take turns,
so a few of them have every workload and every fault. Any fault but trim lets a watcher use .coordfs-missed, so some
seeds have a watcher and only that fault.
"""

import random

from calls import WORKLOADS
from faults import Faults
from rig import proxy as proxies

WORKLOADS_PER_RUN = 4
FAULTS_PER_RUN = 4
TRIM_ONLY_EVERY = 12


def deal(items, count, seed):
    """The seed's items, from a deck that is shuffled again when it is used up."""
    hands = -(-len(items) // count)
    deck = random.Random(f"{items} {seed // hands}").sample(items, len(items))
    return (deck + deck)[seed % hands * count:][:count]


class Mix:
    ttl = 3
    timeo = 4
    writeback = 1
    worry_after = 4

    def __init__(self, seed, seconds, workloads=None, faults=None, proxy=None):
        draw = random.Random(seed)
        self.seed, self.seconds = seed, seconds
        self.workloads = workloads or deal(list(WORKLOADS), WORKLOADS_PER_RUN, seed)
        if not workloads and not faults and seed % TRIM_ONLY_EVERY == TRIM_ONLY_EVERY // 2:
            others = [name for name in self.workloads if name != "watcher"]
            self.workloads, faults = ["watcher", *others[:WORKLOADS_PER_RUN - 1]], ["trim"]
        self.only_trims = faults == ["trim"]
        # Upgrades and crashes are the commonest faults, and the quickest.
        self.faults = faults or ["restart", "crash", *deal(Faults.KINDS[2:], FAULTS_PER_RUN, seed)]
        self.servers = draw.choice([3] * 7 + [5])
        self.clients = draw.choice([1, 2]) if self.servers == 3 else 1
        self.has_redis = draw.random() < 0.15 or "redis_crash" in self.faults
        self.has_disks = "power_cut" in self.faults or "blackout" in self.faults
        self.options = ["--ttl", f"{self.ttl}s", "--timeo", f"{self.timeo}s", "--writeback", f"{self.writeback}s",
                        "--worry-after", f"{self.worry_after}s", "--delegation", draw.choice(["on", "on", "off"])]
        snapshot_log = draw.choice(["64K", "256K", "64M"])  # a snapshot hides changes from a machine that is behind
        self.server_options = ["--snapshot-log", "64M" if self.only_trims else snapshot_log]
        drawn = draw.choice([None, None, *proxies.KINDS])
        self.proxy = proxy or (drawn if drawn and proxies.program_of(drawn) else None)

    def random(self, *purpose):
        """A generator of its own for each purpose, which draws the same in each process."""
        return random.Random(f"{self.seed} {purpose}")

    def __str__(self):
        others = ", Redis" * self.has_redis + f", {self.proxy}" * bool(self.proxy)
        return f"{self.servers}+{self.clients} machines{others}; {' '.join(self.workloads)}; {' '.join(self.faults)}"
