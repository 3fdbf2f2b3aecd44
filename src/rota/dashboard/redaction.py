"""Hides the values under secret keys from pages and from the search."""

from __future__ import annotations

import inspect
import json
from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import Any

from rota._utils.signatures import read_signature
from rota.admin import Explanation
from rota.app import Rota
from rota.codec.pending import readable_payload
from rota.errors import ConfigError
from rota.model import JobRow, NewJob

SECRET_WORDS = (
    *("password", "passwd", "passphrase", "pwd", "secret", "token", "credential", "authorization", "cookie"),
    *("api_key", "access_key", "private_key", "session_id", "card_number", "cvv"),
)
_MAX_DEPTH = 50
_POSITIONAL = (inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.POSITIONAL_OR_KEYWORD)


class _Placeholder(str):
    """Text that replaces a value. The search skips it."""


REDACTED = _Placeholder("[redacted]")
_TOO_DEEP = _Placeholder("[nested too deeply]")
_UNREADABLE = _Placeholder("[unreadable]")


class Redactor:
    """Redacts the value of every key that contains a secret word. Case and punctuation are ignored."""

    def __init__(self, app: Rota, words: Iterable[str] = ()) -> None:
        self._app = app
        self._words = [_letters(word) for word in (*SECRET_WORDS, *words)]
        if not all(self._words):
            raise ConfigError(f"redact={words!r}: each word needs a letter or a digit")
        self._is_secret = lru_cache(4096)(lambda key: any(word in _letters(key) for word in self._words))
        self._parameters = lru_cache(1024)(lambda task: _positional_names(app.tasks[task].function))

    def payload(self, text: str) -> Any:
        """Decode stored JSON and redact it."""
        return self._redact(_decode(text), 0)

    def arguments(self, job: JobRow | NewJob) -> Any:
        """Return a job's redacted arguments. Positional ones are judged by their parameter, if the app has the task."""
        found = self.payload(readable_payload(job.args))
        if job.task in self._app.tasks and isinstance(found, dict) and isinstance(unnamed := found.get("*"), list):
            names, rest = self._parameters(job.task)
            names = [name for name in names if name not in found]
            for index in range(len(unnamed)):
                if self._is_secret(names[index] if index < len(names) else rest):
                    unnamed[index] = REDACTED
        return found

    def step(self, name: str, text: str) -> Any:
        """Return a step's redacted value. Its name counts as its key."""
        return REDACTED if self._is_secret(name) else self.payload(text)

    def matches(self, job: JobRow, text: str) -> bool:
        """Return whether an argument's name or visible value contains the text, in any case."""
        wanted = text.casefold()
        return any(wanted in each.casefold() for each in _texts(self.arguments(job)))

    def hides_keys(self, limit: str) -> bool:
        """Return whether a limit's partition keys are made from a secret argument."""
        declared = [each for task in self._app.tasks.values() for each in task.limits if each.name == limit]
        # Without the task's code there is only the limit's name, which by default ends with its key's arguments.
        names = [name for each in declared for name in each.key_arguments or ()] or [limit.partition(" by ")[2]]
        return any(map(self._is_secret, names))

    def sentences(self, explanation: Explanation) -> list[str]:
        """Return an explanation's sentences without a secret partition key."""
        limit = explanation.room
        if limit is None or not limit.key or not self.hides_keys(limit.name):
            return explanation.sentences
        return [text.replace(f"key {limit.key}", f"key {REDACTED}") for text in explanation.sentences]

    def _redact(self, value: Any, depth: int) -> Any:
        if not isinstance(value, dict | list):
            return value
        if depth > _MAX_DEPTH:
            return _TOO_DEEP
        if isinstance(value, list):
            return [self._redact(item, depth + 1) for item in value]
        return {key: REDACTED if self._is_secret(key) else self._redact(item, depth + 1) for key, item in value.items()}


def _decode(text: str) -> Any:
    try:
        return json.loads(text)
    except (ValueError, RecursionError):  # the raw text could contain a secret
        return _UNREADABLE


def _letters(text: str) -> str:
    return "".join(filter(str.isalnum, text.casefold()))


def _positional_names(function: Any) -> tuple[list[str], str]:
    """Return the names of a function's positional parameters, and of its `*args`."""
    parameters = read_signature(function).parameters.values()
    rest = next((each.name for each in parameters if each.kind is each.VAR_POSITIONAL), "")
    return [each.name for each in parameters if each.kind in _POSITIONAL], rest


def _texts(value: Any) -> Iterator[str]:
    if isinstance(value, dict):
        for key, item in value.items():
            yield key
            yield from _texts(item)
    elif isinstance(value, list):
        for item in value:
            yield from _texts(item)
    elif not isinstance(value, _Placeholder):
        yield value if isinstance(value, str) else json.dumps(value)
