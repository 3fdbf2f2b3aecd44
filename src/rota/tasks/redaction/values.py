"""Hides the values under secret keys from pages, listings and searches."""

from __future__ import annotations

import inspect
import json
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from itertools import zip_longest
from types import UnionType
from typing import Annotated, Any, Protocol, Union, get_args, get_origin, get_type_hints

from rota._utils.redaction import PASSWORD_WORDS, letters_of
from rota._utils.signatures import read_annotations, read_signature
from rota.codec.pending import readable_payload
from rota.codec.previews import TRUNCATED_KEY, TruncatedJson, complete_json
from rota.errors import ConfigError
from rota.model import Claimed, JobRow, NewJob
from rota.model.context_facts import METADATA
from rota.rules.celery_signatures import lists_at, with_names
from rota.rules.limits import Declared, named_parameters
from rota.rules.search import Hidden, without_type_tags
from rota.tasks.declaration.keys import FairKey, UniqueKey

SHORT_SECRET_WORDS = (*PASSWORD_WORDS, "pwd", "cvv", "cvc")
"""Under these words even a short value is certainly secret. A short `token` may be a currency or the number of a page."""
SECRET_WORDS = (
    *(*SHORT_SECRET_WORDS, "secret", "token", "credential", "authorization", "cookie"),
    *("api_key", "access_key", "private_key", "session_id", "card_number"),
)
_SECRET = "|".join(map(letters_of, SECRET_WORDS))
DESCRIPTION = re.compile(
    rf"(?:type|kind|status|cv[cv]check|(?:{_SECRET})(?:s|key)?(?:name|symbol|address|scope|policy|consent))$"
)
"""Ends a name such as `token_type` or `secret_name`, but not `secret_maiden_name` or `token_for_scope`."""
CELERY_ENVELOPE = "secret_envelope"
"""The argument of a Celery job that has its raw message."""
_CELERY_NAMES = ('{"names":', '{"nested":')
"""How an envelope begins that names positional arguments. It precedes them, so a preview that lacks its end lacks them too."""
UNSURE = "?"
"""Begins the name of a parameter to which a positional argument may or may not go."""
REDACTED = Hidden("[redacted]")
TOO_DEEP = Hidden("[nested too deeply]")
_UNREADABLE = Hidden("[unreadable]")
_NOT_SHOWN = Hidden("[not shown]")
_MAIL_CONTENT = Hidden(REDACTED)
"""It is not `REDACTED` itself, so its lines are no secrets of their own: they repeat the subject and the recipients."""
_MAIL_FIELDS = frozenset({"sender", "recipients", "message_id", "content"})
"""How a `RenderedMessage` is stored. Its task may have any name, and its class is unknown without the app."""
_MAX_DEPTH = 50
_CONTAINERS = (dict, list)
_TRACE_FIELD = re.compile(
    "traceparent|tracestate|baggage|sentry-trace|sentry-baggage|b3|uber-trace-id|x-amzn-trace-id|x-cloud-trace-context"
    "|(?:x-b3|uberctx|ot-tracer|ot-baggage|x-datadog)-.*",
    re.IGNORECASE,
)
"""The headers of Sentry and of OpenTelemetry's propagators, which tracing stores in a job's metadata."""
_POSITIONAL = (inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.POSITIONAL_OR_KEYWORD)
_TOKEN_COUNT = re.compile("tokens|token(?:count|limit|budget|usage)")
_ENDINGS = ("", "s", "key", "keys", "hash", "id", "value", "string")
"""What may follow a secret word without a mark, as in `secretkey`."""
_NOT_ALPHANUMERIC = bytes(code for code in range(256) if not bytes([code]).isalnum())
_HEADER_NAME = re.compile(r"[\w-]{1,64}")


class DeclaredTask(Protocol):
    """The parts of a `Task` that show where its secrets are."""

    @property
    def function(self) -> Callable[..., Any]: ...
    @property
    def limits(self) -> tuple[Declared, ...]: ...
    @property
    def fair(self) -> FairKey | None: ...
    @property
    def unique_key(self) -> UniqueKey | None: ...


