"""Hides a job's secret values in everything that is shown with the job."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

from msgspec.structs import replace

from rota.codec.pending import readable_payload
from rota.model import AttemptRow, Claimed, Failure, JobRow, NewJob
from rota.model.context_facts import PARAMETERS
from rota.model.legacy_causes import cancelled_by
from rota.rules.logs import CUT
from rota.rules.search import Hidden
from rota.stores.previews import previews, whole_call
from rota.tasks.redaction.texts import (
    DISTINCTIVE,
    Mask,
    Secret,
    has_url_password,
    has_url_secret,
    own_secret,
    secrets_in,
    without_url_secrets,
)
from rota.tasks.redaction.values import REDACTED, Redactor, masked_json

if TYPE_CHECKING:
    from rota.stores.base import Store

_Text = TypeVar("_Text", str, str | None)
Causes = dict[str, list[Secret]]
"""By the id of a job in a cascade, the secrets of its first cause. The jobs of a listing share it, to read each job once."""
_IN_KEY = 4
"""A shorter secret hides a key only if the task makes its keys from a secret."""


class _Payload(NamedTuple):
    stored: str
    shown: Any
    """With placeholders for the values that have secret names."""
    text: str
    """`shown` as JSON. It is `stored` itself if that is whole and has no secret."""


class JobSecrets:
    """The values that a redactor hides in a job's arguments, context and result. Each is redacted once, when first needed.

    A text may quote what a preview lacks, or the error of another job. Both are read from `store`.

    >>> job = NewJob(id="1", task="fetch", queue="default", args='{"api_key":"hunter2"}')
    >>> secrets = JobSecrets(Redactor(), job)
    >>> secrets.text("GET /?key=hunter2 failed"), secrets.key("shop:hunter2"), secrets.key("shop:7")
    ('GET /?key=[redacted] failed', '[redacted]', 'shop:7')
    """

    def __init__(
        self, redactor: Redactor, job: JobRow | NewJob | Claimed, store: Store | None = None, causes: Causes | None = None
    ) -> None:
        self._redactor = redactor
        self._job = job
        self._store = store
        self._causes = {} if causes is None else causes

    def job(self, *, delivers_result: bool = False) -> JobRow:
        """Return the job with placeholders for its secrets. `delivers_result` keeps links whole in its result and progress."""
        row = self._job
        assert isinstance(row, JobRow)
        if not self._redactor.hides:
            return row
        return replace(
            row,
            args=self.arguments_json(),
            context=self._context and self._json(self._context),
            result=self.delivered_result() if delivers_result else self.result_json(),
            reason=self.text(row.reason),
            progress=row.progress and masked_progress(row.progress, self.delivered_text if delivers_result else self.text),
            key=self.key(row.key),
            debounce_key=self.key(row.debounce_key),
            fair=self.key(row.fair),
            sequence=self.key(row.sequence),
            held_by=row.held_by and (row.held_by[0], self.limit_key(*row.held_by)),
        )

    def arguments(self) -> Any:
        """Return the redacted arguments. Unnamed ones are a list under `*`."""
        return self.value(self._arguments.shown)

    def parameters(self) -> list[str]:
        """Return a label for each unnamed argument: its parameter, or else its number from 1."""
        shown = self._arguments.shown
        if not isinstance(shown, dict) or not isinstance(unnamed := shown.get("*"), list):
            return []
        # What the job has recorded comes first, because a deploy may have changed the code.
        names = PARAMETERS.read(self._job.context) or self._redactor.positional_names(self._job.task, shown)
        labels = [str(number) for number in range(1, len(unnamed) + 1)]
        counts = Counter([*names, *shown])
        for index, name in enumerate(names[: len(labels)]):
            if name.isidentifier() and counts[name] == 1:
                labels[index] = name
        return labels

    def named_arguments(self) -> Any:
        """Like `arguments`, but with each unnamed argument under its label from `parameters`."""
        arguments = self.arguments()
        labels = self.parameters()
        if not labels or not arguments.keys().isdisjoint(labels):
            return arguments
        return dict(zip(labels, arguments["*"], strict=True)) | {name: each for name, each in arguments.items() if name != "*"}

    def arguments_json(self) -> str:
        return self._json(self._arguments)

    def result(self) -> Any:
        return self._result and self.value(self._result.shown)

    def result_json(self) -> str | None:
        return self._result and self._json(self._result)

    def delivered_result(self) -> str | None:
        """Return the result for a caller who will use it. Only secret fields are hidden, so a link with a token stays whole."""
        return self._result and self._result.text

    def delivered_text(self, text: _Text) -> _Text:
        """Like `text`, for a caller who may follow a link in it: a URL keeps its query."""
        return self._delivery_mask(text) if text and self._redactor.hides else text

    def delivered_item(self, item: Any) -> Any:
        """Like `delivered_result`, for a stream's item. A plain `token` is a model's word, and loses only the job's secrets."""
        return self._with_tokens(item, self._redactor.payload(json.dumps(item)))

    def _with_tokens(self, item: Any, shown: Any) -> Any:
        if isinstance(shown, list):
            return list(map(self._with_tokens, item, shown))
        if not isinstance(shown, dict):
            return shown
        shown = {key: self._with_tokens(item[key], each) for key, each in shown.items()}
        if "token" in shown and not self._redactor.was_added("token"):
            shown["token"] = self._masked(self._redactor.value(item["token"]))
        return shown

    def _masked(self, value: Any) -> Any:
        """Unlike `value`, this also masks the short secrets."""
        if isinstance(value, dict):
            return {self.delivered_text(key): self._masked(item) for key, item in value.items()}
        if isinstance(value, list):
            return list(map(self._masked, value))
        if str(value) in self._values:
            return REDACTED
        return self.delivered_text(value) if isinstance(value, str) else value

    def context(self) -> Any:
        return self._context and self.value(self._context.shown)

    def tags(self) -> dict[str, str]:
        """Return the job's metadata without its secrets and the fields of tracing."""
        tags = self._redactor.tags(self._job)
        return tags and self.value(tags)

    def text(self, text: _Text) -> _Text:
        """Return a text such as an error message, with a placeholder wherever it has a secret."""
        return self.mask(text) if text and self._redactor.hides else text

    def key(self, key: _Text) -> _Text:
        """Return a key or a sequence's name, or `REDACTED` if it has a secret or is a long part of one."""
        if not key or not self._redactor.hides:
            return key
        bare, spellings = key.strip('"').casefold(), self.mask.spellings  # a limit's key is JSON
        is_part = len(bare) >= DISTINCTIVE and any(bare in each.casefold() for each in spellings)
        has_secret = has_url_secret(self._redactor, key) or any(len(each) >= _IN_KEY and each in key for each in spellings)
        # A key may equal a short secret by chance, so there the task's declaration decides.
        is_short = any(key == each.value for each in self.found) and self._redactor.makes_keys_of_secrets(self._job.task)
        is_cut = CUT in key and any(end - start >= DISTINCTIVE for start, end in self.mask.spans(key))  # see `key_text`
        return REDACTED if is_part or has_secret or is_short or is_cut else key

    def hides_key(self, key: str | None) -> bool:
        return self.key(key) is REDACTED

    def limit_key(self, limit: str, key: str) -> str:
        """Without the task's code, unnamed arguments are not known as secrets, so the limit's name counts too."""
        return self.key(key if self._redactor.knows(self._job.task) else self._redactor.limit_key(limit, key))

    def progress(self, stored: str | None) -> str | None:
        """Return a progress report as JSON, with its note redacted."""
        return stored and masked_progress(stored, self.text)

    def failure(self, failure: Failure) -> Failure:
        return replace(failure, message=self.text(failure.message), trace=self.text(failure.trace))

    def attempt(self, attempt: AttemptRow) -> AttemptRow:
        return replace(attempt, failure=attempt.failure and self.failure(attempt.failure))

    def named(self, name: str, stored: str) -> str:
        """Return the redacted JSON of a step's value or a message. Its name counts as its key."""
        return self._json(_payload(stored, self._redactor.step(name, stored)))

    def named_value(self, name: str, stored: str | None) -> Any:
        """Like `named`, as JSON data."""
        return self.value(self._redactor.step(name, stored or "null"))

    def value(self, value: Any) -> Any:
        """Return JSON data with a placeholder wherever a string repeats a distinctive secret, or has a URL's secret."""
        return _without(self._redactor, self._distinctive, value) if self._redactor.hides else value

    @cached_property
    def mask(self) -> Mask:
        return Mask(self.found, redactor=self._redactor)

    @cached_property
    def _delivery_mask(self) -> Mask:
        return Mask(self.found)

    @cached_property
    def found(self) -> list[Secret]:
        """The secrets that a text may quote."""
        if not self._redactor.hides:
            return []
        job, store = self._job, self._store
        if store is None or not isinstance(job, JobRow):
            return self._hidden
        whole = whole_call(previews(store), job)
        found = self._hidden if whole is job else JobSecrets(self._redactor, whole)._hidden
        return found + self._of_first_cause(store, job) if quotes_other_job(job) else found

    def _of_first_cause(self, store: Store, job: JobRow) -> list[Secret]:
        """Return the secrets of the job that began the cascade in which this one was cancelled, if that is still stored."""
        found: list[Secret] = []
        passed = set()
        id = cancelled_by(job)
        while id is not None and id not in self._causes and id not in passed and (rows := previews(store).get([id])):
            passed.add(id)
            if (id := cancelled_by(rows[0])) is None:
                found = JobSecrets(self._redactor, rows[0], store).found
        found = self._causes.get(id or "", found)
        self._causes.update(dict.fromkeys(passed, found))
        return found

    @cached_property
    def _hidden(self) -> list[Secret]:
        found = list(map(own_secret, self._redactor.secret_defaults(self._job.task)))
        for each in (self._arguments, self._context, self._result):
            if each is not None and (each.text is not each.stored or has_url_password(each.stored)):
                stored = readable_payload(each.stored) if each is self._arguments else each.stored
                found += secrets_in(self._redactor, stored, each.shown)
        return found

    @cached_property
    def _values(self) -> set[str]:
        return {each.value for each in self.found if each.value.strip()}

    @cached_property
    def _distinctive(self) -> list[str]:
        """A shorter secret may be in other data by chance."""
        return sorted({each.value for each in self._hidden if len(each.value) >= DISTINCTIVE}, key=len, reverse=True)

    @cached_property
    def _arguments(self) -> _Payload:
        return _payload(self._job.args, self._redactor.arguments(self._job))

    @cached_property
    def _context(self) -> _Payload | None:
        stored = self._job.context
        return _payload(stored, self._redactor.payload(stored)) if stored else None

    @cached_property
    def _result(self) -> _Payload | None:
        job = self._job
        return _payload(job.result, self._redactor.result(job)) if isinstance(job, JobRow) and job.result else None

    def _json(self, payload: _Payload) -> str:
        """The payload is walked again only if its text has a secret."""
        repeats_secret = any(json.dumps(each, ensure_ascii=False)[1:-1] in payload.text for each in self._distinctive)
        if not (repeats_secret or has_url_secret(self._redactor, payload.text)):
            return payload.text
        return masked_json(payload.text, self.value(payload.shown))


def masked_progress(stored: str, mask: Callable[[str], str]) -> str:
    """Return a progress report as JSON, with its note masked."""
    with suppress(ValueError, TypeError, KeyError, RecursionError):
        report = json.loads(stored)
        if isinstance(note := report["note"], str) and (shown := mask(note)) != note:
            return json.dumps(report | {"note": shown})
    return stored


def quotes_other_job(job: JobRow) -> bool:
    """Return whether redacting a whole job reads the store: a follower's reason has the error that cancelled it."""
    return job.reason is not None and cancelled_by(job) is not None


def _payload(stored: str, shown: Any) -> _Payload:
    return _Payload(stored, shown, masked_json(stored, shown))


def _without(redactor: Redactor, secrets: list[str], value: Any) -> Any:
    if isinstance(value, dict):
        return {_without(redactor, secrets, key): _without(redactor, secrets, item) for key, item in value.items()}
    if isinstance(value, list):
        return [_without(redactor, secrets, item) for item in value]
    if isinstance(value, str) and not isinstance(value, Hidden):
        for each in secrets:
            value = value.replace(each, REDACTED)
        return without_url_secrets(redactor, value)
    return value
