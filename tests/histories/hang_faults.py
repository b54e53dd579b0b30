"""Faults under which every coordd runs and answers, so that only the work shows that something is wrong."""

import os
import subprocess
import time

from calls.hangs import FreeLock
from history import OUTAGE, SESSION
from model.hangs import noticed_after
from rig.system import wait_until

REPORT_S = 15


def hold_disk_writes(m):
    """Stops the threads of coordd at their next write to the log, until the returned process ends. Its loop goes on."""
    pid = m.daemon()
    threads = ",".join(thread for thread in os.listdir(f"/proc/{pid}/task") if int(thread) != pid)
    return subprocess.Popen(["strace", "-qq", "-p", threads, "-o", os.devnull, "-e", "trace=pwritev2",
                             "-e", "inject=pwritev2:delay_enter=60s"], stderr=subprocess.DEVNULL)


def reports_forwarding(m):
    report = m.get("/problems", seconds=2)
    if report and report.get("cut"):  # the stuck queues of the programs have left no room for warnings
        return 'coordfs_problem{problem="member_forwarded"' in (m.get("/metrics", seconds=2) or "")
    return report and any(problem["problem"] == "member_forwarded" for problem in report["problems"])


class HangFaults:
    """A part of Faults."""

    def hung_disks(self, _):
        """A majority of the servers answers heartbeats, and commits nothing."""
        servers = self.cluster.servers
        hung, asked = self.random.sample(servers, len(servers) // 2 + 1), self.random.choice(servers)
        self.fault.is_partial = True
        self.harm(self.cluster.machines, OUTAGE)
        self.harm(hung, SESSION)
        tracers = [hold_disk_writes(m) for m in hung]
        seconds = noticed_after(self.run.mix) + 1.5
        caller = self.run.fork(asked, lambda: FreeLock(self.run, asked, 0).take_for(seconds))
        time.sleep(seconds)
        if any(tracer.poll() for tracer in tracers):
            raise RuntimeError("strace cannot attach to coordd")
        for tracer in tracers:
            tracer.kill()
            tracer.wait()
        self.run.wait_for([caller], 60)

    def closed_ports(self, _):
        """Two servers can only dial out. The cluster is split until they have done so, and then works."""
        machines, closed = self.cluster.machines, self.random.sample(self.cluster.servers, 2)
        self.fault.is_partial = True
        self.harm(machines, OUTAGE)
        self.harm(closed + self.cluster.clients, SESSION)
        self.cluster.close_ports(closed)
        self.fault.is_unreported = not wait_until(lambda: all(map(reports_forwarding, machines)), REPORT_S, every=0.2)
        self.run.probe(machines)
