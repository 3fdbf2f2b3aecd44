"""The store of an alias, which follows the project's settings."""

from __future__ import annotations

from contextlib import AbstractContextManager

from rota.django.config import Config
from rota.django.database import database_url, store_arguments, why_no_store
from rota.errors import ConfigError, StoreUnavailable
from rota.stores import open_store
from rota.stores.base import Store
from rota.stores.lazy import LazyStore
from rota.stores.shared.url import normalize_url


class ProjectStore(LazyStore):
    """Derives its URL at each use, because Django's test runner renames the database after modules are imported."""

    def __init__(self, config: Config) -> None:
        super().__init__("", config.store)
        self.config = config
        self._assigned_url: str | None = None
        self._configured_url = normalize_url(config.url or "")
        self._current_url: str | None = None

    @property
    def url(self) -> str:
        url = self._assigned_url or self._configured_url
        if not url and not self.config.in_database:
            raise ConfigError(f"{self.config.where('url')} is not a URL: set it to one, or remove it to use the database")
        return url or database_url(self.config.database)

    @url.setter
    def url(self, url: str) -> None:
        self._assigned_url = normalize_url(url)

    @property
    def is_derived(self) -> bool:
        """Whether the store is in the project's database."""
        return not self._assigned_url and self.config.in_database

    @property
    def is_open(self) -> bool:
        self._follow_settings()
        return super().is_open

    def configure(self, config: Config) -> None:
        """Switch to changed settings."""
        if config.store != self.config.store:
            self.close()
        self.config, self._options = config, config.store
        self._configured_url = normalize_url(config.url or "")

    def open(self) -> Store:
        self._follow_settings()
        return super().open()

    def open_for_transaction(self) -> Store:
        self._follow_settings()
        try:
            return super().open_for_transaction()
        except StoreUnavailable as error:
            if not (self.is_derived and self.url.startswith("sqlite:")):
                raise
            raise StoreUnavailable(
                f"Rota's tables in the database {self.config.database!r} cannot be created or upgraded during a transaction: "
                f"run `manage.py migrate` first ({error.__cause__ or error})"
            ) from error

    def borrow(self) -> AbstractContextManager[Store]:  # type: ignore[override]
        self._follow_settings()
        return super().borrow()

    def unopened(self) -> Store:
        database = self.config.database
        # An isolated process is assigned its worker's URL, which still leads to the project's database.
        if self.config.in_database and why_no_store(database) is None and self.url == database_url(database):
            url, options = store_arguments(database, self._options)
            return open_store(url, **options)
        return super().unopened()

    def _follow_settings(self) -> None:
        url = self.url
        if url != self._current_url:
            with self._opening:
                if url != self._current_url and self._store is not None:
                    self._store.close()
                    self._store = None
                self._current_url = url
