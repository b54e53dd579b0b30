"""A rule is a function that takes a history and yields what contradicts it.

Its docstring states it, and it cites the sentences of the contract that it checks. It asks History.judges() about
each call to which it applies, before it looks at the outcome.
"""

import re
from collections import namedtuple
from pathlib import Path

PAGE = Path(__file__).resolve().parents[3] / "docs" / "reference" / "contract.md"
SENTENCES = dict(re.findall(r"\*\*(\w+)\*\* (.*)", PAGE.read_text()))
RULES = []

# `case` is a word for the circumstances, by which a report tells one kind of finding from another.
Finding = namedtuple("Finding", "text calls case", defaults=[""])


def rule(*numbers, is_about_time=False):
    """A rule about time says that something happens soon enough, so a busy computer can break it."""
    def register(function):
        function.numbers, function.is_about_time = numbers, is_about_time
        RULES.append(function)
        return function

    return register


def sentences_of(function):
    """The sentences of the page that the rule cites, or else its own."""
    return [f"{number} {SENTENCES[number]}" for number in function.numbers] or [function.__doc__.split("\n")[0]]
