"""A pytest plugin that sorts tests into three tiers, by their markers. CONTRIBUTING.md explains those.

`make test` runs the quick tier, and `make test-slow` the tests marked `slow`. Tests marked `full` run only with `--full`.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.fetch_guard import QUICK_TEST
from support.redis_versions import NEWEST, VERSIONS

TESTS = Path(__file__).parents[1]

_SLOW_MODULE = re.compile(r"(?m)^pytestmark = (\[\s*)?pytest\.mark\.slow\b")
_FETCHING_FIXTURES = frozenset({"stock_postgres_server", "awkward_postgres_server", "driven"})


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--full", action="store_true", help="run every test on every store, and the tests marked `full`")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Spare the quick tier the import of files whose first marker is `slow`, and of folders of those. It lacks packages."""
    if config.getoption("markexpr") != "not slow":
        return None
    if collection_path.is_dir():
        files = [] if collection_path.name == "__pycache__" else list(collection_path.rglob("test_*.py"))
    else:
        files = [collection_path] if collection_path.match("test_*.py") else []
    return (bool(files) and all(_SLOW_MODULE.search(file.read_text("utf-8")) for file in files)) or None


@pytest.hookimpl(tryfirst=True)  # before `-m` deselects
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    for item in items:
        if (case_marks := getattr(getattr(item, "module", None), "case_marks", None)) is not None:
            for marker in case_marks(item, _words(item)):
                item.add_marker(marker)
        elif _relative(item.path).startswith(("released/", "stores/")):  # the store is their subject
            item.add_marker(pytest.mark.all_stores(quick=True))
        if _is_repetition(item) or _is_left_out(item, "cases"):
            item.add_marker(pytest.mark.full)
        if _is_slow(item):
            item.add_marker(pytest.mark.slow)
    if not config.getoption("full"):
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("full")])
        items[:] = [item for item in items if not item.get_closest_marker("full")]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    """Turn the fetch guard on for a quick test and its fixtures."""
    os.environ[QUICK_TEST] = "" if item.get_closest_marker("slow") else item.nodeid.partition("[")[0]
    try:
        return (yield)
    finally:
        os.environ.pop(QUICK_TEST, None)


def _is_repetition(item: pytest.Item) -> bool:
    """Return whether the case repeats its test on a store that the test did not ask for."""
    if not item.get_closest_marker("other_store"):
        return False
    if "memory" in _words(item):
        return not _asks_for(item, "memory")
    return not item.get_closest_marker("all_stores")


def _is_left_out(item: pytest.Item, marker: str) -> bool:
    cases = item.get_closest_marker(marker)
    return cases is not None and hasattr(item, "callspec") and not re.search(cases.args[0], item.callspec.id)


def _is_slow(item: pytest.Item) -> bool:
    words, fixtures = _words(item), getattr(item, "fixturenames", ())
    on_server = words & {"postgres", "redis"} and "request" in fixtures
    return bool(
        item.get_closest_marker("full")
        or _is_left_out(item, "quick_cases")
        or (item.get_closest_marker("slow_unless_smoke") and not item.get_closest_marker("smoke"))
        or (on_server and not _asks_for(item, "quick"))
        or any(word in VERSIONS and word != NEWEST for word in words)
        or _FETCHING_FIXTURES.intersection(fixtures)
    )


def _asks_for(item: pytest.Item, option: str) -> bool:
    return any(marker.kwargs.get(option) for marker in item.iter_markers("all_stores"))


def _words(item: pytest.Item) -> set[str]:
    """Return the strings among the case's parameters, such as kinds of store and versions of Redis."""
    values = item.callspec.params.values() if hasattr(item, "callspec") else ()
    return {value for value in values if isinstance(value, str)}


def _relative(path: Path) -> str:
    return path.as_posix().removeprefix(f"{TESTS.as_posix()}/")
