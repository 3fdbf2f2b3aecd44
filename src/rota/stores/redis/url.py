"""Parses Redis URLs."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import NoReturn
from urllib.parse import unquote

from msgspec import Struct

from rota._utils.redaction import has_password_setting
from rota._utils.text import parse_bool
from rota.errors import ConfigError
from rota.stores.shared.passwords import Password, current_password

_URL_PATTERN = re.compile(
    r"(?P<scheme>(?:redis|valkey)s?(?:\+sentinel|\+cluster)?|unix)://"
    r"(?:(?P<user>[^:@/?]*)(?::(?P<password>[^@/?]*))?@)?(?P<where>[^/?#]*)(?P<path>/[^?#]*)?(?:\?(?P<query>[^#]*))?",
    re.DOTALL | re.IGNORECASE,
)
_PORT = 6379
_SENTINEL_PORT = 26379
_MAX_PORT = 65_535

_TLS = ("ssl_ca_certs", "ssl_ca_path", "ssl_certfile", "ssl_keyfile", "ssl_cert_reqs", "ssl_check_hostname")
_PARAMETERS = ("prefix", "db", "allow_eviction", "sentinel_username", "sentinel_password")
_TLS_SCHEMES = ("rediss", "valkeys")
_CERT_REQS = ("none", "optional", "required")
_KEYWORDS = ("migrate", "max_size", "connect_timeout", "reply_timeout", "timeout")
"""Store options that are keyword arguments of `Rota`, not URL parameters."""


Node = tuple[str, int]
"""A host and a port."""


class Sentinel(Struct, frozen=True):
    """The service name and credentials for Sentinel discovery."""

    service: str
    username: str | None
    password: str | None


class Address(Struct, frozen=True):
    """A parsed Redis URL."""

    shown: str
    """The URL without its passwords."""
    hosts: tuple[Node, ...]
    """The server, the Sentinels or the seeds of a cluster; empty for a Unix socket."""
    path: str
    """The Unix socket's path; empty for TCP."""
    db: int
    username: str | None
    password: str | None
    tls: Mapping[str, str | bool] | None
    """TLS settings under the driver's names; `None` without TLS."""
    sentinel: Sentinel | None
    prefix: str | None
    password_function: Password | None = None
    cluster: bool = False
    allow_eviction: bool = False

    def current_password(self) -> str | None:
        """Return the password for a new connection."""
        return self.password if self.password_function is None else current_password(self.password_function)

    @property
    def location(self) -> str:
        """The server's address, for messages."""
        where = self.path or ",".join(map(show_node, self.hosts))
        return f"{where}/{self.sentinel.service}/{self.db}" if self.sentinel else f"{where}/{self.db}"


def show_node(node: Node) -> str:
    host, port = node
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def read_url(url: str) -> Address:
    """Parse a URL. Raises `ConfigError`, whose message never contains a password."""
    found = _URL_PATTERN.fullmatch(url.strip())
    if found is None:
        _raise_malformed()
    scheme = found["scheme"].lower()
    where = found["where"]
    path = found["path"] or ""
    if _has_misplaced_password(found):
        _raise_malformed()
    query = _query(found["query"] or "")
    tls = {name: _tls(name, value) for name, value in query.items() if name in _TLS}
    encrypts = scheme.partition("+")[0] in _TLS_SCHEMES
    if tls and not encrypts:
        raise ConfigError(f"{', '.join(tls)}: TLS settings need a TLS connection; write rediss:// in the URL")
    user = unquote(found["user"]) if found["user"] else None
    password = None if found["password"] is None else unquote(found["password"])
    hosts: tuple[Node, ...] = ()
    cluster = scheme.endswith("+cluster")
    sentinel = None
    socket = ""
    db = query.get("db")
    if scheme == "unix":
        socket = unquote(where + path)
        if not socket.startswith("/"):
            raise ConfigError("a Unix socket URL needs three slashes: write unix:///path/to/socket?db=0")
    elif scheme.endswith("+sentinel"):
        service, _, rest = path.removeprefix("/").partition("/")
        if not service:
            raise ConfigError(
                f"the URL names no service: write {scheme}://host:{_SENTINEL_PORT},host:{_SENTINEL_PORT}/service/0"
            )
        hosts = tuple(_host(each, _SENTINEL_PORT) for each in where.split(","))
        sentinel = Sentinel(unquote(service), query.get("sentinel_username"), query.get("sentinel_password"))
        db = db or rest or None
    else:
        hosts = tuple(_host(each, _PORT) for each in (where.split(",") if cluster else [where]))
        db = db or path.removeprefix("/").removesuffix("/") or None
    return Address(
        shown=_shown(found),
        hosts=hosts,
        path=socket,
        db=_database(db or "0"),
        username=user,
        password=password,
        tls=tls if encrypts else None,
        sentinel=sentinel,
        prefix=query.get("prefix"),
        cluster=cluster,
        allow_eviction=_is_true("allow_eviction", query.get("allow_eviction", "false")),
    )


