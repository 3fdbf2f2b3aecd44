"""`StepCheck`: what the store must still have when the outcome of a job with steps is written."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from rota.model import Link


class StepCheck(Struct, frozen=True):
    """The check that a run leaves to its worker, because a failover may lose steps. It outlasts the run's `Steps`."""

    links: Sequence[Link] = ()
    """The links that the outcome depends on. The worker checks them after an outage."""
    in_doubt: bool = False
    """Whether the run could not ask the store for `links`, so the worker must check them even without an outage."""
    last_step: str | None = None
    """The step that the store itself checks with the outcome, in place of `links`."""


NO_CHECK = StepCheck()
