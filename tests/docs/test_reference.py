"""Generated blocks are up to date, the API pages list every public name, and the navigation lists every page."""

from __future__ import annotations

import re
import runpy
from pathlib import Path

import pytest

import rota
import rota.retries

ROOT = Path(__file__).parents[2]
DOCS = ROOT / "docs"
TABLES = runpy.run_path(str(DOCS / "build_tables.py"))
GENERATED: dict[Path, str] = TABLES["pages"]()
API = "".join(page.read_text("utf-8") for page in (DOCS / "reference" / "api").glob("*.md"))
ALIASES = {"Kind", "Move"}


@pytest.mark.parametrize("page", GENERATED, ids=lambda page: page.name)
def test_generated_blocks_are_up_to_date(page: Path) -> None:
    if page.read_text("utf-8") != GENERATED[page]:
        pytest.fail(f"{page.name} is out of date: run python docs/build_tables.py", pytrace=False)


@pytest.mark.parametrize("block", TABLES["BLOCKS"])
def test_every_generated_block_is_on_a_page(block: str) -> None:
    assert any(f"<!-- {block}:start -->" in text and f"<!-- {block}:end -->" in text for text in GENERATED.values())


def test_every_public_name_is_on_an_api_page() -> None:
    public = {f"rota.{name}" for name in {*rota.__all__} - {"__version__", *ALIASES}}
    public |= {f"rota.retries.{name}" for name in rota.retries.__all__}
    assert public - set(re.findall(r"^::: (\S+)$", API, re.MULTILINE)) == set()


def test_the_navigation_lists_every_page_once() -> None:
    listed = re.findall(r'"([^"]+\.md)"', (ROOT / "zensical.toml").read_text("utf-8"))
    assert sorted(listed) == sorted(page.relative_to(DOCS).as_posix() for page in DOCS.rglob("*.md"))
