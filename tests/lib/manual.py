#!/usr/bin/env python3
"""manual.py - the blocks of the manual that users copy to a machine. A block's name follows its language: ```ini NAME.

  show NAME         prints a block. "tour": all those of the pages about locks, jobs and values
  extract DIR       writes each block that `show` knows to DIR/NAME. That of a proxy has its language as its name
  names             prints the names of all units, crontabs and recipes
  services          prints the names of the guide's commands that run until they are stopped
  check INSTALLED   looks for faults that need no systemd. INSTALLED lists the files that meson installs
"""

import re
import sys
import textwrap
from pathlib import Path
from typing import NamedTuple

SOURCE = Path(__file__).resolve().parents[2]
RECIPES = [SOURCE / f"docs/guide/{name}.md" for name in ("locks", "jobs", "values")]
TEST = SOURCE / "tests/mount/tools/manual.sh"
TEST_PARTS = [TEST, SOURCE / "tests/lib/blocks.sh", SOURCE / "tests/lib/services.sh"]
PAGES = [SOURCE / "README.md", *sorted(SOURCE.glob("docs/**/*.md")), *sorted(SOURCE.glob("docs/*.[158]"))]

FENCE = re.compile(r"^ *```(\S*) *(\S*)\n(.*?)^ *```$", re.M | re.S)
FIELDS = r"(?=[^`\n]*\*)(?:[0-9*][0-9*/,-]* +){3}(?:[\w*/,-]+ +){2}"
SCHEDULE = rf"(?:{FIELDS}|@(?:reboot|hourly|daily|midnight|weekly|monthly|yearly|annually) +)"
SETTING = r"\[(?:Unit|Service|Timer|Path|Install)\]$|(?:Exec[A-Za-z]+|CRON_\w+)=[^`\s]"
# At the start of a line, of code within a line, or of an example of a manual page.
UNIT_OR_CRONTAB = re.compile(rf"(?:^ *|(?<!\S)`|^\.Dl )(?:{SCHEDULE}[a-z/.]|{SETTING})", re.M)
LONG_RUNNING = re.compile(r"^(exec |ExecStart=)?coordctl (queue run|lock run|value run|watch) |^while sleep ", re.M)
BIN_DIRS = {"the package": "/usr/bin", "the archive": "/usr/local/bin"}
CRON_PATH = "/usr/bin:/bin"
OF_ONE_INSTALLATION = {"install.md", "stability.md", "machines.md"}


class Block(NamedTuple):
    page: Path
    language: str
    name: str
    text: str

    def is_unit_or_crontab(self):
        if self.language in ("ini", "crontab"):
            return True
        return self.language != "console" and UNIT_OR_CRONTAB.search(self.text)


BLOCKS = [Block(page, m[1], m[2], textwrap.dedent(m[3])) for page in PAGES for m in FENCE.finditer(page.read_text())]


def show(name):
    if name == "tour":
        return "".join(b.text for b in BLOCKS if b.page in RECIPES and b.name == name)
    [text] = [b.text for b in BLOCKS if b.name == name]
    return text


def extract(directory):
    directory.mkdir()
    for block in BLOCKS:
        if block.name:
            (directory / block.name).write_text(show(block.name))
        elif block.language in ("nginx", "haproxy"):
            (directory / block.language).write_text(block.text)


def names():
    return {b.name or f"a block of {b.page.name}" for b in BLOCKS
            if b.is_unit_or_crontab() or (b.page in RECIPES and b.language not in ("yaml", "console"))}


def services():
    """The blocks of the tour end by themselves."""
    return {b.name or f"a block of {b.page.name}" for b in BLOCKS
            if b.page.parent.name == "guide" and b.name != "tour" and LONG_RUNNING.search(b.text)}


def block_faults(block):
    use = rf"\b(block|save \S+) {re.escape(block.name)}(?![\w.-])"
    if not block.name or not any(re.search(use, part.read_text()) for part in TEST_PARTS):
        yield f"give the block that begins with '{block.text.splitlines()[0]}' a name, and run it in {TEST.name}"
    path = CRON_PATH
    for line in block.text.splitlines():
        path = line[len("PATH="):] if line.startswith("PATH=") else path
        if re.match(rf"{SCHEDULE}.*\bcoordctl\b", line):
            yield from (f"after the installation of {what}, cron does not find coordctl: {line}"
                        for what, bin_dir in BIN_DIRS.items() if bin_dir not in path.split(":"))
    if re.search(r"^(Requires|Requisite|BindsTo)=.*coordd", block.text, re.M):
        yield f"{block.name} stays down after a stop of coordd"
    if re.search(r"^ExecStart=coordctl", block.text, re.M) and "OOMPolicy=continue" not in block.text:
        yield f"{block.name} lacks OOMPolicy=continue"


def page_faults(page, installed):
    text = page.read_text()
    prose = FENCE.sub("", text)
    for match in UNIT_OR_CRONTAB.finditer(prose):
        yield f"put this into a block, and run it in {TEST.name}: {prose[match.start():].splitlines()[0]}"
    for block in BLOCKS:
        if block.page == page and block.is_unit_or_crontab():
            yield from block_faults(block)
    if page.name not in OF_ONE_INSTALLATION:
        for path in re.findall(r"/usr/[\w/.-]*coord[\w/.@-]*", text):
            yield f"{path} is not there after both kinds of installation"
    for path in re.findall(r"\bshare/coordfs/[\w/.-]*\w", text):
        if not any(file.endswith("/" + path) for file in installed):
            yield f"{path} is not installed"


if sys.argv[1] == "show":
    print(show(sys.argv[2]), end="")
elif sys.argv[1] == "extract":
    extract(Path(sys.argv[2]))
elif sys.argv[1] == "names":
    print(*sorted(names()), sep="\n")
elif sys.argv[1] == "services":
    print(*sorted(services()), sep="\n")
else:
    files = Path(sys.argv[2]).read_text().splitlines()
    found = [f"{page.relative_to(SOURCE)}: {fault}" for page in PAGES for fault in page_faults(page, files)]
    sys.exit("\n".join(found) or None)
