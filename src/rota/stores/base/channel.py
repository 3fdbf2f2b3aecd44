"""A worker's own connection to a store."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from rota._utils.clock import Micros
from rota._utils.wakeup import Wakeup
from rota.model import ClaimRequest, Completion, FinishResult, Tally


class WorkerChannel(Protocol):
    """A worker's dedicated connection to the store, on which it sends requests and waits for notifications.

    A channel that implements `ClaimRequest.handover` has the attribute `hands_over = True`, and one that implements
    `ClaimRequest.plain_only` has `claims_plain = True`. One that prepares for `when_rung` in the store may have a method
    `post_idle(ends, when_rung)`, which replaces a `post` without a claim if the worker will then wait with that request.
    It has `delivers = True` if the store then claims a new job for the worker when it is enqueued.

    One thread owns the channel. After the connection is lost, every operation raises `StoreUnavailable` and the worker needs a
    new channel. A request without a reply may or may not have taken effect.
    """

    ahead: int
    """The most requests in flight. More than one if the store can process a request while the worker handles a reply."""

    ample: bool
    """Ignored by workers."""

    def post(
        self,
        worker: str,
        ends: Sequence[Completion],
        ask: ClaimRequest | None = None,
        now: Micros | None = None,
        tally: Tally | None = None,
    ) -> None:
        """Send a request: the equivalent of `Store.finish`, or of `Store.claim` if `ends` is empty. `tally` is unused."""
        ...

    def answered(self) -> FinishResult | None:
        """Return the reply to the oldest pending request, or `None` if it has not arrived. Raises that request's error."""
        ...

    def wait(self, timeout: float, bell: Wakeup, when_rung: ClaimRequest | None = None) -> bool:
        """Sleep until `bell` is notified, a reply may have arrived, the store signals new work, or `timeout` seconds pass.

        Returns whether the store signalled new work. Signals may be spurious, and those since the previous call count. If it
        returns true, the claim `when_rung` has already been posted, using the store's clock, so that a new job starts without
        further delay.
        """
        ...

    def close(self) -> None:
        """Release the connection. Idempotent."""
        ...
