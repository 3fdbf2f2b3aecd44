"""A pytest plugin that sorts tests into three tiers, by their markers and subjects. See tests/README.md."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from support import subjects
from support.fetch_guard import QUICK_TEST
from support.redis_versions import NEWEST, VERSIONS

_SLOW_MODULE = re.compile(r"(?m)^pytestmark = (\[\s*)?pytest\.mark\.(slow|full)\b(?!\()")
_FETCHING_FIXTURES = frozenset({"stock_postgres_server", "awkward_postgres_server", "driven"})


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--full", action="store_true", help="add the tests marked `full`, and run quick tests on every server")
    parser.addoption("--all-stores", action="store_true", help="run each test on every store that its fixtures offer")
    parser.addoption("--all-subjects", action="store_true", help="count the cheap tests of every subject as quick")


def is_quick_run(config: pytest.Config) -> bool:
    return config.getoption("markexpr") == "not slow"


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Spare the quick tier the import of files that have no quick test, and of folders of those."""
    if not is_quick_run(config) or collection_path.name == "__pycache__":
        return None
    if collection_path.is_dir():
        files = list(collection_path.rglob("test_*.py"))
    else:
        files = [collection_path] if collection_path.match("test_*.py") else []
    return (bool(files) and all(_is_slow_file(file, config) for file in files)) or None


def _is_slow_file(file: Path, config: pytest.Config) -> bool:
    if not _has_quick_subject(file, config):
        return True
    return _SLOW_MODULE.search(file.read_text("utf-8")) is not None


@pytest.hookimpl(tryfirst=True)  # before `-m` deselects
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Give each case the plain markers of its tier, for `-m`, and drop the cases that this run leaves out."""
    wanted = ("quick", "slow", "full") if config.getoption("full") else ("quick", "slow")
    tiers = {item: _tier(item, config.getoption("all_stores")) for item in items}
    config.hook.pytest_deselected(items=[item for item in items if tiers[item] not in wanted])
    items[:] = [item for item in items if tiers[item] in wanted]
    for node in {node for item in items for node in item.listchain()}:
        node.own_markers[:] = [marker for marker in node.own_markers if marker.name not in ("slow", "full")]
    for item in items:
        if tiers[item] != "quick":
            item.add_marker(pytest.mark.slow)
        if tiers[item] == "full":
            item.add_marker(pytest.mark.full)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    """Turn the fetch guard on for a quick test and its fixtures."""
    os.environ[QUICK_TEST] = "" if item.get_closest_marker("slow") else item.nodeid.partition("[")[0]
    try:
        return (yield)
    finally:
        os.environ.pop(QUICK_TEST, None)


def _tier(item: pytest.Item, every_store: bool) -> str | None:
    """Return the first tier that runs a case, or `None` if it only repeats its test on a store that does not matter."""
    case, fixtures = getattr(item, "callspec", None), getattr(item, "fixturenames", ())
    words = {value for value in case.params.values() if isinstance(value, str)} if case else set()
    if (implied := _implied_markers(item)) is None:
        return None
    markers = [*item.iter_markers(), *(each.mark for each in implied)]
    stores = [marker.kwargs for marker in markers if marker.name == "all_stores"]
    named = {marker.name for marker in markers if _applies(marker, case and case.id)}
    if _FETCHING_FIXTURES.intersection(fixtures) or words.intersection(VERSIONS) - {NEWEST}:
        named.add("slow")
    if any("other_store" in marker.kwargs for marker in markers) and not every_store:
        if "memory" in words and not any(options.get("memory") for options in stores):
            return None
        if not stores:
            return None if named & {"slow", "full"} else "full"
    if words & {"postgres", "redis"} and "request" in fixtures and not any(options.get("quick") for options in stores):
        named.add("slow")
    if not _has_quick_subject(item.path, item.config):
        named.add("slow")
    return next((tier for tier in ("full", "slow") if tier in named), "quick")


def _has_quick_subject(file: Path, config: pytest.Config) -> bool:
    return config.getoption("all_subjects") or subjects.is_quick(file)


def _applies(marker: pytest.Mark, case: str | None) -> bool:
    if "unless" in marker.kwargs:
        return case is not None and not re.search(marker.kwargs["unless"], case)
    return "other_store" not in marker.kwargs


def _implied_markers(item: pytest.Item) -> list[pytest.MarkDecorator] | None:
    """A module's `case_marks` returns `None` for a case that no tier runs."""
    if (case_marks := getattr(getattr(item, "module", None), "case_marks", None)) is not None:
        return case_marks(item)
    is_about_stores = item.nodeid.startswith(("tests/released/", "tests/stores/"))
    return [pytest.mark.all_stores(quick=True)] if is_about_stores else []
