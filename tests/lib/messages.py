#!/usr/bin/env python3
"""messages.py [--write] - checks the index by message, docs/reference/problems.md, or writes it.

The page is made from the tables of problems, of the log's warnings and errors, and of its fatal lines. The check fails
if the code logs a warning or error that the table lacks, if a table has a row that the code lacks, or if the page is
outdated.
"""

import posixpath
import re
import sys
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
PAGE = "docs/reference/problems.md"
PROBLEM_TABLE = "core/reports/problem_table.c"
LOG_TABLE = "ctl/cluster/log_table.c"
FATAL_TABLE = "ctl/cluster/fatal_table.c"
PRODUCT = ["api", "common", "core", "ctl", "daemon", "fs", "include"]

PROBLEM_FIELDS = "name kind label level seen alert alert_after summary remedy".split()
LOG_FIELDS = "name level cause remedy".split()
PROBLEM_LEVELS = {"PROBLEM_CRITICAL": "critical", "PROBLEM_WARNING": "warning", "PROBLEM_NOTICE": "info"}
LOG_LEVELS = {"WARN": "warning", "ERROR": "error"}

TEXT = r'"(?:[^"\\]|\\.)*"'
# A level and the name after it, in a call of TRACE() or of a function that passes both on.
LOGGED = re.compile(r'\bTRACE_(WARN|ERROR)\b[^,;]*,\s*"(\w+\.[\w.]+)"')
CALL = re.compile(r"\b(?:TRACE|trace_emit|log_event)\([^,;]*,([^,;]*),\s*([^,;]*),")
# An option, a field of a line, a file of the data directory, or the name of an event, a problem or a setting.
CODE = re.compile(r"(?<![\w/-])(?:--[a-z][a-z-]*|\w+=[\w-]*|DIR/[\w.-]*\w|[a-z]+(?:[._][a-z]+)+)")

HEAD = f"""# Index by message

<!-- tests/lib/messages.py makes this page from {PROBLEM_TABLE}, {LOG_TABLE} and
{FATAL_TABLE}. -->

This page has the cause and the remedy of each [problem](#problems-of-the-status) that the status reports, and of each
[warning and error](#warnings-and-errors-of-the-log) in the log. It also explains why
[coordd does not start](#coordd-does-not-start). `coordctl explain NAME` prints the same, and needs no node. If you have
a symptom and no name, begin with [Troubleshooting](../guide/troubleshoot.md).

## Problems of the status

`coordctl status` on any node names these problems, with the machine and the next step. A critical one (`!`) means that
work is stuck or data may be lost. The level info can be harmless. Clients do not hear of the problems of other clients.

| problem | kind | level | cause | remedy |
|---|---|---|---|---|
"""
MIDDLE = """
## Warnings and errors of the log

A line of the log has the time, the level, the name of the event, and fields such as `why=`. After a warning, the node
goes on, unless the cause says otherwise. An error needs a person.
Of the level info, only the events that other rows name are listed.

| event | level | cause | remedy |
|---|---|---|---|
"""
END = """
## coordd does not start

If coordd cannot start or go on, its last line begins with `coordd:`, and gives the reason in words. Most of these lines
also say what to do. For the others, take the first row whose words are in the line, or give the line to
`coordctl explain`, in quotes.

| the line has | cause | remedy |
|---|---|---|
"""


def rows_of(path, fields):
    """The rows of a table in C, as dictionaries. `fields` names the members that are given by position."""
    for row in re.findall(rf'\{{\s*("(?:[^"\\]|\\.)*"(?:{TEXT}|[^"{{}}])*)\}}', (SOURCE / path).read_text()):
        members = re.findall(rf"(?:\.(\w+) =\s*)?((?:{TEXT}\s*)+|\w+)", row)
        yield {name or fields[i]: text_of(value) for i, (name, value) in enumerate(members)}


def text_of(value):
    parts = re.findall(TEXT, value)
    return re.sub(r"\\(.)", r"\1", "".join(part[1:-1] for part in parts)) if parts else value


def cell(text):
    """A sentence of Markdown, in which options, fields and names are code."""
    parts = text.split("`")
    parts[::2] = [CODE.sub(r"`\g<0>`", part) for part in parts[::2]]
    text = "`".join(parts).replace("|", r"\|")
    keeps_case = re.match(r"coord|inotify", text)
    return (text if keeps_case else text[0].upper() + text[1:]) + "."


