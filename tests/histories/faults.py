"""The faults. Each records what it may do to which machine, and ends when all machines serve again."""

import itertools
import os
import select
import signal
import subprocess
import time

from hang_faults import HangFaults
from history import DAEMON, FROZEN, HUNG, KILLED, OUTAGE, PAUSED, SESSION, SLOW
from redis_faults import RedisFaults
from rig.delay import delay
from rig.system import command, family, name_of, network_of, now, send, wait_until

# System calls, an error that they can return, and how many of them coordd makes in about a second.
FAILING_CALLS = [
    ("fdatasync,fsync", "EIO", 30), ("pwrite64,pwritev", "EIO", 30), ("pwrite64,pwritev", "ENOSPC", 30),
    ("openat", "EMFILE", 100), ("pidfd_open", "EMFILE", 6), ("accept4,socket,socketpair", "EMFILE", 6),
    ("sendto,sendmsg", "ENOBUFS", 60), ("getdents64,readlink,readlinkat", "ENOMEM", 10),
    ("rename,renameat,renameat2", "EIO", 2), ("clone,clone3", "EAGAIN", 1),
]


def stop_all(pids):
    """Stops the processes that the function lists, also those that are born meanwhile, and returns them."""
    stopped = set()
    while new := set(pids()) - stopped:
        send(new, signal.SIGSTOP)
        stopped |= new
    return stopped


