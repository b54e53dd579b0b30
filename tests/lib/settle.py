"""settle.py - waits until the running machines of a mount test's cluster have recovered from what was done to them.

usage: settle.py agreed|settled DIR SECONDS

agreed   the servers reach each other, and all machines follow one leader and have applied its log
settled  also, each has a lease, none is paused, and no session of a dead machine is left to expire

It asks the sockets DIR/node*/http.sock. Without a majority nothing can recover, so it does not wait.
After SECONDS it says what is missing, and exits with 1.
"""

import json
import os
import socket
import sys
import time


class Unsettled(Exception):
    pass


def is_paused(machine):
    try:
        with open(f"{machine}/coordd.pid") as pid, open(f"/proc/{int(pid.read())}/stat") as stat:
            return stat.read().rpartition(") ")[2][0] == "T"
    except (OSError, ValueError):
        return False


def ask(machine, request):
    """Returns the answer, or None if nothing listens at the machine's socket."""
    with socket.socket(socket.AF_UNIX) as s:
        s.settimeout(1)
        try:
            s.connect(f"{machine}/http.sock")
            s.sendall(request.encode())
            return s.makefile("rb").read()
        except (FileNotFoundError, ConnectionRefusedError):
            return None
        except OSError as e:
            raise Unsettled(f"{machine} does not answer: {e}")


def report(machine, path):
    answer = ask(machine, f"GET {path} HTTP/1.0\r\n\r\n")
    if answer is None:
        return None
    head, _, body = answer.partition(b"\r\n\r\n")
    if b" 200 " not in head:
        raise Unsettled(f"{machine} answers {answer[:200]}")
    return json.loads(body)


def catch_up(client):
    """A client hears late of entries that do not concern it, unless it has to answer a listing."""
    body = '{"key": "no such directory"}'
    ask(client, f"POST /cache/list HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n{body}")


class Cluster:
    def __init__(self, must_settle):
        self.must_settle = must_settle
        self.target = None  # the index that all must apply

    def running(self):
        """Returns status/raft of each machine that runs."""
        machines = sorted(name for name in os.listdir() if name.startswith("node") and os.path.isdir(name))
        paused = [machine for machine in machines if is_paused(machine)]
        if paused and self.must_settle:
            raise Unsettled(f"{paused[0]} is paused")
        reports = {machine: report(machine, "/raft/status") for machine in machines if machine not in paused}
        return {machine: raft for machine, raft in reports.items() if raft}

    def check(self):
        running = self.running()
        servers = {raft["id"]: machine for machine, raft in running.items() if raft["role"] != "client"}
        if not servers:
            return
        newest = max((running[machine] for machine in servers.values()), key=lambda raft: (raft["term"], raft["last"]))
        voters = [server["id"] in servers for server in newest["servers"] if server["voter"]]
        if 2 * sum(voters) <= len(voters):
            return
        leader = servers.get(newest["leader"])
        if leader is None or running[leader]["role"] != "leader":
            raise Unsettled("no machine that runs is the leader")
        members = {server["id"] for server in running[leader]["servers"]}
        running = {m: raft for m, raft in running.items() if raft["role"] == "client" or raft["id"] in members}
        self.check_logs(running, running[leader])
        for machine in set(servers.values()) & set(running):
            for other in (report(machine, "/nodes") or {"nodes": []})["nodes"]:
                if other["id"] in servers and not other["reachable"]:
                    raise Unsettled(f"{machine} does not reach node {other['id']}")
        if self.must_settle:
            self.check_sessions(running, leader)

    def check_logs(self, running, lead):
        if self.target is None or self.target[0] != lead["term"]:
            self.target = lead["term"], lead["last"]
        for machine, raft in running.items():
            if raft["leader"] != lead["id"]:
                raise Unsettled(f"{machine} follows {raft['leader']}, and not {lead['id']}")
            if raft["applied"] < self.target[1]:
                if raft["role"] == "client":
                    catch_up(machine)
                raise Unsettled(f"{machine} has applied {raft['applied']} of {self.target[1]} entries")

    def check_sessions(self, running, leader):
        for machine, raft in running.items():
            if raft["lease_ms"] == 0:
                raise Unsettled(f"{machine} has no lease")
        own = {raft["session"] for raft in running.values()}
        for kind in "sessions", "clients":
            for session in (report(leader, "/" + kind) or {kind: []})[kind]:
                if session["id"] not in own:
                    self.target = None  # all must apply its end
                    raise Unsettled(f"the session of node {session['node']} outlives its coordd")


def main(goal, directory, seconds):
    os.chdir(directory)  # the path of a socket must be short
    cluster, end = Cluster(goal == "settled"), time.monotonic() + float(seconds)
    while True:
        try:
            return cluster.check()
        except Unsettled as why:
            if time.monotonic() > end:
                sys.exit(f"after {seconds} s, {why}")
        time.sleep(0.05)


main(*sys.argv[1:])
