#!/usr/bin/env python3
"""wire_settings.py TABLE PROTO - prints wire.proto with a field for each row of queue_settings.h at its two marks."""
import pathlib
import re
import sys

table, proto = (pathlib.Path(path).read_text(encoding="utf-8") for path in sys.argv[1:])
rows = re.findall(r'^\tROW\(\w+, \w+, "\w+", (\w+?)(?:_t)?, (\w+), .*FIELDS\((\d+), (\d+)\)', table, re.M)
for column, mark in enumerate(("  // SETTINGS IN THE LOG", "  // SETTINGS IN SNAPSHOTS")):
    fields = "".join(f"  {kind} {member} = {numbers[column]};\n" for kind, member, *numbers in rows)
    proto = proto.replace(mark, fields + mark)
sys.stdout.buffer.write(proto.encode())