class Faults(HangFaults, RedisFaults):
    """Each method that KINDS names injects one fault, which hits the machine that it is given, and perhaps others."""

    KINDS = ["restart", "crash", "late_crash", "stop", "pause_daemon", "freeze", "pause_callers", "kill_callers",
             "partition", "blip", "half_partition", "outage", "start_alone", "failing_calls", "power_cut",
             "blackout", "trim", "redis_crash", "slow_link", "hung_disks", "closed_ports"]

    def __init__(self, run, random):
        self.run, self.random, self.cluster, self.ttl = run, random, run.cluster, run.mix.ttl
        self.fault = self.victim = None

    def inject(self, kind, victim):
        self.fault = self.run.recorder.begin("fault", kind=kind, harm={})
        getattr(self, kind)(victim)
        self.fault.setdefault("mended", now())
        self.cluster.unblock()
        self.run.recover()
        self.run.recorder.end(self.fault)

    def harm(self, machines, *harms):
        for m in machines:
            self.fault.harm.setdefault(str(m.number), []).extend(harms)
        self.run.recorder.save(self.fault)

    def victim_of(self, kind):
        machines = self.cluster.servers if kind in ("half_partition", "start_alone") else self.cluster.machines
        m, wants_leader = self.random.choice(machines), self.random.random() < 0.25
        is_hit_again = self.random.random() < 0.3 or self.run.mix.has_one_victim
        if not (is_hit_again and self.victim in machines):
            self.victim = self.cluster.leader() if wants_leader else m
        return self.victim

    def others(self, m, machines):
        return self.random.sample([other for other in machines if other is not m], len(machines) - 1)

    def outlast_ttl(self, absent=()):
        """Waits until sessions have ended, and the healthy machines have shown that they work.

        The status must report servers that are absent for so long.
        """
        self.fault.update(absent=[m.number for m in absent if m.is_server], absent_since=now())
        time.sleep(self.ttl + self.random.uniform(1, 2.3))
        self.run.probe([m for m in self.cluster.machines if str(m.number) not in self.fault.harm])
        self.fault.mended = now()

    def kill_daemon(self, m):
        self.fault.exits = [-signal.SIGKILL]
        process = os.pidfd_open(m.daemon())
        signal.pidfd_send_signal(process, signal.SIGKILL)
        select.select([process], [], [])
        os.close(process)

    def stop_daemon(self, m):
        m.coordd.terminate()
        if m.coordd.wait(60) != 0:
            self.run.record_exit(m)

    def restart(self, first):
        for m in [first, *self.others(first, self.cluster.machines)[:self.random.randint(0, 2)]]:
            began = now()
            done = subprocess.run(m.coordctl("restart"), capture_output=True, text=True)
            self.fault.setdefault("restarted", []).append([m.number, done.returncode, done.stderr.strip()])
            if now() - began > self.ttl / 3:
                self.harm([m], SLOW)  # on a busy computer, leases run out meanwhile
            if now() - began > self.ttl / 2:
                self.harm([m], SESSION)

    def crash(self, m):
        """coordd is killed, and starts again at once."""
        self.harm([m], DAEMON)
        began = now()
        self.kill_daemon(m)
        if not self.run.mix.is_supervised:
            m.coordd.wait()
            m.start()
        wait_until(m.serves, self.ttl)
        if now() - began < self.ttl / 3:
            self.fault.back_in_time = m.number
        else:
            self.harm([m], SESSION if now() - began > self.ttl / 2 else SLOW)

    def late_crash(self, m):
        """coordd is killed, and cannot be started for a while. A supervisor gives up when the lease ends."""
        self.harm([m], DAEMON, SESSION)
        m.allow_starts(False)
        self.kill_daemon(m)
        self.fault.exits.append(1)
        self.outlast_ttl([m])
        m.coordd.wait(60)
        m.allow_starts(True)
        m.start()

    def stop(self, m):
        self.harm([m], DAEMON, SESSION)
        self.stop_daemon(m)
        time.sleep(self.random.choice([0, 1]))
        m.start()

    def pause(self, pids, absent=()):
        stopped = stop_all(pids)
        self.fault.woken = [m.number for m in absent]
        self.outlast_ttl(absent)
        if self.random.random() < 0.7:  # nothing promises that the processes of coordfs go on first
            send([pid for pid in stopped if not name_of(pid).startswith("coord")], signal.SIGCONT)
            time.sleep(0.2)
        send([*stopped, *pids()], signal.SIGCONT)

    def pause_daemon(self, m):
        self.harm([m], SESSION)
        pid = m.daemon()
        if self.run.mix.is_supervised:  # it is replaced, unless earlier hangs have made the supervisor patient
            self.fault.update(exits=[HUNG], woken=[m.number])
            self.harm([m], DAEMON)
            send([pid], signal.SIGSTOP)
            wait_until(lambda: not name_of(pid), self.ttl + 2)
            self.fault.mended = now()
            send([pid], signal.SIGCONT)
        else:
            self.pause(lambda: [pid], [m])

    def freeze(self, m):
        self.harm([m], SESSION, FROZEN, PAUSED)
        self.pause(m.processes, [m])

    def some_callers(self, m, harm):
        machines = [m, self.others(m, self.cluster.machines)[0]]
        self.harm(machines, harm)
        return lambda: [pid for caller in self.run.callers_on(machines) for pid in family(caller)]

    def pause_callers(self, m):
        self.pause(self.some_callers(m, PAUSED))

    def kill_callers(self, m):
        send(stop_all(self.some_callers(m, KILLED)), signal.SIGKILL)
        time.sleep(0.1)

    def partition(self, m):
        side = {m, *self.random.sample(self.cluster.clients, self.random.randint(0, 1))}
        self.harm(side, SESSION)
        self.cluster.cut_off(side)
        self.outlast_ttl(side)

    def blip(self, m):
        """A machine is cut off for about as long as an election takes."""
        self.harm([m], SLOW)
        self.cluster.cut_off([m])
        time.sleep(self.random.uniform(0.5, 1.2))

    def half_partition(self, m):
        """A server hears nothing, is not heard, or loses its link to one other server."""
        others = self.others(m, self.cluster.servers)
        self.fault.way = self.random.choice(["deaf", "mute", "one link"])
        self.fault.is_partial = True
        self.harm([m, others[0]] if self.fault.way == "one link" else [m], SESSION)
        self.harm(self.cluster.clients, SLOW)  # any of them may use that server, which still answers
        self.cluster.block({"deaf": [(other, m) for other in others], "mute": [(m, other) for other in others],
                            "one link": [(m, others[0]), (others[0], m)]}[self.fault.way])
        self.outlast_ttl()

    def slow_link(self, m):
        """A machine is heard at once, but the answers reach it later and later."""
        self.fault.update(is_partial=True, delay=self.random.choice([0.3, 1, self.ttl]))
        self.harm([m], SLOW, *[SESSION] * (self.fault.delay >= 1))
        if m.is_server:
            self.harm(self.cluster.machines if m is self.cluster.leader() else self.cluster.clients, SLOW)
        delay([(other, m) for other in self.others(m, self.cluster.machines)], self.ttl + 2, self.fault.delay)

    def outage(self, _):
        """A majority of the servers hangs. Supervisors would end that, so there these servers lose their links."""
        hung = self.random.sample(self.cluster.servers, len(self.cluster.servers) // 2 + 1)
        self.harm(self.cluster.machines, OUTAGE)
        self.harm(hung, SESSION)
        if self.run.mix.is_supervised:
            self.cluster.block([pair for pair in itertools.permutations(self.cluster.machines, 2) if {*pair} & {*hung}])
            self.outlast_ttl(hung)
        else:
            self.pause(lambda: [m.coordd.pid for m in hung], hung)

    def start_alone(self, m):
        """A server misses changes while it is down, and reaches nobody when it starts."""
        self.harm([m], DAEMON, SESSION)
        self.stop_daemon(m)
        time.sleep(1.5)
        self.cluster.cut_off([m])
        m.start()
        time.sleep(self.random.uniform(1.5, 3))

    def failing_calls(self, m):
        self.harm([m], DAEMON, SESSION)
        calls, error, rate = self.random.choice(FAILING_CALLS)
        first = self.random.randint(1, rate)
        self.fault.inject = f"{calls}:error={error}:when={first}..{first + self.random.choice([0, 2, 1000])}"
        self.fault.update(exits=[3, HUNG], is_partial=True)  # its signs of life may fail, too
        pid = m.daemon()

        def has_ended():
            return not network_of(pid)

        tracer = subprocess.Popen(
            ["strace", "-qq", "-f", "-p", str(pid), "-o", os.devnull, "-e", f"trace={calls}",
             "-e", f"inject={self.fault.inject}"], stderr=subprocess.DEVNULL)
        wait_until(has_ended, 1.5)
        if tracer.poll() and not has_ended():
            raise RuntimeError("strace cannot attach to coordd")
        tracer.terminate()
        tracer.wait()
        wait_until(has_ended, 0.5)

    def cut_power(self, machines):
        self.harm(machines, DAEMON, SESSION, FROZEN, KILLED)
        self.fault.exits = [1, 3, HUNG]  # the disk loses its power first
        disks = [m.disk for m in machines if m.disk]
        self.random.shuffle(disks)
        for disk in disks:  # the first in the middle of a flush, and the others at that moment
            disk.cut_power(during_flush=self.random.randint(1, 6) if disk is disks[0] else 0)
        for m in machines:
            send(m.processes(), signal.SIGSTOP)
        for m in machines:
            m.kill_all()
        for m in machines:
            m.boot()

    def power_cut(self, m):
        self.cut_power([m])
        if self.random.random() < 0.5:
            self.outlast_ttl([m])
        m.start()

    def blackout(self, _):
        """All machines lose their power. Any majority of the servers returns first."""
        self.cut_power(self.cluster.machines)
        *majority, last = self.random.sample(self.cluster.servers, len(self.cluster.servers))
        for m in majority + self.cluster.clients:
            m.start()
        wait_until(majority[0].serves, 2)
        last.start()

    def trim(self, _):
        """The kernel drops unused names, as it does when memory is short."""
        for m in self.cluster.machines:
            command("mount", "--internal-only", "-o", "remount", m.mount)

    def restore(self, m):
        """The cluster is lost, and made anew. This fault comes last, so the final reads check the restore."""
        self.harm(self.cluster.machines, DAEMON, SESSION)
        if self.run.mix.has_redis or self.random.random() < 0.3:  # Redis must not change after the backup
            self.cluster.kill_all()
            for server in self.cluster.servers:  # a killed process leaves its namespace before it loses its locks
                command("flock", "--timeout", 60, server.data / "lock", "true")
            _, backup = max(server.back_up("--dir", server.data) for server in self.cluster.servers)
        else:
            _, backup = m.back_up()
            self.cluster.kill_all()
        self.cluster.restore(backup, m)
