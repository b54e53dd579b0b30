#!/usr/bin/env python3
"""guarantees.py PAGE - checks that each sentence of docs/guarantees.md names tests that exist.

A line is empty, a heading, or one sentence that ends with comments of the form <!--FILE:CASE-->. FILE is below tests/.
CI must run at least one test of each sentence.
"""

import re
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
LISTS = (TESTS / "mount/lists.sh").read_text()
NOT_IN_CI = " ".join(re.findall(r'^(?:RELEASE|APART)="([^"]*)"', LISTS, re.M)).split()
COMMENT = re.compile(r"<!--(.*?)-->")


def is_run(file, case):
    """Does the file define the case, and also list it among those that it runs?"""
    if not file.is_file():
        return False
    text, name = file.read_text(), re.escape(case)
    if file.name == "meson.build":
        return f"test('{case}'," in text
    if file.suffix == ".py":
        return f"@rule\ndef {case}(" in text
    defined = re.search(rf"^(static void )?{name}\(", text, re.M)
    return bool(defined and re.search(rf"^[^#\n]*\b{name}\b(?!\()", text, re.M))


def faults(page):
    for number, line in enumerate(page.splitlines(), 1):
        if not line or line.startswith("#"):
            continue
        if not re.search(r"\. ?(<!--[^>]*-->)+$", line):
            yield f"line {number} must be one sentence that ends with a test, as <!--FILE:CASE-->"
        if re.search(r"[.!?][)*]* +\S", COMMENT.sub("", line)):
            yield f"line {number} has several sentences: give each its own line and test"
        tests = COMMENT.findall(line)
        if tests and all(re.match(rf"mount/\w+/({'|'.join(NOT_IN_CI)})\.sh:", test) for test in tests):
            yield f"line {number} has no test that CI runs: see tests/mount/lists.sh"
        for test in tests:
            file, _, case = test.partition(":")
            if not case or not is_run(TESTS / file, case):
                yield f"line {number}: tests/{file} runs no case '{case}'"


GOOD = "It holds. <!--mount/locks/views.sh:readers_share-->\n"
assert not list(faults(GOOD))
for wrong in ("It holds.", "So it is. " + GOOD, GOOD.replace("views", "vows"), GOOD.replace("_share", ""),
              GOOD.replace(":readers_share", ""),
              "It holds. <!--mount/cluster/kill_steps.sh:locks_are_right_after_a_kill_at_any_step-->\n"):
    assert list(faults(wrong)), f"not noticed: {wrong}"

sys.exit("\n".join(f"{sys.argv[1]}: {fault}" for fault in faults(Path(sys.argv[1]).read_text())) or None)
