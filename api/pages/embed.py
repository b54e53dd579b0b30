#!/usr/bin/env python3
"""embed.py OUT [PATH TYPE FILE]... - C source of the table in pages.h, with the files in it.

A file that is empty is left out: coordd was built without it.
"""
import sys
from pathlib import Path

LINE_BYTES = 100
# A question mark could begin a trigraph. An octal escape has three digits, so that a digit can follow it.
IN_C = [chr(byte) if 32 <= byte < 127 and byte not in b'"?\\' else f"\\{byte:03o}" for byte in range(256)]


def literal(data: bytes) -> str:
    lines = (data[at:at + LINE_BYTES] for at in range(0, len(data), LINE_BYTES))
    return "".join(f'\t\t"{"".join(IN_C[byte] for byte in line)}"\n' for line in lines)


out, rest = sys.argv[1], sys.argv[2:]
rows = []
for path, kind, file in zip(rest[::3], rest[1::3], rest[2::3]):
    if content := Path(file).read_bytes():
        rows.append(f'\t{{"{path}", "{kind}",\n{literal(content)}\t\t, {len(content)}}},\n')
with open(out, "w") as c:
    c.write('#include "api/pages.h"\n')
    c.write(f"\nconst struct page pages[] = {{\n{''.join(rows)}}};\nconst size_t n_pages = {len(rows)};\n")
