"""api_tables.py openapi|manual|limits|refusals HOST:PORT MOUNT - checks a document, or a node, against the rows that
tables.c has printed to standard input.
"""
import errno
import http.client
import itertools
import json
import os
import pathlib
import re
import subprocess
import sys

SOURCE = pathlib.Path(__file__).parents[3]
CHECK, ADDRESS, MOUNT = sys.argv[1:]
PATIENCE = 30 * int(os.environ.get("COORDFS_SLOW", "1"))
UNLIMITED = 2**64 - 1

TABLES = json.load(sys.stdin)
ROUTES = {route["path"]: {row["name"]: row | {"table": route["path"]} for row in route["fields"]}
          for route in TABLES["routes"]}
SETTINGS = {row["name"]: row for row in TABLES["settings"]}


def is_ms(row):
    return row["type"] in ("seconds", "time")


def in_json(row, value):
    return value / 1000 if is_ms(row) else value


def in_text(row, value):
    if row["type"] == "rate" and value != 0:
        return next(f"{value // per}/{unit}" for per, unit in ((3600, "s"), (60, "m"), (1, "h")) if value % per == 0)
    if not is_ms(row):
        return str(value)
    return "-" * (value < 0) + f"{abs(value) // 1000}.{abs(value) % 1000:03}".removesuffix(".000")


# --- documents ---


def untyped(node, where):
    """The places of objects and lists for which a generated client would have no type."""
    if isinstance(node, dict):
        if node.get("type") == "object" and not node.keys() & {"properties", "additionalProperties"}:
            yield where
        if node.get("type") == "array" and "items" not in node:
            yield where
        for name, child in node.items():
            yield from untyped(child, f"{where} {name}")


def check_openapi():
    connection.request("GET", "/openapi.json")
    document = json.load(connection.getresponse())
    if document != json.loads((SOURCE / "api/pages/openapi.json").read_text()):
        yield "the node serves another openapi.json than that of the sources"
    ids = [(path, route.get("operationId")) for path, item in document["paths"].items() for route in item.values()]
    for path, name in ids:
        if name is None or [other for _, other in ids].count(name) > 1:
            yield f"{path} needs an operationId of its own"
    for where in untyped(document, "openapi.json:"):
        yield f"{where} has no type for its content"
    reported = document["components"]["schemas"]["Queues"]["properties"]["queues"]["items"]["properties"]
    for name in {name + "_ms" * is_ms(row) for name, row in SETTINGS.items()} - set(reported):
        yield f"the report of queues in openapi.json lacks {name}"
    for path in set(document["paths"]) - set(ROUTES) - {"/", "/docs", "/openapi.json"}:
        yield f"{path} is in openapi.json, but not in the table"


def check_manual():
    rows = re.findall(r"^\| `(?:POST|GET) [^|]*", (SOURCE / "docs/reference/http-api.md").read_text(), re.M)
    described = json.loads((SOURCE / "api/pages/openapi.json").read_text())["paths"]
    for path in set(re.findall(r"/[a-z/]*", " ".join(rows))) ^ (set(described) - {"/docs", "/openapi.json"}):
        yield f"{path} is only in one of http-api.md and openapi.json"
    section = (SOURCE / "docs/coordfs.5").read_text().partition(".Ss Settings\n")[2].partition("\n.El")[0]
    items = dict(re.findall(r"\.It Va user\.coordfs\.(\w+) Ta (.*?)(?= \.It |$)", section.replace("\n", " ")))
    for name in set(items) ^ set(SETTINGS):
        yield f"{name} is only in one of coordfs.5 and the table"
    for name in set(items) & set(SETTINGS):
        row = SETTINGS[name]
        if row["type"] != "flag" and not re.search(rf"up to {in_text(row, row['max'])}s?\b", items[name]):
            yield f"coordfs.5 does not have the limit of {name}"
        if re.findall(r"\((\d+)\)$", items[name]) != [in_text(row, row["default"])] * (row["default"] != 0):
            yield f"coordfs.5 does not have the default of {name}"


# --- the ways in: each returns whether the value was accepted ---

connection = http.client.HTTPConnection(ADDRESS, timeout=PATIENCE)
serials = itertools.count()


def post(path, body):
    connection.request("POST", path, json.dumps(body))
    answer = connection.getresponse()
    return answer.status, json.loads(answer.read())


def new_queue(*messages):
    name = f"n{next(serials)}"
    assert post("/queue/push", {"queue_name": name, "messages": messages})[0] == 200
    return name


