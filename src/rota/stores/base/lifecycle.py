"""The store role for opening, closing and migrating."""

from __future__ import annotations

from typing import Protocol, Self

from rota.model import Migration


class Lifecycle(Protocol):
    """The part of a `Store` for opening, closing and migrating."""

    url: str
    """The store's URL, without the password."""

    def open(self) -> None:
        """Connect, create missing tables and migrate old ones. Raises `SchemaMismatch` if the schema is too new.

        Idempotent. Every other operation calls it if necessary.
        """
        ...

    def close(self) -> None:
        """Release all connections. The store can be opened again."""
        ...

    def twin(self) -> Self:
        """Return a clone of the store with its own connections, for a thread that must not wait for other threads."""
        ...

    def migrate(self) -> list[str]:
        """Apply pending migrations under a lock, and return their names."""
        ...

    def pending(self) -> list[Migration]:
        """Return the migrations that `migrate` would apply, in order, without changing anything.

        Raises `SchemaMismatch` if the schema is too new for this process.
        """
        ...

    def there(self) -> bool:
        """Return whether the tables exist, without creating anything."""
        ...

    def schema(self) -> list[tuple[str, str]]:
        """Return the name and text of each migration that builds the schema from scratch, in order. Does no I/O."""
        ...
