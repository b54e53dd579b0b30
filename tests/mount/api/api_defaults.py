"""api_defaults.py HOST:PORT - checks that a request means the same with the defaults of openapi.json and with empty
lists, as generated clients send them. The routes are those that tables.c has printed to standard input.

Each request is sent with and without such fields, to twin locks, queues and values. The answers and effects must agree.
"""
import http.client
import itertools
import json
import os
import re
import sys

SLOW = int(os.environ.get("COORDFS_SLOW", "1"))
connection = http.client.HTTPConnection(sys.argv[1], timeout=30 * SLOW)
twins = (f"twin{n:05}" for n in itertools.count())
# The values of these fields differ between twins: ids, clocks, and the time that is left of a lease.
VARYING = re.compile(r"(.*_)?(id|token|version|serial|ms|at)|token_string|pop_tag|cursor|next|lease|duration|age")


def post(path, **body):
    connection.request("POST", path, json.dumps(body))
    answer = connection.getresponse()
    return answer.status, json.load(answer)


def must(path, **body):
    status, answer = post(path, **body)
    assert status == 200, (path, body, answer)
    return answer


def comparable(value, name):
    if isinstance(value, dict):
        return {key: None if VARYING.fullmatch(key) else comparable(item, name) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [comparable(item, name) for item in value]
    return value.replace(name, "twin") if isinstance(value, str) else value


def prepare(name, kind, ttl):
    """Makes a lock, a value, and a queue with a job in each state. Returns the fields that name them."""
    holder, queue = {kind: name}, {"queue_name": name}
    lease = holder if kind == "lease_id" else {}
    must("/lock/acquire", lock_id=name, ttl=ttl, **holder)
    must("/cache/hold", key=f"{name}/v", value="1", ttl=ttl, **holder)
    must("/queue/set", keep_results=3600, **queue)
    first = must("/queue/push", messages=["done", "dead", "running", "waiting"], **queue)["id"]
    for verb in "ack", "bury":  # under a lease, the answer waits for the log
        job = must("/queue/pop", lease_id="other", ttl=3600, **queue)
        must(f"/queue/{verb}", id=job["id"], lease_id="other", **queue)
    job = must("/queue/pop", ttl=ttl, **queue, **lease)
    return holder | queue | {"lock_id": name, "key": f"{name}/v", "id": job["id"], "first_id": first,
                             "value": "1234", "message": "text", "result": "text"}


def outcome(route, kind, ttl, more):
    name, path = next(twins), route["path"]
    known = prepare(name, kind, ttl) | ({"key": name} if path == "/cache/list" else {})
    if path == "/cache/replace":  # it refuses an ephemeral value
        must("/cache/remove", key=known["key"])
        must("/cache/write", key=known["key"], value="1")
    body = {row["name"]: known[row["name"]] for row in route["fields"] if row["name"] in known}
    seen = [must(path, **(more | body))]
    must("/queue/push", queue_name=name, message="last")  # reaches the log after the request's own commands
    if path == "/queue/ack":  # the exception: without a lease, a push can overtake it
        assert must("/queue/wait", queue_name=name, first_id=known["id"], timeout=10 * SLOW)["empty"], (kind, more)
    seen += [post("/lock/renew", **{kind: name}), post("/lock/read", lock_id=name),
             post("/cache/read", key=f"{name}/v"),
             post("/queue/peek", queue_name=name), post("/queue/peek", queue_name=f"{name}@dead")]
    return comparable(seen, name)


def check(route, properties):
    more = {name: schema["default"] for name, schema in properties.items() if "default" in schema}
    for row in route["fields"]:
        if "in the place of" in row["help"] and row["type"] == "list":
            more[row["name"]] = []
            if "minItems" in properties[row["name"]]:
                yield f"{route['path']}: openapi.json forbids an empty {row['name']}"
    # One lease is longer than the usual ttl, and one is shorter.
    holders = [("lease_id", 3600)] + [("lease_id", 29), ("client_id", 3600)] * ("lease_id" in properties)
    for kind, ttl in holders if more else []:
        plain, filled = outcome(route, kind, ttl, {}), outcome(route, kind, ttl, more)
        for without, given in zip(plain, filled):
            if without != given:
                yield f"{route['path']} with {more} and a {kind} of {ttl} s: {given}, and otherwise {without}"


def check_usual_ttl():
    """openapi.json has it only in words."""
    must("/queue/push", queue_name="usual", messages=["a", "b"])
    for path, body in (("/queue/pop", {"queue_name": "usual"}),
                       ("/queue/pop", {"queue_name": "usual", "lease_id": "usual"}),
                       ("/cache/hold", {"key": "usual", "value": "1", "client_id": "usual"}),
                       ("/cache/renew", {"key": "usual", "client_id": "usual"})):
        if must(path, **body)["ttl"] != 30:
            yield f"{path} {body}: the ttl is not 30 s"


def check_history(paths):
    """These routes need a token at the port, and their one default is that of /cache/read."""
    for path in (path for path in paths if path.startswith("/history/")):
        fields = paths[path]["post"]["requestBody"]["content"]["application/json"]["schema"]["properties"]
        for name in (name for name in fields if "default" in fields[name] and name != "encoding"):
            yield f"{path} has a default for {name}, which no test sends"


def check_all():
    yield from check_usual_ttl()
    connection.request("GET", "/openapi.json")
    paths = json.load(connection.getresponse())["paths"]
    yield from check_history(paths)
    for route in json.load(sys.stdin)["routes"]:
        if route["fields"] and not route["path"].startswith("/history/"):  # see check_history()
            content = paths[route["path"]]["post"]["requestBody"]["content"]
            yield from check(route, content["application/json"]["schema"]["properties"])


sys.exit("\n".join(check_all()) or None)
