"""Chooses an app's store URL, and rewrites URLs as people and other libraries write them into Rota's own form."""

from __future__ import annotations

import logging
import os
import re
from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import Any, TypeVar, cast
from urllib.parse import parse_qsl, quote, unquote

from rota._utils.text import parse_bool, trim
from rota.codec.values import describe_type
from rota.errors import ConfigError

log = logging.getLogger("rota")

F = TypeVar("F", bound=Callable[..., None])

_EXPLICIT_NONE: Any = object()
_DEFAULT = "sqlite:///rota.db"
_SCHEME = re.compile(r"[a-z0-9_+.-]+(?=:)", re.IGNORECASE)
_NATIVE = ("sqlite", "postgresql", "postgres", "memory")
_FOREIGN = {
    "sqlite": re.compile(r"(db\+|sqla\+)?sqlite3?(\+(aiosqlite|pysqlite))?"),
    "postgresql": re.compile(r"(db\+|sqla\+)?(postgres(ql)?|postgis|pgsql)(\+(psycopg\w*|asyncpg|aiopg|pg8000))?"),
}
"""The schemes of SQLAlchemy, Celery and dj-database-url."""

_SQLITE_OPTIONS = ("timeout", "patience", "journal", "network", "migrate")
_WITHOUT_EFFECT = r"(?i)check_same_thread=\w+|mode=rwc|cache=private|uri=false"
"""Options of other SQLite clients that describe what Rota does anyway."""


def mark_explicit_none(init: F) -> F:
    """Let `choose_url` tell `Rota(None)` from `Rota()`, although `None` is the default in the signature."""

    @wraps(init)
    def marked(self: object, *args: Any, **kwargs: Any) -> None:
        if args and args[0] is None:
            args = (_EXPLICIT_NONE, *args[1:])
        elif kwargs.get("url", "") is None:
            kwargs["url"] = _EXPLICIT_NONE
        init(self, *args, **kwargs)

    return cast(F, marked)


def choose_url(url: str | None) -> tuple[str, str | None]:
    """Return the URL to use, and the reason why that URL may be unintended, or `None`.

    A reason is returned if Rota would use a local file, and the likely cause is an environment variable that is unset or empty.
    """
    if url is not None and url is not _EXPLICIT_NONE:
        if not isinstance(url, str):
            raise ConfigError(f"url= is {describe_type(url)}: pass a string, for example 'sqlite:///jobs.db'")
        if url.startswith("sqlite:") and url.endswith("/None"):
            return url, "the app's URL has None for a file name"
        return url, None
    if variable := os.environ.get("ROTA_URL"):
        return variable, None
    if url is _EXPLICIT_NONE:
        return _DEFAULT, "the app's URL is None"
    if variable == "":
        return _DEFAULT, "ROTA_URL is empty"
    return _DEFAULT, None


def normalize_url(url: str) -> str:
    """Remove stray white space, quotes and the name of a driver. Never raises: the store reports an invalid URL.

    >>> normalize_url(' "postgresql+asyncpg://db/shop?ssl=require" ')
    'postgresql://db/shop?sslmode=require'
    """
    plain = trim(url)
    scheme = scheme_of(plain)
    rest = plain[len(scheme) :]
    if scheme not in _NATIVE:
        native = next((name for name, pattern in _FOREIGN.items() if pattern.fullmatch(scheme)), None)
        if native is None or _is_registered(scheme):
            return plain
        if scheme.endswith("+asyncpg"):  # asyncpg's option `ssl` is libpq's `sslmode`
            rest = re.sub(r"(?<=[?&])ssl=(?=(disable|allow|prefer|require|verify-ca|verify-full)(&|$))", "sslmode=", rest)
        scheme = native
    if scheme == "sqlite" and rest.startswith(":///"):
        return _sqlite_url(rest.removeprefix(":///"), url)
    return scheme + rest


def scheme_of(url: str) -> str:
    """Return a URL's scheme in lower case, or an empty string."""
    found = _SCHEME.match(url)
    return found[0].lower() if found else ""


def split_sqlite_options(url: str) -> tuple[str, dict[str, object]]:
    """Return a SQLite URL without its query, and the query as store options. Raises `ConfigError` for an unknown option.

    The URL's `timeout` is another name for the store's option `patience`, which is the busy timeout.

    >>> split_sqlite_options("sqlite:///jobs.db?timeout=20&check_same_thread=False")
    ('sqlite:///jobs.db', {'patience': '20'})
    """
    base, _, query = url.partition("?")
    options: dict[str, object] = {}
    for name, value in parse_qsl(query, keep_blank_values=True):
        if name == "migrate":
            parsed = parse_bool(value)
            options[name] = value if parsed is None else parsed
        elif name in _SQLITE_OPTIONS:
            options["patience" if name == "timeout" else name] = value.lower()
        elif not re.fullmatch(_WITHOUT_EFFECT, f"{name}={value}"):
            shown = f"the option {name!r}" if name.isidentifier() and "=" in query else "text after the ?"
            raise ConfigError(
                f"the SQLite URL has {shown}, which Rota does not support: the options are {', '.join(_SQLITE_OPTIONS)}; "
                "write a ? in a file name as %3F"
            )
    return base, options


def _sqlite_url(rest: str, given: str) -> str:
    """Return a SQLite URL with `~` expanded, and without stray white space or quotes.

    An existing file wins over these corrections, because it may hold jobs. The white space or quotes are kept if a file with
    exactly that name exists. `~` is kept if the working directory has a directory or file named `~`.

    `rest` is the text after `:///` in the trimmed URL, and `given` is the URL as the user wrote it.
    """
    raw_path, question_mark, query = rest.partition("?")
    if not question_mark and given.lstrip().lower().startswith("sqlite:///"):
        # Trimming has removed any spaces at the end of the file name, so read the name from the original.
        raw_path = re.sub("[\t\r\n]", "", given.partition(":///")[2])
    path = raw_path.strip()
    has_stray_space = path != raw_path
    if has_stray_space and _exists(unquote(raw_path)):
        log.warning("the name of the SQLite file %r has stray white space: rename the file and correct the URL", raw_path)
        path = re.sub(r"\s", lambda blank: quote(blank[0]), raw_path)
    elif path.startswith("~/") and not _exists("~"):
        path = quote(str(Path.home())) + path[1:]
    elif not _exists(unquote(path)):
        path = trim(path)  # removes a pair of quotes
    return f"sqlite:///{path}{question_mark}{query}"


def _exists(path: str) -> bool:
    try:
        return Path(path).exists()
    except OSError:
        return False


def _is_registered(scheme: str) -> bool:
    """Return whether a third-party store has this scheme."""
    from importlib.metadata import entry_points  # slow to import

    return scheme in entry_points(group="rota.stores").names
