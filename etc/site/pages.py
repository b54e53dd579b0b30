"""pages.py - turns Markdown and manual pages into the input of MkDocs.

cmark-gfm renders Markdown as GitHub does, which the parser of MkDocs does not, and mandoc renders the manual pages.
MkDocs gets their HTML. Only the headings are Markdown again, because its table of contents and its search need them.
"""

import html
import json
import os
import re
import subprocess
from collections import Counter
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
MANUAL_PAGES = sorted(TOP.glob("docs/*.[158]"))
REFERENCE = TOP / "docs/reference/README.md"  # stands in for the manual pages where mdoc is not rendered

HEADING = re.compile(r"<h([1-6])[^>]*>(.*?)</h\1>", re.S)
LINK = re.compile(r'\b(href|src)="([^":]*)"(?: title="([^"]*)")?')
# A reference to a section of a manual page. "in coordfs(5)" may follow, and names another page.
SECTION = re.compile(r'<a class="Sx"[^>]*>([^<]*)</a>(?:(?=\s+(?:in|of)\s+([\w.]+)\((\d)\)))?')
# In these parts of a page, no word becomes a link.
NOT_PROSE = re.compile(r"(<a\b.*?</a>|<pre\b.*?</pre>|<h\d.*?</h\d>|<[^>]*>)", re.S)


def output_of(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, encoding="utf-8").stdout


def text_of(markup: str) -> str:
    return " ".join(html.unescape(re.sub(r"<[^>]*>", "", markup)).split())


def anchor_of(text: str) -> str:
    """Returns the anchor that GitHub gives to a heading."""
    return re.sub(r"[^\w -]", "", text.lower()).replace(" ", "-")


def title_of(manual_page: Path) -> str:
    return f"{manual_page.stem}({manual_page.suffix[1:]})"


def staged_name(source: Path) -> str:
    name = str(source.relative_to(TOP))
    return name + ".md" if source in MANUAL_PAGES else name


def address(page: Path, start: Path) -> str:
    """Returns the relative address by which the page `start` links to `page`."""
    name = re.sub(r"\bREADME\.md$", "index.md", staged_name(page))
    return os.path.relpath(TOP / (name.removesuffix(".md") + ".html"), start.parent)


def render_markdown(source: Path) -> str:
    body = output_of("cmark-gfm", "--unsafe", "--extension", "table", source)
    return re.sub(r"<!--.*?-->", "", body, flags=re.S)


def link_section(found: re.Match[str]) -> str:
    page = f"{found[2]}.{found[3]}" if found[2] else ""
    return f'<a href="{page}#{anchor_of(text_of(found[1]))}">{found[1]}</a>'


def render_manual_page(source: Path) -> str:
    body = output_of("mandoc", "-T", "html", "-O", "fragment", source)
    body = re.sub(r'<table class="(head|foot)">.*?</table>|</?section[^>]*>', "", body, flags=re.S)
    body = body.strip().removeprefix('<div class="manual-text">').removesuffix("</div>")
    # The anchors of mandoc are a command's first word and a number, which changes when a command is added.
    body = re.sub(r' id="[^"]*"', "", body)
    body = re.sub(r'<a class="(?:permalink|Xr)"[^>]*>(.*?)</a>', r"\1", body, flags=re.S)
    body = SECTION.sub(link_section, body)
    body = re.sub(r'<span class="Pa">docs/([\w/-]+\.md)</span>', r'<a href="\1">docs/\1</a>', body)
    body = HEADING.sub(lambda m: f"<h{int(m[1]) + 1}>{m[2]}</h{int(m[1]) + 1}>", body)
    return f"<h1>{title_of(source)}</h1>\n{body}"


def link_manual_pages(body: str, source: Path) -> str:
    """Makes a link of each name such as coordfs(5)."""
    addresses = {title_of(page): address(page, source) for page in MANUAL_PAGES if page != source}
    parts = NOT_PROSE.split(body)
    for i in range(0, len(parts), 2):
        for title, href in addresses.items():
            parts[i] = re.sub(rf"(?<![\w.]){re.escape(title)}", f'<a href="{href}">{title}</a>', parts[i])
    return "".join(parts)


class Anchors:
    """The anchors of one page. As on GitHub, one that repeats gets a number."""

    def __init__(self) -> None:
        self.uses: Counter[str] = Counter()

    def new(self, text: str) -> str:
        anchor = anchor_of(text)
        earlier = self.uses[anchor]
        self.uses[anchor] += 1
        return f"{anchor}-{earlier}" if earlier else anchor

    def heading(self, level: str, content: str) -> str:
        literal = re.sub(r"[][_*`\\{}#]", lambda m: f"&#{ord(m[0])};", " ".join(content.split()))
        return f"{'#' * int(level)} {literal} {{#{self.new(text_of(content))}}}"

    def term(self, found: re.Match[str]) -> str:
        """Gives an anchor to a term of a manual page: #lock-run to a command, #ttl to an option."""
        name = re.match(r"-*(\w[\w.@/-]*( [a-z][a-z-]*)*)", text_of(found[1]))
        if not name:
            return found[0]
        anchor = self.new(name[1])
        return f'<dt id="{anchor}">{found[1]}<a class="headerlink" href="#{anchor}" title="Link"></a></dt>'


class Site:
    def __init__(self, sources: list[Path]) -> None:
        self.bodies = {s: render_manual_page(s) if s in MANUAL_PAGES else render_markdown(s) for s in sources}
        self.attachments: set[Path] = set()  # the files that staged_text() has seen links to, and that are no pages

    def link(self, found: re.Match[str], source: Path) -> str:
        """Returns a relative link as the site needs it. A link that leads nowhere stays, for links.py to report."""
        path, _, anchor = found[2].partition("#")
        target = (source.parent / path).resolve()
        if target == REFERENCE:
            for page in MANUAL_PAGES:
                if anchor == anchor_of(title_of(page)):
                    target, anchor = page, anchor_of(text_of(found[3] or ""))
                    break
        if target in self.bodies:
            return f'{found[1]}="{address(target, source)}{"#" if anchor else ""}{anchor}"'
        if target.is_file() and target.is_relative_to(TOP) and target.suffix != ".md":
            self.attachments.add(target)
        return found[0]

    def staged_text(self, source: Path) -> str:
        body = link_manual_pages(LINK.sub(lambda m: self.link(m, source), self.bodies[source]), source)
        before, *sections = HEADING.split(body)
        anchors = Anchors()
        # Headings come first, so that no term takes the anchor of one.
        headings = [anchors.heading(level, content) for level, content in zip(sections[0::3], sections[1::3])]
        title = text_of(sections[1]) if sections else source.stem
        text = f"---\ntitle: {json.dumps(title)}\n---\n{before}"
        for heading, content in zip(headings, sections[2::3]):
            content = re.sub(r"<dt>(.*?)</dt>", anchors.term, content, flags=re.S)
            text += f"{heading}\n\n<div>\n{content}\n</div>\n\n"
        return text
