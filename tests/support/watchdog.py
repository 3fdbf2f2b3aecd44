"""A pytest plugin that ends a process of pytest-xdist whose interpreter has deadlocked, and prints its stacks.

pytest-xdist then fails the test and starts another process. pytest-timeout cannot do this, because it needs the GIL, and
pytest's `faulthandler_timeout` is one value for all tests, which would have to outlast the longest.
"""

import faulthandler
import os

import pytest
from pytest_timeout import Settings

GRACE = 0.5
"""How much longer than its timeout a test may take to end, as a share of that timeout."""

_STDERR = pytest.StashKey[int]()


def pytest_configure(config: pytest.Config) -> None:
    if hasattr(config, "workerinput"):
        config.stash[_STDERR] = os.dup(2)  # before a test's output is captured


def pytest_timeout_set_timer(item: pytest.Item, settings: Settings) -> None:
    if _STDERR in item.config.stash:
        faulthandler.dump_traceback_later(settings.timeout * (1 + GRACE), exit=True, file=item.config.stash[_STDERR])


def pytest_timeout_cancel_timer() -> None:
    faulthandler.cancel_dump_traceback_later()
