"""The `--seeds` option."""

from __future__ import annotations

import pytest

SEEDS = "0:5"
QUICK_SEEDS = 2


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--seeds", default=SEEDS, help="the simulation's seeds: one, as in 17, or a range, as in 0:1000")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "seed" in metafunc.fixturenames:
        first, _, end = metafunc.config.getoption("seeds", SEEDS).partition(":")
        seeds = range(int(first), int(end or int(first) + 1))
        metafunc.parametrize("seed", [pytest.param(seed, marks=[pytest.mark.slow] * (seed >= QUICK_SEEDS)) for seed in seeds])
