"""A server of Redis, with the settings that docs/reference/redis.md asks for."""

import subprocess

from rig.system import wait_until

MASTER_PORT, REPLICA_PORT, SPARE_PORT = 6379, 6380, 6381


class Redis:
    def __init__(self, cluster, address, port):
        self.address, self.port = address, port
        self.data, self.log = cluster.work / f"redis{port}", cluster.logs / f"redis{port}.log"
        self.data.mkdir()
        self.start()

    def start(self):
        self.process = subprocess.Popen(
            ["redis-server", "--bind", self.address, "--port", str(self.port), "--protected-mode", "no",
             "--dir", self.data, "--save", "", "--appendonly", "yes", "--appendfsync", "always",
             "--repl-diskless-sync-delay", "0", "--logfile", self.log])
        self.must_say("PONG", "ping")

    def must_say(self, answer, *words):
        line = [str(word) for word in ("redis-cli", "-h", self.address, "-p", self.port, *words)]
        if not wait_until(lambda: answer in subprocess.run(line, capture_output=True, text=True).stdout, 30):
            raise RuntimeError(f"Redis does not answer {words} with {answer}")

    def do(self, *words):
        self.must_say("OK", *words)

    def move_to(self, port):
        """Open connections stay, as they do when a proxy or a name leads elsewhere."""
        self.do("config", "set", "port", port)
        self.port = port

    def follow(self, master):
        self.do("replicaof", master.address, master.port)
        master.must_say("state=online", "info", "replication")
