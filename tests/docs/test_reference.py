"""The manual is whole as plain Markdown: what is generated is up to date, and every page and public name can be reached."""

from __future__ import annotations

import re
import runpy
import subprocess
import sys
from pathlib import Path

import pytest

import rota
import rota.retries

ROOT = Path(__file__).parents[2]
DOCS = ROOT / "docs"
PAGES = {page.relative_to(DOCS).as_posix(): page.read_text("utf-8") for page in DOCS.rglob("*.md")}
API = "".join(text for page, text in PAGES.items() if page.startswith("reference/api/"))
BLOCKS = runpy.run_path(str(DOCS / "generate" / "blocks.py"))
ALIASES = {"Kind", "Move"}


def test_generated_blocks_are_up_to_date() -> None:
    stale = [page.name for page, text in BLOCKS["pages_with_blocks"]().items() if page.read_text("utf-8") != text]
    assert stale == [], "run `make reference`"


@pytest.mark.slow  # it needs Griffe, from the group `docs`
def test_generated_pages_are_up_to_date() -> None:
    done = subprocess.run([sys.executable, DOCS / "generate", "--check"], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def test_every_generated_block_is_on_one_page() -> None:
    found = [block[2] for text in PAGES.values() for block in BLOCKS["BLOCK"].finditer(text)]
    assert sorted(found) == sorted(BLOCKS["BLOCKS"])


def test_every_public_name_is_on_an_api_page() -> None:
    public = {f"rota.{name}" for name in {*rota.__all__} - {"__version__", *ALIASES}}
    public |= {f"rota.retries.{name}" for name in rota.retries.__all__}
    assert public - set(re.findall(r"^## `(\S+)`", API, re.MULTILINE)) == set()


def test_the_navigation_lists_every_page_once() -> None:
    listed = re.findall(r'"([^"]+\.md)"', (ROOT / "zensical.toml").read_text("utf-8"))
    assert sorted(listed) == sorted(PAGES)
