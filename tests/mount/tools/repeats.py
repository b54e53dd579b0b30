#!/usr/bin/env python3
"""repeats.py - a request that coordctl repeats has the fields of its first try.

usage: repeats.py SOCKET

Runs each command through a proxy for the node at SOCKET, once for each way in which the proxy fails all first tries.
The proxy never answers /version: no repeat may depend on that report.
"""
import concurrent.futures
import contextlib
import http.server
import json
import socket
import socketserver
import subprocess
import sys
import threading
from pathlib import Path

import node_socket
import waiting

NODE = sys.argv[1]

# Each command, and a field of a request that it must repeat. NAME is also a queue with one job.
COMMANDS = [
    ("lock run --ttl 1h --shared NAME -- true", "/lock/acquire ttl"),
    ("lock run --ttl 1h --max 2 --message why NAME -- true", "/lock/acquire message"),
    ("lock run --ttl 1h --once-per day NAME -- true", "/cache/write after"),
    ("lock run --ttl 1h --once-per day NAME -- false", "/cache/write version"),
    ("queue run -1 --ttl 1h NAME -- true", "/queue/ack id"),
    ("queue run -1 --ttl 1h -d 1h NAME -- false", "/queue/nack delay"),
    ("queue run -1 --ttl 1h --dead 1 NAME -- false", "/queue/bury id"),
    ("queue run -1 --ttl 1h --later 1 NAME -- false", "/queue/nack delay"),
]
ROWS = [
    *((option, *row) for option in ("--socket", "--url") for row in COMMANDS),
    ("--url", "queue push --unique key --delay 1h NAME job", "/queue/push Idempotency-Key"),
    ("--socket", "cron --machine NAME NAME.tab", "/cache/write after"),
]
FAULTS = ["unavailable", "closed", "stale"]
# These follow the clock or the last answer, so only their presence counts.
VARYING = {"timeout", "version", "value"}


class Request(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        """Logs nothing."""

    def answer(self, status, text):
        self.send_response(status)
        self.send_header("Content-Length", len(text))
        self.end_headers()
        self.wfile.write(text)

    def forward(self):
        if self.path == "/version":
            return
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fields = json.loads(body or "{}")
        headers = {name: value for name, value in self.headers.items() if name == "Idempotency-Key"}
        process = self.connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED)
        with contextlib.suppress(ConnectionError):  # coordctl may have ended
            if not fields or not self.server.is_first_try(process, self.path, fields | headers):
                with contextlib.closing(node_socket.connect(NODE)) as node:
                    node.request(self.command, self.path, body or None, headers)
                    answer = node.getresponse()
                    self.answer(answer.status, answer.read())
            elif self.server.fault == "stale" and fields.get("version", "0") != "0":
                self.answer(409, b'{"error":"stale","message":"the value has another version"}')
            elif self.server.fault != "closed":
                self.answer(503, b'{"error":"unavailable","message":"the node is busy"}')

    do_GET = do_HEAD = do_POST = forward


class Proxy(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 64

    def __init__(self, option, name, fault):
        if option == "--url":
            super().__init__(("127.0.0.1", 0), Request)
            self.address = f"http://127.0.0.1:{self.server_address[1]}"
        else:
            self.address_family, self.address = socket.AF_UNIX, f"./{name}.sock"
            super().__init__(self.address, Request)
        self.fault, self.failed, self.repeats = fault, {}, []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def is_first_try(self, process, path, fields):
        if path.endswith(("/renew", "/read", "/list", "/peek", "/lease/end")):
            return False  # the next one is a new request
        if "@" in fields.get("key", ""):
            return False  # all services of cron change these records, so a repeat may find another state
        if "@" in fields.get("lock_id", ""):
            return False  # cron only probes the rules of its token
        subject = (process, path, fields.get("key"), fields.get("lock_id"))
        # A pop draws a new lease, which must not keep alive a job whose answer was lost.
        varying = VARYING | {"lease_id"} if path == "/queue/pop" else VARYING
        shape = {name: name in varying or value for name, value in fields.items()}
        first = self.failed.pop(subject, None)
        if first is None:
            self.failed[subject] = shape
        else:
            self.repeats.append((path, first, shape))
        return first is None

    def has_repeated(self, wanted):
        return any(f"{path} {name}" == wanted for path, first, _ in self.repeats for name in first)


def is_started(job):
    return (
        "value" in node_socket.ask(NODE, "/cache/read", {"key": f"once-per-cron/{job}"})
        and subprocess.run(["coordctl", "--socket", NODE, "cron", "run", job], check=False).returncode == 0
    )


def check(name, option, command, wanted, fault):
    proxy = Proxy(option, name, fault)
    node_socket.ask(NODE, "/queue/push", {"queue_name": name, "message": "job"})
    Path(f"{name}.tab").write_text(f"HOME=/\n# name: {name}\n0 0 30 2 * true\n", encoding="ascii")
    with subprocess.Popen(["coordctl", option, proxy.address, *command.replace("NAME", name).split()]) as ctl:
        try:
            if command.startswith("cron"):
                waiting.until(is_started, name)
                waiting.until(lambda: proxy.has_repeated(wanted) and proxy.has_repeated("/lock/release lock_id"))
            else:
                ctl.wait(waiting.LIMIT_S)
        finally:
            ctl.terminate()
    for path, first, second in proxy.repeats:
        assert first == second, f"{option} {command}, {fault}: {path} had {first}, and then {second}"
    assert proxy.has_repeated(wanted), f"{option} {command}, {fault}: no repeat of {wanted}"


with concurrent.futures.ThreadPoolExecutor(4) as pool:
    runs = [(*row, fault) for row in ROWS for fault in FAULTS if fault != "stale" or "/cache/" in row[-1]]
    for result in [pool.submit(check, f"repeat{i}", *run) for i, run in enumerate(runs)]:
        result.result()