class Redactor:
    """Redacts the value of every key in which a secret word ends a word. Case and punctuation are ignored.

    `tasks` supplies the names of positional arguments and of the fields of named tuples, which are not stored.

    >>> Redactor().payload('{"max_tokens": 9, "token": "a", "headers": [["Cookie", "b"]]}')
    {'max_tokens': 9, 'token': '[redacted]', 'headers': [['Cookie', '[redacted]']]}
    """

    hides = True

    def __init__(self, tasks: Mapping[str, DeclaredTask] | None = None, words: Iterable[str] = ()) -> None:
        self._tasks = declared = {} if tasks is None else tasks
        self._words = letters = [letters_of(word) for word in (*SECRET_WORDS, *words)]
        self.has_own_words = len(self._words) > len(SECRET_WORDS)
        if not all(self._words):
            raise ConfigError(f"redact={words!r}: each word needs a letter or a digit")
        # These must not refer to `self`, which would leave each redactor to the cycle collector.
        self._secret_words = lru_cache(4096)(lambda key: [word for word in letters if _has_word(key, word)])
        self._parameters = lru_cache(1024)(lambda task: _positional_names(declared[task].function))
        self._defaults = lru_cache(1024)(lambda task: _text_defaults(declared[task].function))
        self._ascii_words = list(map(_ascii_letters, letters))
        self._declares_secrets: dict[str, bool] = {}

    def may_hide(self, text: str, task: str | None = None) -> bool:
        """Return false if a JSON text, of this task if there is one, certainly has nothing to redact. It is not decoded."""
        if task is not None and task not in self._declares_secrets and self.knows(task):
            names, rest = self._parameters(task)
            fields = _field_names(tuple(each for hints in self._hints(task).values() for each in hints))
            self._declares_secrets[task] = any(map(self.is_secret, {*names, rest, *self._defaults(task), *fields}))
        if self._declares_secrets.get(task or ""):
            return True
        return any(map(_ascii_letters(text).__contains__, self._ascii_words))

    def value(self, value: Any) -> Any:
        """Return JSON data with its secret fields redacted."""
        return self._redact(value, _Hints(), 0)

    def payload(self, text: str) -> Any:
        """Decode stored JSON and redact it."""
        return _marked(text, self._redact(_decode(text), _Hints(), 0))

    def result(self, job: JobRow) -> Any:
        """Return a job's redacted result."""
        hints = self._hints(job.task).get("return", ())
        return _marked(job.result, self._redact(_decode(job.result or "null"), _Hints(hints), 0))

    def arguments(self, job: JobRow | NewJob | Claimed) -> Any:
        """Return a job's redacted arguments. Unnamed ones are a list under `*`."""
        found = _decode(job.args, readable_payload) if isinstance(job.args, str) else _UNREADABLE
        if not isinstance(found, dict):
            return self._redact(found, _Hints(), 0)
        found.pop(TRUNCATED_KEY, None)
        hints = self._hints(job.task)
        shown = {name: self._member(name, value, hints.get(name, ()), 0) for name, value in found.items()}
        if isinstance(unnamed := found.get("*"), list) and (names := self.positional_names(job.task, found)):
            shown["*"] = [self._member(name, item, hints.get(name, ()), 1) for name, item in zip(names, unnamed, strict=True)]
            if isinstance(job.args, TruncatedJson) and self._may_be_secret(job.task, found):
                shown["*"] = [REDACTED] * len(unnamed)
        if isinstance(envelope := found.get(CELERY_ENVELOPE), str) and envelope.startswith(_CELERY_NAMES):
            with suppress(ValueError, TypeError, LookupError, AttributeError, RecursionError):
                self._hide_positional(shown, json.loads(envelope))
        return _marked(job.args, shown)

    def _hide_positional(self, shown: dict[str, Any], envelope: dict[str, Any]) -> None:
        """Redact the positional arguments of a Celery task, and of the calls in its arguments."""
        own = [(["args"], envelope["names"])] if "names" in envelope else []
        for path, names in own + envelope.get("nested", []):
            for args in lists_at(shown, path):
                args[:] = [REDACTED if self.is_secret(*each) else each[1] for each in with_names(names.split(), args)]

    def positional_names(self, task: str, arguments: Mapping[str, Any]) -> list[str]:
        """Return the parameter of each unnamed argument, or nothing without the task's code."""
        if task not in self._tasks or not isinstance(unnamed := arguments.get("*"), list):
            return []
        names, rest = self._parameters(task)
        return [*(name for name in names if name not in arguments), *[rest] * len(unnamed)][: len(unnamed)]

    def knows(self, task: str) -> bool:
        """Return whether the task's code is at hand."""
        return task in self._tasks

    def secret_defaults(self, task: str) -> list[str]:
        """Return the defaults of a task's secret parameters. A job does not store them, but its keys may have them."""
        defaults = self._defaults(task) if self.knows(task) else {}
        return [value for name, value in defaults.items() if self.is_secret(name, value)]

    def tags(self, job: JobRow | NewJob | Claimed) -> dict[str, str]:
        """Return a job's metadata without its secrets and the fields of tracing."""
        return {name: value for name, value in _own_metadata(job).items() if not self.is_secret(name, value)}

    def searchable(self, job: JobRow) -> list[object]:
        """Return a job's redacted arguments, context variables and tags, and nothing that Rota stores for itself.

        Each unnamed argument also appears under the name of its parameter.
        """
        arguments = self.arguments(job)
        values = [arguments]
        if isinstance(arguments, dict):
            is_celery = arguments.pop(CELERY_ENVELOPE, None) is not None
            if is_celery and (untagged := without_type_tags(arguments)) != arguments:
                values.append(untagged)
            if names := self.positional_names(job.task, arguments):
                values += ({name: value} for name, value in zip(names, arguments["*"], strict=True))
            values.append(arguments.pop("*", []))
        if job.context and isinstance(context := self.payload(job.context), dict):
            values.append({name: value for name, value in context.items() if not name.startswith("rota.")})
            values.append(self._redact(_own_metadata(job), _Hints(), 0))
        return values

    def parameter_names(self) -> set[str]:
        """Return all that `positional_names` may return."""
        return {name for task in self._tasks for names, rest in [self._parameters(task)] for name in (*names, rest)}

    def step(self, name: str, text: str, task: str | None = None) -> Any:
        """Return a step's redacted value, or with `task` that task's result. The step's name counts as its key."""
        return _marked(text, self._member(name, _decode(text), self._hints(task or "").get("return", ()), 0))

    def is_secret(self, key: str, value: object = "") -> bool:
        """Return whether a value under this key is hidden. A text's `tokens` are not, nor a number such as `max_tokens`."""
        if (words := self._secret_words(key)) != ["token"]:
            return bool(words)
        is_count = isinstance(value, int | float | None) and _TOKEN_COUNT.search(letters_of(key))
        return not is_count and letters_of(key) != "tokens"

    def was_added(self, word: str) -> bool:
        """Return whether the user has named this word as secret, even if it is so by default."""
        return word in self._words[len(SECRET_WORDS) :]

    def hides_keys(self, limit: str) -> bool:
        """Return whether a limit's partition keys may be made from a secret. With a job at hand, use `JobSecrets`."""
        declared = [each for task in self._tasks.values() for each in task.limits if each.name == limit]
        if any(self._has_secret(each.task, named_parameters(each.key)) for each in declared if each.key):
            return True
        if any(each.key_arguments for each in declared):
            return False
        # The task's code is missing, or its key takes any argument. By default a limit's name ends with those of its key.
        return self._has_secret("", limit.partition(" by ")[2].split(", "))

    def limit_key(self, limit: str, key: str) -> str:
        """Return the key of a limit's partition, or the placeholder if `hides_keys` is true of the limit."""
        return REDACTED if key and self.hides_keys(limit) else key

    def unique_key(self, task: str | None, key: str | None) -> str | None:
        """Return a unique key that no job has. Without `task`, it is hidden if any task makes its keys from a secret."""
        functions = {name: each.unique_key for name, each in self._tasks.items() if task in (name, None)}
        return REDACTED if key and any(self._has_secret(name, each.named) for name, each in functions.items() if each) else key

    def hides_fair_keys(self, task: str) -> bool:
        """Return whether a task's fairness keys may be made from a secret."""
        function = self._tasks[task].fair if self.knows(task) else None
        return function is not None and self._has_secret(task, function.named)

    def makes_keys_of_secrets(self, task: str) -> bool:
        """Return whether a task's unique keys or fairness keys may be made from a secret."""
        return self.hides_fair_keys(task) or self.unique_key(task, "key") is REDACTED

    def _has_secret(self, task: str, parameters: Iterable[str]) -> bool:
        """Return whether one of these parameters, or a field of its type, is secret. A count such as `max_tokens` is not."""
        hints = self._hints(task)
        return any(self.is_secret(each, 0) for name in parameters for each in (name, *_field_names(hints.get(name, ()))))

    def _may_be_secret(self, task: str, arguments: Mapping[str, Any]) -> bool:
        """Return whether an unnamed argument may be secret, given that any named one may be missing from `arguments`."""
        names, rest = self._parameters(task)
        return any(self.is_secret(name) for name in (*names, rest) if name not in arguments)

    def _hints(self, task: str) -> Mapping[str, tuple[Any, ...]]:
        if task not in self._tasks:
            return {}
        function = self._tasks[task].function  # a callable object may be unhashable
        return _hints_of(function) if inspect.isfunction(function) else _hints_of.__wrapped__(function)

    def _member(self, key: str, value: Any, hints: tuple[Any, ...], depth: int) -> Any:
        return REDACTED if self.is_secret(key, value) else self._redact(value, _Hints(hints), depth + 1)

    def _redact(self, value: Any, hints: _Hints, depth: int) -> Any:
        if not isinstance(value, _CONTAINERS):
            return value
        if depth > _MAX_DEPTH:
            return TOO_DEEP
        return self._object(value, hints, depth) if isinstance(value, dict) else self._array(value, hints, depth)

    def _object(self, value: dict[str, Any], hints: _Hints, depth: int) -> dict[str, Any]:
        shown = dict(value)
        for key, item in value.items():
            if self._secret_words(key) and self.is_secret(key, item):  # the first test saves most keys a call
                shown[key] = REDACTED
            elif isinstance(item, _CONTAINERS):
                shown[key] = self._redact(item, hints.inner(key), depth + 1)
        if "value" in value and any(self._names_secret(value.get(label), value["value"]) for label in ("name", "key")):
            shown["value"] = REDACTED
        if "content" in value and is_mail(value):
            shown["content"] = _MAIL_CONTENT
        if shown.pop(TRUNCATED_KEY, None) is not None and "value" in shown:  # the missing part may have the name of a secret
            shown["value"] = _NOT_SHOWN
        return shown

    def _array(self, value: list[Any], hints: _Hints, depth: int) -> list[Any]:
        """The first items may have names, as in a named tuple or a header."""
        names = hints.item_names
        if len(value) == 2 and self._names_secret(*value):
            names = [*names, ("", value[0])]
        shown = []
        if names:
            for item, padded in zip(value, zip_longest(*names), strict=False):
                keys = [key for key in padded if key is not None]
                is_secret = any(self.is_secret(key, item) for key in keys)
                shown.append(REDACTED if is_secret else self._redact(item, hints.inner(*keys), depth + 1))
        inner = hints.inner()
        rest = value[len(shown) :]
        return shown + [self._redact(item, inner, depth + 1) if isinstance(item, _CONTAINERS) else item for item in rest]

    def _names_secret(self, name: object, value: object) -> bool:
        """Return whether two values are the name and the value of a secret header."""
        return isinstance(name, str) and bool(_HEADER_NAME.fullmatch(name)) and self.is_secret(name, value)


