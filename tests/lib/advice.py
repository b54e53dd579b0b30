#!/usr/bin/env python3
"""advice.py - checks that each command and page exists that a message, the dashboard, an alert or the manual names.

A command is what follows "coordctl" in quotes, in backticks, in a <code> element, or in an example of the manual.
A page is a path that begins with docs/ or with one of its folders. markdown.py checks the links of Markdown.
"""

import re
import sys
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
FOLDERS = ["api", "common", "core", "ctl", "daemon", "docker", "docs", "etc", "fs", "include"]
SUFFIXES = {".c", ".h", ".js", ".html", ".json", ".md", ".1", ".5", ".8", ".yml", ".yaml", ".txt", ".sh"}

SHARED_OPTIONS = r"(?: --json| --(?:socket|cluster|url|ca|token-file)[ =]\S+)*"
COMMAND = rf"coordctl{SHARED_OPTIONS} ([a-z]+(?:-[a-z]+)*)(?: ([a-z]+))?(?![\w-])"
QUOTED = re.compile(rf"(?:[`']|<code>|^\.(?:Dl|Ql|Ic|Cm) )(?:sudo )?{COMMAND}", re.M)
IN_EXAMPLE = re.compile(rf"(?:^|[$|;&(=] ?|sudo |exec ) *{COMMAND}", re.M)
EXAMPLE = re.compile(r"^ *```(?:sh|bash|console|ini|crontab)?(?: \S+)?\n(.*?)^ *```$|^ *```.*?^ *```$", re.M | re.S)
PAGE = re.compile(r"(?<![\w/.-])(?:docs/|(?=(?:guide|reference|internals)/))([\w/-]+\.md)")


def commands():
    """The name of each command, and whether it takes operands."""
    table = (SOURCE / "ctl/commands.c").read_text().split("const struct command commands[]")[1]
    return {name: operands != "" for name, operands in re.findall(r'^\t\{"([a-z -]+)", "([^"]*)"', table, re.M)}


def exists(first, second, known):
    is_group = any(name.startswith(first + " ") for name in known)
    if second and not known.get(first):
        return f"{first} {second}" in known
    return first in known or is_group


def missing_in(text, suffix, known):
    if suffix in (".c", ".h"):
        text = re.sub(r'"\n\s*"', "", text)  # one string on several lines
    named = QUOTED.findall(text)
    if suffix == ".md":
        named += IN_EXAMPLE.findall("\n".join(EXAMPLE.findall(text)))
    lost = [f"{first} {second}".strip() for first, second in named if not exists(first, second, known)]
    pages = [f"docs/{page}" for page in PAGE.findall(text) if not (SOURCE / "docs" / page).exists()]
    return [f"command 'coordctl {command}'" for command in lost] + [f"page {page}" for page in pages]


def check_the_check(known):
    for text, suffix in [("`coordctl queue lost`", ".yml"), ('"see \'coordctl "\n\t"lost\'"', ".c"),
                         ("<code>coordctl --json members lost", ".html"), ("```sh\ncoordctl lost x\n```", ".md"),
                         ('"see docs/"\n\t"lost.md"', ".c"), ("see: guide/lost.md#jobs", ".yml")]:
        assert missing_in(text, suffix, known), f"{text} is not noticed"


def faults():
    known = commands()
    check_the_check(known)
    paths = [*SOURCE.glob("*.md"), *(path for folder in FOLDERS for path in (SOURCE / folder).rglob("*"))]
    for path in sorted(path for path in paths if path.suffix in SUFFIXES and path.is_file()):
        for missing in missing_in(path.read_text(errors="replace"), path.suffix, known):
            yield f"{path.relative_to(SOURCE)}: there is no {missing}"


sys.exit("\n".join(faults()) or None)
