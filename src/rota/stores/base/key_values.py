"""Expiring values by key, in which a Celery application keeps results, revocations and retries."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Protocol


class KeyValues(Protocol):
    """Each operation is atomic and raises `StoreError`. `keep` is in seconds, and `None` means forever.

    The values are no part of the store's layout: migrations, transfers and transfer locks ignore them.
    """

    def get(self, keys: Sequence[str]) -> list[bytes | None]: ...

    def set(self, key: str, value: bytes, keep: float | None) -> None: ...

    def add(self, key: str, value: bytes, keep: float) -> bool:
        """Set the key unless it has a value, and return whether it was set."""
        ...

    def delete(self, key: str) -> None: ...

    def increment(self, key: str) -> int:
        """Add one to a count, which starts at zero, and return it."""
        ...

    def expire(self, key: str, keep: float) -> None: ...

    def dump(self) -> Iterator[tuple[str, bytes, float | None]]:
        """Yield each key with its value and the seconds for which it is still kept. A count is in decimal digits."""
        ...
