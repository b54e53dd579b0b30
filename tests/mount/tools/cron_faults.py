#!/usr/bin/env python3
"""cron_faults.py - each request of a turn of `coordctl cron` fails in each way, and the user is notified.

usage: cron_faults.py COORDCTL HOST:PORT TOKEN_FILE SECONDS

Each cell of the table has a service and a proxy of its own. The proxy counts the requests of each process, and from the
chosen one on, all fail. The follower's pass, except in the column 0. A first run without a fault finds how many
requests a turn needs to begin a run, so a new request gets its column.
"""
import collections
import http.client
import http.server
import json
import pathlib
import socket
import socketserver
import struct
import subprocess
import sys
import threading
import time

COORDCTL, NODE, TOKEN_FILE, SECONDS = sys.argv[1:]
TOKEN = pathlib.Path(TOKEN_FILE).read_text(encoding="ascii").strip()
REFUSALS = {"forbidden": 403, "not_found": 404, "unavailable": 503, "no_space": 507}
WAYS = [*REFUSALS, "drop", "hang"]
CRONTAB = """CRONTAB_NAME={name}
HOME={home}
CRON_NOTIFY=echo $COORDFS_REASON >{name}.new && mv {name}.new {name}.told
# name: job
# grace: 2s
@every 3s touch {name}.ran
"""


class Request(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        """Logs nothing."""

    def answer(self, status, text):
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", len(text))
        self.end_headers()
        self.wfile.write(text)

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        pid, _, _ = struct.unpack("3i", self.connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
        way = self.server.way
        if not self.server.fails(pid, self.path, json.loads(body or "{}").get("key", "")):
            node = http.client.HTTPConnection(NODE)
            node.request(self.command, self.path, body or None, {**self.headers, "Authorization": f"Bearer {TOKEN}"})
            answer = node.getresponse()
            self.answer(answer.status, answer.read())
            node.close()
            return
        time.sleep(1)  # quick refusals would keep all services busy with repeats
        if way in REFUSALS:
            self.answer(REFUSALS[way], json.dumps({"error": way, "message": "a fault of the test"}).encode())
        else:
            self.close_connection = True
            if way == "hang":
                self.rfile.read()

    do_GET = do_POST = forward


class Cell(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True

    def __init__(self, way, first):
        self.way, self.first, self.name = way, first, f"{way}-{first}"
        self.counts, self.needed = collections.Counter(), None
        super().__init__(f"{self.name}.sock", Request)
        threading.Thread(target=self.serve_forever, daemon=True).start()
        pathlib.Path(self.name).write_text(CRONTAB.format(name=self.name, home=pathlib.Path.cwd()), encoding="ascii")
        command = [COORDCTL, "--socket", f"./{self.name}.sock", "cron", self.name]
        with open(f"{self.name}.said", "w", encoding="ascii") as said:
            self.service = subprocess.Popen(command, stderr=said)

    def fails(self, pid, path, key):
        """A run begins without its log, so requests for that are not counted."""
        self.counts[pid] += not key.endswith("@runs")
        if pid == next(iter(self.counts)):
            return self.first == 0
        if path == "/cache/write" and key.endswith("/job") and self.needed is None:
            self.needed = self.counts[pid]
        return self.first is not None and self.counts[pid] >= self.first

    def handle_error(self, request, client_address):
        """A service may end during a request."""

    def has(self, suffix):
        return pathlib.Path(f"{self.name}.{suffix}").exists()


def wait_for(cells, suffix):
    end = time.monotonic() + int(SECONDS)
    while lacking := [cell.name for cell in cells if not cell.has(suffix)]:
        assert time.monotonic() < end, f"no file .{suffix} for {lacking}"
        time.sleep(0.2)


def stop(cells):
    for cell in cells:
        cell.service.terminate()
    for cell in cells:
        cell.service.wait()


def main():
    cells = [Cell("none", None)]
    try:
        wait_for(cells, "ran")
        stop(cells)
        needed = cells.pop().needed
        print(f"a turn needs {needed} requests", flush=True)
        for way in WAYS:
            for first in range(needed + 1):
                cells.append(Cell(way, first))
        wait_for(cells, "told")
    finally:
        stop(cells)
    for cell in cells:
        assert not cell.has("ran"), f"{cell.name} has run"
        assert pathlib.Path(f"{cell.name}.told").read_text(encoding="ascii") == "missed\n", cell.name


main()
