"""watchers.py - watchers of values and directories at the socket of a node.

usage: watchers.py crowd NODE_DIR          many watchers of one large value
       watchers.py paths NODE_DIR MOUNT    changes of the paths of watchers, and of other paths
"""

import os
import subprocess
import sys
from pathlib import Path

import node_socket
from node_socket import answer

NODE = Path(sys.argv[2])

# The watcher's key, a change that makes it lead to the value "new", and what is made before.
PATHS = (
    ("a/b/v", "mv a old && mv n a", "mkdir -p a/b n/b && echo old >a/b/v && echo new >n/b/v"),
    ("l/v", "ln -sfn n l", "mkdir a n && ln -s a l && echo old >a/v && echo new >n/v"),
    ("l/v", "ln -sfn ../n d/m", "mkdir a d n && ln -s d/m l && ln -s ../a d/m && echo old >a/v && echo new >n/v"),
    ("l/v", "mv d old && ln -s n d", "mkdir -p a d n/m && ln -s d/m l && ln -s ../a d/m && echo new >n/m/v"),
    ("l/v", "ln -s n/m d", "mkdir -p n/m && ln -s d/.. l && echo new >n/v"),
    ("l/v", "ln -s n l", "mkdir n && echo new >n/v"),
    ("l", "mv n l", "echo old >v && ln -s v l && ln -P l hard && echo new >n"),
)


def send(path, **fields):
    return node_socket.send(NODE / "http.sock", path, fields)


def catch_up() -> None:
    """Returns when the node has all earlier requests and changes."""
    for _ in range(2):
        answer(send("/queue/wait", queue_name="none"))


def memory_mib() -> int:
    status = Path("/proc", (NODE / "coordd.pid").read_text().strip(), "status").read_text()
    return int(status.split("RssAnon:")[1].split()[0]) >> 10


def crowd() -> None:
    value = "x" * (1 << 20)
    encodings = ["text"] * 290 + ["base64"] * 10
    reads = [send("/cache/read", key="large", not_version=0, timeout=3600, encoding=e) for e in encodings]
    catch_up()
    before = memory_mib()
    version = answer(send("/cache/write", key="large", value=value))["version"]
    for read in reads[200:250]:  # most of them still wait for their turn
        read.close()
    assert answer(reads[-1])["value"].startswith("eHh4")
    assert memory_mib() - before < 100, "each watcher has its own copy of the answer"
    answer(send("/cache/write", key="large", value="later"))
    for read in reads[:200:20] + reads[280:290]:
        got = answer(read)
        assert (got["value"], got["version"]) == (value, version)


def look_ups() -> int:
    catch_up()
    return int(answer(send("/cache/status"))["counters"]["hits"])


def paths(cache: Path) -> None:
    def shell(name: str, script: str) -> None:
        subprocess.run(["sh", "-c", f"mkdir -p {name} && cd {name} && {script}"], cwd=cache, check=True)

    reads = []
    for i, (key, _, before) in enumerate(PATHS):
        shell(f"path{i}", before)
        old = answer(send("/cache/read", key=f"path{i}/{key}", follow=True))["version"]
        reads.append(send("/cache/read", key=f"path{i}/{key}", follow=True, not_version=old, timeout=3600))
    listing = answer(send("/cache/list", key="path1/l"))
    lists = send("/cache/list", key="path1/l", not_version=listing["version"], timeout=3600)
    before_others = look_ups()
    shell("other", "mkdir a && mv a b && ln -s b l && ln -sfn . l && rm l")
    assert look_ups() == before_others, "a change of other names has woken watchers"
    for i, (key, change, _) in enumerate(PATHS):
        shell(f"path{i}", change)
        got = answer(reads[i])
        while got.get("value") != "new\n":  # between two steps of the change
            got = answer(send("/cache/read", key=f"path{i}/{key}", follow=True, not_version=got["version"]))
            assert got["version"] != "0", (change, got)
    assert answer(lists).get("version") != listing["version"]


if __name__ == "__main__":
    os.umask(0o022)
    if sys.argv[1] == "crowd":
        crowd()
    else:
        paths(Path(sys.argv[3], "cache"))
