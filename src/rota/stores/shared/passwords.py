"""The `password` option: a function that a store calls for each new connection."""

from __future__ import annotations

import inspect
import re
import traceback
from collections.abc import Callable
from typing import TypeVar

from rota.errors import ConfigError, StoreUnavailable

T = TypeVar("T")
Password = Callable[[], str]

_UNSENDABLE = re.compile("[\0\ud800-\udfff]")


def check_password(value: object) -> None:
    """Raise `ConfigError` unless the option is `None` or a synchronous function. The message never shows the value."""
    if value is not None and (not callable(value) or inspect.iscoroutinefunction(value)):
        raise ConfigError(
            "password= must be a synchronous function that returns the current password: put a fixed password in the URL"
        )


def current_password(function: Password) -> str:
    """Call the function. Raises `StoreUnavailable` if it fails, so that a worker tries again as in an outage."""
    password: object = ask(function, "the password function")
    if not isinstance(password, str):
        raise StoreUnavailable(f"the password function returned a value of type {type(password).__name__}: return a string")
    if _UNSENDABLE.search(password):
        raise StoreUnavailable("the password function returned a null character or a lone surrogate: return valid text")
    return password


def ask(function: Callable[[], T], name: str) -> T:
    """Call a function that handles credentials. If it raises, raise `StoreUnavailable` without its message."""
    try:
        return function()
    except Exception as error:  # noqa: BLE001  # the user's code may raise anything
        frame = traceback.extract_tb(error.__traceback__)[-1]
        failure = f"{type(error).__name__} at {frame.filename}:{frame.lineno}"
    # Raised outside the `except` block, so that the original error is not attached as the context.
    raise StoreUnavailable(f"{name} raised {failure}: call it yourself to see the message, which may contain a secret")
