"""Names the state in which a page shows something. A form sends these names back in its field `seen`.

A state has only what matters to a change. It has no secret, because a short one could be guessed from its digest.
"""

from __future__ import annotations

from collections.abc import Iterable
from hashlib import sha256

from rota._utils.clock import Micros
from rota.admin.schedules import Schedule
from rota.model import JobRow, PauseRow, Transition, WorkerRow
from rota.rules.limits.key_text import sized_key
from rota.rules.limits.status import LimitPause, LimitStatus, burst_phrase
from rota.tasks.redaction.jobs import JobSecrets


def job(row: JobRow, action: str = Transition.RETRY) -> str:
    """A job may run between a page and its cancel or edit, but not before its retry or delete."""
    if action == Transition.CANCEL:
        return _digest(row.id, row.finished_at)
    if action == Transition.EDIT:
        return _digest(row.id, row.queue, row.priority, row.due)
    return _digest(row.id, row.finished_at, row.claim, row.due)


def arguments(row: JobRow, secrets: JobSecrets) -> str:
    return _digest(job(row), secrets.arguments())


def workflow(row: JobRow, steps: int, secrets: JobSecrets) -> str:
    """A job with this number of saved steps. Once it has steps, only a retry changes its arguments, and with them `due`."""
    return _digest(row.id, row.state.value, row.claim, row.due, steps or secrets.arguments())


def pause(row: PauseRow | LimitPause) -> str:
    return _digest(row.at, row.until, row.by)


def size(text: str | None, burst: int | None, key: str | None = None) -> str:
    """The override of a limit, or the own size of a key that is not secret."""
    return _digest(text and (text + burst_phrase(burst), key and sized_key(key)))


def key_sizes(partitions: Iterable[LimitStatus]) -> str:
    """The own sizes of all these keys of a limit. The keys, which may be secret, only give the order."""
    ordered = sorted(partitions, key=lambda each: each.key)
    return _digest([(each.key_size, each.key_burst) for each in ordered if each.key_size])


def field(text: str) -> str:
    """The text with which a field was filled, to tell later whether the user has changed it."""
    return _digest(text.replace("\r\n", "\n"))


def worker(row: WorkerRow) -> str:
    return _digest(row.id, row.will_be_quiet)


def schedule(row: Schedule, secrets: JobSecrets | None, paused_at: Micros | None = None) -> str:
    """Its runs do not change the state, and neither do the options that it takes from its task."""
    own: dict[str, object] = {}
    if row.job is not None and secrets is not None:
        own = {"args": secrets.arguments(), "queue": row.job.queue, "priority": row.job.priority}
        own["key"] = secrets.key(row.job.key)
    options = [value for name, value in own.items() if name not in row.inherited]
    return _digest(row.cron, row.zone, row.catch_up, sorted(row.inherited), options, paused_at)


def _digest(*shown: object) -> str:
    return sha256(ascii(shown).encode()).hexdigest()[:16]