def link(see):
    """A link under the words of its heading. The linter of Markdown reports a heading that is missing."""
    path, _, anchor = see.partition("#")
    headings = re.findall(r"^#+ (.*)", (SOURCE / "docs" / path).read_text(), re.M)
    by_anchor = {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-"): heading for heading in headings}
    words = by_anchor.get(anchor, Path(path).stem.capitalize())
    return f" See [{words}]({posixpath.relpath(see, 'reference')})."


def page_of(problems, events, fatals):
    remedies = {row["name"]: row.get("remedy") for row in problems + events + fatals}

    def line(row, *columns):
        remedy = cell(remedies[row.get("remedy_of", row["name"])]) + (link(row["see"]) if "see" in row else "")
        return "| " + " | ".join([f"`{row['name']}`", *columns, cell(row["cause"]), remedy]) + " |\n"

    return (HEAD + "".join(line(row, row["kind"], PROBLEM_LEVELS[row["level"]]) for row in problems)
            + MIDDLE + "".join(line(row, row["level"]) for row in events)
            + END + "".join(line(row) for row in fatals))


def hidden_events(text):
    """The calls in which LOGGED would miss a warning or an error."""
    for level, name in CALL.findall(text):
        if name.startswith('"'):
            if "TRACE_" not in level:
                yield f"write the level of {name} as a constant"
        elif re.search(r"TRACE_(WARN|ERROR)", level):
            yield f"write the name of the event as a string, in the place of {name}"


def code_faults(sources, events):
    logged = {}
    for path, text in sources.items():
        yield from (f"{path}: {fault}" for fault in hidden_events(text))
        for level, name in LOGGED.findall(text):
            logged.setdefault((name, LOG_LEVELS[level]), path)
    listed = {(row["name"], row["level"]) for row in events if row["level"] != "info"}
    for name, level in sorted(logged.keys() - listed):
        yield f"{logged[name, level]}: the {level} {name} has no row in {LOG_TABLE}"
    for name, level in sorted(listed - logged.keys()):
        yield f"{LOG_TABLE}: no code logs the {level} {name}"


def info_faults(sources, rows, events):
    """`coordctl explain` knows each event that its own advice names, also those of the level info."""
    infos = {name for text in sources.values() for name in re.findall(r'\bTRACE_INFO\b[^,;]*,\s*"([\w.]+)"', text)}
    advice = " ".join(row.get(field, "") for row in rows for field in ("cause", "remedy"))
    named = infos & set(re.findall(r"\w+(?:\.\w+)+", advice))
    for name in sorted(named - {row["name"] for row in events}):
        yield f"{LOG_TABLE}: advice names the event {name}, which has no row"
    for name in sorted({row["name"] for row in events if row["level"] == "info"} - named):
        yield f"{LOG_TABLE}: no code logs the info {name}, or no advice names it"


def fatal_faults(sources, fatals):
    code = "".join(re.sub(r'"\s*\n\s*"', "", text) for path, text in sources.items() if path.parts[0] != "ctl")
    for i, row in enumerate(fatals):
        if not re.search(rf'"[^"\n]*{re.escape(row["name"])}', code):
            yield f"{FATAL_TABLE}: no message of coordd has the words '{row['name']}'"
        if any(earlier["name"] in row["name"] for earlier in fatals[:i]):
            yield f"{FATAL_TABLE}: an earlier row hides '{row['name']}'"


def table_faults(problems, events, fatals):
    names = [row["name"] for row in events]
    with_remedy = {row["name"] for row in problems + events + fatals if "remedy" in row}
    if names != sorted(set(names)):
        yield f"{LOG_TABLE}: sort the rows by name, and list each event once"
    for row in problems + events + fatals:
        if "cause" not in row or row.get("remedy_of", row["name"]) not in with_remedy:
            yield f"{row['name']} lacks its cause or its remedy"


def check_the_check():
    for code in ['TRACE(t, TRACE_WARN, "a.b", "")', 'TRACE(t, x ? TRACE_INFO : TRACE_ERROR,\n"a.b", "")',
                 'tell(l, TRACE_WARN, "a.b", why)', 'TRACE(t, level, "a.b", "")', 'TRACE(t, TRACE_WARN, name, "")']:
        assert list(code_faults({"x.c": code}, [])), f"{code} is not noticed"
    assert list(code_faults({}, [{"name": "a.b", "level": "error"}])), "a row without code is not noticed"
    assert list(fatal_faults({}, [{"name": "no such words"}])), "a fatal line without code is not noticed"


def faults(write):
    problems, events = list(rows_of(PROBLEM_TABLE, PROBLEM_FIELDS)), list(rows_of(LOG_TABLE, LOG_FIELDS))
    fatals = list(rows_of(FATAL_TABLE, LOG_FIELDS))
    sources = {path.relative_to(SOURCE): path.read_text()
               for folder in PRODUCT for path in sorted((SOURCE / folder).rglob("*.[ch]"))}
    found = [*table_faults(problems, events, fatals), *code_faults(sources, events), *fatal_faults(sources, fatals)]
    found += info_faults(sources, problems + events + fatals, events)
    if found:
        return found
    page = page_of(problems, events, fatals)
    if write:
        (SOURCE / PAGE).write_text(page)
    return [] if (SOURCE / PAGE).read_text() == page else [f"{PAGE} is outdated: run tests/lib/messages.py --write"]


check_the_check()
sys.exit("\n".join(faults(sys.argv[1:] == ["--write"])) or None)
