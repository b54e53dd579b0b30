"""Servers, clients, Redis and a proxy. They run in the private namespaces of one seed, so nothing outlives its run."""

import os
import shutil
import signal
import subprocess
from pathlib import Path

from rig.machine import Machine
from rig.proxy import Proxy
from rig.redis import MASTER_PORT, REPLICA_PORT, Redis
from rig.system import command, send, wait_until

PORT = 7101
ROUTER = "10.99.0.1"
NO_PORT = ["--http", "off"]
QUEUES = ["shared", "single", "purged", "paced", "program-", "proxied", "unread", "probe", "bulk", "services"]
TOKEN_RULES = ["lock:locks/", "write:cache/", *(f"write:queues/{prefix}" for prefix in QUEUES)]


class Cluster:
    def __init__(self, mix, programs, disk_program, logs):
        self.mix, self.disk_program, self.logs = mix, disk_program, logs
        self.work = logs / "work"
        self.programs = self.work / "bin"  # the build may be in a directory that only root can enter
        self.blocked_routes = 0
        self.redis = self.replica = None
        self.work.mkdir()
        command("mount", "-t", "tmpfs", "-o", "mode=755", "work", self.work)
        command("mount", "-t", "tmpfs", "shm", "/dev/shm")
        self.programs.mkdir()
        command("mount", "--bind", programs, self.programs)
        command("ip", "-batch", "-", text=f"link set lo up\naddress add {ROUTER}/32 dev lo\n")
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        self.servers = [Machine(self, n + 1, is_server=True) for n in range(mix.servers)]
        self.clients = [Machine(self, mix.servers + n + 1, is_server=False) for n in range(mix.clients)]
        self.machines = self.servers + self.clients
        self.rules = TOKEN_RULES * mix.has_rules
        self.proxy = Proxy(self, ROUTER) if mix.proxy else None

    def private_file(self, name, line):
        path = self.work / name
        path.touch(0o600)
        path.write_text(line + "\n")
        return path

    def options_of(self, server):
        store = ["--store", f"redis://{ROUTER}:{MASTER_PORT}"] * self.mix.has_redis
        port = self.proxy.options_of(server) if self.proxy else NO_PORT
        return ["--secret-file", self.work / "secret", *self.mix.options, *self.mix.server_options, *store, *port]

    def start(self):
        self.private_file("secret", os.urandom(16).hex())
        peers = ",".join(f"{m.number}={m.address}:{PORT}" for m in self.servers)
        if self.mix.has_redis:
            self.start_redis()
        for m in self.servers:
            m.options = ["--id", str(m.number), "--peers", peers, *self.options_of(m)]
            m.start()
        self.must_serve(self.servers)
        if self.proxy:
            self.proxy.start()
        self.start_clients()

    def restore(self, backup, first):
        """Makes a new cluster of the dead machines, as docs/guide/maintain.md says."""
        for m in self.machines:
            shutil.rmtree(m.data)
        self.private_file("secret", os.urandom(16).hex())
        address = f"{first.address}:{PORT}"
        command(self.programs / "coordctl", "restore", backup, "--dir", first.data, "--listen", address)
        first.options = self.options_of(first)
        first.start()
        self.must_serve([first])
        for m in (m for m in self.servers if m is not first):
            m.options = ["--join", address, "--listen", f"{m.address}:{PORT}", *self.options_of(m)]
            m.start()
        self.must_serve(self.servers)
        self.start_clients()

    def start_clients(self):
        rules = [word for rule in self.rules for word in ("--allow", rule)]
        name = ["--name", os.urandom(4).hex()]
        said = command(*self.servers[0].coordctl("token", "--client", *name, *rules))
        token = self.private_file("token", said.split()[-1])
        servers = ",".join(f"{m.address}:{PORT}" for m in self.servers)
        for m in self.clients:
            m.options = ["--connect", servers, "--client-token", token, *self.mix.options, *NO_PORT]
            m.start()
        self.must_serve(self.clients)

    def must_serve(self, machines):
        if not wait_until(lambda: all(m.serves() for m in machines), 60):
            raise RuntimeError("the cluster does not start")

    def start_redis(self):
        self.redis = Redis(self, ROUTER, MASTER_PORT)
        if self.mix.has_bulk:
            self.replica = Redis(self, ROUTER, REPLICA_PORT)
            self.replica.follow(self.redis)

    def leader(self):
        for m in self.servers:
            if (m.get("/raft/status", seconds=2) or {}).get("role") == "leader":
                return m
        return self.servers[0]

    def block(self, routes):
        """Drops the packets from the first to the second machine of each pair."""
        rules = [f"rule add priority 9 from {a.address} to {b.address} blackhole\n" for a, b in routes]
        command("ip", "-batch", "-", text="".join(rules))
        self.blocked_routes += len(rules)

    def close_ports(self, servers):
        """Drops the packets to their ports, as a firewall does. The connections that they dial go on."""
        for m in servers:
            command("ip", "-batch", "-", text=f"rule add priority 9 to {m.address} ipproto 6 dport {PORT} blackhole\n")
            self.blocked_routes += 1

    def cut_off(self, side):
        others = [m for m in self.machines if m not in side]
        self.block([route for a in side for b in others for route in ((a, b), (b, a))])

    def unblock(self):
        if self.blocked_routes:
            command("ip", "-batch", "-", text="rule delete priority 9\n" * self.blocked_routes)
        self.blocked_routes = 0

    def kill_all(self):
        for m in self.machines:
            send(m.processes(), signal.SIGSTOP)
        for m in self.machines:
            m.kill_all()

    def end(self):
        self.kill_all()
        for m in self.machines:
            if m.disk:  # while its device still answers
                subprocess.run(["umount", m.disk.directory], capture_output=True)
