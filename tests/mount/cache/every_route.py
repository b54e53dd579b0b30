#!/usr/bin/env python3
"""every_route.py - sends each kind of request about a value for each key, all at once.

usage: every_route.py SOCKET KEY...

Prints a line for each answer when it comes: the error or "ok", the path and the fields.
"""
import selectors
import sys

import node_socket

REQUESTS = [
    ("read", {}),
    ("read", {"follow": True}),
    ("list", {}),
    ("write", {"value": "1"}),
    ("write", {"value": "1", "sync": False}),
    ("write", {"value": "1", "version": "0"}),
    ("write", {"value": "1", "version": "1"}),
    ("add", {}),
    ("remove", {}),
    ("remove", {"version": "1"}),
    ("hold", {"value": "1", "lease_id": "holder"}),
    ("hold", {"value": "1", "client_id": "holder"}),
]

requests = [(f"/cache/{verb}", {"key": key} | fields) for key in sys.argv[2:] for verb, fields in REQUESTS]
with selectors.DefaultSelector() as pending:
    for request in requests:
        node = node_socket.send(sys.argv[1], *request)
        pending.register(node.sock, selectors.EVENT_READ, (node, request))
    while pending.get_map():
        for ready, _ in pending.select():
            node, request = pending.unregister(ready.fileobj).data
            print(node_socket.answer(node).get("error", "ok"), *request, flush=True)
