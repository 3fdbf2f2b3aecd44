"""Which parts of an HTTP client's error are saved with a step, and which are credentials. It imports no client."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

from rota.codec.steps.unsaved import Part

HIDDEN = "***"
_MAX_BODY_BYTES = 16_000
_CLIENTS = {"httpx", "httpx2", "requests", "urllib", "urllib3", "aiohttp", "botocore"}

_REQUEST = "method url headers"
_HTTPX = (
    "status_code reason_phrase http_version is_informational is_success is_redirect is_client_error is_server_error is_error"
)
_ATTRIBUTES = {
    "httpx.Response": f"{_HTTPX} headers url request elapsed",
    "httpx.Request": _REQUEST,
    "httpx.URL": "scheme host port path",
    "requests.Response": "status_code reason ok is_redirect headers url request elapsed",
    "requests.Request": _REQUEST,
    "requests.PreparedRequest": _REQUEST,
    "aiohttp.ClientResponse": f"status reason ok real_url {_REQUEST}",
    "aiohttp.RequestInfo": f"real_url {_REQUEST}",
    "aiohttp.ConnectionKey": "host port is_ssl ssl",
    "yarl.URL": "scheme host port path",
    "botocore.AWSPreparedRequest": _REQUEST,
}
"""What is read from the clients' objects, by package and class. A request's body may hold a password."""
_HEADERS = {
    *("httpx.Headers", "requests.CaseInsensitiveDict", "urllib3.HTTPHeaderDict", "http.HTTPMessage", "botocore.HeadersDict"),
    *("multidict.CIMultiDict", "multidict.CIMultiDictProxy"),
}
HEADER_DICTS = ("headers", "hdrs", "HTTPHeaders")
"""The attributes and keys under which SDKs keep headers in a plain `dict`."""

_PUBLIC_HEADER = re.compile(
    r"(?i).*(retry|rate-?limit|call-limit|(request|correlation|trace)-?id|error-?(code|type)).*"
    r"|content-(type|length|language|range)|age|allow|cache-control|date|etag|expires|last-modified|server|www-authenticate"
)
_PRIVATE_HEADER = re.compile(r"(?i)auth|cookie|credential|jwt|key|passw|secret|session|signature|token")


def names_of(value: object) -> set[str]:
    """Return the value's classes as `package.Class`. httpx2 is a fork of httpx with the same classes."""
    return {
        f"{str(kind.__module__).partition('.')[0].replace('httpx2', 'httpx')}.{kind.__name__}" for kind in type(value).__mro__
    }


def attributes_of(value: object) -> list[str]:
    """Return the attributes to save of a client's object, or none for any other value."""
    return next((_ATTRIBUTES[name].split() for name in names_of(value) & _ATTRIBUTES.keys()), [])


def has_small_body(value: object) -> bool:
    """Return whether this is a response whose body can be had without reading from the network, and is worth saving."""
    body = vars(value).get("_content") if names_of(value) & {"httpx.Response", "requests.Response"} else None
    return isinstance(body, bytes) and len(body) <= _MAX_BODY_BYTES


def public_headers(value: Any) -> list[tuple[str, str | None]] | None:
    """Return a client's headers, with `None` for each value that is not known to be harmless. Other values give `None`."""
    if not (names := names_of(value) & _HEADERS):
        return None
    items = value.itermerged() if "urllib3.HTTPHeaderDict" in names else value.items()
    return [(str(name), str(text) if _PUBLIC_HEADER.fullmatch(name) else None) for name, text in items]


def is_credential(header: object) -> bool:
    """Return whether to leave out this entry of a plain `dict` of headers. The others are saved like any attribute."""
    return isinstance(header, str) and bool(_PRIVATE_HEADER.search(header)) and not _PUBLIC_HEADER.fullmatch(header)


class Secrets:
    """The credentials that were found in an error. Its messages, and those of errors that wrap it, may quote them."""

    def __init__(self) -> None:
        self.urls: set[str] = set()
        """The URLs that have user info or a query."""
        self.replacements: dict[str, str] = {}

    def add_url(self, url: str) -> None:
        found = {f"?{query[1]}": f"?{HIDDEN}"} if (query := re.search(r"\?([^#]+)", url)) else {}
        if user := re.match(r"\w+://([^/?#]+)@", url):
            masked = f"{user[1].partition(':')[0]}:[secure]"  # as in the `repr` of httpx
            found |= {f"//{each}@": f"//{HIDDEN}@" for each in (user[1], masked)}
        if found:
            self.urls.add(url)
            self.replacements |= found

    def add_error(self, error: BaseException, message: str) -> None:
        """Note the URLs of an error that an HTTP client has raised."""
        if any(name.partition(".")[0] in _CLIENTS for name in names_of(error)):
            for url in (vars(error).get("url"), *re.findall(r"https?://[^\s'\"]+", message)):
                if isinstance(url, str):
                    self.add_url(url)

    def add_object(self, value: Any) -> None:
        """Note what a client's object reveals when it is printed."""
        names = names_of(value)
        if names & {"httpx.URL", "yarl.URL"}:
            self.add_url(str(value))
        elif names & _HEADERS or "aiohttp.ConnectionKey" in names:
            self.replacements[repr(value)] = HIDDEN
        elif isinstance(url := getattr(value, "__dict__", {}).get("url"), str):
            self.add_url(url)

    def hide(self, text: str) -> str:
        for secret in sorted(self.replacements, key=len, reverse=True):
            text = text.replace(secret, self.replacements[secret])
        return text


class SavedHeaders(Mapping[str, Any]):
    """Headers in a replay. Names ignore case, and a value that was not saved is a stand-in."""

    def __init__(self, part: Part, items: list[tuple[str, Any]], raises: bool) -> None:
        self._part, self._items = part, items
        self._raises = raises
        """Whether a missing name raises `KeyError`. urllib returns `None`."""

    def __getitem__(self, name: str) -> Any:
        if self._raises and name not in self:
            raise KeyError(name)
        return self.get(name)

    def get(self, name: str, default: Any = None) -> Any:
        return next((value for each, value in self._items if each.lower() == name.lower()), default)

    def __contains__(self, name: object) -> bool:
        return isinstance(name, str) and self.get(name) is not None

    def items(self) -> Any:
        return list(self._items)

    def values(self) -> Any:
        return [value for _, value in self._items]

    def __iter__(self) -> Iterator[str]:
        return (name for name, _ in self._items)

    def __len__(self) -> int:
        return len(self._items)

    def __repr__(self) -> str:
        return repr({name: value if type(value) is str else HIDDEN for name, value in self._items})

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return self._part.child(name).fail()
