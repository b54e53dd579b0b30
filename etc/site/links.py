"""links.py - checks a built site: each link leads to a file and an anchor, and nothing is loaded from another host."""

import html
import os
import re
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote, urlsplit

LINK = re.compile(r'<(\w+)\b[^<>]*? (?:href|src)="([^"]*)"')
ANCHOR = re.compile(r'<\w+\b[^<>]*? id="([^"]*)"')
FOREIGN_STYLE = re.compile(r"""(?:url\(|@import) *["']?(?:https?:)?//""")


def faults(site: Path) -> Iterator[str]:
    texts = {str(page): page.read_text() for page in sorted(site.rglob("*.html"))}
    anchors = {page: set(ANCHOR.findall(text)) for page, text in texts.items()}
    for page, text in texts.items():
        name = os.path.relpath(page, site)
        for tag, link in sorted(set(LINK.findall(text))):
            url = urlsplit(html.unescape(link))
            if url.scheme or url.netloc:
                if tag != "a":
                    yield f"{name}: loads {link} from another host"
                continue
            target = os.path.normpath(os.path.join(os.path.dirname(page), unquote(url.path))) if url.path else page
            if not target.startswith(f"{site}/") or not os.path.isfile(target):
                yield f"{name}: the link {link} leads to no file of the site"
            elif url.fragment and unquote(url.fragment) not in anchors.get(target, ()):
                yield f"{name}: the link {link} leads to no anchor"
    for sheet in site.rglob("*.css"):
        if FOREIGN_STYLE.search(sheet.read_text()):
            yield f"{sheet.relative_to(site)}: loads a file from another host"
