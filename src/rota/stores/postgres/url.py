"""Parses a Postgres URL as libpq does. Rota's own options are removed, and the rest is passed on unchanged.

See libpq's `conninfo_uri_parse_options`. `urllib` parses differently: it reads `+` as a space, a `#` or `?` in a password as
the end of the URL, and a list of hosts as an invalid port.
"""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import NoReturn
from urllib.parse import unquote

import psycopg
from msgspec import Struct
from psycopg.conninfo import conninfo_to_dict

from rota._utils.redaction import has_password_setting
from rota.errors import ConfigError

_FLAGS = re.DOTALL | re.IGNORECASE
_URL = re.compile(r"(?P<scheme>postgres(?:ql)?://)(?:(?P<user>[^:@/]*)(?P<password>:[^@/]*)?@)?(?P<rest>.*)", _FLAGS)
_ROTA_OPTIONS = ("schema", "pooler", "notify", "listen_url")
_SECRET = frozenset({"listen_url", "password", "sslpassword", "oauth_client_secret", "scram_client_key", "scram_server_key"})
_MAX_PORT = 65_535
_UNKNOWN_PARAMETER = re.compile(
    r'invalid URI query parameter: "\w+"|missing key/value separator "=" in URI query parameter: "\w+"'
)

_ENVIRONMENT = {
    "host": "PGHOST",
    "hostaddr": "PGHOSTADDR",
    "port": "PGPORT",
    "dbname": "PGDATABASE",
    "user": "PGUSER",
    "connect_timeout": "PGCONNECT_TIMEOUT",
    "target_session_attrs": "PGTARGETSESSIONATTRS",
    "service": "PGSERVICE",
}
"""The environment variables that supply defaults for the parameters that Rota reads."""


class PostgresUrl(Struct, frozen=True):
    """A parsed Postgres URL."""

    conninfo: str
    """The connection string for psycopg."""
    redacted: str
    """The URL without its passwords."""
    options: Mapping[str, str]
    """Rota's own options, if given. `listen_url` may contain a password."""
    known: Mapping[str, str]
    """The connection parameters from the URL, the service file and the environment, without passwords."""
    ambiguous: bool = False
    """Whether the database's name has an unescaped `@` that may follow a password.

    What libpq reads as the host and database may then be parts of the password, so they are never shown.
    """

    @property
    def hosts(self) -> list[str]:
        return (self.known.get("host") or self.known.get("hostaddr") or "").split(",")

    @property
    def address(self) -> tuple[str, str, str, str] | None:
        """The host, port, database and user, or `None` if the URL does not determine one server."""
        host, user = self.known.get("host", ""), self.known.get("user", "")
        if not host or "," in host or not user or "hostaddr" in self.known:
            return None
        return host, self.known.get("port") or "5432", self.known.get("dbname") or user, user

    @property
    def location(self) -> str:
        """The server for messages: `host:port/database`."""
        if self.ambiguous:
            return self.redacted.partition("://")[2].partition("?")[0]
        ports = self.known.get("port", "").split(",")
        if len(ports) == 1:
            # A single port applies to every host.
            ports *= len(self.hosts)
        servers = (_server(host, port) for host, port in zip(self.hosts, ports, strict=False))
        return f"{','.join(servers)}/{self.known.get('dbname') or self.known.get('user') or ''}"


def read_url(url: str) -> PostgresUrl:
    """Parse a URL. Raises `ConfigError`, whose message never contains a password."""
    found = _URL.fullmatch(url.strip())
    if found is None:
        raise ConfigError("a Postgres URL is written postgresql://user:password@host:5432/database, with // after the colon")
    scheme = found["scheme"].lower()
    user = found["user"]
    password = found["password"] or ""
    where, _, query = found["rest"].partition("?")  # `where` is "hosts/database"

    # Each parameter is a pair of its name and its `part` of the query, which is the whole `name=value`.
    parameters = [(unquote(part.partition("=")[0]), _escape_value(part)) for part in query.split("&") if part]
    options = {name: unquote(part.partition("=")[2]) for name, part in parameters if name in _ROTA_OPTIONS}
    without_secrets = [part for name, part in parameters if name not in _SECRET]
    for_libpq = [part for name, part in parameters if name not in _ROTA_OPTIONS]
    for_libpq_without_secrets = [part for name, part in parameters if name not in _ROTA_OPTIONS and name not in _SECRET]
    _check_no_stray_password(user, password, where, without_secrets)

    # If a password has an unescaped & or ?, the rest of the password looks like a parameter. So an error may quote a
    # parameter's name only if the query shows no sign of a password: no @, and no secret parameter.
    quotable = "@" not in query and not any(name in _SECRET for name, _ in parameters)
    known = _parsed(_joined(scheme, user, password="", where=where, parts=for_libpq_without_secrets), quotable)
    conninfo = _joined(scheme, user, password, where, for_libpq)
    # The secrets must not change how libpq reads the rest of the URL.
    with_secrets = _parsed(conninfo, quotable=False)
    if known != {name: value for name, value in with_secrets.items() if name not in _SECRET}:
        _raise_unreadable()

    hosts, _, database = where.partition("/")
    # With an unescaped / in the password, `user:pass/word@host` parses as the host `user:pass` and the database `word@host`.
    may_have_password = bool(password) or (user is None and ":" in hosts)
    if "@" in database and may_have_password:
        redacted = f"{scheme}…@{database.rpartition('@')[2]}"
        return PostgresUrl(conninfo, redacted, options, _with_defaults(known), ambiguous=True)
    redacted = _joined(scheme, user, password="", where=where, parts=without_secrets)
    return PostgresUrl(conninfo, redacted, options, _with_defaults(known))


