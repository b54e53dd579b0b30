"""The status and the work agree, in both directions."""

from model.rules import Finding, rule
from model.status import ABSENCE

CHECKS_S = 3  # two checks of coordd, and the way to the other machines
TOO_LONG_S = 10  # a call hangs after so long, or after half of --timeo
FORGOTTEN_S = 11  # a problem whose end was lost on the way stays for so long
HANGS = ABSENCE | {"requests_hang"}
ALARMS = {"requests_hang", "member_unreachable", "member_forwarded", "dir_removed", "options_changed"}


def noticed_after(mix):
    return min(TOO_LONG_S, mix.timeo / 2) + CHECKS_S


def unreported_hangs(h, statuses):
    for fault in (fault for fault in h.faults if fault.is_unreported):
        if h.judges(fault):
            yield Finding("a machine is silent about two servers that do not reach each other", [fault], "link")
    for call in h.calls("free_lock"):
        for status in statuses:
            # The problem may end just before the caller has its answer.
            if call.began + noticed_after(h.mix) < status.began and status.end < call.end - 0.5:
                if h.judges(status) and not HANGS & set(status.problems):
                    yield Finding("the status is silent about a call that hangs", [call, status], "silent")


def meets_restart_of_server(h, status):
    """A restart closes the server's connections, so it really is unreachable until the others have dialled again."""
    return any(fault.began < status.end and status.began < fault.end + CHECKS_S
               and any(number in h.servers for number, *_ in fault.restarted)
               for fault in h.faults if fault.restarted)


def false_alarms(h, statuses):
    for status in statuses:
        justified = {"member_unreachable"} if meets_restart_of_server(h, status) else set()
        alarms = sorted((ALARMS - justified) & set(status.problems))
        since = status.began - FORGOTTEN_S
        if h.judges(status, C10=h.in_failover(since, status.end), C11=h.harmed_a_server(since, status.end)
                    or h.harmed(status.machine, since, status.end)) and alarms:
            yield Finding(f"a cluster that is only busy reports {', '.join(alarms)}", [status], "false alarm")


@rule(is_about_time=True)
def the_status_follows_the_work(h):
    """A call that hangs is a problem on every machine within seconds, and a cluster that is only busy has none."""
    statuses = [status for status in h.calls("status") if status.ok]
    yield from unreported_hangs(h, statuses)
    yield from false_alarms(h, statuses)
