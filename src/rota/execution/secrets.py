"""Masks each text that leaves an attempt, with the secrets that the attempt has seen. Only a text starts the search."""

from __future__ import annotations

import logging
from _thread import RLock
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

from msgspec.structs import replace

from rota._utils.lazy_modules import LazyModule
from rota.codec import failure_of
from rota.codec.pending import readable_payload
from rota.model import Again, Cancelled, Claimed, Failed, Failure, Outcome, Released, Snoozed, Succeeded
from rota.rules.logs import Entry
from rota.tasks.current_job import CurrentJob, attempt_of, running_job
from rota.tasks.task import Task

if TYPE_CHECKING:
    from rota.tasks.redaction import certainty, errors, texts, values
    from rota.tasks.redaction import jobs as job_secrets
else:
    certainty = LazyModule("rota.tasks.redaction.certainty")
    errors = LazyModule("rota.tasks.redaction.errors")
    job_secrets = LazyModule("rota.tasks.redaction.jobs")
    texts = LazyModule("rota.tasks.redaction.texts")
    values = LazyModule("rota.tasks.redaction.values")

_MAX_UNREAD_CHARACTERS = 8_000_000
"""With more, the values are searched although there is no text yet, so that they can be freed."""

_Outcome = TypeVar("_Outcome", bound=Outcome)
_for_logs: ContextVar[Secrets | None] = ContextVar("rota_secrets_for_logs", default=None)


class Seen(NamedTuple):
    """A value that the task has got from a step, a signal, a message or another job."""

    text: str
    """Its JSON."""
    name: str = ""
    """The name of its step or signal, which counts as its key."""
    task: str | None = None
    """The task whose result it is."""


class Secrets:
    """The secrets of an attempt, or of all items of a batch's call. Any thread may use it."""

    __slots__ = ("_found", "_has_any", "_lock", "_masks", "_size", "_task", "_unread")

    def __init__(self, task: Task[..., Any, Any] | None, *jobs: Claimed) -> None:
        self._task = task
        self._lock = RLock()  # a signal handler may log
        self._unread: list[Claimed | Seen] = [*jobs]
        self._size = 0
        self._found: list[texts.Secret] = []
        self._has_any = False
        """Whether it has seen a secret, a mail or a URL's password. Only the first is in `_found`."""
        self._masks: dict[bool, texts.Mask] = {}
        """By whether it is for the store."""

    def add(self, source: Claimed | Seen) -> None:
        with self._lock:
            self._unread.append(source)
            if isinstance(source, Seen):
                self._size += len(source.text)
                if self._size > _MAX_UNREAD_CHARACTERS:
                    self._search()

    def may_be_in(self, source: Claimed | Seen) -> bool:
        """Return whether a job's arguments and context, or a value, may have a secret. Most have none, and are not decoded."""
        text = _text_of(source)
        return self._redactor().may_hide(text, source.task) or texts.has_url_password(text)

    def stored(self, text: str) -> str:
        """Return a text without what is certainly secret. Nothing restores that."""
        return self._masked(text, for_store=True)

    def shown(self, text: str) -> str:
        """Return a text for a log, a span or an error tracker, also without what may be secret."""
        return self._masked(text, for_store=False)

    def quoted_in(self, error: BaseException, message: str) -> list[str]:
        """Return the secrets that `stored` would remove from an exception and from its saved message."""
        with self._lock:
            self._search()
            if not self._found:
                return []
        text = f"{message}\n{failure_of(error).trace}"
        with self._lock:
            return sorted({text[start:end] for start, end in self._mask(for_store=True).spans(text)})

    def failure(self, failure: Failure, *, for_store: bool) -> Failure:
        message, trace = (self._masked(each, for_store=for_store) for each in (failure.message, failure.trace))
        return Failure(failure.type, message, trace)

    def outcome(self, outcome: _Outcome, *, for_store: bool) -> _Outcome:
        if isinstance(outcome, Failed | Again | Snoozed) and outcome.failure is not None:
            return replace(outcome, failure=self.failure(outcome.failure, for_store=for_store))
        if isinstance(outcome, Succeeded | Released | Cancelled) and outcome.reason is not None:
            return replace(outcome, reason=self._masked(outcome.reason, for_store=for_store))
        return outcome

    def entries(self, entries: list[Entry]) -> list[Entry]:
        """Return the lines of a log as they are stored."""
        return [(*entry[:4], self.stored(entry[4])) for entry in entries]

    def progress(self, report: str) -> str:
        """Return the JSON of a progress report as it is stored."""
        return report if '"note":""' in report else job_secrets.masked_progress(report, self.stored)

    def error(self, error: BaseException) -> BaseException:
        """Return the exception for a log record. If the job has a secret, that is a stand-in without variables."""
        with self._lock:
            self._search()
        return errors.masked_error(error, self.shown, self.stored, hide_variables=self._has_any)

    @contextmanager
    def masking_logs(self) -> Iterator[None]:
        """Mask what Rota logs in this block, which is about the job but may run outside its context."""
        token = _for_logs.set(self)
        try:
            yield
        finally:
            _for_logs.reset(token)

    def _masked(self, text: str, *, for_store: bool) -> str:
        with self._lock:
            self._search()
            return self._mask(for_store=for_store)(text) if self._found else texts.without_url_passwords(text)

    def _mask(self, *, for_store: bool) -> texts.Mask:
        if for_store not in self._masks:
            self._masks[for_store] = texts.Mask(self._found, for_store=for_store)
        return self._masks[for_store]

    def _search(self) -> None:
        if not self._unread:
            return
        redactor, sources = self._redactor(), list(filter(self.may_be_in, self._unread))
        found = [secret for source in sources for secret in self._secrets_in(source, redactor)]
        if found:
            strict = certainty.CertainRedactor(redactor)
            certain = {each.value for source in sources for each in self._secrets_in(source, strict) if each.is_certain}
            found = [texts.Secret(each.value, each.value in certain) for each in found]
        self._has_any |= any(each.value for each in found) or any(map(_has_unnamed_secret, self._unread))
        self._unread, self._size = [], 0
        self._found += found
        for mask in self._masks.values():
            mask.add(found)

    def _secrets_in(self, source: Claimed | Seen, redactor: values.Redactor) -> list[texts.Secret]:
        if isinstance(source, Seen):
            return texts.secrets_in(redactor, source.text, redactor.step(source.name, source.text, source.task))
        found = list(map(texts.own_secret, redactor.secret_defaults(source.task)))
        found += texts.secrets_in(redactor, readable_payload(source.args), redactor.arguments(source))
        if source.context:
            found += texts.secrets_in(redactor, source.context, redactor.payload(source.context))
        return found

    def _redactor(self) -> values.Redactor:
        return values.Redactor() if self._task is None else self._task._redactor


