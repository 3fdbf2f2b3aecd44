"""The store role for batches."""

from __future__ import annotations

from abc import abstractmethod
from typing import Protocol

from rota._utils.clock import Micros
from rota.model import Claimed
from rota.model.batches import Group, ItemClaim


class BatchOperations(Protocol):
    """Claims of further items for a call of a batch."""

    @abstractmethod
    def claim_items(self, request: ItemClaim, now: Micros | None = None) -> list[Claimed]:
        """Claim the oldest waiting items of a group, without permits, unless their queue or task is paused.

        A new item, which was never claimed, may be taken before it is due, by as much as the `wait` in its own context. Any
        other item may be taken once it is due. So that a new item is not taken too soon, the store adds the wait in two cases:

        - When `edit` sets a time in the future, the item is due one wait after that time.
        - When the item's last link is counted, the item is due one wait later. Here the store adds at most half of the time
          that is left until the item expires.

        When `Group.size` new items are waiting, the store queues one of them early, to lead a call. The insert or release of an
        item does this, and so does `claim_items`. No other item is queued early until the leading item appears in
        `ItemClaim.own`, so that the leading item's call finds a full batch.
        """

    @abstractmethod
    def count_items(self, group: Group, now: Micros | None = None) -> int:
        """Return how many new items of a group a call could take now, up to `Group.size`."""
