#!/usr/bin/env python3
"""options.py - checks the tables of options of coordd and coordctl, which it reads from their --help.

usage: options.py manual SOURCE | limits | abbreviations

coordd and coordctl must be in PATH. No check needs a node: --version at the end of a command line only parses it.
"""
import collections
import re
import subprocess
import sys
import tempfile

Row = collections.namedtuple("Row", "letter name value default")

DURATIONS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000, "w": 604_800_000}
SIZES = {"": 1, "B": 1, "K": 1 << 10, "M": 1 << 20, "G": 1 << 30, "T": 1 << 40}

# The long options that each release has added. A prefix that meant one of them must go on meaning it.
RELEASED = {
    "coordd": [
        "dir secret-file mount id peers join listen http http-token ttl timeo election-timeout heartbeat lost-signal "
        "deadlock delegation snapshot-log weight store-quota store store-password store-inline cache-size writeback "
        "log-level help version",
        "http-cert http-key store-user worry-after",
        "connect client-token store-ca store-cert store-key",
    ],
    "coordctl": ["socket json help version", "url ca token-file"],
    "coordctl init": ["address ttl"],
    "coordctl join": ["address learner", "client"],
    "coordctl token": ["ttl secret-file", "client name"],
    "coordctl secret rotate": ["secret-file"],
    "coordctl lock run": ["shared exclusive nonblock timeout conflict-exit-code ttl", "once-per max",
                          "max-time no-retry"],
    "coordctl lock break": ["token"],
    "coordctl queue push": ["whole", "delay at unique"],
    "coordctl queue pop": ["nonblock timeout ttl whole"],
    "coordctl queue run": ["once nonblock timeout delay dead ttl", "max-time grace line jobs"],
    "coordctl queue peek": ["count"],
    "coordctl queue wait": ["timeout"],
    "coordctl queue set": ["max-deliveries timeout max-depth keep-taken", "backoff max-backoff paused"],
    "coordctl watch": ["current once"],
    "coordctl backup": ["dir"],
    "coordctl restore": ["dir listen"],
}


def run(command, *words):
    return subprocess.run([*command.split(), *words], capture_output=True, text=True, check=False)


def help_of(command):
    done = run(command, "-h")
    assert done.returncode == 0 and done.stdout.startswith("Usage: " + command.split()[0]), done
    return done.stdout


def rows_in(text):
    found = re.findall(r"^  (?=-)(?:-(\w)(?:, )?)?(?:--(\S+))?(?: (\S+))?(.*(?:\n {20}.*)*)", text, re.M)
    return [Row(*row[:3], "".join(re.findall(r"\s\[(\S+)\]$", row[3]))) for row in found]


def tables():
    general = help_of("coordctl")
    commands = ["coordctl " + name for name in re.findall(r"^  ([a-z][a-z-]*(?: [a-z]+)?)", general, re.M)]
    assert len(commands) > 30
    return {"coordctl": rows_in(general)} | {command: rows_in(help_of(command)) for command in ["coordd", *commands]}


def number(text):
    """Milliseconds, bytes or a count."""
    parts = re.findall(r"(\d+)([a-zA-Z]*)", text)
    assert "".join(digits + unit for digits, unit in parts) == text, text
    return sum(int(digits) * (DURATIONS | SIZES)[unit] for digits, unit in parts)


def is_number(row):
    return row.value in ("N", "SIZE", "STATUS", "TIME", "TOKEN") and row.name != "at"  # --at needs a clock


def range_of(command, row):
    """The kind of a number, and its smallest and largest value, as the error names them."""
    error = run(command, f"--{row.name}=-", "--version").stderr
    found = re.search(r"is not valid: give (.*?) from (\w+) to (\w+)", error)
    assert found, error
    return found[1], number(found[2]), number(found[3])


# --- the manual -------------------------------------------------------------------------------------------------------


def flags_in(text):
    """The options that mdoc text names: "-timeout" and "w" for --timeout and -w."""
    lists = re.findall(r"\bFl ((?:\S+ , (?!Fl))*\S+)", text)
    return {flag for flags in lists for flag in flags.split(" , ")} - {"-"}


def flags_of(rows):
    return {"-" + row.name for row in rows if row.name} | {row.letter for row in rows if row.letter}


def item_differs(head, body, command, row):
    """Returns how an item of a list of options differs from the row, if it does."""
    value = re.search(rf"-{row.name}\b(?: (?:Ar|Cm) ([\w|:=,.]+(?: \| \w+)?))?", head)[1] or ""
    if not row.value.startswith(value.replace(" ", "")) or bool(value) != bool(row.value):
        return f"the value is {row.value or 'none'}"
    if row.default and not re.search(rf"^\.Pq {re.escape(row.default)}\b", body, re.M):
        return f"the default is {row.default}"
    stated = re.search(r"from (\d\w*) to (\d\w*)", body)
    if stated and range_of(command, row)[1:] != (number(stated[1]), number(stated[2])):
        return "the range is another one"
    return None


