"""The `--seeds` option."""

from __future__ import annotations

import pytest

QUICK_SEEDS = "0:5"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--seeds", default=QUICK_SEEDS, help="the simulation's seeds: one, as in 17, or a range, as in 0:1000")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "seed" in metafunc.fixturenames:
        first, _, end = metafunc.config.getoption("seeds", QUICK_SEEDS).partition(":")
        metafunc.parametrize("seed", range(int(first), int(end or int(first) + 1)))
