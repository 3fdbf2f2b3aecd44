"""Hides secrets in the names of the signals that listed jobs wait for, and selects jobs by the names that are shown."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from rota.admin.messages.signal_waits import Waits, WaitSummary, awaits
from rota.admin.secrets import secrets_by_id
from rota.admin.steps.shown import PLACEHOLDER, ShownSteps
from rota.model import JobRow
from rota.model.signal_waits import SignalWait
from rota.stores.base import Store
from rota.tasks.redaction.jobs import JobSecrets
from rota.tasks.redaction.values import REDACTED, Redactor


class ShownSignal(str):
    """A `Search.signal` from an operator. It matches the names as they are shown, so a search confirms no guess of a secret.

    A program passes a plain `str`, which matches the true names.
    """

    __slots__ = ()

    @property
    def has_placeholder(self) -> bool:
        return PLACEHOLDER in self

    def may_match(self, name: str) -> bool:
        """Return false if this true name is not shown like this, whatever its job's secrets are."""
        beginning, placeholder, _ = self.partition(PLACEHOLDER)
        return name.startswith(beginning) if placeholder else name == self

    def matches(self, store: Store, job: JobRow, secrets: JobSecrets) -> bool:
        """Return whether a job matches. For a name without the placeholder, the caller has found that the job waits for it."""
        if not self.has_placeholder:
            return secrets.text(str(self)) == self
        return awaits(store, job, ShownSteps(store, job.id, secrets).true_name(self))


def shown_waits(store: Store, secrets: JobSecrets, waits: Iterable[SignalWait]) -> list[SignalWait]:
    """Return one job's waits with the names that its steps show."""
    return [replace(wait, signal=ShownSteps(store, wait.job, secrets).name(wait.signal)) for wait in waits]


def shown_summary(store: Store, redactor: Redactor, waits: Waits, signal: str | None = None) -> WaitSummary:
    """Sum the waits for any signal, or for the one that is shown as `signal`. It reads the oldest job of each group.

    A name with a secret gets no group of its own, and counts among its task's other signals.
    """
    if signal is not None and PLACEHOLDER in signal:
        candidates = [wait for wait in waits.waits if ShownSignal(signal).may_match(wait.signal)]
        return Waits(_shown(store, redactor, candidates), waits.cut_off).where(signal=signal).summary()
    waits = waits.where(signal=signal)
    summary = waits.summary()
    oldest = [group.oldest for group in summary.groups]
    shown = dict(zip(oldest, _shown(store, redactor, oldest), strict=True))
    hidden = {(wait.task, wait.signal) for wait in oldest if shown[wait] != wait}
    if not hidden:
        return summary
    if signal is not None:
        return Waits([wait for wait in waits.waits if (wait.task, signal) not in hidden], waits.cut_off).summary()
    summary = waits.summary(unnamed=hidden)  # this only joins groups, so each oldest wait is in `shown`
    return replace(summary, groups=[replace(group, oldest=shown[group.oldest]) for group in summary.groups])


def _shown(store: Store, redactor: Redactor, waits: Sequence[SignalWait]) -> list[SignalWait]:
    """Like `shown_waits`, for any jobs. The secrets of a job that was just deleted are unknown."""
    if not redactor.hides:
        return list(waits)
    by_job = Waits(waits).by_job()
    shown = dict[SignalWait, SignalWait]()
    for id, secrets in secrets_by_id(store, redactor, by_job):
        shown.update(zip(by_job[id], shown_waits(store, secrets, by_job[id]), strict=True))
    return [shown.get(wait) or replace(wait, signal=str(REDACTED)) for wait in waits]
