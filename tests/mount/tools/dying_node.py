#!/usr/bin/env python3
"""dying_node.py - a node that answers one push, and dies when it has read the next one from the same connection.

usage: dying_node.py FILE

Listens on a free port of 127.0.0.1, and then writes its URL to FILE.
"""
import http.server
import os
import sys


class Request(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    answered = False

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
        if self.answered:
            server.server_close()  # first, so that the client cannot connect again
            os._exit(0)
        self.answered = True
        self.answer(b'{"id":"1"}')


server = http.server.HTTPServer(("127.0.0.1", 0), Request)
with open(sys.argv[1], "w", encoding="ascii") as file:
    print(f"http://127.0.0.1:{server.server_port}", file=file)
server.serve_forever()