def compare(text, commands):
    """Yields the differences between a part of a manual page and the tables of the commands that it is about."""
    for command, rows in commands.items():
        # The settings of a queue are listed in coordfs.5, which api_tables.py checks.
        for flag in flags_of(rows) - flags_in(text) if command != "coordctl queue set" else []:
            yield f"{command}: the manual lacks -{flag}"
    for head, body in re.findall(r"^\.It (Fl .*)\n((?:(?!\.It|\.El).*\n)*)", text, re.M):
        for flag in flags_in(head):
            faults = [flag[0] == "-" and item_differs(head, body, command, row)
                      for command, rows in commands.items() for row in rows if flag in flags_of([row])]
            if all(faults):
                yield f"-{flag} in the manual: {faults[0] if faults else 'there is no such option'}"


def describes(text, command):
    if text.startswith("Supervision"):
        return False
    words = command.split()[1:]
    return re.search(rf"Cm {' '.join(words)}\b", text) or all(re.search(rf"(Cm|\|) {word}\b", text) for word in words)


def manual(source):
    everything = tables()
    with open(f"{source}/docs/coordd.8", encoding="utf-8") as page:
        text = page.read()
    daemon = {"coordd": everything.pop("coordd")}
    for right, wrong in [(".Pq 30s", ".Pq 31s"), ("from 0 to 16", "from 0 to 17"), ("-weight", "-wait"),
                         ("Ar LEVEL", "Ar N")]:
        assert list(compare(text.replace(right, wrong), daemon)), f"{wrong} is not noticed"
    yield from compare(text, daemon)

    with open(f"{source}/docs/coordctl.1", encoding="utf-8") as page:
        text = page.read().split(".Sh DESCRIPTION")[1].split(".Sh ENVIRONMENT")[0]
    for flag in flags_in(text) - flags_of(sum(everything.values(), daemon["coordd"])):
        yield f"coordctl.1 names -{flag}, which is no option"
    general, *sections = text.split("\n.Ss ")
    yield from compare(general, {"coordctl": everything.pop("coordctl")})
    for section in sections:  # a command is described in the first section that names it
        own = {command: everything.pop(command) for command in list(everything) if describes(section, command)}
        yield from compare(section, own)
    for command in everything:
        yield f"the manual lacks {command}"


# --- limits -----------------------------------------------------------------------------------------------------------


def ways(command, row, value, folder):
    """Each way to give the value, as words of a command line."""
    yield [f"--{row.name}", value]
    if row.letter:
        yield [f"-{row.letter}{value}"]
    if command == "coordd":
        with open(f"{folder}/{value}", "w", encoding="utf-8") as file:
            print(f"COORDD_OPTIONS=--{row.name}={value}", file=file)
        yield ["--options-file", file.name]


def check_limits(command, row, folder):
    kind, least, most = range_of(command, row)
    unit = "ms" if "duration" in kind else ""
    within = [word for value in (least, most) for way in ways(command, row, f"{value}{unit}", folder) for word in way]
    beyond = [way for value in (least - 1, most + 1) for way in ways(command, row, f"{value}{unit}", folder)]
    for words, statuses in [(within, [0])] + [(way, [2, 125]) for way in beyond]:
        done = run(command, *words, "--version")
        refused = re.search(r"is (not valid|too \w+): give", done.stderr) is not None
        if done.returncode not in statuses or refused != (words is not within):
            yield f"{command} --{row.name}: the wrong verdict on {words}. {done.stderr}"


def limits():
    numbers = [(command, row) for command, rows in tables().items() for row in rows if is_number(row)]
    assert len(numbers) > 30
    with tempfile.TemporaryDirectory() as folder:
        for command, row in numbers:
            yield from check_limits(command, row, folder)


# --- abbreviations ----------------------------------------------------------------------------------------------------


def shortest(name, among):
    """The shortest prefix that getopt_long(3) takes for `name`."""
    prefixes = (name[:n] for n in range(1, len(name)))
    return next((prefix for prefix in prefixes if sum(other.startswith(prefix) for other in among) == 1), name)


def abbreviations():
    for command, releases in RELEASED.items():
        known, promised = [], set()
        for added in releases:
            known += added.split()
            promised |= {(shortest(name, known), name) for name in known}
        for prefix, name in sorted(promised):
            # The error has the whole name. Only an option that takes an empty value gives none at first.
            error = run(command, f"--{prefix}=", "--version").stderr or run(command, f"--{prefix}").stderr
            if f" --{name}: " not in error:
                yield f"{command} --{prefix} must mean --{name}: set `abbreviation` in its row"


CHECKS = {"manual": manual, "limits": limits, "abbreviations": abbreviations}
sys.exit("\n".join(CHECKS[sys.argv[1]](*sys.argv[2:])) or None)
