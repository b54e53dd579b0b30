"""What a seed draws: the cluster, its options, the workloads and the kinds of fault.

A run has only some of each, so that its faults meet the same calls often. Seeds that follow each other take turns,
so a few of them have every workload, feature and fault. Some seeds have a theme instead, which needs the same few
faults many times.
"""

import random

from calls import WORKLOADS
from faults import Faults
from redis_faults import BAD_DAYS
from rig import proxy as proxies
from rig.runtimes import LANGUAGES

WORKLOADS_PER_RUN = 4
DEALT_WORKLOADS = [name for name in WORKLOADS if name != "bank"]  # that one is light, and runs beside them
FAULTS_PER_RUN = 4
FIXED_SEEDS = 14
FOUND_SEEDS = [124973465, 831626049]  # they have found a fault, and run with the fixed ones
SERVICES_EVERY = 7  # from FIRST_WITH_SERVICES on, such a seed has the services in place of its workloads
FIRST_WITH_SERVICES = 21
SERVICE_SEEDS = [84, 154]  # an even one has Go and Python. These run with the fixed seeds
RELEASE_SERVICE_SEEDS = [49, 91]  # an odd one has all languages. These run with more than FIXED_SEEDS
THEMES_EVERY = 12
# By the seed's remainder: workloads that it must have, and its only faults, which all hit one machine.
THEMES = {
    3: (["locks", "ephemeral"], ["partition"]),  # one coordd and its callers live through several losses
    6: (["watcher"], ["trim"]),  # any other fault lets a watcher use .coordfs-missed
    9: (["jobs", "programs", "past"], ["restart", "crash"]),  # one takeover after the other
}
REDIS_EVERY = 14
DEFAULTS_EVERY = 4
NEED_NO_REDIS = ["once", "cron"]  # the rules for values and jobs allow no lost or refused bytes


def deal(items, count, seed):
    """The seed's items, from a deck that is shuffled again when it is used up."""
    hands = -(-len(items) // count)
    deck = random.Random(f"{items} {seed // hands}").sample(items, len(items))
    return (deck + deck)[seed % hands * count:][:count]


def has_turn(feature, times, among, seed):
    """True for so many seeds among each few."""
    return random.Random(f"{feature} {seed // among}").sample(range(among), among)[seed % among] < times


def fixed_seeds(count):
    others = FOUND_SEEDS + SERVICE_SEEDS + RELEASE_SERVICE_SEEDS * (count > FIXED_SEEDS)
    return list(dict.fromkeys([*range(count), *others]))


class Mix:
    writeback = 1  # the default
    worry_after = 4  # also with the defaults: a run would have to wait for minutes until the status comes to rest

    def __init__(self, seed, seconds, workloads=None, faults=None, proxy=None, services=None):
        draw = random.Random(seed)
        self.seed, self.seconds = seed, seconds
        # The few seeds with the defaults take their own turns, so that they have every workload too.
        hand = seed // DEFAULTS_EVERY if seed % DEFAULTS_EVERY == 2 else seed
        self.workloads = workloads or deal(DEALT_WORKLOADS, WORKLOADS_PER_RUN, hand)
        rounds, place = divmod(seed, THEMES_EVERY)
        self.has_one_victim = not workloads and not faults and place in THEMES
        if self.has_one_victim:
            needed, faults = THEMES[place]
            self.workloads = list(dict.fromkeys(needed + self.workloads))[:WORKLOADS_PER_RUN]
        elif not workloads and not faults and seed % REDIS_EVERY == REDIS_EVERY - 1:
            faults = BAD_DAYS
        self.has_bulk = any(kind in BAD_DAYS for kind in faults or ())
        if self.has_bulk:
            self.workloads = workloads or NEED_NO_REDIS
        self.services = services or []
        if not workloads and not services and seed >= FIRST_WITH_SERVICES and seed % SERVICES_EVERY == 0:
            self.services = LANGUAGES if seed % 2 else ["go", "python"]
        if self.services:
            self.workloads = workloads or []
        if not workloads and not self.services and not self.has_bulk and has_turn("bank", 2, 3, seed):
            self.workloads = [*self.workloads, "bank"]
        turn = seed - rounds * len(THEMES) - sum(theme < place for theme in THEMES)
        self.only_trims = faults == ["trim"]
        # Upgrades and crashes are the commonest faults, and the quickest.
        self.faults = faults or ["restart", "crash", *deal(Faults.KINDS[2:], FAULTS_PER_RUN, turn)]
        self.servers = draw.choice([3] * 7 + [5])
        self.clients = draw.choice([1, 2]) if self.servers == 3 else 1
        self.has_redis = draw.random() < 0.15 or "redis_crash" in self.faults or self.has_bulk
        self.has_disks = "power_cut" in self.faults or "blackout" in self.faults
        self.has_defaults = seed % DEFAULTS_EVERY == 2 and not self.has_bulk  # those faults outlast --timeo
        self.ttl, self.timeo = (5, 30) if self.has_defaults else (3, 4)
        self.options, self.server_options = ["--worry-after", f"{self.worry_after}s"], []
        if not self.has_defaults:
            self.options += ["--ttl", f"{self.ttl}s", "--timeo", f"{self.timeo}s",
                             "--delegation", draw.choice(["on", "on", "off"])]
            snapshot_log = draw.choice(["64K", "256K", "64M"])  # a snapshot hides changes from a machine that is behind
            self.server_options = ["--snapshot-log", "64M" if self.only_trims else snapshot_log]
        has_proxy = "locks" in self.workloads or has_turn("proxy", 1, 3, seed)
        self.proxy = proxy or (deal(list(proxies.KINDS), 1, seed)[0] if has_proxy else None)
        self.is_supervised = has_turn("supervisor", 4, 5, seed)  # otherwise a paused coordd wakes, and is not replaced
        self.has_rules = has_turn("rules", 1, 2, seed)
        self.has_restore = has_turn("restore", 1, 3, seed)

    def features(self):
        has = {"Redis": self.has_redis, self.proxy: self.proxy, "no supervisor": not self.is_supervised,
               "rules": self.has_rules, "restore": self.has_restore, "defaults": self.has_defaults}
        return [name for name in has if has[name]]

    def random(self, *purpose):
        """A generator of its own for each purpose, which draws the same in each process."""
        return random.Random(f"{self.seed} {purpose}")

    def __str__(self):
        others = "".join(f", {name}" for name in self.features())
        work = " ".join(self.workloads + self.services)
        return f"{self.servers}+{self.clients} machines{others}; {work}; {' '.join(self.faults)}"
