"""Values and jobs whose bytes are in Redis."""

from model.rules import Finding, rule

ROOM_NOTICED_S = 3


def meets_fault(h, kind, began, ended):
    return any(fault.kind == kind for fault in h.faults_within(began, ended))


@rule()
def redis_loses_bytes_only_when_emptied(h):
    """A refused write has no effect. An acknowledged one is read whole, or is called lost after Redis was emptied."""
    writes = h.by("name", "bulk_write")
    for read in h.calls("bulk_read"):
        write, = writes[read.name]
        right = "not_found" if write.refused else "whole"
        may_be_lost = not write.refused and meets_fault(h, "redis_emptied", write.began, read.end)
        if read.ok and h.judges(read, V4=may_be_lost and read.found == "bytes_lost") and read.found != right:
            yield Finding(f"a read of {read.name} gave {read.found}", [write, read], read.found)


@rule(is_about_time=True)
def only_a_full_redis_refuses_bytes(h):
    """Writes succeed again soon after Redis has room."""
    for write in h.calls("bulk_write"):
        since = write.began - ROOM_NOTICED_S
        is_full = write.refused and meets_fault(h, "redis_full", since, write.end)
        if write.ok and h.judges(write, C11=is_full or h.harmed(write.machine, since, write.end)) and write.refused:
            yield Finding(f"{write.name} was refused, but Redis had room", [write])
