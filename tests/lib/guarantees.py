#!/usr/bin/env python3
"""guarantees.py PAGE - checks that each sentence of docs/reference/contract.md has a number, and a test that CI runs.

A line of the page is empty, a heading, or one sentence that begins with its number, as **L3**. A test cites numbers in
a comment on the line before its case, as "Checks L3, J5.", and a rule of the histories as @rule("L3", "J5").
"""

import re
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
LISTS = (TESTS / "mount/lists.sh").read_text()
NOT_IN_CI = " ".join(re.findall(r'^(?:RELEASE|APART)="([^"]*)"', LISTS, re.M)).split()
NUMBER = r"\b[A-Z]\d+\b"
CITATION = re.compile(rf"^((?:#|/\*) Checks {NUMBER}.*|@rule\(.*)\n(.*)", re.M)


def is_run(line, text):
    """Does the line begin a case, which the text of its file also lists among those that it runs?"""
    if line.startswith(("def ", "test('")):
        return True
    case = re.match(r"(?:static void )?(\w+)\(", line)
    return bool(case and re.search(rf"^[^#\n]*\b{case[1]}\b(?!\()", text, re.M))


def is_in_ci(file):
    return not re.match(rf"mount/\w+/({'|'.join(NOT_IN_CI)})\.sh|kernel/", file)


def faults(page, tests):
    """`tests` has the text of each file, by its path below tests/."""
    numbers, tested = [], set()
    for place, line in enumerate(page.splitlines(), 1):
        if not line or line.startswith("#"):
            continue
        if not (sentence := re.fullmatch(rf"[- ] \*\*({NUMBER})\*\* .*\.", line)):
            yield f"line {place} must be one sentence that begins with its number, as **L3**"
            continue
        if re.search(r"[.!?][)*]* +\S", line):
            yield f"line {place} has several sentences: give each its own line and number"
        if sentence[1] in numbers:
            yield f"line {place}: {sentence[1]} is taken; use the next free number"
        numbers.append(sentence[1])
    for file, text in tests.items():
        for citation, line in CITATION.findall(text):
            cited = set(re.findall(NUMBER, citation))
            for number in sorted(cited.difference(numbers)):
                yield f"tests/{file} cites {number}, which is not on the page"
            if not is_run(line, text):
                yield f"tests/{file}: '{citation}' must be the line before a case that the file runs"
            elif is_in_ci(file):
                tested |= cited
    for number in numbers:
        if number not in tested:
            yield f"{number} has no test that CI runs: write 'Checks {number}.' in a comment before its case"


PAGE, FILE, TEXT = "- **L1** It holds.\n", "mount/locks/views.sh", "# Checks L1.\nholds() { :; }\nrun_cases holds\n"
assert not list(faults(PAGE, {FILE: TEXT}))
for wrong in (PAGE + "- It holds.", PAGE.replace("It", "So it is. It"), PAGE * 2, PAGE + PAGE.replace("L1", "L2"), ""):
    assert list(faults(wrong, {FILE: TEXT})), f"not noticed: {wrong}"
assert list(faults(PAGE, {FILE: TEXT.replace("run_cases holds", "")}))
assert list(faults(PAGE, {"mount/cluster/kill_steps.sh": TEXT}))

TEXTS = {str(file.relative_to(TESTS)): file.read_text() for file in sorted(TESTS.rglob("*"))
         if file.suffix in (".sh", ".c", ".py", ".build")}
sys.exit("\n".join(f"{sys.argv[1]}: {fault}" for fault in faults(Path(sys.argv[1]).read_text(), TEXTS)) or None)
