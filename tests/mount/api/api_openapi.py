"""api_openapi.py HOST:PORT ANSWERS - sends the requests from standard input, and compares each answer with the
node's own openapi.json, which must have the path, the method and the status, and a schema that matches the body.
Notes the seen answers in the file ANSWERS.

Each line is a JSON array: METHOD PATH STATUS [BODY] [HEADER...]. With --all, the program sends nothing, but checks
that ANSWERS has every status of every path.
"""
import http.client
import json
import os
import sys

import jsonschema

# Answers that need a full disk, a node of an older release, or more clients or messages than a test can make.
UNSEEN = {
    ("/lock/acquire", "507"),
    ("/queue/pop", "507"),
    ("/queue/pop", "409"),
    ("/queue/set", "507"),
    ("/queue/peek", "503"),
    ("/queue/remove", "409"),
    ("/queue/requeue", "409"),
    ("/queue/skip", "409"),
    ("/queue/restore", "409"),
    ("/queue/restore", "507"),
    ("/queue/show", "409"),
    ("/queue/wait", "409"),
    ("/queue/results", "409"),
    ("/queue/finished", "409"),
    ("/salvage", "200"),  # these two need a stalled cluster
    ("/salvage", "503"),
    ("/events", "503"),
    ("/cache/add", "507"),
    ("/lock/write", "507"),
    ("/cache/write", "424"),  # these three need a lost write: see queue_inputs.sh
    ("/queue/push", "424"),
    ("/queue/ack", "424"),
}


def fetch(address, method, path, body=None, headers={}):
    connection = http.client.HTTPConnection(address, timeout=60 * int(os.environ.get("COORDFS_SLOW", "1")))
    connection.request(method, path, body, headers)
    answer = connection.getresponse()
    stream = answer.getheader("Transfer-Encoding") == "chunked"
    text = answer.readline() if stream else answer.read()
    if path == "/restart" and answer.status == 200 and connection.sock:
        connection.sock.recv(1)  # the former process closes it when the new one begins
    connection.close()
    return str(answer.status), answer.getheader("Content-Type"), text


def resolve(document, node):
    while "$ref" in node:
        found = document
        for part in node["$ref"].removeprefix("#/").split("/"):
            found = found[part]
        node = found
    return node


def check(document, method, path, status, kind, text):
    operation = document["paths"][path.partition("?")[0]][method.lower()]
    assert status in operation["responses"], f"{method} {path}: {status} is not in the document: {text!r}"
    answer = resolve(document, operation["responses"][status])
    assert kind in answer["content"], f"{method} {path}: {kind} is not in the document"
    if kind == "application/json":
        jsonschema.validate(
            json.loads(text),
            answer["content"][kind]["schema"] | {"components": document["components"]},
        )


def main():
    address, seen = sys.argv[1:3]
    document = json.loads(fetch(address, "GET", "/openapi.json")[2])
    if sys.argv[3:] == ["--all"]:
        have = set(open(seen).read().splitlines())
        want = {
            f"{method} {path} {status}"
            for path, operations in document["paths"].items()
            for method, operation in operations.items()
            for status in operation["responses"]
            if (path, status) not in UNSEEN
        }
        assert have == want, f"never seen: {sorted(want - have)}; too much: {sorted(have - want)}"
        return
    with open(seen, "a") as notes:
        for line in sys.stdin:
            method, path, want, *rest = json.loads(line)
            status, kind, text = fetch(address, method, path, *rest)
            assert status == str(want), f"{line.strip()}: {status} {text!r}"
            check(document, method, path, status, kind, text)
            print(method.lower(), path.partition("?")[0], status, file=notes)


main()
