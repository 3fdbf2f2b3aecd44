"""Derives a store's URL and connection parameters from an entry of the `DATABASES` setting."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache, partial
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote, urlsplit

from django.db import connections

from rota.errors import ConfigError

_SEARCH_PATH = re.compile(r"(?:-c\s*|--)search[_-]path=((?:\\.|\S)+)")


def why_no_store(database: str) -> str | None:
    """Return why this database cannot hold a store, or `None` if it can. Does not connect."""
    if database not in connections:
        return f"DATABASES has no alias {database!r}"
    connection = connections[database]
    if connection.vendor == "sqlite":
        return f"the database {database!r} is an in-memory SQLite database" if connection.is_in_memory_db() else None
    if connection.vendor == "postgresql":
        return None
    return f"the database {database!r} ({connection.settings_dict['ENGINE']}) is neither Postgres nor SQLite"


def database_url(database: str) -> str:
    """Return the URL of the store in this database, as it is configured now. Raises `ConfigError` if it cannot hold one."""
    if (reason := why_no_store(database)) is not None:
        raise ConfigError(f"Rota cannot store jobs there: {reason}; set 'url' in the OPTIONS of the TASKS setting")
    connection = connections[database]
    return (_sqlite_url if connection.vendor == "sqlite" else _postgres_url)(connection.settings_dict)


def store_arguments(database: str, options: Mapping[str, Any]) -> tuple[str, dict[str, Any]]:
    """Return the URL and options with which the store in this database connects as Django does."""
    url = database_url(database)
    if connections[database].vendor == "sqlite":
        return url, dict(options)
    settings = connections[database].settings_dict
    without_role = {**settings, "OPTIONS": {**settings["OPTIONS"], "assume_role": None}}
    return _postgres_url(without_role), {**options, "_parameters": partial(_parameters, database, settings["NAME"])}


def _parameters(database: str, name: str | None) -> dict[str, Any]:
    """Ask the database backend, which may supply a token or a host that the settings do not have."""
    connection = connections[database]
    params = {**connection.get_connection_params(), "assume_role": connection.settings_dict["OPTIONS"].get("assume_role")}
    if connection.settings_dict["NAME"] != name:  # renamed by a test runner: an open store stays where it is
        params["dbname"] = name
    return params


@cache
def _libpq_keywords() -> frozenset[str]:
    """Return the keys of `OPTIONS` that belong in a URL. The others configure Django, psycopg or a custom backend."""
    try:
        from rota.stores.postgres.url import libpq_keywords
    except ImportError:  # opening the store reports the missing driver
        return frozenset()
    return libpq_keywords() - {"client_encoding"}


def _sqlite_url(settings: Mapping[str, Any]) -> str:
    name = str(settings["NAME"])
    path = unquote(urlsplit(name).path) if name.startswith("file:") else name
    return "sqlite:///" + quote(Path(path).absolute().as_posix(), safe="/: ")


def _postgres_url(settings: Mapping[str, Any]) -> str:
    """Apply Django's precedence: `OPTIONS` override `NAME`, and the other settings override `OPTIONS`."""
    options = settings["OPTIONS"]
    params = {"dbname": settings["NAME"], **{name: value for name, value in options.items() if name in _libpq_keywords()}}
    params |= {name.lower(): settings[name] for name in ("USER", "PASSWORD", "HOST", "PORT") if settings[name]}
    params["schema"] = _first_schema(params.get("options") or "")
    if role := options.get("assume_role"):
        escaped = re.sub(r"([\\\s])", r"\\\1", role)
        params["options"] = f"{params.get('options') or ''} -c role={escaped}".strip()
    quoted = {name: quote(str(value), safe="") for name, value in params.items() if value not in (None, "")}
    user = f"{quoted.pop('user')}@" if "user" in quoted else ""
    server = ""
    if re.fullmatch(r"[\w.-]+", quoted.get("host", "")) and quoted.get("port", "0").isdigit():  # not a socket, IPv6 or list
        server = quoted.pop("host") + (f":{quoted.pop('port')}" if "port" in quoted else "")
    name = quoted.pop("dbname", "")
    query = "&".join(f"{key}={value}" for key, value in quoted.items())
    return f"postgresql://{user}{server}/{name}{'?' if query else ''}{query}"


def _first_schema(options: str) -> str | None:
    """Return the schema in which Django creates its tables, if the connection's options set a search path."""
    paths = _SEARCH_PATH.findall(options)
    if not paths:
        return None
    for entry in re.sub(r"\\(.)", r"\1", paths[-1]).split(","):
        name = entry.strip()
        name = name[1:-1].replace('""', '"') if name.startswith('"') else name.lower()
        if name not in ("", "$user", "pg_catalog", "pg_temp"):
            return name
    return None
