"""The manual is complete as plain Markdown: generated text is up to date, and every page and public name is reachable."""

from __future__ import annotations

import ast
import inspect
import re
import runpy
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

import rota
import rota.retries
from docs.reader import is_generated
from rota import Rota
from rota.worker import Worker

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


def test_the_index_links_every_page() -> None:
    linked = re.findall(r"\]\(([^)#]+\.md)", PAGES["index.md"])
    assert set(PAGES) - set(linked) == {"index.md"}


def test_a_link_to_an_api_page_names_an_anchor() -> None:
    guides = {page: text for page, text in PAGES.items() if page != "index.md" and not is_generated(DOCS / page)}
    links = [(page, link) for page, text in guides.items() for link in re.findall(r"\]\(([./a-z]*api/\w+\.md)\)", text)]
    assert [(page, link) for page, link in links if not link.endswith("index.md")] == []


@pytest.mark.parametrize(("page", "function"), [("tasks/tasks.md", Rota.task), ("workers/workers.md", Worker)])
def test_a_table_of_options_has_each_option_and_its_default(page: str, function: Callable[..., object]) -> None:
    section = PAGES[page].partition("\n## Options\n")[2].partition("\n## ")[0]
    rows = re.findall(r"^\| (`.*?`) \| (.*?) \|", section, re.MULTILINE)
    shown = {name: default for names, default in rows for name in re.findall(r"`(\w+)`", names)}
    parameters = inspect.signature(function).parameters.values()
    defaults = {each.name: each.default for each in parameters if each.kind is each.KEYWORD_ONLY and each.name[0] != "_"}
    assert sorted(shown) == sorted(defaults)
    literals = {name: ast.literal_eval(default.strip("`")) for name, default in shown.items() if default.startswith("`")}
    assert literals == {name: defaults[name] for name in literals}


def test_the_readme_has_the_sections_of_the_manual() -> None:
    table = (ROOT / "README.md").read_text("utf-8").partition("| Section of")[2]
    assert re.findall(r"^\| ([^|]+) \|", table, re.MULTILINE) == re.findall(r"^## (.+)", PAGES["index.md"], re.MULTILINE)


def test_the_written_pages_stay_short() -> None:
    written = [page for page in [ROOT / "README.md", *DOCS.rglob("*.md")] if not is_generated(page)]
    written.remove(DOCS / "reference/older-releases.md")
    words = sum(len(BLOCKS["BLOCK"].sub("", page.read_text("utf-8")).split()) for page in written)
    assert words <= 68_000
