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

        An item that was never claimed may be taken the `wait` of its own context before it is due, and any other once it is
        due. That wait is therefore added to a future time that `edit` sets, and to the time at which the item's last link is
        counted, there up to half of the time until it expires.

        When `Group.size` such new items wait, the insert or release of one of them and this call queue one early. They queue
        no other until that one is among `ItemClaim.own`, so that it finds a full batch.
        """
        ...

    def count_items(self, group: Group, now: Micros | None = None) -> int:
        """Return how many new items of a group a call could take now, up to its size."""
        ...
