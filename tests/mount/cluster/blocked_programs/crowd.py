"""crowd.py - programs of all kinds at once, and plain ones, which have locks to lose."""
import fcntl
import os
import threading

import node_socket
from kinds import Kind, closes_files_in_execve, exits, polls_by_epoll
from nodes import HERE, SOCKET, THERE, open_lock, post, take
from processes import LIMIT_S, Event, children, has_ended, has_signal, rest, spawn
from programs import Program, new_name
from waiting import comes_true

STUCK = 40  # further programs, which hold nothing
PAUSE_S = 0.02  # a crowd lives for seconds, and must not keep the processors busy
LATE_FD = 900  # a walk through the descriptors meets the lock last


def hold(name):
    fd = take(HERE, name)
    os.dup2(fd, LATE_FD)
    os.close(fd)


class Crowd:
    def __init__(self, kinds, hanging):
        self.kinds, self.hanging = kinds, hanging
        self.programs = []
        self.locks = {}  # for each name, the pids that have its open file, by their descriptions
        for kind in kinds:
            self.add_holder(kind)
            self.add_inheritor(kind)
        if (stuck := Kind(polls_by_epoll, is_here=False)) in kinds:
            for _ in range(STUCK):
                self.add(stuck)
        self.add_flock()  # a search comes to the youngest processes last
        self.add_orphan()
        self.ending = set()
        self.late, self.contenders = [], []

    def add(self, kind, before=lambda: None):
        self.programs.append(Program(kind, self.hanging, before, pause_s=PAUSE_S))
        return self.programs[-1].pid

    def add_holder(self, kind):
        """Another program of the kind has the same file open, so coordd must tell the two opens apart."""
        name, child = new_name(), Event()
        pid = self.add(kind, lambda: (hold(name), child.set(spawn(rest))))
        if kind.wait is not exits:  # limits.md has an exception for an open file that outlives its opener
            self.add(kind, lambda: open_lock(HERE, name))
        self.locks[name] = {f"a holder that {kind}": pid, f"the child of a holder that {kind}": child.wait()}

    def add_inheritor(self, kind):
        name, parent = new_name(), Event()

        def inherit():
            hold(name)
            parent.set(os.getpid())
            if os.fork() != 0:
                rest()
        pid = self.add(kind, inherit)
        self.locks[name] = {f"a child that {kind}": pid, f"the parent of a child that {kind}": parent.wait()}

    def add_flock(self):
        name = new_name()
        pid = spawn(os.execvp, "flock", ["flock", f"{HERE}/locks/{name}", "sleep", "1000"])
        assert comes_true(children, pid, seconds=LIMIT_S), "flock(1) starts no command"
        self.locks[name] = {"flock(1)": pid, "the command of flock(1)": children(pid)[0]}

    def add_orphan(self):
        name, child = new_name(), Event()
        parent = spawn(lambda: (hold(name), child.set(spawn(rest))))
        self.locks[name] = {"a child whose parent has ended": child.wait("a plain program gets a lock")}
        os.waitpid(parent, 0)

    def block(self, is_here):
        for program in self.programs:
            if program.kind.is_here == is_here:
                program.block()
        self.ending = {program.pid for program in self.programs if has_ended(program.pid)}

    def without_signal(self, name):
        return [who for who, pid in self.locks[name].items() if not has_signal(pid)]

    def contend(self):
        """Waits for each lock on another node, and notes who lacks the signal at the grant."""
        def wait(name, fd):
            fcntl.flock(fd, fcntl.LOCK_EX)
            self.late += self.without_signal(name)
        for name in self.locks:
            self.contenders.append(threading.Thread(target=wait, args=(name, open_lock(THERE, name)), daemon=True))
            self.contenders[-1].start()

    def signals_precede_grants(self):
        granted = comes_true(lambda: not any(thread.is_alive() for thread in self.contenders), seconds=4 * LIMIT_S)
        assert granted, "the other node does not get the locks"
        assert not self.late, "no signal before the next grant: " + "; ".join(sorted(self.late))

    def locks_are_kept(self):
        assert all(thread.is_alive() for thread in self.contenders), "the other node has got a lock"
        signalled = [who for lock in self.locks.values() for who, pid in lock.items()
                     if pid not in self.ending and has_signal(pid)]
        assert not signalled, "a signal without a loss: " + "; ".join(signalled)

    def break_locks(self):
        """The next holder need not wait for these signals."""
        def lacking():
            return [who for name in self.locks for who in self.without_signal(name)]
        connection = node_socket.connect(SOCKET)
        connection.sock.settimeout(LIMIT_S)
        for name in self.locks:
            post(connection, "/lock/break", lock_id=name)
        assert comes_true(lambda: not lacking(), seconds=LIMIT_S), "no signal: " + "; ".join(lacking())

    def start_a_search(self):
        """Further programs that hang lose their locks, which leaves coordd with looks that are stuck."""
        kept, self.locks, first = self.locks, {}, len(self.programs)
        for kind in self.kinds:
            if not kind.is_here and kind.wait in (polls_by_epoll, closes_files_in_execve):
                self.add_holder(kind)
                self.add_inheritor(kind)
        self.add_orphan()
        for program in self.programs[first:]:
            program.block()
        self.break_locks()
        self.locks = kept
