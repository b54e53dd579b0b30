"""Takes locks in every way, as an ordinary user, whose rm cannot break the lock of another machine.

A call "lock" lasts from the request to the release. It has these times:
  granted      the grant has arrived
  confirmed    the start of the last call which showed that the lock was still held
  unsignalled  the last moment at which the holder had not got SIGTERM
A lease of the cluster, which is used through the proxy, also has these:
  promised     the lease lasts at least until then, says the last answer
  lost_at      an answer has said that the lease does not have the lock
  released_at  the release began
"""

import contextlib
import errno
import fcntl
import functools
import os
import signal
import struct
import time

from calls.caller import Caller
from calls.shell import CommandError, Shell
from calls.values import is_refused
from rig.system import checked, libc, now

USER = 4242
WAIT_S = 4
LEASE_S = 3
NAME_S = 8  # for so long the callers use one pair of names: a lock of mkdir whose caller was killed stays
BY_NAME = ("mkdir", "O_EXCL")
SPANNING = ("spanning1", "spanning2", "spanning3", "value-spanning")
WITH_A_COMMAND = ("coordctl", "command")


class Locker(Caller):
    """The first caller of each machine is quick. The others hold their locks for longer, and through faults."""

    per_machine = 1 + len(SPANNING)
    pause_s = 0.2

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.is_quick = self.index == 0
        os.setgid(USER)
        os.setuid(USER)

    def prepare(self):
        os.mkdir("cache/lockfiles")

    def choose_lock(self):
        fault_at = self.run.schedule.fault_at
        self.spans_fault = not self.is_quick and self.timing.until_fault() is not None
        if self.is_quick:  # a lock that mostly one machine uses is delegated to it
            own = f"own{self.machine.number if self.chance(0.85) else self.random.randint(1, 4)}"
            name, time_slot = self.random.choice(["busy", "busy", own]), int(now() / NAME_S)
        elif self.spans_fault:  # the victim of the next fault takes free locks, for which the others then wait
            name, time_slot = SPANNING[self.index - 1], int(fault_at)
        elif 0 < fault_at < now() and self.chance(0.7):
            name, time_slot = self.random.choice(SPANNING), int(fault_at)
        else:
            name, time_slot = self.random.choice(["slow1", "slow2", "slow3", "slow4", "value"]), int(now() / NAME_S)
        self.name, self.is_value = f"{name}.{time_slot}", name.startswith("value")
        self.path = f"cache/lockfiles/{self.name}" if self.is_value else f"locks/{self.name}"

    def choose_way(self):
        if self.is_value:
            return self.one_of(flock=4, fcntl=3, command=1)
        if self.spans_fault and self.index == 2:  # one process that loses lock after lock, and survives each signal
            return self.one_of(flock=3, fcntl=3, view=1)
        by_name = 1.5 if self.index < 2 else 0  # any program of a machine can remove it, so one caller for each name
        command = 0.3 if self.is_quick else 2
        return self.one_of(flock=3, fcntl=4, view=1, http=4, coordctl=2 * command, command=command, mkdir=by_name,
                           O_EXCL=by_name, lease=6 * bool(self.mix.proxy))

    def step(self):
        self.choose_lock()
        way = self.choose_way()
        request = dict(name=self.name, way=way, shared=way not in BY_NAME and self.chance(0.25),
                       waits=way == "view" or (way not in BY_NAME and self.chance(0.8)))
        request["remote"] = way == "lease" or (way == "coordctl" and self.draws_remote())
        if self.is_quick:
            self.timing.meet_others()
        if way in ("flock", "fcntl") and self.chance(0.2):
            self.in_child(lambda: self.take(request, then=lambda: os.kill(os.getpid(), signal.SIGKILL)))
        else:
            self.take(request, then=self.close_files)

    def take(self, request, then):
        self.signalled = False
        with self.call("lock", **request) as self.lock:
            getattr(self, f"by_{self.lock.way}")()
        then()

    def time_to_hold(self):
        return self.random.uniform(0, self.random.choice([0.01, 0.01, 0.2] if self.is_quick else [0.2, 1, 2]))

    def hold(self, confirm, token=None, may_be_silent=True):
        """A silent holder makes no call until the end, so it notices its signal also while coordd hangs."""
        self.lock.update(granted=now(), silent=may_be_silent and self.chance(0.6))
        end = now() + self.time_to_hold()
        if self.spans_fault:
            end = self.run.schedule.fault_at + self.random.uniform(self.mix.ttl, 2 * self.mix.ttl + 1)
        while True:
            moment = now()
            self.note_signal()
            if not self.lock.silent or not self.lock.confirmed or moment >= end:
                confirm()
                self.lock.update(confirmed=moment, token=token)
            self.run.recorder.save(self.lock)
            if moment >= end:
                break
            time.sleep(max(0, min(0.2, end - now())))
        self.lock.signalled = self.signalled

    def note_signal(self):
        moment = now()
        time.sleep(0)  # lets the handler of a signal run
        if not self.signalled:
            self.lock.unsignalled = moment

    def hold_file(self, file):
        is_whole = not self.lock.shared and not self.lock.bytes
        token = int(os.getxattr(file, "user.coordfs.token")) if is_whole and not self.is_value else None
        if (self.is_value or (is_whole and self.lock.way != "O_EXCL")) and self.chance(0.7):
            confirm = functools.partial(os.pwrite, file, b"held", 0)
        else:
            confirm = functools.partial(os.fsync, file)
        try:
            self.hold(confirm, token)
        except OSError:
            self.try_again(confirm)
            raise

    def try_again(self, confirm):
        """A program may survive the signal and the error, and use its descriptor again after the fault."""
        self.timing.outwait_fault()
        if self.lock.confirmed:
            self.note_signal()
        with contextlib.suppress(OSError):
            moment = now()
            confirm()
            self.lock.confirmed = moment

    def is_granted(self, request):
        try:
            with self.interrupted_after(WAIT_S):
                checked(request())
        except OSError as error:
            if error.errno not in (errno.EAGAIN, errno.EINTR, errno.EISDIR):
                raise
            return False
        return True

    def open_lock(self, view=""):
        file = libc.open((self.path + view).encode(), os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o666)
        self.files += [file] if file >= 0 else []
        return file

    def by_flock(self):
        if not self.is_granted(self.open_lock):  # a lock of mkdir cannot be opened
            return
        file = self.files[-1]
        how = (fcntl.LOCK_SH if self.lock.shared else fcntl.LOCK_EX) | (0 if self.lock.waits else fcntl.LOCK_NB)
        if self.is_granted(lambda: libc.flock(file, how)):
            if self.chance(0.3):
                os.close(os.dup(file))  # only the last close releases the lock
            self.hold_file(file)

    def by_fcntl(self):
        if not self.is_granted(self.open_lock):
            return
        file = self.files[-1]
        start, length = self.random.choice([(0, 0), (0, 0), (0, 10), (5, 10), (10, 10)])
        if length:
            self.lock.bytes = [start, start + length]
        request = struct.pack("hhqqi4x", fcntl.F_RDLCK if self.lock.shared else fcntl.F_WRLCK, 0, start, length, 0)
        if self.is_granted(lambda: libc.fcntl(file, fcntl.F_SETLKW if self.lock.waits else fcntl.F_SETLK, request)):
            self.hold_file(file)

    def by_view(self):
        if self.is_granted(lambda: self.open_lock("@sh" if self.lock.shared else "@ex")):
            self.hold_file(self.files[-1])

    def by_O_EXCL(self):
        if not is_refused(errno.EEXIST, self.open, self.path, os.O_RDWR | os.O_CREAT | os.O_EXCL):
            self.hold_file(self.files[-1])
            os.unlink(self.path)

    def by_mkdir(self):
        if not is_refused(errno.EEXIST, os.mkdir, self.path):
            self.hold(lambda: None)  # nothing tells this holder of a loss
            os.rmdir(self.path)

    def by_http(self):
        def confirm():
            held = self.renew_lease(self.lock, "/lock/renew", client_id=client, ttl=self.lock.ttl)["locks"]
            if not any(lock["lock_id"] == self.name for lock in held):
                raise CommandError("the renewal does not list the lock")

        client = self.new_name()
        self.lock.ttl = self.random.choice([LEASE_S, 20])  # from the first renewal on
        self.run.recorder.save(self.lock)  # the caller may be killed during that renewal
        first_ttl = self.random.choice([2, LEASE_S])
        self.lock.renew_by = now() + first_ttl
        answer = self.http("/lock/acquire", lock_id=self.name, client_id=client, ttl=first_ttl, message=self.lock.id,
                           timeout=WAIT_S * self.lock.waits, type="shared" if self.lock.shared else "exclusive")
        if answer["granted"]:
            self.hold(confirm, None if self.lock.shared else int(answer["token"]), self.lock.ttl > LEASE_S)
            self.lock.abandoned = self.lock.ttl == LEASE_S and self.chance(0.05)
            if not self.lock.abandoned:
                self.http("/lock/release", lock_id=self.name, client_id=client)

    def by_lease(self):
        lock, lease = self.lock, dict(lease_id=self.new_name())
        ask = functools.partial(self.run.cluster.proxy.ask, lock, refusals=["not_held"], **lease)
        lock.ttl = self.random.choice([LEASE_S, LEASE_S, 20])
        self.run.recorder.save(lock)  # the lease outlives a caller that is killed while it waits
        acquire = functools.partial(ask, "/lock/acquire", lock_id=self.name, ttl=lock.ttl, timeout=int(lock.waits),
                                    keep_place=lock.waits, type="shared" if lock.shared else "exclusive",
                                    message=lock.id)

        def confirm():
            promised = lock.promised
            if not any(held["lock_id"] == self.name for held in (ask("/lock/renew") or {}).get("locks", ())):
                lock.update(lost_at=now(), promised=promised)
                raise CommandError("the renewal does not list the lock")

        def is_granted():
            answer = acquire() or {}
            if answer.get("granted"):
                lock.tokens = [int(answer["token"])]
            return answer.get("granted")

        if any(is_granted() for _ in range(WAIT_S if lock.waits else 1)):
            if self.chance(0.3):  # as if the answer had been lost
                first, promised = lock.tokens, lock.promised
                if is_granted() and now() < promised:
                    lock.tokens += first
                elif now() >= promised:
                    lock.promised = promised  # the lease may have ended, and begun anew without the lock
            self.hold(confirm, None if lock.shared else lock.tokens[0], lock.ttl > LEASE_S)
            lock.abandoned = lock.ttl == LEASE_S and self.chance(0.05)
        if not lock.abandoned:
            lock.released_at = now()
            self.run.recorder.save(lock)
            ask("/lock/release", lock_id=self.name)

    def by_coordctl(self):
        options = ["--shared"] * self.lock.shared + (["-w", WAIT_S] if self.lock.waits else ["-n"])
        words = ["lock", "run", "--ttl", LEASE_S, "-E", 75, *options, self.name]
        with self.shell_under(*words, remote=self.lock.remote) as shell:
            self.hold_with(shell)

    def by_command(self):
        """flock(1), in its two forms. The command does not handle the signal for a lost lock, and so ends with it."""
        flock = f"flock {'-s' * self.lock.shared} -E 75 {f'-w {WAIT_S}' if self.lock.waits else '-n'}"
        script = self.random.choice([f'exec {flock} $0 "$@"', f'exec 9>>$0; {flock} 9 || exit; "$@"; exit'])
        with Shell(["sh", "-c", script, self.path], at_sigterm="ends") as shell:
            self.hold_with(shell)

    def hold_with(self, shell):
        if shell.starts():
            token = shell.variables["TOKEN"]
            self.hold(lambda: shell.ask("echo"), int(token) if token and not self.lock.shared else None, False)
        refusals = [75] if self.lock.way == "coordctl" else [75, 66, 2]  # it cannot open a lock of mkdir
        shell.must_end_with(0, *([0] if self.lock.granted else refusals))

    def finish(self):
        for name in (name for name in self.run.recorded().by("name", "lock") if not name.startswith("value")):
            with self.call("last_lock", name=name) as call:
                answer = self.http("/lock/acquire", lock_id=name, client_id="last", timeout=0)
                if answer["granted"]:
                    call.update(granted=now(), token=int(answer["token"]))
                    self.http("/lock/release", lock_id=name, client_id="last")
