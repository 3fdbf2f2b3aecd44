"""Checks the names of an app's keywords when it is created, without importing a driver."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from rota._utils.celery_hints import celery_hint
from rota.errors import ConfigError

STORE_OPTIONS = frozenset({
    "connect_timeout", "journal", "listen_url", "max_size", "migrate", "network", "notify", "password", "patience", "pooler",
    "prefix", "schema", "timeout", "_parameters",
})  # fmt: skip
"""The options of all built-in stores. The URL may still change, so the store checks which of them it takes."""


def check_option_names(names: Collection[str], app_options: Iterable[str]) -> None:
    """Raise `ConfigError` for a keyword that neither the app nor any store can take."""
    unknown = [name for name in names if name not in STORE_OPTIONS]
    if not unknown:
        return
    from difflib import get_close_matches
    from importlib.metadata import entry_points

    if entry_points(group="rota.stores"):  # their options are known only when one of them is opened
        return
    known = sorted(name for name in {*app_options, *STORE_OPTIONS} if not name.startswith("_"))
    if hint := celery_hint("app", unknown):
        raise ConfigError(f"Rota() does not take these options ({', '.join(unknown)}). {hint}")
    near = get_close_matches(unknown[0], known, 1)
    advice = f"did you mean {near[0]!r}?" if near else f"the options are {', '.join(known)}"
    raise ConfigError(f"Rota() has no option {unknown[0]!r}: {advice}")
