"""Signed links, which allow one thing on one job until they expire."""

from __future__ import annotations

import base64
import hmac
import json
import math
import time
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Any
from urllib.parse import quote
from uuid import UUID

import msgspec

from rota._utils.clock import SECOND, to_time_left
from rota._utils.ids import id_text, is_id
from rota.errors import ConfigError
from rota.http.problems import HttpError
from rota.rules.options import check_name
from rota.tasks.job import Job

PARAMETER = "signature"
MIN_SECRET = 32
_MAX_VALUE = 1000


@dataclass(frozen=True)
class SignedLink:
    """A link whose signature was checked. `value` is the JSON of the only signal that it may send."""

    expires: int
    value: bytes | None

    def seconds_left(self) -> float:
        return self.expires - time.time()


class Links:
    """Makes links that an `Api` with the same secret accepts without a token. It reads no store.

    - `secret`: at least 32 random characters. Of a list, the first signs and all are accepted.
    - `url`: where the API is served or mounted.

    A link shows the job's `id`, `status`, `attempt`, `progress`, `result`, `created_at`, `started_at` and `finished_at`, and
    the items of all its streams. A signal link shows neither its result nor its streams.

    To rotate secrets, pass a list. Removing a secret from the API revokes its links.

    >>> from rota import Rota
    >>> links = Links("only an example: use secrets.token_urlsafe()", url="https://example.com/api")
    >>> with Rota("memory://") as app:
    ...     links.events(app.send("shop.export"), expires="1h").startswith("https://example.com/api/v1/jobs/")
    True
    """

    def __init__(self, secret: str | Sequence[str], *, url: str = "") -> None:
        secrets = list(secret) if isinstance(secret, list | tuple) else [secret]
        if not secrets or not all(isinstance(each, str) and len(each) >= MIN_SECRET for each in secrets):
            raise ConfigError(
                f"the secret for signed links must be a string of at least {MIN_SECRET} characters, or a list of them: "
                "make one with secrets.token_urlsafe()"
            )
        if not isinstance(url, str) or "?" in url or "#" in url:
            raise ConfigError(f"url={url!r}: pass the address of the API, without a query or fragment")
        self._keys, self._url = [str(each).encode(errors="surrogatepass") for each in secrets], url.rstrip("/")

    def job(self, job: Job[Any] | str | UUID, *, expires: float | timedelta | str = "1h") -> str:
        """Return a link that reads the job. Append `&wait=20` to wait for its end."""
        return self._link(job, "", None, expires)

    def events(self, job: Job[Any] | str | UUID, *, expires: float | timedelta | str = "1h") -> str:
        """Return a link for an `EventSource`. Its signature is also valid for reading the job."""
        return self._link(job, "/events", None, expires)

    def signal(
        self, job: Job[Any] | str | UUID, name: str, *, value: object = msgspec.UNSET, expires: float | timedelta | str = "1h"
    ) -> str:
        """Return a link to which a `POST` sends this signal, with its body as the value.

        With `value`, the link sends only that value, and a browser that opens it shows a button to confirm.
        """
        try:
            fixed = b"" if value is msgspec.UNSET else msgspec.json.encode(value)
        except (TypeError, ValueError, RecursionError) as error:
            raise ConfigError(f"the value of a link must be JSON data: {error}") from None
        if len(fixed) > _MAX_VALUE:
            raise ConfigError(f"the value of a link has {len(fixed):,} bytes: pass at most {_MAX_VALUE:,}")
        name = check_name("signal", name)
        if name in (".", ".."):
            raise ConfigError(f"signal={name!r}: a URL cannot contain this name, so choose another")
        return self._link(job, f"/signals/{quote(name, safe='')}", name, expires, fixed)

    def _link(
        self, job: Job[Any] | str | UUID, path: str, signal: str | None, expires: float | timedelta | str, value: bytes = b""
    ) -> str:
        id = job.id if isinstance(job, Job) else id_text(job)
        if not is_id(id):
            raise ConfigError(f"job={job!r}: pass a job or its id")
        if (duration := to_time_left(expires, "expires")) <= 0:
            raise ConfigError(f"expires={expires!r}: pass how long the link is valid, such as '1h'")
        terms = f"{math.ceil(time.time() + duration / SECOND)}.{base64.urlsafe_b64encode(value).decode().rstrip('=')}"
        return f"{self._url}/v1/jobs/{id}{path}?{PARAMETER}={terms}.{_sign(self._keys[0], id, signal, terms)}"


def verify(links: Links | None, signature: str, job: str, signal: str | None) -> SignedLink:
    """Raise 403 unless the signature is for this signal of the job or, without `signal`, for following it."""
    terms, _, given = signature.rpartition(".")
    keys = links._keys if links is not None and given.isascii() else []
    if not any(hmac.compare_digest(given, _sign(key, job, signal, terms)) for key in keys):
        raise HttpError(403, "this link is not valid for this request")
    expires, _, value = terms.partition(".")
    link = SignedLink(int(expires), base64.urlsafe_b64decode(f"{value}==") or None)
    if link.seconds_left() <= 0:
        raise HttpError(403, "this link has expired: ask for a new one")
    return link


def _sign(key: bytes, job: str, signal: str | None, terms: str) -> str:
    """Hexadecimal, because mail programs drop punctuation from the end of a link."""
    return hmac.new(key, json.dumps(["rota.http.link", job, signal, terms]).encode(), "sha256").hexdigest()