class Unredacted(Redactor):
    """Hides nothing, for an operator who asks to see the secrets."""

    hides = False

    def is_secret(self, key: str, value: object = "") -> bool:
        return False

    def _redact(self, value: Any, hints: _Hints, depth: int) -> Any:
        return value


class _Hints:
    """The types that a value may have. The items of a list share them, so each annotation is inspected once for a payload."""

    def __init__(self, types: tuple[Any, ...] = ()) -> None:
        self._types = types
        self._inner: dict[tuple[str, ...], _Hints] = {}
        fields = (getattr(each, "_fields", None) or getattr(each, "__struct_fields__", ()) for each in types)
        self.item_names: list[Sequence[str]] = [names for names in fields if names]
        """For each type that is stored as an array, the names of its items."""

    def inner(self, *keys: str) -> _Hints:
        """Return the hints of an item that has these names."""
        if not self._types:
            return self
        if keys not in self._inner:
            self._inner[keys] = _Hints(_inner(self._types, *keys))
        return self._inner[keys]


def has_mail(stored: str) -> bool:
    """Return whether a job's arguments have the fields of a mail."""
    return all(f'"{name}"' in stored for name in _MAIL_FIELDS)


def is_mail(value: Mapping[str, Any]) -> bool:
    """Return whether a JSON object is a mail, whose content is hidden."""
    return value.keys() >= _MAIL_FIELDS


