"""Regenerate the state diagram in the documentation.

    python docs/build_tables.py

Each block stands between `<!-- NAME:start -->` and `<!-- NAME:end -->` on any page. `BLOCKS` lists the names.
A test fails when a page is out of date.
"""

from __future__ import annotations

import re
from pathlib import Path

from rota.model import FINAL, TRANSITIONS, State

DOCS = Path(__file__).parent


def pages() -> dict[Path, str]:
    """Return the up-to-date text of each page that has a generated block."""
    texts = {path: path.read_text("utf-8") for path in sorted(DOCS.rglob("*.md"))}
    return {path: fill(text) for path, text in texts.items() if any(f"<!-- {name}:start -->" in text for name in BLOCKS)}


def fill(text: str) -> str:
    """Return the page with its blocks regenerated."""
    for name, block in BLOCKS.items():
        between = re.compile(rf"(?<=<!-- {name}:start -->\n).*?(?=<!-- {name}:end -->)", re.DOTALL)
        text = between.sub(block().replace("\\", "\\\\"), text)
    return text


def states() -> str:
    """Return the state diagram."""
    arrows: dict[tuple[str, str], list[str]] = {}
    for transition, table in TRANSITIONS.items():
        for before in State:
            for after in sorted(table.get(before, ()), key=list(State).index):
                if before != after:
                    arrows.setdefault((before.value, after.value), []).append(transition.value)
    lines = [f"    {before} --> {after}: {', '.join(names)}" for (before, after), names in arrows.items()]
    ends = [f"    {state.value} --> [*]" for state in State if state in FINAL]
    begins = ["    [*] --> scheduled: enqueue with a delay", "    [*] --> queued: enqueue"]
    return "\n".join(["```mermaid", "stateDiagram-v2", *begins, *lines, *ends, "```", ""])


BLOCKS = {"states": states}
"""The generator of each block, by marker name."""


if __name__ == "__main__":
    for page, text in pages().items():
        page.write_text(text, "utf-8")
