"""A rule is a function that takes a history and yields what contradicts it.

Its docstring states it. The sentences of docs/guarantees.md name the rules that check them, in their comments.
"""

import re
from collections import namedtuple
from pathlib import Path

PAGE = Path(__file__).resolve().parents[3] / "docs" / "guarantees.md"
RULES = []

# `case` is a word for the circumstances, by which known.py tells one fault from another.
Finding = namedtuple("Finding", "text calls case", defaults=[""])


def rule(function):
    RULES.append(function)
    return function


def sentences_of(function):
    """The sentences of the page that name the rule, or else its own."""
    lines = [line for line in PAGE.read_text().splitlines() if f".py:{function.__name__}-->" in line]
    return [re.sub("<!--.*", "", line).strip("- ") for line in lines] or [function.__doc__.split("\n")[0]]
