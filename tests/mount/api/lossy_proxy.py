#!/usr/bin/env python3
"""lossy_proxy.py - passes each request to the next of some nodes, and loses the first answer of some paths.

usage: lossy_proxy.py FILE URL,URL... [PATH...]

Listens on a free port of 127.0.0.1, and then writes its URL to FILE.
The node has carried out a request whose answer is lost. Prints the path, the body and any token of each request.
The client gets a 502 for a lost answer, or silence if the path is given as hang:PATH.
With hang-wait:PATH, the silence is for the first request that waits for a change of a value.
"""
import http.client
import http.server
import itertools
import sys

NODES = itertools.cycle(url.removeprefix("http://") for url in sys.argv[2].split(","))
LOSSY = set(sys.argv[3:])


class Request(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        """Logs nothing."""

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        print(self.path, body.decode(), *self.headers.get_all("Authorization", []), flush=True)
        node = http.client.HTTPConnection(next(NODES))
        node.request(self.command, self.path, body or None, dict(self.headers))
        answer = node.getresponse()
        status, text = answer.status, answer.read()
        node.close()
        kinds = ["hang", "hang-wait"] if b"not_version" in body else ["hang"]
        if hangs := LOSSY & {f"{kind}:{self.path}" for kind in kinds}:
            LOSSY.difference_update(hangs)
            self.rfile.read()
            return
        if self.path in LOSSY:
            LOSSY.remove(self.path)
            status, text = 502, b"Bad Gateway"
        self.send_response(status)
        self.send_header("Content-Length", len(text))
        if sender := answer.getheader("Coordfs-Node"):
            self.send_header("Coordfs-Node", sender)
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_HEAD = do_POST = forward


server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Request)
with open(sys.argv[1], "w", encoding="ascii") as file:
    print(f"http://127.0.0.1:{server.server_port}", file=file)
server.serve_forever()
