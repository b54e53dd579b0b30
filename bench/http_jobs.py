#!/usr/bin/env python3
"""http_jobs.py - pops and acknowledges all messages of a queue, one by one, over one connection to a node's socket.

usage: http_jobs.py SOCKET QUEUE

Prints the rate. Under cost.py, it marks the begin and the end of the measure.
"""

import http.client
import json
import os
import socket
import sys
import time
from typing import Any


def mark(text: str) -> None:
    if "BENCH_MARKS" in os.environ:
        print(f"# {text}", flush=True)
        input()


def ask(node: http.client.HTTPConnection, path: str, **fields: object) -> Any:
    node.request("POST", path, json.dumps(fields).encode())
    answer = node.getresponse()
    if answer.status != 200:
        sys.exit(f"http_jobs.py: {path}: {answer.read().decode()}")
    return json.load(answer)


def main() -> int:
    if len(sys.argv) != 3:
        print(__doc__, file=sys.stderr)
        return 2
    _, path, queue = sys.argv
    node = http.client.HTTPConnection("localhost")
    node.sock = socket.socket(socket.AF_UNIX)
    node.sock.connect(path)
    done = 0
    mark("begin")
    began = time.monotonic()
    while "id" in (job := ask(node, "/queue/pop", queue_name=queue, timeout=0)):
        ask(node, "/queue/ack", queue_name=queue, id=job["id"])
        done += 1
    rate = done / (time.monotonic() - began)
    mark(f"end {done}")
    print(f"http jobs_rate {rate:.6g} 1/s")
    return 0


if __name__ == "__main__":
    sys.exit(main())
