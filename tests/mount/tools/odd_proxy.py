#!/usr/bin/env python3
"""odd_proxy.py - a proxy that keeps its connections, and mishandles chosen requests.

usage: odd_proxy.py FILE URL

Listens on a free port of 127.0.0.1, writes its own URL to FILE, and prints the path of each request.
If the file `fault` has "PATH HOW", it is removed at the next request for that path. HOW is the status of a page,
"drop" to close the connection in the place of the node's answer, "hang" to say nothing,
"slow" to read the request at 200 KB/s, or "unknown" to replace the token.
Each request below /200/ or /404/ gets a page with that status.
"""
import http.client
import http.server
import pathlib
import socket
import sys
import threading
import time

FAULT = pathlib.Path("fault")
LOCK = threading.Lock()


def fault_for(path):
    with LOCK:
        print(path, flush=True)
        words = FAULT.read_text(encoding="ascii").split() if FAULT.exists() else []
        if words[:1] == [path]:
            FAULT.unlink()
            return words[1]
    return path[1:4] if path.startswith(("/200/", "/404/")) else ""


class Request(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        """Logs nothing."""

    def answer(self, status, text):
        self.send_response(status)
        self.send_header("Content-Length", len(text))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(text)

    def read_slowly(self, size):
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        body, began = b"", time.monotonic()
        while piece := self.rfile.read(min(size - len(body), 20000)):
            body += piece
            time.sleep(max(0, began + len(body) / 200000 - time.monotonic()))
        print("arrived", flush=True)
        return body

    def forward(self):
        fault = fault_for(self.path)
        read = self.read_slowly if fault == "slow" else self.rfile.read
        body = read(int(self.headers.get("Content-Length", 0)))
        if fault.isdigit():
            self.answer(int(fault), b"<html>a page</html>")
            return
        if fault == "hang":
            self.rfile.read()
            return
        if fault == "unknown":
            self.headers.replace_header("Authorization", "Bearer a-token-that-nobody-knows")
        node = http.client.HTTPConnection(sys.argv[2].removeprefix("http://"))
        node.request(self.command, self.path, body or None, dict(self.headers))
        answer = node.getresponse()
        if fault == "drop":
            self.close_connection = True
        else:
            self.answer(answer.status, answer.read())
        node.close()

    do_GET = do_HEAD = do_POST = forward


server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Request)
pathlib.Path(sys.argv[1]).write_text(f"http://127.0.0.1:{server.server_port}\n", encoding="ascii")
server.serve_forever()
