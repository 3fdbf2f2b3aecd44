"""The version of the Redis key layout: recorded on first use, and rejected if it is too new.

A store records two numbers. `version` is the version of its layout. `needs` is the version that a process must support to use
the store. Only `needs` decides whether a layout is too new.
"""

from __future__ import annotations

from msgspec import msgpack

from rota.errors import SchemaMismatch
from rota.model import Migration
from rota.stores.redis.client import Client

VERSION = 8
"""The layout version that this release supports. Versions 2 to 8 only add to version 1, so a store needs no migration."""
NEEDS = 1
"""The `needs` of a new store. A store's `needs` increases when a gated feature is used."""
_NAME = "0001_layout"

_versions = msgpack.Decoder(tuple[int | None, int | None]).decode


def create(client: Client) -> list[str]:
    """Record the version if none is recorded, and return the migrations run. Raises `SchemaMismatch` for a newer layout."""
    was_recorded = _check_version(client, initialize=True)
    return [] if was_recorded else [_NAME]


def is_usable(client: Client) -> bool:
    """Return whether a usable version is recorded. Raises `SchemaMismatch` for a newer layout."""
    return _check_version(client, initialize=False)


def exists(client: Client) -> bool:
    """Return whether any version is recorded."""
    initialize = False
    version, _ = _versions(client.run("open", VERSION, NEEDS, initialize))
    return version is not None


def pending(client: Client) -> list[Migration]:
    """`Store.pending`."""
    return [] if is_usable(client) else [Migration(_NAME, older=False, remark="", locks=[])]


def steps(prefix: str) -> list[tuple[str, str]]:
    """Return the Redis command that initializes the layout. All other keys are created on demand."""
    return [(_NAME, f'HSET "{{{prefix}}}:version" version {VERSION} needs {NEEDS}')]


def missing_error(where: str) -> SchemaMismatch:
    """Return the error for a store that is not initialized and that this process may not initialize."""
    return SchemaMismatch(f"there is no Rota store in {where} yet: run `rota migrate` as a user who may create one")


def check(needed: int | None) -> None:
    """Raise `SchemaMismatch` if the store requires a layout version that this release does not support."""
    if needed is not None and needed > VERSION:
        raise SchemaMismatch(
            f"the store was migrated by a newer Rota: it requires layout version {needed}, and this process supports up to "
            f"{VERSION}; install a newer Rota here"
        )


def _check_version(client: Client, initialize: bool) -> bool:
    """Return whether a version was recorded before this call. With `initialize`, a missing version is recorded now."""
    version, needed = _versions(client.run("open", VERSION, NEEDS, initialize))
    check(needed)
    return version is not None
