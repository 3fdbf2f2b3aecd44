"""The rules of the test tiers name things that exist and choose the right stores, and a quick test cannot fetch a program."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections.abc import Callable
from importlib.util import find_spec
from pathlib import Path

import pytest

from rota.testing.contract import StoreContract
from stores import test_contract
from support import pgbouncer, redis_versions, subjects, system_postgres, tiers

SAMPLE = """
import pytest
from support.stores import kinds

@pytest.fixture(params=kinds("sqlite", "memory", "redis"))
def url(request): ...

def test_one(url): ...

@pytest.mark.all_stores
def test_all(url): ...

@pytest.mark.all_stores(quick=True, memory=True)
def test_quick(url): ...

@pytest.mark.slow
def test_long(url): ...

@pytest.mark.full
def test_rare(): ...

@pytest.mark.full(unless="1")
@pytest.mark.parametrize("n", [1, 2])
def test_some(n): ...

@pytest.mark.slow(unless="1")
@pytest.mark.parametrize("n", [1, 2])
def test_two(n): ...
"""


def test_the_contracts_tiers_name_existing_modules_and_tests() -> None:
    names = [name for constant, names in vars(test_contract).items() if constant.isupper() for name in names]
    assert [name for name in names if not (hasattr(StoreContract, name) or find_spec(f"rota.testing.contract.{name}"))] == []


def test_the_subjects_name_existing_files() -> None:
    folders = [*subjects.ONLY_QUICK.items(), *subjects.NOT_QUICK.items()]
    files = [subjects.TESTS / folder / f"test_{name}.py" for folder, names in folders for name in names]
    assert [file for file in files if not file.exists()] == []


def test_the_quick_tier_collects_no_file_that_needs_a_browser(pytestconfig: pytest.Config, monkeypatch) -> None:
    monkeypatch.setattr(pytestconfig.option, "markexpr", "not slow")
    files = [file for file in subjects.TESTS.rglob("test_*.py") if re.search(r"(?m)^from playwright", file.read_text("utf-8"))]
    assert files
    assert [file for file in files if not tiers.pytest_ignore_collect(file, pytestconfig)] == []


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        (["-m", "not slow"], "one[sqlite] all[sqlite] quick[sqlite] quick[memory] quick[redis] some[1] two[1]"),
        (["-m", "slow"], "all[redis] long[sqlite] two[2]"),
        (["-m", "full", "--full"], "one[redis] rare some[2]"),
        (["-k", "long", "--all-stores"], "long[sqlite] long[memory] long[redis]"),
    ],
    ids=["quick", "slow", "full", "all stores"],
)
@pytest.mark.slow
def test_markers_choose_the_stores_of_each_tier(tmp_path: Path, options: list[str], expected: str) -> None:
    (tmp_path / "test_sample.py").write_text(SAMPLE)
    command = [sys.executable, "-m", "pytest", "-p", "support.tiers", "--collect-only", "-q", *options]
    environment = os.environ | {"PYTHONPATH": str(subjects.TESTS), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    output = subprocess.check_output(command, cwd=tmp_path, env=environment, text=True)
    assert re.findall(r"::test_(\S+)", output) == expected.split()


@pytest.mark.parametrize(
    "fetch",
    [
        pgbouncer.program,
        system_postgres.stock_installation,
        lambda: redis_versions.program("redis-6.2"),
        lambda: redis_versions.program("valkey-8.0"),
    ],
    ids=["PgBouncer", "system Postgres", "conda-forge", "Debian"],
)
def test_a_quick_test_cannot_fetch(fetch: Callable[[], object]) -> None:
    with pytest.raises(AssertionError, match=r"test_a_quick_test_cannot_fetch needs .*pytest\.mark\.slow"):
        fetch()
