"""Checks the names under which a dashboard, an exporter or a watcher gets several stores."""

from __future__ import annotations

import re
from collections.abc import Mapping

from rota._utils.redaction import redact
from rota.app.app import Rota
from rota.errors import ConfigError

STORE_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}")
"""Needs no escaping in a URL's path or a metric's label."""
NAME_RULE = "up to 64 letters, digits, dots, hyphens and underscores, starting with a letter or digit"


def checked_stores(apps: Mapping[str, Rota]) -> dict[str, Rota]:
    """Return a copy of a mapping of names to apps. Raises `ConfigError` if it is empty or has anything else."""
    if not apps:
        raise ConfigError("no store is given: pass an app, or a dict of names and apps")
    for name, app in apps.items():
        if not isinstance(name, str) or not STORE_NAME.fullmatch(name):
            raise ConfigError(f"{redact(str(name))!r} cannot name a store: use a string of {NAME_RULE}")
        if not isinstance(app, Rota):
            raise ConfigError(f"the store {name!r} is of type {type(app).__name__}: pass a Rota app, such as Rota(url)")
    return dict(apps)