def by_http(row, value):
    """The other fields are such that the request neither waits nor changes the members."""
    path, name = row["table"], row["name"]
    queue = new_queue("job") if path == "/queue/pop" else f"n{next(serials)}"
    body = {field: queue for field, other in ROUTES[path].items() if other["required"]}
    if "lease_id" in ROUTES[path] and "client_id" in ROUTES[path] and name != "client_id":
        body["lease_id"] = queue
    if path.startswith("/queue/") and path not in ("/queue/push", "/queue/purge", "/queue/delete") and name != "ids":
        body["id"] = 1
    if path == "/queue/results":
        body["first_id"] = value if name == "last_id" and value not in ("-1", -1, str(2**64)) else 1
    body |= {"/queue/push": {"message": "jobs"}, "/queue/pop": {"queue_name": queue}, "/queue/set": {"timeout": 0},
             "/cache/read": {"timeout": 0}, "/cache/list": {"timeout": 0},
             "/history/set": {"keep": 0}, "/history/read": {"at": "1"}, "/history/list": {"at": "1"},
             "/members": {"op": "promote", "id": 99}}.get(path, {})
    body.pop({"messages": "message", "queue_names": "queue_name"}.get(name), None)
    body[name] = value
    status, answer = post(path, body)
    assert status != 400 or answer["error"] == "bad_json" or answer["field"] == name, (path, body, answer)
    assert status < 500, (path, body, answer)
    return status != 400


def set_attribute(file, name, text):
    try:
        os.setxattr(file, f"user.coordfs.{name}", text.encode())
    except OSError as error:
        assert error.errno == errno.EINVAL, (name, text, error)
        return False
    return True


def by_setting(row, text):
    file = f"{MOUNT}/queues/{new_queue()}"
    assert os.getxattr(file, f"user.coordfs.{row['name']}").decode() == in_text(row, SETTINGS[row["name"]]["default"])
    accepted = set_attribute(file, row["name"], text)
    assert not accepted or os.getxattr(file, f"user.coordfs.{row['name']}").decode() == text, "it was cut"
    return accepted


def by_writer(row, text):
    with open(f"{MOUNT}/queues/{new_queue()}", "wb") as file:
        return set_attribute(file.fileno(), row["name"], text)


def by_reader(row, text):
    with open(f"{MOUNT}/queues/{new_queue('job')}", "rb", buffering=0) as file:
        assert file.read(4) == b"job\n"
        return set_attribute(file.fileno(), "nack", text)


def by_value(row, text):
    with open(f"{MOUNT}/cache/v{next(serials)}", "wb") as file:
        accepted = set_attribute(file.fileno(), "ttl", text)
        assert not accepted or os.getxattr(file.fileno(), "user.coordfs.ttl").decode() == text, "it was cut"
        return accepted


def by_coordctl(words):
    """In `words`, VALUE stands for the text, and NAME for a new queue with a message."""
    def way(row, text):
        name = new_queue("job")
        command = ["coordctl"] + [word.replace("VALUE", text).replace("NAME", name) for word in words.split()]
        done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, stdin=subprocess.DEVNULL)
        # A command may fail for other reasons: the shortest ttl ends soon, and nobody holds the lock to break.
        refused = re.search(r"is (not valid|too \w+): give", done.stderr) is not None
        assert done.returncode in (2, 125) if refused else done.returncode != 2, done
        return not refused
    return way


BY_MOUNT = [by_setting, by_writer, by_reader, by_value]  # MOUNT is empty where nothing can be mounted
OTHER_WAYS = {
    ("/lock/acquire", "max"): [by_coordctl("lock run --max=VALUE NAME true")],
    ("/lock/break", "token"): [by_coordctl("lock break --token=VALUE NAME")],
    ("/queue/push", "delay"): [by_writer, by_coordctl("queue push --delay=VALUE NAME job")],
    ("/queue/push", "at"): [by_writer, by_coordctl("queue push --at=@VALUE NAME job")],
    ("/queue/pop", "ttl"): [by_coordctl("queue run --once --ttl=VALUE NAME true"),
                            by_coordctl("lock run --ttl=VALUE NAME true")],
    ("/queue/nack", "delay"): [by_reader, by_coordctl("queue run --once --delay=VALUE NAME false")],
    ("/queue/peek", "count"): [by_coordctl("queue peek --count=VALUE NAME")],
    ("/cache/write", "ttl"): [by_value],
    ("/token/create", "ttl"): [by_coordctl("token --client --ttl=VALUE")],
} | {
    ("/queue/set", name): [by_setting, by_coordctl(f"queue set --{name.replace('_', '-')}=VALUE NAME")]
    for name in SETTINGS
}


