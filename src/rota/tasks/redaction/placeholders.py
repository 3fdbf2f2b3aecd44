"""Refuses input that has the placeholder in place of a secret, as a copy of redacted output does.

The command line, the dashboard and the HTTP API apply this rule. Python's `enqueue`, `signal` and `post` do not: Python reads
jobs whole, and a task must be able to forward whatever it got.
"""

from __future__ import annotations

from collections.abc import Container
from typing import Any

from rota.errors import ArgumentsError
from rota.model import NewJob
from rota.rules.search import Hidden
from rota.tasks.job_record import decode_payload
from rota.tasks.redaction.texts import without_url_secrets
from rota.tasks.redaction.values import REDACTED, Redactor

_WORD = REDACTED.strip("[]")
"""Input without it is not decoded. The brackets may be escaped."""
_REMEDY = "pass the real value, which rota jobs --json --show-secrets prints for a stored job"


class PlaceholderRefused(ArgumentsError):
    """`argument` is the name of the argument that has the placeholder."""

    def __init__(self, message: str, argument: str = "") -> None:
        super().__init__(message)
        self.argument = argument


def check_arguments(redactor: Redactor, task: str, payload: str, only: Container[str | int] | None = None) -> None:
    """Raise `PlaceholderRefused` if a secret field, a mail's content or a URL's secret is the placeholder.

    `only` has the names, or for unnamed arguments the indexes, of the arguments to check.

    >>> check_arguments(Redactor(), "post", '{"title": "[redacted]", "text": "The password is [redacted]."}')
    """
    if _WORD not in payload or not isinstance(given := decode_payload(payload), dict):
        return
    shown = redactor.arguments(NewJob(id="", task=task, queue="", args=payload))
    names = redactor.positional_names(task, given)
    positional = given.pop("*") if isinstance(given.get("*"), list) else []
    for index, value in enumerate(positional):
        if only is not None and index not in only:
            continue
        name = names[index] if names and names[index] else f"argument {index + 1}"
        if value == REDACTED and not redactor.knows(task):
            problem = f"{name} is the placeholder {REDACTED}, and only the task's code shows whether it is secret"
            raise PlaceholderRefused(f"{problem}: {_REMEDY}; to send this text, pass the argument by name, or use --app", name)
        _check(redactor, name, value, shown["*"][index])
    for name, value in given.items():
        if only is None or name in only:
            _check(redactor, name, value, shown.get(name))


def check_value(redactor: Redactor, name: str, text: str) -> None:
    """Like `check_arguments`, for the JSON of a signal, a message or a cell. Its name counts as its key."""
    if _WORD in text:
        _check(redactor, "value", decode_payload(text), redactor.step(name, text))


def _check(redactor: Redactor, argument: str, value: Any, shown: Any) -> None:
    """`shown` is the redacted `value`. Everything inside a hidden list or object is secret."""
    pending = [(argument, value, shown)]
    while pending:
        path, value, shown = pending.pop()
        if isinstance(value, dict):
            for key, item in value.items():
                pending.append((f"{path}.{key}", item, shown.get(key) if isinstance(shown, dict) else shown))
        elif isinstance(value, list):
            for index, item in enumerate(value):
                pending.append((f"{path}[{index}]", item, shown[index] if isinstance(shown, list) else shown))
        elif value == REDACTED and isinstance(shown, Hidden):
            raise PlaceholderRefused(f"{path} is the placeholder {REDACTED}, not the secret: {_REMEDY}", argument)
        elif isinstance(value, str) and _is_redacted_url(redactor, value):
            raise PlaceholderRefused(
                f"{path} is a URL with the placeholder {REDACTED} as its password or token: {_REMEDY}", argument
            )


def _is_redacted_url(redactor: Redactor, text: str) -> bool:
    """A sentence that quotes such a URL, as a stored error does, is no URL."""
    if _WORD not in text or len(text.split()) > 1:
        return False
    # Masking passes over the placeholder, so a stand-in shows whether it is where a secret would be.
    probe = text.replace(REDACTED, "\0").replace(f"%5B{_WORD}%5D", "\0")  # a URL's class may have quoted the brackets
    return without_url_secrets(redactor, probe).count("\0") < probe.count("\0")
