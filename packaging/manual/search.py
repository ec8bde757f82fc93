"""Turns the search index of MkDocs into a script, because a page from a file cannot fetch JSON.

It also copies Lunr, which MkDocs leaves out for a theme with its own search.
"""

import json
import re
import shutil
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.contrib import search


def on_post_build(config: MkDocsConfig) -> None:
    index = Path(config.site_dir, "search", "search_index.json")
    entries = json.loads(index.read_text(encoding="utf-8"))["docs"]
    pages = {entry["location"]: entry["title"] for entry in entries}
    for entry in entries:
        # MkDocs puts a space after each link and piece of code.
        entry["text"] = re.sub(r" ([.,;:)]+|'s)(?= |$)", r"\1", entry["text"])
    # The entry of a whole page only repeats the text of its sections.
    sections = [
        {**entry, "page": pages[entry["location"].partition("#")[0]]}
        for entry in entries
        if "#" in entry["location"]
    ]
    index.with_name("sections.js").write_text(f"var sections = {json.dumps(sections)};\n")
    index.unlink()
    lunr = Path(search.__file__).with_name("templates") / "search" / "lunr.js"
    shutil.copyfile(lunr, index.with_name("lunr.js"))
