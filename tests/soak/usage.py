"""The memory, descriptors and disk of each machine, and whether they are flat."""

import os
from collections import defaultdict
from pathlib import Path

from churn import kib_of, status_of
from rig.machine import Machine
from rig.system import family

# By so much a mean may grow, besides a tenth. A server's disk grows by whole files of the log.
SLACK = {"memory (KiB)": 2048, "descriptors": 8, "disk (KiB)": 16384}


def figures_of(m: Machine) -> list[int]:
    """Those of SLACK. The other processes share the memory of the supervisor or of coordd. The journal is in memory."""
    memory = sum(status_of(str(pid), "RssAnon") for pid in (m.coordd.pid, m.daemon()))
    return [memory + (m.data / "journal").stat().st_blocks // 2,
            sum(len(os.listdir(f"/proc/{pid}/fd")) for pid in family(m.coordd.pid)),
            sum(kib_of(Path(folder, file)) for folder, _, files in os.walk(m.data) for file in files)]


class Usage:
    def __init__(self, machines: list[Machine], seconds: float, file: Path) -> None:
        self.machines, self.seconds, self.file = machines, seconds, file
        self.means: defaultdict[tuple[int, str, int], tuple[float, int]] = defaultdict(lambda: (0, 0))  # and counts
        file.write_text("\t".join(["second", "machine", *SLACK]) + "\n")

    def measure(self, second: float) -> None:
        quarter = min(int(4 * second / self.seconds), 3)
        for m in self.machines:
            try:
                figures = figures_of(m)
            except (OSError, StopIteration):
                continue  # one of its processes has just ended
            with open(self.file, "a") as file:
                print(round(second), m.number, *figures, sep="\t", file=file)
            for what, figure in zip(SLACK, figures):
                mean, count = self.means[m.number, what, quarter]
                self.means[m.number, what, quarter] = mean + (figure - mean) / (count + 1), count + 1

    def is_flat(self) -> bool:
        """Prints the means of the four quarters. A quarter without a figure has 0, and is not flat."""
        are_flat = []
        print(f"  {'the mean of each quarter':25}", *(f"{quarter + 1:8}" for quarter in range(4)))
        for what, slack in SLACK.items():
            for m in self.machines:
                means = [self.means[m.number, what, quarter][0] for quarter in range(4)]
                are_flat.append(means[2] > 0 and 0 < means[3] <= 1.1 * means[2] + slack)
                print(f"  {what:13} {'server' if m.is_server else 'client'} {m.number:<4}",
                      *(f"{mean:8.0f}" for mean in means), *["is not flat"] * (not are_flat[-1]))
        return all(are_flat)
