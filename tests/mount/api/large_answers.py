"""large_answers.py - requests whose answers are too large for one turn of a node.

usage: large_answers.py listing|renewal|limit SOCKET
"""

import sys
from pathlib import Path

import node_socket
from node_socket import answer

SOCKET = Path(sys.argv[2])
AT_ONCE = 100
HOLDER_LOCKS_MAX = 65536


def send(path, **fields):
    return node_socket.send(SOCKET, path, fields)


def ask(path, **fields):
    return answer(send(path, **fields))


def ask_all(path, requests):
    for first in range(0, len(requests), AT_ONCE):
        for sent in [send(path, **fields) for fields in requests[first:first + AT_ONCE]]:
            assert "error" not in answer(sent)


def listing():
    """Long names make few entries costly."""
    below = "/".join(["d" * 255] * 14)
    names = [f"{below}/{i}" for i in range(8000)]
    ask_all("/cache/write", [{"key": f"long/{name}", "value": "x"} for name in names])
    whole = ask("/cache/list", key="long", recursive=True)
    assert whole["total"] == len(names) + 14, whole["total"]
    assert {entry["name"] for entry in whole["entries"] if entry["type"] == "value"} == set(names)

    page, paged, pages = {"cursor": "", "more": True}, [], 0
    while page["more"]:
        page = ask("/cache/list", key="long", recursive=True, cursor=page["cursor"])
        paged += [entry["name"] for entry in page["entries"] if entry["type"] == "value"]
        pages += 1
    assert pages == 2 and sorted(paged) == sorted(names), pages

    assert ask("/cache/list", key="long", recursive=True)["version"] == whole["version"]
    watcher = send("/cache/list", key="long", recursive=True, not_version=whole["version"], timeout=3600)
    ask("/cache/write", key=f"long/{names[0]}", value="y")
    assert answer(watcher)["version"] != whole["version"]


def lock(holder, count):
    ask_all("/lock/acquire", [{"lock_id": f"{[*holder][0]}-{i}", "ttl": 3600, **holder} for i in range(count)])


def renewal():
    lock({"lease_id": "large"}, 500)
    for sent in [send("/lock/renew", lease_id="large") for _ in range(AT_ONCE)]:
        assert len(answer(sent)["locks"]) == 500
    ask("/lease/end", lease_id="large")


def limit():
    for field in ("lease_id", "client_id"):
        holder = {field: "full"}
        lock(holder, HOLDER_LOCKS_MAX)
        assert "65536 locks" in ask("/lock/acquire", lock_id="more", **holder)["message"]
        assert ask("/lock/acquire", lock_id=f"{field}-0", **holder)["granted"]
        ask("/lock/release", lock_id=f"{field}-0", **holder)
        assert ask("/lock/acquire", lock_id=f"{field}-more", **holder)["granted"]


{"listing": listing, "renewal": renewal, "limit": limit}[sys.argv[1]]()
