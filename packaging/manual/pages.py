"""Renders the pages as GitHub does, and reports dead links. A warning fails the build.

The parser of MkDocs has other rules for lists, code blocks and anchors, so markdown-it replaces it.
"""

import logging
import os
import re
from html import escape
from urllib.parse import unquote, urlsplit

from jinja2 import Environment
from markdown_it import MarkdownIt
from markdown_it.token import Token
from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page
from mkdocs.structure.toc import get_toc
from pygments import highlight
from pygments.formatters import HtmlFormatter
from pygments.lexers import get_lexer_by_name
from pygments.util import ClassNotFound

log = logging.getLogger("mkdocs.clusd")

anchors: dict[str, set[str]] = {}  # the anchors of each page, by the path of its source
references: list[tuple[str, str, str]] = []  # the source, target and anchor of each link to a heading


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    page.meta["source"] = markdown
    return ""


def on_page_content(_: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    parser = MarkdownIt("commonmark", {"highlight": colour}).enable(["table", "strikethrough"])
    parser.add_render_rule("table_open", lambda *_: '<div class="table" tabindex="0"><table>\n')
    parser.add_render_rule("table_close", lambda *_: "</table></div>\n")
    tokens = parser.parse(page.meta["source"])
    page.toc = get_toc(name_headings(tokens, page.file.abs_src_path))
    site = {file.abs_src_path: file for file in files}
    for token in tokens:
        for part in [token, *(token.children or [])]:
            if part.type.startswith("html_") and not re.fullmatch(r"(?s)<!--.*-->\s*", part.content):
                log.warning("%s: write %r as code, not as HTML", page.file.src_uri, part.content)
        rewrite_links(token.children or [], page.file, site, os.path.dirname(config.docs_dir))
    return parser.renderer.render(tokens, parser.options, {})


def on_env(env: Environment, **_: object) -> Environment:
    """Checks the links to headings. MkDocs calls it when all pages are rendered."""
    for source, target, anchor in references:
        if anchor not in anchors.get(target, ()):
            log.warning("%s: %s has no heading #%s", source, target, anchor)
    return env


def on_post_page(output: str, **_: object) -> str:
    """Lets the long names in tables wrap. Any earlier, the search index would get their parts."""

    def wrap(name: re.Match[str]) -> str:
        return re.sub(r"(?<=[a-z])(?=[A-Z])|(?<=\w[_/.=,])(?=\w)", "<wbr>", name[0])

    def cell(html: re.Match[str]) -> str:
        return re.sub(r"[^\s<>]{25,}(?![^<]*>)", wrap, html[0])

    return re.sub(r"<td.*?</td>", cell, output)


def colour(code: str, language: str, _: str) -> str:
    """Returns the HTML of a code block, or "" to leave it plain."""
    if language == "console":
        # Pygments would take a comment for a command of root.
        return "".join(map(console_line, code.splitlines(keepends=True)))
    try:
        return highlight(code, get_lexer_by_name(language), HtmlFormatter(nowrap=True))
    except ClassNotFound:
        return ""


def console_line(line: str) -> str:
    if line.startswith("$ "):
        return f'<span class="prompt">$ </span><b>{escape(line[2:])}</b>'
    if line.startswith("# "):
        return f'<span class="c">{escape(line)}</span>'
    return escape(line)


def name_headings(tokens: list[Token], path: str) -> list[dict]:
    """Gives each heading the anchor that GitHub gives it, and returns the table of contents."""
    used = anchors[path] = set()
    contents = []
    for token, inline in zip(tokens, tokens[1:]):
        if token.type != "heading_open":
            continue
        text = "".join(child.content for child in inline.children)
        anchor = stem = re.sub(r"[^\w\- ]", "", text.lower()).replace(" ", "-")
        count = 0
        while anchor in used:
            count += 1
            anchor = f"{stem}-{count}"
        used.add(anchor)
        token.attrs["id"] = anchor
        contents.append({"name": text, "id": anchor, "level": int(token.tag[1]), "children": []})
    return contents


def rewrite_links(tokens: list[Token], file: File, site: dict[str, File], root: str) -> None:
    """Points the links and images among tokens at the files of the site.

    The site lacks the source code, so a link to that becomes text with the file's path.
    """
    for i, token in enumerate(tokens):
        key = {"link_open": "href", "image": "src"}.get(token.type)
        if not key:
            continue
        url = urlsplit(token.attrs[key])
        if url.scheme or url.netloc:
            if token.type == "image":
                log.warning("%s: the image %s is on another host", file.src_uri, url.geturl())
            continue
        target = file.abs_src_path
        if url.path:
            target = os.path.normpath(os.path.join(os.path.dirname(target), unquote(url.path)))
        if target in site:
            token.attrs[key] = site[target].url_relative_to(file)
            if url.fragment:
                token.attrs[key] += "#" + url.fragment
                references.append((file.src_uri, target, unquote(url.fragment)))
        elif token.type == "link_open" and os.path.exists(target):
            name_source(tokens, i, os.path.relpath(target, root))
        else:
            log.warning("%s: the site has no file %s", file.src_uri, url.path)


def name_source(tokens: list[Token], start: int, path: str) -> None:
    """Replaces the link that begins at tokens[start] with its text and a path in the source tree."""
    end = next(i for i in range(start, len(tokens)) if tokens[i].type == "link_close")
    text = "".join(token.content for token in tokens[start:end])
    note = "in the source" if text == path else f"<code>{escape(path)}</code>"
    html = f' <span class="source" title="a file of the source tree">({note})</span>'
    tokens[start] = Token("text", "", 0)
    tokens[end] = Token("html_inline", "", 0, content=html)
