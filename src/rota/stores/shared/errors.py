"""Translates a driver's errors into Rota errors."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Generic, TypeVar

from rota.errors import StoreError, StoreUnavailable

E = TypeVar("E", bound=Exception)

_PROVIDER_LIMIT = re.compile(r"\b(rate)?limit(s|ed|ing)?\b|\bquotas?\b|throttl|too many requests", re.IGNORECASE)
_SIZE_LIMIT = re.compile(r"\b(request|record|key|value|message) size|too (large|big|long)", re.IGNORECASE)


class ErrorTranslator(Generic[E]):
    """A context manager that translates driver errors. Any number of threads can use one instance at the same time.

    This is a class because `contextmanager` would cost a tenth of the Python time of a single insert.

    >>> with ErrorTranslator(ValueError, lambda error: StoreError(f"no number: {error}")):
    ...     int("seven")
    Traceback (most recent call last):
        ...
    rota.errors.StoreError: no number: invalid literal for int() with base 10: 'seven'
    """

    __slots__ = ("_kind", "_translate")

    def __init__(self, kind: type[E], translate: Callable[[E], StoreError]) -> None:
        self._kind = kind
        self._translate = translate

    def __enter__(self) -> None:
        pass

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        if isinstance(error, self._kind):
            raise self._translate(error) from error


def unrecognized(error: StoreError) -> StoreError:
    """Mark an error as one that Rota does not recognize as a rejection, so that a starting worker tries again."""
    error._unrecognized = True
    return error


def provider_limit(server: str, detail: str) -> StoreError | None:
    """Return `StoreUnavailable` if the server's unknown error `detail` mentions a limit, a quota or throttling.

    A limit on the size of one request does not count as an outage, because that request would then be retried for ever.
    """
    if not _PROVIDER_LIMIT.search(detail) or _SIZE_LIMIT.search(detail):
        return None
    message = f"{server} has reached a limit of its provider ({detail}): wait, or raise the limit of your plan"
    return unrecognized(StoreUnavailable(message))
