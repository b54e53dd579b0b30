"""narrowings.py WAY WORK PORT SECONDS - each narrowing of a verb, for each thing that a token can hold, with and
without a lease of the cluster. See narrowings.sh.

Each row takes its thing under the wide verb. After the narrowing, the rows that must lose it are awaited, and then the
others must still have it. At last the tokens are revoked, and nothing may stay.
"""
import contextlib
import http.client
import itertools
import json
import os
import socket
import subprocess
import sys
import time

WAY, WORK, PORT, SECONDS = sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])
SERVER, CLIENT = f"{WORK}/cluster/node1/http.sock", f"{WORK}/client/http.sock"

# The folder, the verbs that allow the thing from the widest on, and the verbs that do not.
THINGS = {
    "exclusive": ("locks", ["write", "lock"], ["share", "read"]),
    "slot": ("locks", ["write", "lock"], ["share", "read"]),
    "shared": ("locks", ["write", "lock", "share"], ["read"]),
    "job": ("queues", ["write", "take"], ["push", "read"]),
    "value": ("cache", ["write"], ["lock", "share", "read"]),
}
ELSEWHERE = "elsewhere"  # the same verb for other names
READER = "reader"  # the same rule with the role read


def ask(path, body=None, token=None, at=SERVER):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PORT + 16, timeout=SECONDS)) as connection:
        if token is None:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.settimeout(SECONDS)
            connection.sock.connect(at)
        connection.request("POST" if body else "GET", path, body and json.dumps(body),
                           {"Authorization": f"Bearer {token}"} if token else {})
        answer = connection.getresponse()
        return answer.status, json.load(answer)


def must(*request):
    status, answer = ask(*request)
    assert status == 200, (request, answer)
    return answer


def wait_until(what, condition):
    deadline = time.monotonic() + SECONDS
    while not condition():
        assert time.monotonic() < deadline, what
        time.sleep(0.05)


def save(name, lines):
    with open(os.open(f"{WORK}/next", os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        print(*lines, sep="\n", file=file)
    os.rename(f"{WORK}/next", f"{WORK}/{name}")


class Row:
    def __init__(self, thing, wide, narrow, holder):
        self.thing = thing
        self.folder, allowing, _ = THINGS[thing]
        self.name = f"{WAY}-{thing}-{wide}-to-{narrow}-{holder}"
        self.holder = {holder: self.name}
        self.keeps = narrow in allowing
        self.wide = f"{wide}:{self.folder}/{self.name}"
        self.narrow = {ELSEWHERE: f"{wide}:{self.folder}/other", READER: self.wide}.get(
            narrow, f"{narrow}:{self.folder}/{self.name}")
        self.role = "read" if narrow == READER else "work"
        self.token = self.job = None

    def call(self, path, **fields):
        holder = {} if self.thing == "job" and "client_id" in self.holder else self.holder
        return must(path, fields | holder, self.token, CLIENT)

    def take(self):
        if self.thing == "job":
            must("/queue/push", {"queue_name": self.name, "message": "x"})
            self.job = self.call("/queue/pop", queue_name=self.name, ttl=3600, timeout=SECONDS)["id"]
        elif self.thing == "value":
            self.call("/cache/hold", key=self.name, value="x", ttl=3600)
        else:
            how = {"slot": {"max": 2}, "shared": {"type": "shared"}}.get(self.thing, {})
            assert self.call("/lock/acquire", lock_id=self.name, ttl=3600, **how)["granted"], self.name

    def renew(self):
        if self.thing == "job":
            self.call("/queue/renew", queue_name=self.name, id=self.job)
        elif self.thing == "value":
            self.call("/cache/renew", key=self.name)
        else:
            assert len(self.call("/lock/renew")["locks"]) == 1, self.name

    def is_lost(self):
        if self.thing == "job":
            job = must("/queue/pop", {"queue_name": self.name, "ttl": 3600})
            assert job["message"] is None or job["deliveries"] == 1, job
            return job["message"] is not None
        if self.thing == "value":
            return ask("/cache/read", {"key": self.name})[0] == 404
        return not any(lock["name"].startswith(self.name) and lock["n_holders"]
                       for lock in must("/lock/status")["locks"])


def table(things, holders, further):
    for thing, holder in itertools.product(things, holders):
        _, allowing, others = THINGS[thing]
        for i, wide in enumerate(allowing):
            yield from (Row(thing, wide, narrow, holder) for narrow in allowing[i:] + others + further)


def take(rows):
    for row in rows:
        row.take()
        assert not row.is_lost(), row.name


def await_losses(rows):
    for row in rows:
        wait_until(f"{row.name} is still held", row.is_lost)


def check(rows):
    await_losses(row for row in rows if not row.keeps)
    for row in rows:
        if row.keeps:
            assert not row.is_lost(), f"{row.name} is lost"
            row.renew()


def use_file(lines):
    last = f"the-last-token-{time.monotonic_ns()}"
    save("tokens", [*lines, f"read {last}"])
    wait_until("the file is not read", lambda: ask("/version", None, last)[0] == 200)


def replace(row):
    row.token = must("/token/create/http",
                     {"name": row.name, "replace": True, "role": row.role, "allow": [row.narrow]})["token"]


def narrow_http_tokens():
    rows = list(table(THINGS, ["client_id", "lease_id"], [ELSEWHERE, READER]))
    for row in rows:
        row.token = f"secret-{row.name}"
        if WAY == "cluster":
            row.token = must("/token/create/http", {"name": row.name, "allow": [row.wide]})["token"]
    if WAY != "cluster":
        use_file(f"work {row.token} name={row.name} {row.wide}" for row in rows)
    take(rows)
    if WAY == "file":
        use_file(f"{row.role} {row.token} name={row.name} {row.narrow}" for row in rows)
        check(rows)
        use_file([])
    else:
        for row in rows:
            replace(row)
        for row in rows:
            assert not row.is_lost(), f"{row.name} is lost while its old token is valid"
            must("/token/revoke/old", {"name": row.name})
        if WAY == "moved":
            use_file([])
        check(rows)
        for row in rows:
            must("/token/revoke", {"name": row.name})
    await_losses(row for row in rows if row.keeps)


def has_client():
    return must("/token/list")["tokens"][0]["clients"] == 1 and os.path.exists(CLIENT) and ask(
        "/healthz", at=CLIENT)[0] == 200


def narrow_client_token():
    """One token has a rule for each row. A client gives no job to a lease, and its session keeps all that it has."""
    rows = list(table(["exclusive", "shared", "value"], ["lease_id"], [ELSEWHERE]))
    save("client-token", [must("/token/create", {"name": "farm", "allow": [row.wide for row in rows]})["token"]])
    with subprocess.Popen([os.environ["COORDFS_COORDD"], "--dir", f"{WORK}/client", "--connect", f"127.0.0.1:{PORT}",
                           "--client-token", f"{WORK}/client-token", "--ttl", f"{SECONDS}s"]) as client:
        try:
            wait_until("the client does not connect", has_client)
            take(rows)
            new = must("/token/create", {"name": "farm", "replace": True, "allow": [row.narrow for row in rows]})
            save("client-token", [new["token"]])
            must("/token/revoke/old", {"name": "farm"})
            wait_until("the client does not change its token", has_client)
            check(rows)
        finally:
            client.terminate()
    must("/token/revoke", {"name": "farm"})
    await_losses(row for row in rows if row.keeps)


if WAY == "client":
    narrow_client_token()
else:
    narrow_http_tokens()
