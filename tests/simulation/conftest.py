"""The `--seeds` option, and the check that every injected fault happens."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from simulation.network import injected

TIERS = {0: [], 1: [pytest.mark.slow], 2: [pytest.mark.full], 3: [pytest.mark.full], 4: [pytest.mark.full]}
"""The seeds that run without the option, with their markers."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--seeds", help="the simulation's seeds: one, as in 17, or a range, as in 0:1000")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "seed" not in metafunc.fixturenames:
        return
    if given := metafunc.config.getoption("seeds", None):
        first, _, end = given.partition(":")
        metafunc.parametrize("seed", range(int(first), int(end or int(first) + 1)))
    else:
        metafunc.parametrize("seed", [pytest.param(seed, marks=marks) for seed, marks in TIERS.items()])


@pytest.fixture(autouse=True)
def faults_happen() -> Iterator[None]:
    injected.clear()
    yield
    idle = [script.decide for script in injected if not script.happened]
    injected.clear()
    assert not idle, "these scripts never injected their fault"
