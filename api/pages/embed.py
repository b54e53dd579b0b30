#!/usr/bin/env python3
"""embed.py OUT [PATH TYPE FILE]... - C source of the table in pages.h, with the files in it.

A file that is empty is left out: coordd was built without it.
"""
import os
import sys

out, rest = sys.argv[1], sys.argv[2:]
rows = []
with open(out, "w") as c:
    c.write('#include "api/pages.h"\n')
    for i, (path, kind, file) in enumerate(zip(rest[::3], rest[1::3], rest[2::3])):
        if os.path.getsize(file) == 0:
            continue
        c.write(f"""
__asm__(".section .rodata\\n"
\t"page_{i}:\\n"
\t".incbin \\"{os.path.abspath(file)}\\"\\n"
\t".previous\\n");
extern const char page_{i}[];
""")
        rows.append(f'\t{{"{path}", "{kind}", page_{i}, {os.path.getsize(file)}}},\n')
    c.write(f"\nconst struct page pages[] = {{\n{''.join(rows)}}};\nconst size_t n_pages = {len(rows)};\n")
