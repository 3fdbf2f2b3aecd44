"""The Postgres store."""

from rota.stores.postgres.store import open_postgres

__all__ = ["open_postgres"]
