"""The record of a unique key that outlasts its job."""

from __future__ import annotations

from msgspec import Struct

from rota._utils.clock import Micros

KeyName = tuple[str, str]
"""A task and one of its unique keys."""


class LastingKey(Struct, frozen=True):
    """A unique key that was enqueued with `key_until="forever"` or a duration. Times are in microseconds."""

    task: str
    key: str
    job: str
    """The id of the job that took the key. That job may have been pruned or deleted."""
    created_at: Micros
    expires_at: Micros | None
    """`None` means that it lasts forever."""

    @property
    def name(self) -> KeyName:
        return self.task, self.key

    def holds_at(self, now: Micros) -> bool:
        return self.expires_at is None or now < self.expires_at
