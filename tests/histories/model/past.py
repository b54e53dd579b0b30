"""The history of values."""

import math

from model.rules import Finding, rule

CLOCKS_S = 0.05  # by so much the cluster's time may differ from that of the test


@rule("V28", "V29", "V35")
def a_past_moment_has_the_tree_of_that_time(h):
    """Between two changes of a writer, its directory is what the first one has stored."""
    for name, changes in h.by("name", "kept_change").items():
        begins = [change.began for change in changes] + [math.inf]
        for read in (read for read in h.calls("past_read") if read.ok and h.judges(read)):
            seen = read.trees.get(name, {})
            if read.at < begins[0] - CLOCKS_S and seen:
                yield Finding(f"{name} is in the past before it was made", [changes[0], read], "early")
            for change, until in zip(changes, begins[1:]):
                if change.ok and change.ended + CLOCKS_S < read.at < until - CLOCKS_S and seen != change.tree:
                    yield Finding(f"the past of {name} is {seen}", [change, read], "other tree")


@rule("V28")
def a_past_moment_never_changes(h):
    """All reads of one moment agree, also about changes that were under way or have failed."""
    for reads in h.by("moment", "past_read").values():
        answered = [read for read in reads if read.ok]
        for read in answered[1:]:
            if h.judges(read) and read.trees != answered[0].trees:
                yield Finding("two reads of one moment differ", [answered[0], read])
