"""The store role for batches."""

from __future__ import annotations

from typing import Protocol

from rota._utils.clock import Micros
from rota.model import Claimed
from rota.model.batches import Group, ItemClaim


class BatchOperations(Protocol):
    """Claims of further items for a call of a batch."""

    def claim_items(self, request: ItemClaim, now: Micros | None = None) -> list[Claimed]:
        """Claim the oldest waiting items of a group, without permits, unless their queue or task is paused.

        An item that was never claimed may be taken early, by as much as the `wait` in its own context. Any other item may be
        taken once it is due. To make up for this, the store adds the wait to a future time that `edit` sets. It also adds the
        wait to the time at which the item's last link is counted, but there at most half of the time until the item expires.

        When `Group.size` such new items wait, one of them is queued early: by an item's insert or release, or by this call.
        No other item is queued early until that item is among `ItemClaim.own`, so that its call finds a full batch.
        """
        ...

    def count_items(self, group: Group, now: Micros | None = None) -> int:
        """Return how many new items of a group a call could take now, up to its size."""
        ...
