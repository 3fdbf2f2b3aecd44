"""Rota's settings in a Celery application: the broker URL and `broker_transport_options`."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from typing import Any, Literal

import msgspec

from rota import ConfigError, Rota
from rota.rules.logs import LogMode
from rota.rules.settings import MAX_PAYLOAD

PREFIX = "rota+"


class Settings(msgspec.Struct, frozen=True):
    """Rota's members of `broker_transport_options`. Celery adds its own, so other names are left to `check`."""

    transaction: str | None = None
    """The alias of the Django database whose open transaction a task joins."""
    first_priority: Literal["highest", "lowest"] | None = None
    app: str | None = None
    """The import path of a Rota app whose tasks share the worker."""
    max_payload: int = MAX_PAYLOAD
    job_logs: LogMode | None = None
    """The default for Celery's tasks."""


def settings_of(options: Mapping[str, Any] | None) -> Settings:
    try:
        return msgspec.convert(dict(options or {}), Settings)
    except msgspec.ValidationError as error:
        raise ConfigError(f"broker_transport_options is invalid: {error}") from None


def store_url(broker_url: object) -> str | None:
    """Return the store's part of a broker URL, or `None` if the broker is not Rota."""
    return broker_url.removeprefix(PREFIX) if isinstance(broker_url, str) and broker_url.startswith(PREFIX) else None


def required_url(celery: Any) -> str:
    if (url := store_url(celery.conf.broker_url)) is None:
        raise ConfigError("broker_url is not Rota's: set it to a URL such as rota+postgresql://host/shop")
    return url


@cache
def client(url: str, max_payload: int) -> Rota:
    """Return this process's app for sending to a store and reading it. It runs no tasks."""
    if "://" not in url:
        raise ConfigError("the URL names no store: write rota+postgresql://…, rota+redis://… or rota+sqlite:///jobs.db")
    return Rota(url, max_payload=max_payload)