def _is_true(name: str, value: str) -> bool:
    if value.lower() not in ("true", "false"):
        raise ConfigError(f"{name}={value!r} in the URL is invalid: write true or false")
    return value.lower() == "true"


def _has_misplaced_password(found: re.Match[str]) -> bool:
    """Return whether a part of the URL that messages show may contain a password."""
    path = found["path"] or ""
    parameters = (found["query"] or "").split("&")
    # No message shows the value of these two: `_shown` drops `sentinel_password`, and `_query` rejects `password`.
    shown_parameters = [part for part in parameters if not part.startswith(("sentinel_password=", "password="))]
    if any(map(has_password_setting, (found["user"] or "", found["where"], path, *shown_parameters))):
        return True
    return found["scheme"].lower() != "unix" and "@" in path  # an unescaped / in a password starts the path


def _query(text: str) -> dict[str, str]:
    query: dict[str, str] = {}
    for part in filter(None, text.split("&")):
        name, _, value = part.partition("=")
        is_unknown = name not in (*_PARAMETERS, *_TLS, *_KEYWORDS, "password")
        # If a password has an unescaped ? or &, the rest of the password looks like an unknown parameter. An "@" in the query
        # or an earlier `sentinel_password` suggests that case. The name may then be secret, so raise the error that does not
        # quote it.
        if is_unknown and ("@" in text or "sentinel_password" in query):
            _raise_malformed()
        if name in _KEYWORDS:
            keyword = "reply_timeout" if name == "timeout" else name
            raise ConfigError(
                f"{name} cannot be set in the Redis URL: pass it to Rota as a keyword, as in Rota(url, {keyword}=…)"
            )
        if not value or name not in (*_PARAMETERS, *_TLS):
            raise ConfigError(
                f"{name!r} in the Redis URL is unknown or has no value; the parameters are {', '.join((*_PARAMETERS, *_TLS))}"
            )
        query[name] = unquote(value)
    return query


def _tls(name: str, value: str) -> str | bool:
    if name == "ssl_check_hostname":
        if (checks := parse_bool(value)) is None:
            raise ConfigError(f"ssl_check_hostname={value!r} in the URL must be true or false")
        return checks
    if name == "ssl_cert_reqs":
        required = value.lower().removeprefix("cert_")  # Celery's URLs have CERT_REQUIRED
        if required not in _CERT_REQS:
            raise ConfigError(f"ssl_cert_reqs={value!r} in the URL must be one of {', '.join(_CERT_REQS)}")
        return required
    return value


def _host(text: str, default_port: int) -> Node:
    found = re.fullmatch(r"(?P<host>\[[^\]@]+\]|[^:\[\]@]*)(?::(?P<port>[0-9]+))?", text)
    if found is None:
        _raise_malformed()
    number = int(found["port"] or default_port)
    if not 1 <= number <= _MAX_PORT:
        _raise_malformed()
    return unquote(found["host"].strip("[]")) or "localhost", number


def _database(text: str) -> int:
    # The text before an "@" may be part of a password, which the error below would show.
    if "@" in text:
        _raise_malformed()
    if not (text.isascii() and text.isdigit()):
        raise ConfigError(
            f"the database {text!r} in the Redis URL is not a number: use 0 unless the server has several databases"
        )
    return int(text)


def _shown(found: re.Match[str]) -> str:
    """Return the URL without its passwords."""
    parameters = (found["query"] or "").split("&")
    shown_parameters = [part for part in parameters if part and not part.startswith("sentinel_password=")]
    query = "?" + "&".join(shown_parameters) if shown_parameters else ""
    user_info = f"{found['user']}@" if found["user"] else ""
    path = found["path"] or ""
    return f"{found['scheme'].lower()}://{user_info}{found['where']}{path}{query}"


def _raise_malformed() -> NoReturn:
    """Raise `ConfigError` without quoting the URL: in a malformed one, any part may be a password."""
    raise ConfigError(
        "the Redis URL cannot be parsed: write redis://user:password@host:6379/0, rediss:// for TLS, "
        "unix:///path/to/socket, redis+cluster://host:7000,host:7000 or redis+sentinel://host:26379,host:26379/service/0 "
        "(valkey can replace redis); in the user and password, write @ as %40, / as %2F, : as %3A, ? as %3F, & as %26 and % "
        "as %25"
    )
