#!/usr/bin/env python3
"""describe.py BUILD [--check] - writes the request schemas of openapi.json, and the table of roles in access.md,
from common/routes.def as BUILD has compiled it. With --check, it only names the files that are out of date.
"""
import json
import pathlib
import re
import subprocess
import sys
from typing import Any

Json = dict[str, Any]

SOURCE = pathlib.Path(__file__).resolve().parents[2]
UNLIMITED = 2**64 - 1
NESTED = "/cache/commit"  # the table has no objects, so its schema is written by hand
SCALARS = "A boolean, or a number with at most 15 digits before its point (rounded to a double), is kept as its text"


def in_json(field: Json, value: int) -> float:
    """The table has times in milliseconds, and requests have them in seconds."""
    if field["type"] not in ("seconds", "time"):
        return value
    return value / 1000 if value % 1000 else value // 1000


def limits(field: Json, low: str, high: str) -> Json:
    found = {low: in_json(field, field["min"])} if field["min"] or low == "minimum" else {}
    return found | ({high: in_json(field, field["max"])} if field["max"] != UNLIMITED else {})


def type_of(field: Json) -> Json:
    kind, of_id = field["type"], field.get("json_type", ["integer", "string"])
    if kind == "count":
        name = of_id if field["max"] == UNLIMITED else "integer"
        if name == "string":
            return {"type": name}
        wide = {"format": "int64"} if name == "integer" and field["max"] >= 2**31 else {}
        return {"type": name} | wide | limits(field, "minimum", "maximum")
    if "replaces" in field:  # beside that field, the list may be empty
        field = field | {"min": 0}
    number = {"type": "number"} | limits(field, "minimum", "maximum")
    schemas: dict[str, Json] = {
        "choice": {"type": "string", "enum": field["choices"]},
        "flag": {"type": "boolean"},
        "list": {"type": "array", "items": {"type": of_id}} | limits(field, "minItems", "maxItems"),
        "rate": {"type": "string"},
        "seconds": number,
        "signed": {"type": "integer", "format": "int64"},
        "text": {"type": "string"} | limits(field, "minLength", "maxLength"),
        "time": number,
    }
    return schemas[kind]


def default_of(field: Json) -> Json:
    """Generated clients send defaults, and a missing field can differ from 0 or false. So these are left out."""
    if field["type"] == "choice" and not field["required"]:
        return {"default": field["choices"][0]}
    if not field["default"]:
        return {}
    return {"default": True if field["type"] == "flag" else in_json(field, field["default"])}


def property_of(field: Json) -> Json:
    empty = f"An empty list is ignored beside '{field['replaces']}'" if "replaces" in field else ""
    text = ". ".join(filter(None, [field["help"], field.get("details"), empty, SCALARS * field["takes_scalars"]]))
    if not text.startswith(tuple(field["choices"])):
        text = text[0].upper() + text[1:]
    pattern = {"pattern": field["pattern"]} if "pattern" in field else {}
    return type_of(field) | pattern | default_of(field) | {"description": re.sub(r"'([\w@]+)'", r"`\1`", text)}


def schema_of(fields: list[Json], indent: str) -> str:
    required = [field["name"] for field in fields if field["required"]]
    properties = ",\n".join(f'    "{field["name"]}": {json.dumps(property_of(field))}' for field in fields)
    members = ['"type": "object"', f'"properties": {{\n{properties}\n  }}']
    members += [f'"required": {json.dumps(required)}'] * bool(required)
    return ("{\n  " + ",\n  ".join(members) + "\n}").replace("\n", "\n" + indent)


def with_schemas(text: str, routes: list[Json]) -> str:
    """Only the schemas are replaced, so that the rest keeps its layout."""
    paths = json.loads(text)["paths"]
    for route in routes:
        operation = paths.get(route["path"], {}).get(route["method"].lower())
        if route["path"] == NESTED:
            continue
        if operation is None or ("requestBody" in operation) != bool(route["fields"]):
            sys.exit(f"openapi.json: describe {route['method']} {route['path']}, with a requestBody if it has fields")
        if route["fields"]:
            start = 0
            for key in route["path"], "requestBody", "schema":
                start = text.index(f'"{key}": ', start) + len(f'"{key}": ')
            end = json.JSONDecoder().raw_decode(text, start)[1]
            text = text[:start] + schema_of(route["fields"], " " * 14) + text[end:]
    return text


def with_roles(text: str, routes: list[Json]) -> str:
    """Fills in the last column of the table."""
    for role in "read", "work", "admin":
        paths = ", ".join(f"`{route['path']}`" for route in routes if route["role"] == role)
        text, found = re.subn(rf"^(\| `{role}` \|[^|]*\|) `/.*", rf"\1 {paths} |", text, flags=re.M)
        if found != 1:
            sys.exit(f"access.md: the table of roles needs one row for {role}")
    return text


def main() -> None:
    if len(sys.argv) < 2 or sys.argv[2:] not in ([], ["--check"]):
        sys.exit(__doc__)
    routes = json.loads(subprocess.check_output([f"{sys.argv[1]}/tests/mount/mount_tables"]))["routes"]
    stale = []
    for name, rewrite in ("api/pages/openapi.json", with_schemas), ("docs/reference/access.md", with_roles):
        old = (SOURCE / name).read_text(encoding="utf-8")
        new = rewrite(old, routes)
        if new != old and sys.argv[2:]:
            stale.append(f"{name} differs from common/routes.def: run api/pages/describe.py {sys.argv[1]}")
        elif new != old:
            (SOURCE / name).write_text(new, encoding="utf-8")
    sys.exit("\n".join(stale) or None)


main()