def masked_json(stored: str, redacted: object) -> str:
    """Return the redacted value as JSON, or the stored text if it is whole and hides nothing."""
    text = json.dumps(redacted, ensure_ascii=False, separators=(",", ":"))
    return text if isinstance(stored, TruncatedJson) or REDACTED in text or TOO_DEEP in text else stored


def _decode(text: str, prepare: Callable[[str], str] = str) -> Any:
    try:
        return json.loads(prepare(complete_json(text) if isinstance(text, TruncatedJson) else text))
    except RecursionError:
        return TOO_DEEP
    except (ValueError, TypeError):  # the raw text could contain a secret
        return _UNREADABLE


def _marked(text: str | None, shown: Any) -> Any:
    """Add a marker to a list or object that was truncated."""
    if not isinstance(text, TruncatedJson):
        return shown
    return [*shown, _NOT_SHOWN] if isinstance(shown, list) else shown | {"…": _NOT_SHOWN} if isinstance(shown, dict) else shown


def _own_metadata(job: JobRow | NewJob | Claimed) -> dict[str, str]:
    metadata = METADATA.read(job.context) or {}
    return {name: value for name, value in metadata.items() if not _TRACE_FIELD.fullmatch(name)}


def _ascii_letters(text: str) -> str:
    """Like `letters_of`, but much faster, and only for those in ASCII."""
    return text.encode(errors="ignore").lower().translate(None, _NOT_ALPHANUMERIC).decode()


