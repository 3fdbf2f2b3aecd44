"""The demo's checks, which compare what was enqueued, what the store holds and what the tasks logged."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence, Set
from dataclasses import dataclass

from rota import State
from rota.cli.demo.effects import Effect
from rota.cli.demo.scenario import Expectations
from rota.model import JobRow


@dataclass(frozen=True)
class Check:
    """The result of one check."""

    description: str
    passed: bool


def run_checks(expectations: Expectations, rows: Sequence[JobRow], effects: Sequence[Effect], lost: Set[str]) -> list[Check]:
    """Run all checks, in display order. `rows` are the demo's jobs as stored at the end.

    `lost` has the ids of those whose last attempt was lost with its worker.
    """
    own_effects = [effect for effect in effects if effect.job in expectations.expected]
    return [
        _enqueued(expectations, rows),
        _deduplicated(expectations),
        _as_expected(expectations, rows),
        _completed_once(rows, own_effects),
        _attempts(rows, own_effects),
        _none_ran_late(rows, own_effects),
        _crash_detected(expectations, rows, lost),
        _priority_respected(expectations, own_effects),
    ]


def _enqueued(expectations: Expectations, rows: Sequence[JobRow]) -> Check:
    ends = Counter(row.state for row in rows)
    ok, failed, cancelled = ends[State.SUCCEEDED], ends[State.FAILED], ends[State.CANCELLED]
    jobs = len(expectations.expected)
    description = f"{jobs} jobs enqueued = {ok} succeeded + {failed} failed + {cancelled} cancelled"
    return Check(description, jobs == ok + failed + cancelled and {row.id for row in rows} == set(expectations.expected))


def _deduplicated(expectations: Expectations) -> Check:
    jobs = len(expectations.expected)
    duplicates = expectations.deduplicated
    description = f"{expectations.calls} calls to enqueue = {jobs} jobs + {duplicates} duplicates skipped by unique key"
    return Check(description, expectations.calls == jobs + duplicates and duplicates > 0)


def _as_expected(expectations: Expectations, rows: Sequence[JobRow]) -> Check:
    unexpected = [row for row in rows if row.state is not expectations.expected.get(row.id)]
    description = (
        "every job ended in its expected state"
        if not unexpected
        else f"{len(unexpected)} jobs ended in an unexpected state, such as {_describe(unexpected[0])}"
    )
    return Check(description, not unexpected and len(rows) == len(expectations.expected))


def _completed_once(rows: Sequence[JobRow], effects: Sequence[Effect]) -> Check:
    completed = Counter(effect.job for effect in effects if effect.completed)
    ran = {row.id for row in rows if row.state is State.SUCCEEDED}
    description = f"{completed.total()} side effects: one for each succeeded job, and none for any other"
    return Check(description, completed == dict.fromkeys(ran, 1))


def _attempts(rows: Sequence[JobRow], effects: Sequence[Effect]) -> Check:
    started = Counter(effect.job for effect in effects if not effect.completed)
    counted = {row.id: row.attempt for row in rows if row.attempt}
    description = f"{started.total()} task function calls = {sum(counted.values())} attempts in the store, matched by job"
    return Check(description, started == counted)


def _none_ran_late(rows: Sequence[JobRow], effects: Sequence[Effect]) -> Check:
    ends = {row.id: row.finished_at for row in rows}
    late = [effect for effect in effects if (end := ends.get(effect.job)) is not None and effect.at > end]
    description = "no job ran after it had finished" if not late else f"{len(late)} attempts ran after their job had finished"
    return Check(description, not late)


def _crash_detected(expectations: Expectations, rows: Sequence[JobRow], lost: Set[str]) -> Check:
    crashed = [row for row in rows if row.id in expectations.crashed]
    ended = [row for row in crashed if row.state is State.FAILED and row.id in lost]
    reason = ended[0].reason if ended else "no reason was recorded"
    description = (
        f"the job that kills its process failed after {max((row.attempt for row in crashed), default=0)} attempts: {reason}"
    )
    return Check(description, len(ended) == len(expectations.crashed))


def _priority_respected(expectations: Expectations, effects: Sequence[Effect]) -> Check:
    started = {effect.job: effect.at for effect in effects if not effect.completed}
    last = max((started[job] for job in expectations.express if job in started), default=0)
    behind = sum(1 for job in expectations.backlog if started.get(job, 0) > last)
    express, backlog = len(expectations.express), len(expectations.backlog)
    description = f"{express} high-priority emails, enqueued last, ran ahead of {behind} of the {backlog} queued emails"
    return Check(description, behind > 0)


def _describe(row: JobRow) -> str:
    return f"{row.task} {row.id} ({row.state}: {row.reason})"
