#!/usr/bin/env python3
"""empty_checks.py SCRIPT... - finds checks that compare the output of a command with the empty string.

Such a check also passes if the command fails without output. expect_no_output of cluster.sh does not.
"""

import re
import sys
from pathlib import Path

EMPTY = "(?:\"\"|'')"
OUTPUT = r'"\$\('
WEAK = re.compile(rf'expect_equal\s+(?:{EMPTY}[\s\\]+{OUTPUT}|{OUTPUT}.*\)"\s+{EMPTY}\s)')

for weak in 'expect_equal "" "$(ls)" files', "expect_equal '' \\\n\t\"$(ls)\" files", 'expect_equal "$(ls)" "" files':
    assert WEAK.search(weak), f"not noticed: {weak}"
assert not WEAK.search('expect_equal a "$(grep -c "" file)" lines')


def faults(script):
    text = Path(script).read_text(encoding="utf-8")
    for found in WEAK.finditer(text):
        line = text.count("\n", 0, found.start()) + 1
        yield f"{script}:{line}: this check passes if the command fails: use expect_no_output"


sys.exit("\n".join(fault for script in sys.argv[1:] for fault in faults(script)) or None)
