"""routes.py - the requests of flood.py: each route of common/routes.def, with each large object that it can name.

The fields of a route come from openapi.json, which is written from that table. A field that is not here is an error.
"""

import base64
import datetime
import itertools
import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from idle import HOUR_S, SOURCE

from floods.objects import CHANGES, DEEP, DEEP_CHANGES, MESSAGE_BYTES, MESSAGES, PART, request_text

# Fields that name an object, with its label.
NAMING: dict[str, dict[str, str]] = {
    "key": {"kept": "app", "wide": "app/wide", "links": f"{DEEP}/v", "large": "app/large"},
    "queue_name": {"long": "app-long", "large": "app-large"},
}

# The value that makes the most work. "maximum": the largest that the schema allows.
COSTLY: dict[str, Any] = {
    "lock_id": "app-new", "lease_id": "app", "value": "1", "count": "maximum", "recursive": True, "details": True,
    "follow": True, "id": 1, "first_id": 1, "keep": HOUR_S, "max_depth": 0, "timeout": 0, "op": "promote",
    "name": "app", "part": "AA==", "at": "now",
}

# Fields that only narrow a request, or that stand for another one.
LEFT_OUT = set("""
    access addr after allow by client_id cursor delay delayed deliveries dir_mode encoding failed held_at ids
    if_serial if_token if_waiting keep_place last_id level max max_bytes max_entries max_ttl message messages mode
    not_access not_version notice offset only output pause pop_tag queue_names quota reason replace result result_cut
    role spare standby sync tentative token ttl type unended_line unique version worker worker_host worker_pid
""".split())

# These replace or remove an object, so they come last, in this order.
LAST = (
    "/cache/add", "/cache/write", "/cache/hold", "/cache/replace", "/cache/commit", "/cache/remove", "/lease/end",
    "/queue/purge", "/queue/delete",
)


@dataclass
class Request:
    path: str
    label: str
    fields: dict[str, Any] | None  # None: GET

    def text(self, token: str) -> bytes:
        fields = {name: now() if value == "now" else value for name, value in (self.fields or {}).items()}
        return request_text(token, self.path, fields if self.fields is not None else None)

    def __str__(self) -> str:
        return f"{self.path} {self.label}".strip()


def now() -> str:
    return datetime.datetime.now(datetime.timezone.utc).isoformat()


def schema_of(api: Any, path: str) -> Any:
    body = api["paths"][path]["post"].get("requestBody")
    schema = body["content"]["application/json"]["schema"] if body else {"properties": {}}
    return api["components"]["schemas"][schema["$ref"].split("/")[-1]] if "$ref" in schema else schema


def requests_of(path: str, schema: Any) -> Iterator[Request]:
    rules = schema["properties"]
    if path == "/queue/set":  # all settings cost the same
        rules = {name: rules[name] for name in ("queue_name", "max_depth")}
    unknown = rules.keys() - NAMING.keys() - COSTLY.keys() - LEFT_OUT
    if unknown:
        raise SystemExit(f"flood.py: add the new fields {sorted(unknown)} of {path} to bench/floods/routes.py")
    fields = {name: COSTLY[name] for name in rules if name in COSTLY}
    fields |= {name: rules[name]["maximum"] for name in fields if fields[name] == "maximum"}
    named = [name for name in NAMING if name in rules]
    for labels in itertools.product(*(NAMING[name] for name in named)):
        objects = {name: NAMING[name][label] for name, label in zip(named, labels)}
        yield Request(path, " ".join(labels), fields | objects)
    if "client_id" in rules and not named:
        del fields["lease_id"]
        yield Request(path, "client", fields | {"client_id": "app"})


def pushes() -> Iterator[Request]:
    """The messages of a push are two fields, of which it needs one."""
    yield Request("/queue/push", "long", {"queue_name": "app-long", "messages": ["x"] * MESSAGES})
    message = base64.b64encode(b"x" * MESSAGE_BYTES).decode()
    yield Request("/queue/push", "large", {"queue_name": "app-large", "message": message, "encoding": "base64"})


def commits() -> Iterator[Request]:
    """The fields of a commit are lists of objects. A refused one stages its values, and removes them again."""
    def writes(top: str, count: int) -> list[dict[str, str]]:
        return [{"key": f"{top}/v{i}", "value": "1"} for i in range(count)]

    stale = [{"key": "app/tree", "version": "0"}]
    bodies: dict[str, dict[str, Any]] = {
        "few": {"write": writes("app/few", 16)},
        "wide": {"write": writes("app/wide", CHANGES)},
        "deep": {"write": writes(DEEP, DEEP_CHANGES)},
        "links": {"write": [{"key": f"{DEEP}/0/v", "value": "1"}], "if": stale},
        "large": {"write": [{"key": "app/larger", "value": "x" * 2_000_000}]},
        "checks": {"if": [{"key": f"app/wide/none{i}", "version": "0"} for i in range(PART)]},
        "refused": {"write": writes("app/new", PART - 1), "if": stale},
        "parts": {"write": writes("app/new", PART - 1), "more": True},
    }
    return (Request("/cache/commit", label, body) for label, body in bodies.items())


def all_requests() -> list[Request]:
    api = json.loads((SOURCE / "api/pages/openapi.json").read_text())
    requests: list[Request] = []
    table = (SOURCE / "common/routes.def").read_text()
    for method, path in re.findall(r'^ROUTE\((\w+), "([^"]+)"', table, re.MULTILINE):
        if path == "/cache/commit":
            requests += commits()
            continue
        of_route = [Request(path, "", None)] if method == "GET" else list(requests_of(path, schema_of(api, path)))
        requests += pushes() if path == "/queue/push" else of_route
    return sorted(requests, key=lambda r: LAST.index(r.path) if r.path in LAST else -1)
