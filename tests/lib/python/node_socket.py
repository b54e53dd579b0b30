"""node_socket.py - HTTP requests to the Unix socket of a coordd, for the Python programs of mount tests."""
import contextlib
import http.client
import json
import socket


def connect(at):
    node = http.client.HTTPConnection("localhost")
    node.sock = socket.socket(socket.AF_UNIX)
    node.sock.connect(str(at))
    return node


def send(at, path, fields=None, headers=()):
    """Sends a POST, or a GET if there are no fields. Returns the new connection, for answer()."""
    node = connect(at)
    node.request("POST" if fields else "GET", path, json.dumps(fields) if fields else None, dict(headers))
    return node


def answer(node):
    with contextlib.closing(node):
        return json.load(node.getresponse())


def ask(at, path, fields=None, headers=()):
    return answer(send(at, path, fields, headers))
