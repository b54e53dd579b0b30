"""Values. A write is *certain* if it has returned and no fault may have lost it.

The other writes may take effect or not, at any time, and may be seen before they are lost. They are left out, together
with the reads that saw them.
"""

from calls.services import COUNTER
from history import LOSES_WRITES, PAUSED
from model.linearizable import ANY, SOME, Step, first_impossible
from model.rules import Finding, rule

SLACK_S = 0.7  # beyond --writeback, for a busy computer


def is_certain(h, write, syncs=()):
    is_synced = write.synced or any(sync.ok and sync.began > write.end for sync in syncs)
    saved = h.after_calm(write.machine, write.end, h.mix.writeback + SLACK_S)
    return h.judges(write, C3=not write.ok, C12=h.harmed(write.machine, write.began, write.end, [PAUSED]),
                    V5=not is_synced and h.harmed(write.machine, write.began, saved, LOSES_WRITES))


def meets_a_waking_coordd(h, read):
    """Just after a long pause of coordd, the kernel may still have an old small value: see coordfs(5)."""
    return read.way in ("file", "old descriptor") and read.key != "values/large" and any(
        read.machine in fault.woken and read.began < fault.mended + 0.5 and fault.mended < read.end
        for fault in h.faults if fault.woken)


def steps_of(h, calls):
    syncs = [call for call in calls if call.op == "sync"]
    writes = [call for call in calls if call.op == "write"]
    certain = {write.id: write for write in writes if is_certain(h, write, syncs)}
    doubtful = [write for write in writes if write.id not in certain]
    left_out = {write.value for write in doubtful} - {None}

    def may_follow(call, these):
        """May one of these writes be the last before the call? A call that has timed out takes effect in a calm."""
        def is_replaced(write):
            settled = h.settled(write)
            return any(not w.refused and settled < w.began and w.end < call.began for w in certain.values())

        return any(write.began < call.end and not is_replaced(write) for write in reversed(these))

    removals = [write for write in doubtful if write.value is None]
    in_steps = [write for write in doubtful if write.in_steps]

    def meets_a_creation(call):
        """That takes the name first, and shows the value only when it has its bytes."""
        return any(write.way in ("http", "file") and write.value and not write.refused
                   and write.began < call.end and call.began < write.end for write in writes)

    def needs(call, word):
        """The value that must be there for a call that has found this word."""
        if word is None:
            return ANY if may_follow(call, removals + in_steps) else None
        if word == SOME:
            return ANY if may_follow(call, doubtful) else SOME
        if word.startswith("<"):  # no whole value
            return ANY if may_follow(call, in_steps) else word
        return ANY if word in left_out else word

    for call in calls:
        if call.op == "read" and call.ok:
            needed = needs(call, call.value)
            if h.judges(call, V23=meets_a_waking_coordd(h, call), V5=needed is ANY):
                yield Step(call.began, call.end, needed, ANY, call)
        elif call.id in certain and not call.refused:
            yield Step(call.began, call.end, needs(call, call.old) if "old" in call else ANY, call.value, call)
        elif call.id in certain and call.old == SOME:  # the name was missing
            yield Step(call.began, call.end, needs(call, None), ANY, call)
        elif call.id in certain and call.old is None and not meets_a_creation(call):  # the name was taken
            yield Step(call.began, call.end, needs(call, SOME), ANY, call)


def contradictions(h, is_key):
    for key, calls in h.by("key", "read", "write", "sync").items():
        if is_key(key) and (impossible := first_impossible(list(steps_of(h, calls)))):
            call, possible = impossible[0].call, impossible[1]
            words = {*possible, call.value, call.old}
            earlier = [c for c in calls if c.began < call.end and c.op != "read" and not c.refused]
            related = [c for c in earlier if c.value in words - {None} or c in earlier[-3:]]
            found = call.value if call.op == "read" else call.old
            yield Finding(f"a {call.op} of {key} found {found}, but it had {' or '.join(map(str, possible))}",
                          related[-6:] + [call])


@rule("V1", "V2", "V8", "V23")
def values_are_linearizable(h):
    """Reads, writes, conditional writes and changes of names happen in one order, on all machines."""
    yield from contradictions(h, lambda key: key.startswith("values/"))


@rule("V7")
def a_holder_reads_the_last_update(h):
    """Programs that read and write a value under one lock lose no update."""
    yield from contradictions(h, lambda key: key in ("locked", COUNTER))


@rule("V4", "V5", "V6")
def a_write_is_safe_or_reported(h):
    """A write is safe after --writeback, and once an fsync or mv of the value has succeeded."""
    yield from contradictions(h, lambda key: key.startswith("own/"))


@rule("V3")
def a_listing_is_never_of_an_empty_tree(h):
    """A listing may be old, but has the names that were there before its node started."""
    for listing in h.calls("listing"):
        if listing.ok and h.judges(listing) and not listing.has_values:
            yield Finding("cache/ lacks a directory that was never removed", [listing])


@rule()
def appends_stay_in_order(h):
    """O_APPEND writes at the true end, once."""
    for log in (log for log in h.calls("whole_log") if log.ok):
        position = {word: n for n, word in enumerate(log.words)}
        appends = [append for append in h.calls("append") if is_certain(h, append)]
        for append in appends:
            if (count := log.words.count(append.value)) != 1:
                yield Finding(f"the log has {append.value} {count} times", [append])
        appends = [append for append in appends if append.value in position]
        for a, b in out_of_order(appends, lambda append: position[append.value]):
            yield Finding(f"the log has {b.value} before {a.value}", [a, b])


@rule()
def a_counter_repeats_no_number(h):
    """/cache/add is one step for all nodes."""
    for a, b in out_of_order([add for add in h.calls("add") if h.judges(add, C3=not add.ok)], lambda add: add.number):
        yield Finding(f"the counter gave {a.number} and then {b.number}", [a, b])


def out_of_order(calls, number):
    """Yields pairs of calls with the same number, or of which the later one has the smaller number."""
    latest = previous = None  # among the calls with smaller numbers, the one that began last
    for call in sorted(calls, key=number):
        if previous and number(previous) == number(call):
            yield previous, call
        elif latest and call.end < latest.began:
            yield call, latest
        if not latest or call.began > latest.began:
            latest = call
        previous = call
