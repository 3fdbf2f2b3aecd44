"""Parses a mail URL into a transport's settings."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any, Literal, cast
from urllib.parse import parse_qsl, unquote, urlsplit

from msgspec import Struct

from rota._utils.text import trim
from rota.errors import ConfigError

TLS = Literal["starttls", "tls", "none"]
_LOOPBACK = frozenset({"localhost", "127.0.0.1", "::1"})
_OPTIONS = frozenset({"tls", "cafile", "hello"})
_HELLO = re.compile(r"[A-Za-z0-9.:\[\]_-]{1,255}")
_EXAMPLE = "smtp://user:password@smtp.example.com:587"


class Server(Struct, frozen=True):
    """The address, TLS mode and credentials of an SMTP server."""

    host: str
    port: int
    tls: TLS
    user: str | None = None
    password: str | None = None
    cafile: str | None = None
    hello: str | None = None
    """The name sent with EHLO."""

    def __repr__(self) -> str:
        """Omit the password, because tracebacks can show local variables."""
        return f"<Server {self.name} tls={self.tls}>"

    def __rich_repr__(self) -> list[tuple[str, Any]]:
        return [("name", self.name), ("tls", self.tls)]

    @property
    def name(self) -> str:
        """The host and port, for messages."""
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


class Folder(Struct, frozen=True):
    """A directory that gets one file per message."""

    path: Path

    @property
    def name(self) -> str:
        return str(self.path)


class Console(Struct, frozen=True):
    """The standard output."""

    @property
    def name(self) -> str:
        return "console"


Destination = Server | Folder | Console


def parse_transport_url(url: str) -> Destination:
    """Parse a mail URL. Raises `ConfigError`, whose message never contains the password.

    >>> parse_transport_url("smtp://smtp.example.com")
    <Server smtp.example.com:587 tls=starttls>
    """
    url = trim(url) if isinstance(url, str) else ""
    scheme = url.partition(":")[0].lower()
    match scheme:
        case "smtp" | "smtps":
            return _server(url, scheme)
        case "file":
            parts = urlsplit(url)
            if parts.netloc not in ("", "localhost") or parts.path in ("", "/"):
                raise ConfigError(
                    "invalid mail folder URL: write file:///var/mail (three slashes), or file:mail for a relative path"
                )
            return Folder(Path(unquote(parts.path)))
        case "console":
            return Console()
    raise ConfigError(f"the mail URL has an unknown scheme: write {_EXAMPLE}, file:///var/mail or console:")


def _server(url: str, scheme: str) -> Server:
    try:
        parts = urlsplit(url)
        host, port = parts.hostname, parts.port
    except ValueError:  # its message quotes part of the URL, possibly the password
        raise ConfigError(f"the mail URL cannot be parsed: write {_EXAMPLE}, with % escapes in user and password") from None
    if not host or parts.path not in ("", "/") or parts.fragment:
        raise ConfigError(
            f"the mail URL needs a host, and no path or fragment: write {_EXAMPLE}, with % escapes in user and password"
        )
    options = dict(parse_qsl(parts.query, keep_blank_values=True))
    if unknown := sorted(options.keys() - _OPTIONS):
        # Anything but a plain name may be the tail of a password that contains a question mark.
        named = f"the unknown option {unknown[0]}" if unknown[0].isalnum() else "an invalid option"
        raise ConfigError(f"the mail URL has {named}: the options are {', '.join(sorted(_OPTIONS))}")
    if not _HELLO.fullmatch(options.get("hello", "shop")):
        raise ConfigError("the mail URL has an invalid hello=: use a host name, such as shop.example.org")
    if (parts.username is None) != (parts.password is None):
        raise ConfigError(f"the mail URL has a user or a password without the other: write {_EXAMPLE}")
    tls = _tls(options.get("tls"), scheme, host)
    cafile = options.get("cafile")
    if cafile is not None and not Path(cafile).is_file():
        raise ConfigError(f"the mail URL has cafile={cafile}, but there is no such file")
    return Server(
        host,
        port or {"tls": 465, "starttls": 587, "none": 25}[tls],
        tls,
        None if parts.username is None else unquote(parts.username),
        None if parts.password is None else unquote(parts.password),
        cafile,
        options.get("hello"),
    )


def _tls(requested: str | None, scheme: str, host: str) -> TLS:
    if scheme == "smtps":
        if requested not in (None, "tls"):
            raise ConfigError(f"the mail URL combines smtps with tls={requested}: smtps always means tls=tls")
        return "tls"
    if requested is None:
        return "none" if host in _LOOPBACK else "starttls"
    if requested not in ("starttls", "tls", "none"):
        raise ConfigError(f"the mail URL has tls={requested}: use starttls, tls or none")
    return cast("TLS", requested)