def in_request(row, n):
    """The forms in which a request may have the number, or a text or list of that length."""
    if (row["table"], row["name"]) == ("/lock/break", "lock_id"):
        return [("cache/" + "k/" * n)[:n]]
    if row["type"] == "text":
        return [("k/" * n)[:n - 1] + "k" if row["name"] == "key" and n > 0 else "t" * n]
    if row["type"] == "list":
        return [[new_queue("job") for _ in range(n)] if row["name"] == "queue_names" else ["1"] * n]
    if row["type"] == "flag":
        return [{0: False, 1: True}.get(n, n)]
    return [in_text(row, n)] + [in_json(row, n)] * (abs(n) <= 2**53 and row["type"] != "rate")


def trials(row):
    """Pairs of a number, and whether it is within the row's limits."""
    low, high = (-2**63, 2**63 - 1) if row["type"] == "signed" else (row["min"], row["max"])
    low = 0 if row["type"] == "rate" else low
    numbers = [low - 1, low, high, high + 1]
    if row["type"] in ("text", "list"):  # without limits, a text has a syntax of its own or any content
        numbers = [n for n in numbers if 0 <= n < UNLIMITED] if (low, high) != (0, UNLIMITED) else []
    if (row["table"], row["name"]) == ("/members", "id"):  # only some changes need a node
        numbers = [-1, high, high + 1]
    return [(n, low <= n <= high) for n in numbers if row["type"] != "choice"]


def check_limits():
    connection.request("GET", "/version")
    version = json.load(connection.getresponse())
    assert version["queue_settings"] == list(SETTINGS) and "error_fields" in version["features"], version
    assert all(name in ROUTES[path] for path, name in OTHER_WAYS)
    for path, rows in ROUTES.items():
        for name, row in rows.items():
            for n, good in trials(row):
                verdicts = [by_http(row, value) for value in in_request(row, n)]
                verdicts += [way(row, in_text(row, n)) for way in OTHER_WAYS.get((path, name), [])
                             if MOUNT or way not in BY_MOUNT]
                if set(verdicts) != {good}:
                    yield f"{path} {name}: {n} must be {'accepted' if good else 'refused'}; accepted: {verdicts}"
            for choice in row["choices"] + ["other"] * (row["type"] == "choice"):
                if choice != "add" and by_http(row, choice) != (choice != "other"):
                    yield f"{path} {name}: the wrong verdict on {choice}"


# --- requests that are within the limits of the rows, and wrong all the same ---

LOCK, QUEUE, VALUE = {"lock_id": "kept", "client_id": "c"}, {"queue_name": "kept"}, {"key": "kept", "value": "new!"}
REFUSALS = [
    ("/lock/acquire", "max", LOCK | {"max": 2, "type": "shared"}),
    ("/lock/acquire", "lock_id", LOCK | {"max": 2, "lock_id": "l" * 253}),
    ("/queue/push", "message", QUEUE),
    ("/queue/push", "message", QUEUE | {"message": "new!", "encoding": "base64"}),
    ("/queue/pop", "queue_name", {}),
    ("/queue/pop", "queue_names", QUEUE | {"queue_names": ["kept"]}),
    *(("/queue/pop", "queue_name", {"queue_names": ["kept", name]}) for name in (1, "", "q" * 256, "..")),
    ("/queue/ack", "id", QUEUE),
    ("/queue/requeue", "ids", QUEUE | {"ids": []}),  # without a list, it would mean all dead letters
    ("/queue/set", None, QUEUE),
    ("/queue/set", "colour", QUEUE | {"colour": 1}),
    ("/queue/wait", "first_id", QUEUE | {"first_id": 2, "last_id": 1}),
    ("/cache/write", "value", VALUE | {"encoding": "base64"}),
    ("/cache/write", "dir_mode", VALUE | {"dir_mode": "4755"}),
    ("/cache/release", "key", {"key": "../kept", "lease_id": "c"}),
]


def check_refusals():
    assert post("/queue/push", QUEUE | {"message": "old"})[0] == 200
    assert post("/cache/write", VALUE | {"value": "old"})[0] == 200
    for path, field, body in REFUSALS:
        status, answer = post(path, body)
        if (status, answer.get("field")) != (400, field):
            yield f"{path} {body}: {status} {answer}"
    for path, rows in ROUTES.items():
        for field, name in itertools.product(rows.keys() & {"lock_id", "queue_name"}, (".", "..", "a/b")):
            if by_http(rows[field], name):
                yield f"{path} accepts the {field} {name}"
    job = post("/queue/pop", QUEUE | {"count": 2})[1]
    assert [(m["message"], m["deliveries"]) for m in job["messages"]] == [("old", 1)], job
    assert post("/cache/read", {"key": "kept"})[1]["value"] == "old"
    assert post("/lock/renew", {"client_id": "c"})[1]["error"] == "not_held"


CHECKS = {"openapi": check_openapi, "manual": check_manual, "limits": check_limits, "refusals": check_refusals}
sys.exit("\n".join(CHECKS[CHECK]()) or None)