def _text_of(source: Claimed | Seen) -> str:
    return f"{source.name} {source.text}" if isinstance(source, Seen) else f"{source.args} {source.context}"


def _has_unnamed_secret(source: Claimed | Seen) -> bool:
    text = _text_of(source)
    return values.has_mail(text) or texts.has_url_password(text)


def secrets_of(job: CurrentJob | None) -> Secrets:
    """Return the secrets of a job's attempt. That of a lost worker, or of a test's direct call, has only its arguments."""
    if job is None:
        return Secrets(None)
    own = getattr(attempt_of(job), "secrets", None)
    return Secrets(None, job._claimed) if own is None else own


def note_result(job: CurrentJob, task: str, text: str) -> None:
    """Note that a running job has read the result of another."""
    if (note_value := getattr(attempt_of(job), "note_value", None)) is not None:
        note_value(Seen(text, task=task))


def mask_record(record: logging.LogRecord) -> bool:
    """Mask what Rota logs. This filter drops no record. An outcome's record is masked by its creator.

    An error outside a job loses its variables, because the frames of a worker or a server hold the values of any job.
    """
    if hasattr(record, "rota"):
        return True
    secrets = _for_logs.get()
    if secrets is None and (job := running_job()) is not None:
        secrets = secrets_of(job)
    with suppress(Exception):  # a log call must not fail the job
        if record.exc_info and (error := record.exc_info[1]) is not None:
            if secrets is None:
                logged = errors.masked_error(
                    error, texts.without_url_passwords, texts.without_url_passwords, hide_variables=True
                )
            else:
                logged = secrets.error(error)
            record.exc_info = type(error), logged, logged.__traceback__
        if secrets is not None:
            message, arguments = record.getMessage(), repr(record.args)
            if (shown := secrets.shown(message)) != message or secrets.shown(arguments) != arguments:
                record.msg, record.args = shown, ()
            if record.exc_text:
                record.exc_text = secrets.shown(record.exc_text)
    return True


logging.getLogger("rota").addFilter(mask_record)
