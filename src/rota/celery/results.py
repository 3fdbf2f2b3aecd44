"""Celery's result backend in Rota's store."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any
from uuid import uuid4

from celery import states
from celery.backends.base import KeyValueStoreBackend
from kombu.utils.encoding import bytes_to_str, ensure_bytes

from rota import StoreUnavailable
from rota.celery.values import Values, values_at


class Backend(KeyValueStoreBackend):  # type: ignore[misc]
    """Keeps results for `result_expires`, and counts the finished parts of chords."""

    supports_autoexpire = supports_native_join = implements_incr = True

    def __init__(self, url: str | None = None, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, url=url, **kwargs)

    def __reduce__(self, args: tuple[Any, ...] = (), kwargs: dict[str, Any] | None = None) -> Any:
        return super().__reduce__(args, {**(kwargs or {}), "url": self.url, "expires": self.expires})

    def get(self, key: bytes) -> bytes | None:
        return self.mget([key])[0]

    def mget(self, keys: Sequence[bytes]) -> list[bytes | None]:
        return self._values.get([bytes_to_str(key) for key in keys])

    def set(self, key: bytes, value: bytes | str) -> None:
        self._values.set(bytes_to_str(key), ensure_bytes(value), self.expires or None)

    def delete(self, key: bytes) -> None:
        self._values.delete(bytes_to_str(key))

    def incr(self, key: bytes) -> int:
        return self._values.increment(bytes_to_str(key))

    def expire(self, key: bytes, value: float | None) -> None:
        if value:
            self._values.expire(bytes_to_str(key), value)

    def _apply_chord_incr(self, header_result_args: Sequence[Any], *args: Any, **kwargs: Any) -> None:
        self._values.delete(f"chord-failures:{header_result_args[0]}")  # a frozen chord that is sent again has the same ids
        super()._apply_chord_incr(header_result_args, *args, **kwargs)

    def on_chord_part_return(self, request: Any, state: str, result: Any, **kwargs: Any) -> None:
        """Count a finished part of a chord, unless it was counted when it failed and has been retried manually."""
        if request.id and self.get_state(request.id) != state:
            self.store_result(request.id, result, state, request=request)  # the body needs it despite `ignore_result`
        failures, keep = f"chord-failures:{request.group}", self.expires or None
        [token] = self._values.get([failures])
        if token is None and state != states.SUCCESS:
            self._values.set(failures, token := uuid4().hex.encode(), keep)
        if token is None or not request.id:
            super().on_chord_part_return(request, state, result, **kwargs)
            return
        counted = f"chord-failure:{token.decode()}:{request.id}:{request.group_index}"
        if self._values.get([counted]) == [None]:
            super().on_chord_part_return(request, state, result, **kwargs)
            if state != states.SUCCESS:
                self._values.set(counted, b"1", keep)

    def exception_safe_to_retry(self, exc: Exception) -> bool:
        return isinstance(exc, StoreUnavailable)

    @property
    def _values(self) -> Values:
        return values_at(self.url or "")
