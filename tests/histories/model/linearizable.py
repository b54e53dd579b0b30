"""Decides whether the calls on one value can have happened one after the other, each while it was under way.

The search goes through the history in order of time, and keeps every state that explains the answers so far. A call
takes effect as late as it can: only when it, or another one, returns (Lowe, "Testing for linearizability", 2017).
"""

from collections import namedtuple

ANY = object()
SOME = "*"

# A step needs the value `old`, and leaves the value `new`. With `new` ANY, it changes nothing.
Step = namedtuple("Step", "began ended old new call")


def fits(step, value):
    return step.old is ANY or step.old == value or (step.old == SOME and value is not None)


def with_reads(value, done, under_way, steps):
    """A read that fits can take effect at once, because it keeps no other call from fitting."""
    return value, done | {n for n in under_way if steps[n].new is ANY and fits(steps[n], value)}


def states_after(returning, states, under_way, steps):
    """A state is the value, and the set of calls under way that have taken effect."""
    pending = [with_reads(*state, under_way, steps) for state in states]
    seen, after = set(pending), set()
    while pending:
        value, done = pending.pop()
        if returning in done:
            after.add((value, done - {returning}))
            continue
        for n in under_way - done:
            if steps[n].new is not ANY and fits(steps[n], value):
                state = with_reads(steps[n].new, done | {n}, under_way, steps)
                if state not in seen:
                    seen.add(state)
                    pending.append(state)
    return after


def first_impossible(steps):
    """Returns None, or the first step that no order explains, and the values that were possible before it."""
    events = sorted(event for n, step in enumerate(steps) for event in [(step.began, False, n), (step.ended, True, n)])
    states, under_way = {(None, frozenset())}, set()
    for _, returns, n in events:
        if returns:
            after = states_after(n, states, under_way, steps)
            if not after:
                return steps[n], {value for value, _ in states}
            states = after
            under_way.remove(n)
        else:
            under_way.add(n)
            states = {with_reads(*state, under_way, steps) for state in states}
    return None
