"""Test helpers: a fake clock, an empty store per test, and assertions about enqueued jobs.

For store authors there are also the contract tests and a model to compare a store with.
"""

import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from rota.testing.assertions.api import (
        aassert_enqueued,
        aassert_not_enqueued,
        aassert_nothing_enqueued,
        aenqueued,
        assert_enqueued,
        assert_not_enqueued,
        assert_nothing_enqueued,
        enqueued,
    )
    from rota.testing.clock import Clock
    from rota.testing.direct_calls import FakeJob, fake_job
    from rota.testing.drain import adrain_through, drain_through
    from rota.testing.rehearsal import RehearsedJob, rehearse
    from rota.testing.replays import replay_after_each_step
    from rota.testing.stores import emptied, fresh_store

__all__ = [
    "Clock",
    "FakeJob",
    "RehearsedJob",
    "aassert_enqueued",
    "aassert_not_enqueued",
    "aassert_nothing_enqueued",
    "adrain_through",
    "aenqueued",
    "assert_enqueued",
    "assert_not_enqueued",
    "assert_nothing_enqueued",
    "drain_through",
    "emptied",
    "enqueued",
    "fake_job",
    "fresh_store",
    "rehearse",
    "replay_after_each_step",
]

_MODULES = {
    "Clock": "clock",
    "FakeJob": "direct_calls",
    "fake_job": "direct_calls",
    "drain_through": "drain",
    "adrain_through": "drain",
    "fresh_store": "stores",
    "emptied": "stores",
    "replay_after_each_step": "replays",
    "RehearsedJob": "rehearsal",
    "rehearse": "rehearsal",
}
"""The module of each name that is not an assertion."""

if "pytest" in sys.modules:  # so that a failed contract test shows the compared values
    sys.modules["pytest"].register_assert_rewrite("rota.testing.contract", "rota.testing.machine")


def __getattr__(name: str) -> object:
    """Import each name on first use, because pytest imports this package in every project that has Rota installed."""
    if name not in __all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from importlib import import_module

    return getattr(import_module(f"{__name__}.{_MODULES.get(name, 'assertions.api')}"), name)