@cache
def libpq_keywords() -> frozenset[str]:
    """Return the names of the connection parameters that the installed libpq knows."""
    return frozenset(option.keyword.decode() for option in psycopg.pq.Conninfo.parse(b""))


def _check_no_stray_password(user: str | None, password: str, where: str, parameters: list[str]) -> None:
    """Raise if libpq would read any part of a password as a user, host, database or setting. Errors quote those values."""
    if any(map(has_password_setting, (user or "", where, *parameters))) or re.search("[?&]password=", password):
        raise ConfigError(
            "the Postgres URL has a password in the wrong place: write postgresql://user:password@host:5432/database, or "
            "postgresql://host/database?user=name&password=… with & between parameters and %40 for @"
        )


def _escape_value(part: str) -> str:
    """Escape `=` and spaces in a parameter's value, as libpq requires, so that `options=-c name=value` works."""
    name, equals, value = part.partition("=")
    return f"{name}{equals}{value.replace('=', '%3D').replace(' ', '%20')}"


def _joined(scheme: str, user: str | None, password: str, where: str, parts: list[str]) -> str:
    userinfo = "" if user is None else f"{user}{password}@"
    query = "?" + "&".join(parts) if parts else ""
    return f"{scheme}{userinfo}{where}{query}"


def _parsed(conninfo: str, quotable: bool) -> dict[str, str]:
    """Return the parameters that libpq finds.

    libpq's errors quote the URL, so they are replaced. If `quotable`, the new error may name an invalid parameter.
    """
    try:
        known = {name: str(value) for name, value in conninfo_to_dict(conninfo).items() if value is not None}
    except (psycopg.Error, UnicodeError) as error:
        unknown = _UNKNOWN_PARAMETER.search(str(error))
        if unknown is None or not quotable:
            _raise_unreadable()
        raise ConfigError(
            f"invalid Postgres URL ({unknown[0]}): write postgresql://user@host:5432/database?name=value"
        ) from None
    ports = [port for port in known.get("port", "").split(",") if port]
    wrong = [port for port in ports if not (port.isascii() and port.isdigit() and 1 <= int(port) <= _MAX_PORT)]
    if wrong or "@" in known.get("host", ""):
        _raise_unreadable()
    return known


def _raise_unreadable() -> NoReturn:
    """Raise without quoting the URL, because any part of it may belong to a password."""
    raise ConfigError(
        "the Postgres URL cannot be read: the port must be a number from 1 to 65535, parameters must be libpq's or Rota's, "
        "and in the user name, password and database write @ as %40, / as %2F, : as %3A, & as %26 and % as %25"
    ) from None


def _with_defaults(known: Mapping[str, str]) -> dict[str, str]:
    """Return the parameters, with defaults from the service file and the environment."""
    environment = {name: os.environ[variable] for name, variable in _ENVIRONMENT.items() if os.environ.get(variable)}
    service = known.get("service") or environment.get("service")
    return {**environment, **(_service_params(service) if service else {}), **known}


def _service_params(service: str) -> dict[str, str]:
    """Return a service's parameters from the user's or the system's service file. libpq validates them later."""
    from configparser import Error, RawConfigParser  # rarely needed

    user_file = os.environ.get("PGSERVICEFILE") or str(Path.home() / ".pg_service.conf")
    for file in (Path(user_file), Path(os.environ.get("PGSYSCONFDIR") or "/etc") / "pg_service.conf"):
        parser = RawConfigParser(delimiters="=", comment_prefixes="#", strict=False, default_section="")
        try:
            parser.read(file, "utf-8")
        except (Error, UnicodeDecodeError):
            continue
        if parser.has_section(service):
            return {name: value for name, value in parser.items(service) if name not in _SECRET}
    return {}


def _server(host: str, port: str) -> str:
    is_ipv6 = ":" in host and "/" not in host
    shown_host = f"[{host}]" if is_ipv6 else (host or "localhost")
    return f"{shown_host}:{port}" if port else shown_host
