#!/usr/bin/env python3
"""markdown.py PAGE... - checks that the relative links of Markdown pages lead to a file and a heading that exist,
that none leads to the source of a manual page, and that each decision is in the index."""

import re
import sys
from pathlib import Path

DECISIONS = Path(__file__).resolve().parents[2] / "docs" / "internals" / "decisions" / "README.md"


def prose(page):
    return re.sub(r"^ *```.*?^ *```", "", page.read_text(), flags=re.M | re.S)


def anchors(page):
    """The anchors of the headings, as GitHub makes them."""
    headings = re.findall(r"^#+ (.*)", prose(page), flags=re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def faults(page):
    if page.resolve() in set(DECISIONS.parent.iterdir()) - {DECISIONS}:
        if f"]({page.name})" not in DECISIONS.read_text():
            yield "the index lacks this decision: add it to docs/internals/decisions/README.md"
    for link in re.findall(r'\]\(([^):\s]+)(?: "[^"]*")?\)', prose(page)):
        path, _, anchor = link.partition("#")
        target = page.parent / path if path else page
        if not target.exists():
            yield f"the link {link} leads to no file"
        elif re.search(r"\.[158]$", path):
            yield f"the link {link} leads to raw mdoc: link to docs/reference/README.md, as CONTRIBUTING.md describes"
        elif anchor and anchor not in anchors(target):
            yield f"the link {link} leads to no heading"


found = [f"{page}: {fault}" for page in sys.argv[1:] for fault in faults(Path(page))]
sys.exit("\n".join(found) or None)
