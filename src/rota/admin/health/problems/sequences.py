"""`waiting`, for the jobs that wait behind the head of a moving sequence."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from rota._utils.clock import SECOND, Micros
from rota._utils.durations import format_duration
from rota._utils.formats import plural
from rota.admin.health.problems.kinds import Problem, ProblemKind, Severity
from rota.admin.health.wait_limits import WaitLimits
from rota.admin.sequences import OrderedBacklog, SequenceLoad, mean_run_times, ordered_backlog
from rota.model import Count
from rota.rules.sequences import lag_of
from rota.stores.base import Store


def find_late_sequences(store: Store, counts: Sequence[Count], limits: WaitLimits, now: Micros) -> list[Problem]:
    """Report the sequences whose wait exceeds its limit. Reads nothing if there is no limit."""
    if not limits.by_queue:
        return []
    backlog = ordered_backlog(store, counts, now)
    late = [each for each in backlog.sequences if limits.is_exceeded(each.queue, each.wait)]
    return late_sequences(OrderedBacklog(late, backlog.is_partial), limits, mean_run_times(store, now)) if late else []


def late_sequences(late: OrderedBacklog, limits: WaitLimits, mean_runs: Mapping[str, Micros]) -> list[Problem]:
    """Return one problem for each queue and task. It describes the sequence that lags most, and names that by its head."""

    def lag(sequence: SequenceLoad) -> Micros:
        return lag_of(sequence.wait, sequence.jobs, mean_runs.get(sequence.task))

    groups: dict[tuple[str, str], list[SequenceLoad]] = {}
    for each in late.sequences:
        groups.setdefault((each.queue, each.task), []).append(each)
    found = []
    for (queue, task), sequences in sorted(groups.items()):
        worst = max(sequences, key=lag)
        is_critical = limits.is_exceeded(queue, lag(worst))
        text = (
            f"{task} on queue {queue!r} has waited in a sequence for {format_duration(round(worst.wait / SECOND))}, "
            f"longer than {format_duration((limits.of(queue) or 0) / SECOND)}, "
            f"with {plural(worst.jobs)} behind job {worst.head}"
        )
        if len(sequences) > 1:
            text += f" ({len(sequences):,} sequences are late)"
        if is_critical:
            text += ": a sequence runs one job at a time, so make its jobs start sooner or run faster, or split it"
        else:
            text += ": at the task's mean run time, the sequence catches up within that limit"
        if late.is_partial:
            text += "; there may be more than were counted"
        found.append(
            Problem(
                ProblemKind.WAITING,
                text,
                sum(each.jobs for each in sequences),
                task=task,
                queue=queue,
                job=worst.head,
                severity=Severity.of(outage=is_critical),
                subject="sequences",
            )
        )
    return found
