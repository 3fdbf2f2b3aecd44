"""Write the generated pages and blocks of the manual. `make reference` runs this, and the result is committed.

With `--check`, write nothing, list the files that are out of date, and exit with status 1 if there are any.
"""

from __future__ import annotations

import sys
from pathlib import Path

from api import api_pages
from blocks import DOCS, commands, pages_with_blocks

ROOT = DOCS.parent


def generated_pages() -> dict[Path, str]:
    reference = DOCS / "reference"
    pages = {reference / "api" / file: marked(text, "the docstrings") for file, text in api_pages().items()}
    pages[reference / "commands.md"] = marked(commands(), "each command's `--help`")
    # The site has only what is under docs/, so these files are copied there.
    changelog = (ROOT / "CHANGELOG.md").read_text("utf-8").replace("](SECURITY.md", "](security.md")
    pages[reference / "changelog.md"] = marked(changelog.replace("](docs/", "](../"), "`CHANGELOG.md`")
    security = (ROOT / "SECURITY.md").read_text("utf-8").replace("](docs/", "](../")
    pages[reference / "security.md"] = marked(security, "`SECURITY.md`")
    benchmarks = (ROOT / "bench" / "RESULTS.md").read_text("utf-8")
    pages[reference / "benchmarks.md"] = marked(benchmarks, "`bench/RESULTS.md`")
    return pages


def marked(page: str, source: str) -> str:
    """Return the page with a note under its title that says where to edit it."""
    title, _, rest = page.partition("\n")
    return f"{title}\n\n*Generated from {source} by `make reference`. Do not edit this page.*\n{rest}"


def main() -> None:
    pages = pages_with_blocks() | generated_pages()
    stale = {path: text for path, text in pages.items() if not path.exists() or path.read_text("utf-8") != text}
    if "--check" in sys.argv and stale:
        names = ", ".join(path.relative_to(ROOT).as_posix() for path in stale)
        sys.exit(f"Out of date: {names}. Run `make reference`, and commit the result.")
    for path, text in stale.items():
        path.write_text(text, "utf-8", newline="\n")


if __name__ == "__main__":
    main()
