"""kill_steps GROUP STRIDE STEPS HERE THERE - runs the scenarios of a group with a kill at each STRIDE-th step.

GROUP is a module of this directory, STEPS the file of kill_at.c, HERE the victim's mount, THERE another one.
"""

import collections
import faulthandler
import importlib
import os
import re
import sys
import traceback

from rounds import LIMIT_S, Round, steps_left

NEVER = 1 << 30


def run(scenario, step, *where):
    faulthandler.dump_traceback_later(3 * LIMIT_S, exit=True)
    with Round(step, *where) as r:
        try:
            scenario(r)
        except Exception as e:
            line = next(f for f in reversed(traceback.extract_tb(e.__traceback__)) if "rounds" not in f.filename)
            print(f"{scenario.__name__}, step {step}, line {line.lineno}: {e!r}")
            r.is_wrong = True
    return r


def kill_at_each_step(scenario, stride, counts, *where):
    """A run without a kill counts the steps. The last three are those of settle(), after its request was read."""
    r = run(scenario, NEVER, *where)
    for step in range(r.steps - 3, 0, -stride):
        if r.is_wrong:
            break
        r = run(scenario, step, *where)
        counts.update({"kills": int(r.was_killed), "with an error": int(r.has_failed)})
    counts.update({"scenarios": 1, "wrong": int(r.is_wrong)})


def main(group, stride, steps_file, here, there):
    left, counts = steps_left(steps_file), collections.Counter()
    for scenario in importlib.import_module(group).SCENARIOS:
        if re.search(os.environ.get("COORDFS_SCENARIOS", ""), scenario.__name__):
            kill_at_each_step(scenario, int(stride), counts, left, here, there)
    print(", ".join(f"{n} {what}" for what, n in counts.items()))
    # Not sys.exit(): a thread of a wrong scenario may never end.
    os._exit(counts["wrong"] > 0 or counts["kills"] < counts["scenarios"])


main(*sys.argv[1:])
