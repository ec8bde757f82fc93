"""Chooses the pages of the site, and derives its navigation from the README.md of each directory."""

import logging
import os
from collections.abc import Iterator
from pathlib import Path

from markdown_it import MarkdownIt
from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files

log = logging.getLogger("mkdocs.clusd")

# The files beside docs/ that the site has too, with their names in the site.
OUTSIDE = {
    "README.md": "about.md",
    "CHANGELOG.md": "changelog.md",
    "CONTRIBUTING.md": "contributing/contributing.md",
    "LICENSE": "license.txt",
}
TITLES = {"README.md": "Start", "about.md": "About clusd"}


def on_files(files: Files, config: MkDocsConfig) -> Files:
    docs = Path(config.docs_dir)
    for source, name in OUTSIDE.items():
        file = File(name, config.docs_dir, config.site_dir, config.use_directory_urls)
        file.abs_src_path = str(docs.parent / source)
        files.append(file)
    unlisted = {Path(file.abs_src_path): file.src_uri for file in files.documentation_pages()}
    config.nav = section(docs / "README.md", unlisted)
    for path in unlisted:
        log.warning("%s: the README.md of its directory does not link to it", path)
    config.theme.static_templates.clear()  # a sitemap needs a public address
    return files


def section(index: Path, unlisted: dict[Path, str]) -> list[dict]:
    """Returns the navigation of the directory of an index, and removes its pages from unlisted."""
    entries = [{TITLES.get(unlisted[index], "Overview"): unlisted.pop(index)}]
    groups: dict[str, list[dict]] = {}
    for group, path in links(index):
        if path not in unlisted:
            continue
        if path.name == "README.md" and path.parent.parent == index.parent:
            entries.append({title(path): section(path, unlisted)})
        elif path.parent == index.parent or unlisted[path] in OUTSIDE.values():
            if group and group not in groups:
                groups[group] = []
                entries.append({group: groups[group]})
            name = unlisted.pop(path)
            groups.get(group, entries).append({TITLES.get(name) or title(path): name})
    return entries


def links(index: Path) -> Iterator[tuple[str, Path]]:
    """Yields the group and the target of each link of an index.

    The group is the first cell of the link's row if that is plain text, or else the last heading.
    """
    tokens = MarkdownIt().enable("table").parse(index.read_text(encoding="utf-8"))
    heading = row = ""
    for i, token in enumerate(tokens):
        if token.type == "heading_open" and token.tag == "h2":
            heading = tokens[i + 1].content
        elif token.type == "tr_open" and "](" not in tokens[i + 2].content:
            row = tokens[i + 2].content
        elif token.type == "tr_close":
            row = ""
        for child in token.children or []:
            if child.type == "link_open":
                group = row or heading
                target = child.attrs["href"].partition("#")[0]
                yield group[:1].upper() + group[1:], Path(os.path.normpath(index.parent / target))


def title(path: Path) -> str:
    """Returns the heading in the first line of a page."""
    return path.read_text(encoding="utf-8").partition("\n")[0].lstrip("# ").replace("`", "")
