"""The store role for opening, closing and migrating."""

from __future__ import annotations

from abc import abstractmethod
from typing import Protocol, Self

from rota.model import Migration
from rota.stores.base.capabilities import Capable


class Lifecycle(Capable, Protocol):
    """The part of a `Store` for opening, closing and migrating."""

    opens_on_use: bool = False
    """Whether Rota may leave `open` to the first operation, which can then use the caller's connection for it."""

    @abstractmethod
    def open(self) -> None:
        """Connect, create missing tables and migrate old ones. Raises `SchemaMismatch` if the schema is too new.

        Idempotent. Every other operation calls it if necessary.
        """

    def check_keeps_jobs(self) -> None:
        """Raise `ConfigError` if the server is set to delete jobs. Rota calls this before it stores any, until one passes."""
        return

    @abstractmethod
    def close(self) -> None:
        """Release all connections. The store can be opened again."""

    def close_unused(self, seconds: float) -> None:
        """Close the pooled connections that have been idle for this long."""
        return

    @abstractmethod
    def clone(self) -> Self:
        """Return a clone of the store with its own connections, for a thread that must not wait for other threads."""

    @abstractmethod
    def migrate(self) -> list[str]:
        """Apply pending migrations under a lock, and return their names."""

    @abstractmethod
    def pending(self) -> list[Migration]:
        """Return the migrations that `migrate` would apply, in order, without changing anything.

        Raises `SchemaMismatch` if the schema is too new for this process.
        """

    @abstractmethod
    def exists(self) -> bool:
        """Return whether the tables exist, without creating anything."""

    @abstractmethod
    def schema(self) -> list[tuple[str, str]]:
        """Return the name and text of each migration that builds the schema from scratch, in order. Does no I/O."""