def _has_word(key: str, word: str) -> bool:
    """Return whether a word of the key ends with this one, which is given as `letters_of`. `PGPASSWORD` marks no start."""
    if word not in letters_of(key):
        return False
    forms = tuple(word + each for each in _ENDINGS)
    seen = ""
    for at, letter in enumerate(key):
        seen = seen[-len(word) - 10 :] + letters_of(letter)
        if seen.endswith(forms) and _ends_word(letter, key[at + 1 : at + 3]):
            return True
    return False


def _ends_word(last: str, following: str) -> bool:
    """A word ends at punctuation, a digit or a new capital, and anywhere in a script without case."""
    if last.islower():
        return not following[:1].islower()
    begins_word = following[:1].isupper() and following[1:].islower()
    return not last.isupper() or begins_word or not (following[:1].islower() or following[:1].isupper())


def _positional_names(function: Any) -> tuple[list[str], str]:
    """Return the names of a function's positional parameters, and of its `*args`."""
    parameters = _parameters_of(function)
    rest = next((each.name for each in parameters if each.kind is each.VAR_POSITIONAL), "")
    return [each.name for each in parameters if each.kind in _POSITIONAL], rest


def _text_defaults(function: Any) -> dict[str, str]:
    return {each.name: each.default for each in _parameters_of(function) if isinstance(each.default, str)}


def _parameters_of(function: Any) -> list[inspect.Parameter]:
    try:
        return list(read_signature(function).parameters.values())
    except (TypeError, ValueError):  # its jobs fail for that, and their failure is redacted too
        return []


def _field_names(hints: tuple[Any, ...]) -> set[str]:
    """Return the names of the fields of these types, and of the types inside them."""
    names: set[str] = set()
    pending = list(hints)
    seen = []
    while pending:
        if (hint := pending.pop()) in seen:
            continue
        seen.append(hint)
        pending += _inner((hint,))
        if isinstance(owner := get_origin(hint) or hint, type):
            for name, inner in _hints_of(owner).items():
                names.add(name)
                pending += inner
    return names


@lru_cache(1024)
def _hints_of(owner: Any) -> Mapping[str, tuple[Any, ...]]:
    """Return the types that each parameter of a function, or each field of a class, may have."""
    try:
        hints = get_type_hints(owner)
    except Exception:  # noqa: BLE001  # evaluating an annotation may raise anything
        hints = read_annotations(owner)
    return {name: _alternatives(hint) for name, hint in hints.items()}


def _alternatives(hint: Any) -> tuple[Any, ...]:
    hint = getattr(hint, "__value__", None) or getattr(hint, "__supertype__", hint)  # an alias or a `NewType`
    if get_origin(hint) in (Union, UnionType, Annotated):
        return tuple(each for part in get_args(hint) for each in _alternatives(part))
    return (hint,)


def _inner(hints: tuple[Any, ...], *keys: str) -> tuple[Any, ...]:
    """Return the types that an item of a container, or a field of a class, may have."""
    found = [each for hint in hints for part in get_args(hint) for each in _alternatives(part)]
    found += [each for hint in hints if isinstance(hint, type) for key in keys for each in _hints_of(hint).get(key, ())]
    return tuple(found)
