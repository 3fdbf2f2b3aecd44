"""Limits the memory that the bodies of requests take, whether a route or `authorize` reads them."""

from __future__ import annotations

import asyncio
import math
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from starlette.datastructures import Headers
from starlette.types import Message, Receive, Scope

from rota.codec.typed_json import has_too_many_values
from rota.http.problems import HttpError

LARGE = 256 * 1024
"""Decoded JSON can take many times its size, so bodies of more bytes than this are handled one at a time."""
MAX_PAYLOADS = 8
"""The large bodies that arrive or wait may take this many times `max_payload`."""
FORM = "application/x-www-form-urlencoded"
_MAX_VALUES, _PER_BYTES = 1_000_000, 16 * 1024 * 1024
"""A body may have this many values for each such part of `max_payload`. A value takes time and memory, however short it is."""
_POLL = 0.01


def check_values(body: bytes, content_type: str, max_payload: int) -> None:
    """Raise `HttpError` if a form or JSON has too many values to decode."""
    limit = _MAX_VALUES * math.ceil(max_payload / _PER_BYTES)
    is_too_many = body.count(b"&") >= limit if content_type == FORM else has_too_many_values(body, limit)
    if is_too_many:
        advice = "split it, pass the data by a path or URL, or raise the app's max_payload"
        raise HttpError(413, f"the body has more than {limit:,} values: {advice}")


class Bodies:
    """Requests may come from several event loops."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._sizes: dict[object, int] = {}
        self._lock = threading.Lock()
        self._turn = threading.Lock()

    @contextmanager
    def limited(self, scope: Scope, receive: Receive) -> Iterator[Receive]:
        """Surround the making of a response. The yielded function raises `HttpError` before it has read too much."""
        size = 0

        async def receive_limited() -> Message:
            nonlocal size
            declared = "" if size else Headers(scope=scope).get("content-length", "")
            if declared.isdecimal() and (len(declared) > 18 or int(declared) > self._limit):
                raise self._too_large()
            message = await receive()
            if message["type"] != "http.request":
                return message
            if (size := size + len(message.get("body", b""))) > self._limit:
                raise self._too_large()
            if size > LARGE:
                self._count(held, size)
                if not message.get("more_body"):  # not sooner, or a slow sender would keep the others waiting
                    while not self._turn.acquire(blocking=False):  # noqa: ASYNC110  # no event serves several loops
                        await asyncio.sleep(_POLL)
                    held.callback(self._turn.release)
            return message

        with ExitStack() as held:
            yield receive_limited

    def _count(self, request: ExitStack, size: int) -> None:
        with self._lock:
            if request not in self._sizes:
                request.callback(self._forget, request)
            self._sizes[request] = size
            if sum(self._sizes.values()) > MAX_PAYLOADS * self._limit:
                raise HttpError(503, "too many large bodies are waiting: try again", {"Retry-After": "5"})

    def _forget(self, request: ExitStack) -> None:
        with self._lock:
            del self._sizes[request]

    def _too_large(self) -> HttpError:
        return HttpError(413, f"the body is larger than {self._limit:,} bytes")
