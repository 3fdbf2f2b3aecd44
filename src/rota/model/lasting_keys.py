"""The record of a key that outlasts its job: a unique key, or the key of a request."""

from __future__ import annotations

from msgspec import Struct

from rota._utils.clock import SECOND, Micros

KeyName = tuple[str, str]
"""A task and one of its unique keys."""
NO_TASK = ""
"""The task under which the keys of requests are stored, apart from all unique keys."""
REQUEST_SPAN: Micros = 86_400 * SECOND
"""How long the key of a request lasts, and by how much a prune extends it while one of its jobs is stored."""


class RequestCall(Struct, frozen=True, gc=False):
    """Marks a job as one call of a request that is carried out once. One insert has all its calls, in their order."""

    key: str
    """Hexadecimal digits that identify the request."""
    digest: str
    """A digest of what the request asks for."""
    first: str
    """The id of the request's first `NewJob`, which tells a repeated insert from a repeated request."""
    position: int


class LastingKey(Struct, frozen=True):
    """A unique key that was enqueued with `key_until="forever"` or a duration. Times are in microseconds."""

    task: str
    key: str
    job: str
    """The id of the job that took the key. That job may have been pruned or deleted."""
    created_at: Micros
    expires_at: Micros | None
    """`None` means that it lasts forever."""
    digest: str | None = None
    """For the key of a request: `RequestCall.digest`."""
    jobs: tuple[str, ...] = ()
    """For the key of a request: the id that each of its calls got."""

    @property
    def name(self) -> KeyName:
        return self.task, self.key

    def holds_at(self, now: Micros) -> bool:
        return self.expires_at is None or now < self.expires_at
