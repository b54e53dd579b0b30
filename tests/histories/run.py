"""One run: starts the cluster and the callers of a mix, injects its faults, and lets all come to rest."""

import os
import re
import signal
import time
import traceback

from calls import BEHIND_A_PROXY, WORKLOADS
from calls.bulk import Bulk
from calls.caller import NICENESS
from calls.majority import Majority
from calls.restricted import Restricted
from calls.services import Bystander, Service
from calls.status import Status
from calls.timing import Schedule
from faults import Faults
from history import ANY_HARM, FROZEN, HUNG, PAUSED, SESSION, SLOW, Entry, History, Recorder
from rig.cluster import Cluster
from rig.system import checked, family, libc, now, send, wait_until

RECOVERY_S = 40
STALL_S = 0.4
CLONE_NEWNET = 0x40000000


class NoRecovery(Exception):
    pass


class Run:
    def __init__(self, mix, programs, disk_program, logs):
        self.mix = mix
        self.cluster = Cluster(mix, programs, disk_program, logs)
        self.file = logs / "history"
        self.recorder = Recorder(self.file)
        self.roles = [role for name in mix.workloads for role in WORKLOADS[name]]
        self.roles += [Bulk] * mix.has_bulk + [Service, Bystander] * bool(mix.services)
        self.roles += BEHIND_A_PROXY * bool(mix.proxy) + [Restricted] * mix.has_rules + [Status]
        self.callers = {}  # (role, machine, index): pid
        self.forks = 0
        self.began = time.time()
        self.schedule = Schedule.shared()

    def fork(self, machine, work):
        self.forks += 1
        if pid := os.fork():
            return pid
        try:
            os.setpgid(0, 0)
            os.nice(NICENESS)
            if machine:
                checked(libc.setns(os.open(machine.network, os.O_RDONLY | os.O_CLOEXEC), CLONE_NEWNET))
            work()
        except Exception:
            self.recorder.begin("mistake", text=traceback.format_exc())
        finally:
            os._exit(0)

    def start_callers(self):
        for role in self.roles:
            for m in role.machines(self):
                for index in range(role.count_on_a_machine(self.mix)):
                    pid = self.callers.get((role, m, index))
                    if pid is None or os.waitpid(pid, os.WNOHANG)[0]:
                        self.callers[role, m, index] = self.fork(m, lambda: role(self, m, index).loop())

    def callers_on(self, machines):
        return [pid for (_, m, _), pid in self.callers.items() if m in machines]

    def record_exit(self, m):
        last_words = m.log.read_text(errors="replace").splitlines()[-3:]
        self.recorder.begin("exit", machine=m.number, status=m.coordd.returncode, log=last_words)

    def recover(self):
        """Waits until all machines serve. A coordd that has ended by itself is recorded, and started again."""
        def all_serve():
            for m in self.cluster.machines:
                if not m.runs():
                    self.record_exit(m)
                    m.start()
                    time.sleep(0.5)
            return all(m.serves() for m in self.cluster.machines)

        if self.schedule.phase == 0:
            self.start_callers()
        if not wait_until(all_serve, RECOVERY_S):
            raise NoRecovery

    def wait_for(self, pids, seconds, while_recording=False):
        """With `while_recording`, only a time in which nothing was recorded counts."""
        left, size = set(pids), self.file.stat().st_size

        def all_have_ended():
            left.difference_update([pid for pid in left if os.waitpid(pid, os.WNOHANG)[0]])
            return not left

        while not wait_until(all_have_ended, seconds) and while_recording and size != self.file.stat().st_size:
            size = self.file.stat().st_size
        if left:
            pids = [pid for caller in left for pid in family(caller)]
            self.recorder.begin("hang", pids=pids, seconds=seconds)
            send(pids, signal.SIGKILL)

    def on_one_machine(self, method, roles):
        machines = {role: self.mix.random(method, role.__name__).choice(self.cluster.machines) for role in roles}
        pids = [self.fork(m, lambda: role(self, m, 0).once(method)) for role, m in machines.items()]
        self.wait_for(pids, 90, while_recording=True)

    def probe(self, machines):
        self.wait_for([self.fork(m, lambda: Majority(self, m, 0).probe()) for m in machines], 60)

    def record_stalls(self):
        """A computer that is too busy to run the test freezes all machines. A long stall can end their leases."""
        while True:
            began = now()
            time.sleep(0.05)
            if (seconds := now() - began) > STALL_S:
                is_long = seconds > self.mix.ttl / 3
                stall = self.recorder.begin("fault", kind="stall", seconds=seconds, harm={
                    m.number: ANY_HARM if is_long else (FROZEN, PAUSED, SLOW) for m in self.cluster.machines})
                self.recorder.save(Entry(stall, began=began, ended=now() + (self.mix.ttl if is_long else seconds)))

    def logged(self, m):
        """Yields what only the log of the machine tells. The model decides whether a fault explains it."""
        for at, _ in m.logged("session.lost"):
            yield Entry(op="fault", kind="lost_session", at=at, began=at - self.mix.ttl, ended=at + 1,
                        harm={str(m.number): [SESSION]})
        for at, cause in m.logged("supervisor.restart"):
            if found := re.search(r"(signal|status) (\d+)", cause):
                status = int(found[2]) * (-1 if found[1] == "signal" else 1)
            else:
                status = HUNG if "has hung" in cause else cause
            yield Entry(op="exit", began=at, status=status)

    def inject_faults(self):
        random = self.mix.random("faults")
        faults = Faults(self, random)
        end = now() + self.mix.seconds
        kinds = self.mix.faults + self.mix.faults[:2]  # see Mix
        while True:
            for kind in random.sample(kinds, len(kinds)):
                self.recover()
                victim, calm = faults.victim_of(kind), random.choice([1, 1.5, 2.5])
                self.schedule.victim, self.schedule.fault_at = victim.number, now() + calm
                time.sleep(calm)
                if now() > end:
                    self.schedule.fault_at = 0
                    return
                if not victim.runs():  # a failed system call can end it late
                    self.recover()
                faults.inject(kind, victim)

    def work(self):
        self.on_one_machine("prepare", self.roles)
        self.start_callers()
        self.inject_faults()
        self.recover()
        for phase in 1, 2:
            self.schedule.phase = phase
            self.wait_for([pid for (role, _, _), pid in self.callers.items() if role.last_phase == phase], 60)
        if self.mix.has_restore:
            self.on_one_machine("before_restore", self.roles)
            random = self.mix.random("restore")
            Faults(self, random).inject("restore", random.choice(self.cluster.servers))
        self.on_one_machine("finish", self.roles[:-1])
        self.on_one_machine("finish", [Status])

    def recorded(self):
        return History.load(self.mix, self.file)

    def history(self):
        self.cluster.start()
        monitor = self.fork(None, self.record_stalls)
        try:
            self.work()
        except NoRecovery:
            self.recorder.begin("no_recovery", seconds=RECOVERY_S,
                                machines=[m.number for m in self.cluster.machines if not m.serves()])
        finally:
            send([monitor], signal.SIGKILL)
            for m in self.cluster.machines:
                if not m.runs():
                    self.record_exit(m)
            self.cluster.end()
        for m in self.cluster.machines:
            for n, entry in enumerate(self.logged(m)):
                self.recorder.save(Entry(entry, id=f"log{m.number}.{n}", machine=m.number))
        return self.recorded()
