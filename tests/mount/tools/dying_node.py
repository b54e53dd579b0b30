#!/usr/bin/env python3
"""dying_node.py - a node that answers one push, and dies when it has read the next one from the same connection.

usage: dying_node.py FILE [SOCKET] [--comes-back]

Listens on SOCKET or on a free port of 127.0.0.1, and then writes that path or its URL to FILE.
With --comes-back, it accepts the next connection.
"""
import argparse
import http.server
import os
import socketserver


class Request(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    answered = False

    def log_message(self, *_):
        """Logs nothing, as a Unix socket has no address to log."""

    def answer(self, body):
        self.send_response(200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    def do_HEAD(self):
        self.close_connection = True
        self.answer(b"")

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        if not self.answered:
            self.answered = True
            self.answer(b'{"id":"1"}')
        elif options.comes_back:
            self.close_connection = True
        else:
            server.server_close()  # first, so that the client cannot connect again
            os._exit(0)


parser = argparse.ArgumentParser()
parser.add_argument("file")
parser.add_argument("socket", nargs="?")
parser.add_argument("--comes-back", action="store_true")
options = parser.parse_args()
if options.socket:
    server = socketserver.UnixStreamServer(options.socket, Request)
else:
    server = http.server.HTTPServer(("127.0.0.1", 0), Request)
with open(options.file, "w", encoding="ascii") as file:
    print(options.socket or f"http://127.0.0.1:{server.server_port}", file=file)
server.serve_forever()
