"""The built site documents inherited members and links to no external assets, and a broken link fails its build."""

from __future__ import annotations

import inspect
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from rota import Rota
from rota.stores import Store
from rota.worker import Worker

pytestmark = [pytest.mark.full, pytest.mark.timeout(600)]  # the first to run builds the site

ROOT = Path(__file__).parents[2]
INTERNAL = {"expire_worker", "report_crash", "crash_row", "bury", "after_fall", "fallen"}
"""The methods of `Worker` that only the supervisor and the embedded worker call."""


@pytest.mark.parametrize(("page", "cls"), [("app", Rota), ("stores", Store), ("workers", Worker)])
def test_every_method_is_on_its_api_page(site: Path, page: str, cls: type) -> None:
    html = (site / "reference" / "api" / page / "index.html").read_text("utf-8")
    methods = [name for name, _ in inspect.getmembers(cls, callable) if not name.startswith("_") and name not in INTERNAL]
    assert methods
    owners = "|".join(each.__name__ for each in cls.__mro__)
    headings = re.findall(rf"<h3 [^>]*><code>(?:{owners})\.(\w+)</code>", html)
    async_forms = re.findall(r"Async form: <code>(\w+)</code>", html)
    assert sorted(set(methods) - {*headings, *async_forms}) == []
    assert not set(headings) & set(async_forms)


def test_task_is_the_first_member_on_the_page_of_the_app(site: Path) -> None:
    html = (site / "reference" / "api" / "app" / "index.html").read_text("utf-8")
    assert re.findall(r"<h3 [^>]*><code>Rota\.(\w+)</code>", html)[0] == "task"


def test_no_api_page_shows_a_private_member_or_a_test(site: Path) -> None:
    pages = "".join(page.read_text("utf-8") for page in (site / "reference" / "api").rglob("*.html"))
    assert re.findall(r"<(?:h[23] [^>]*|li)><code>((?:[\w.]*\.)?(?:_|test_)\w+)", pages) == []


def test_the_site_gives_each_api_heading_the_anchor_that_github_does(site: Path) -> None:
    for page in (ROOT / "docs" / "reference" / "api").glob("*.md"):
        headings = re.findall(r"(?m)^##+ (.*)", page.read_text("utf-8"))
        html = site / "reference" / "api" / ("" if page.stem == "index" else page.stem) / "index.html"
        on_github = [re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings]
        assert re.findall(r'<h[23] id="([^"]+)"', html.read_text("utf-8")) == on_github


def test_no_table_is_shown_as_text(site: Path) -> None:
    texts = {page: re.sub(r"(?s)<pre.*?</pre>", "", page.read_text("utf-8")) for page in site.rglob("*.html")}
    assert [page for page, text in texts.items() if re.search(r"(?m)^(<p>)?\|", text)] == []


def test_no_page_loads_assets_from_another_host(site: Path) -> None:
    pages = "".join(page.read_text("utf-8") for page in site.rglob("*.html"))
    assets = set(re.findall(r'<(?:script|link|img)\b[^>]*\b(?:src|href)="([^"]+)"', pages))
    assert [asset for asset in assets if "//" in asset] == []


def test_only_a_page_with_a_diagram_loads_mermaid(site: Path) -> None:
    texts = [page.read_text("utf-8") for page in site.rglob("*.html")]
    assert {('class="mermaid"' in text, "assets/mermaid.min.js" in text) for text in texts} == {(True, True), (False, False)}


def test_the_site_has_the_dashboards_logo(site: Path) -> None:
    assert (site / "assets" / "icon.svg").read_bytes() == (ROOT / "src/rota/dashboard/static/icon.svg").read_bytes()
    assert '<img src="./assets/icon.svg"' in (site / "index.html").read_text("utf-8")


@pytest.mark.parametrize(("target", "builds"), [("other.md#section", True), ("other.md#missing", False), ("missing.md", False)])
def test_a_broken_link_or_anchor_fails_the_build(tmp_path: Path, target: str, builds: bool) -> None:
    config = re.sub(r"(?ms)^nav = \[$.*?^\]$", "", (ROOT / "zensical.toml").read_text("utf-8"))
    (tmp_path / "zensical.toml").write_text(config, "utf-8")
    docs = tmp_path / "docs"
    docs.mkdir()
    shutil.copytree(ROOT / "docs" / "overrides", docs / "overrides")
    (docs / "index.md").write_text(f"# Home\n\n[Link]({target})\n")
    (docs / "other.md").write_text("# Other\n\n## Section\n")
    command = [sys.executable, "-m", "zensical", "build", "--strict"]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (result.returncode == 0) is builds, result.stderr
    assert builds or "does not exist" in result.stdout + result.stderr
