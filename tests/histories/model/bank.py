"""Commits. The serials of a key order its states, because each transfer needs the state that it has read."""

import itertools
from bisect import bisect_left

from calls.bank import TOTAL
from model.rules import Finding, rule
from model.values import meets_a_waking_coordd


def answered(h):
    return [transfer for transfer in h.calls("transfer") if transfer.ok and not transfer.refused]


def seen(h):
    """Each transfer that a reader has seen, with the read or the listing that ended first."""
    reads = {}
    for read in sorted(h.calls("balance", "receipts"), key=lambda read: read.end):
        for name in read.names or [read.name]:
            reads.setdefault(name, read)
    return [(transfer, reads[transfer.name]) for transfer in h.calls("transfer") if transfer.name in reads]


def older_reads(h, proofs):
    """A proof is a transfer, and a call by whose end it has happened. Yields each later read that lacks a transfer."""
    proofs = sorted(proofs, key=lambda proof: proof[1].end)
    for key, reads in h.by("key", "balance").items():
        of_key = [proof for proof in proofs if key in proof[0].serials]
        ends = [call.end for _, call in of_key]
        newest = list(itertools.accumulate(of_key, lambda a, b: max(a, b, key=lambda proof: proof[0].serials[key])))
        for read in (read for read in reads if read.ok and not read.torn):
            if (count := bisect_left(ends, read.began)) and h.judges(read, V23=meets_a_waking_coordd(h, read)):
                transfer, call = newest[count - 1]
                if read.serial <= transfer.serials[key] and read.name != transfer.name:
                    yield read, transfer, call


@rule("V37", "V38")
def transfers_keep_their_sum(h):
    """Balances that a commit confirms to belong together have the sum with which the accounts were opened."""
    for audit in h.calls("audit"):
        if audit.ok and not audit.refused and h.judges(audit) and sum(audit.amounts) != TOTAL:
            yield Finding(f"the accounts have {sum(audit.amounts)}, and not {TOTAL}", [audit])


@rule("V38")
def a_commit_happens_only_on_its_conditions(h):
    """No two commits replace the same state, none happens without its lock, and one that is refused changes nothing."""
    makers = {}
    for transfer in filter(h.judges, {t.id: t for t in [*answered(h), *(t for t, _ in seen(h))]}.values()):
        for key, serial in transfer.serials.items():
            if (other := makers.setdefault((key, serial), transfer)) is not transfer:
                yield Finding(f"two commits have replaced the same state of {key}", [other, transfer], "version")
        if transfer.holds_lock is False:
            yield Finding("a commit has happened without its lock", [transfer], "lock")
    for transfer, read in seen(h):
        if transfer.refused and not transfer.retried:  # an earlier try makes the next one stale
            yield Finding("a reader has seen a commit that was refused", [transfer, read], "refused")


@rule("V37")
def an_answered_commit_is_never_lost(h):
    """After its answer, each read gets the values of a commit or later ones, whichever machines fail."""
    for read, transfer, _ in older_reads(h, [(transfer, transfer) for transfer in answered(h)]):
        yield Finding(f"{read.key} lacks the commit {transfer.name}", [transfer, read])


@rule("V37")
def no_reader_sees_half_of_a_commit(h):
    """Once a reader has seen one change of a commit, no read anywhere gets an older state of any of its values."""
    for read in h.calls("balance"):
        if read.torn and h.judges(read):
            yield Finding(f"{read.key} is no whole value", [read], "torn")
    for read, transfer, first in older_reads(h, seen(h)):
        yield Finding(f"{read.key} lacks {transfer.name}, which a reader had seen", [transfer, first, read])
