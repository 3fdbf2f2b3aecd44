"""`paused`: limits, and keys of limits, that have been paused for too long."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from shlex import quote

from rota._utils.clock import SECOND, Micros
from rota._utils.durations import format_duration
from rota.admin.health.problems.kinds import Problem, ProblemKind, Severity
from rota.model import LimitRow
from rota.rules.limits.key_text import sized_key


def long_limit_pauses(paused: Iterable[LimitRow], max_pause: Micros, now: Micros) -> list[Problem]:
    """Return one problem for each limit. It names no key, because a key may be a secret and there may be very many."""
    by_limit: defaultdict[str, list[LimitRow]] = defaultdict(list)
    for row in paused:
        if _lasted(row, now) > max_pause:
            by_limit[row.name].append(row)
    return [_problem(name, rows, max_pause, now) for name, rows in sorted(by_limit.items())]


def _problem(name: str, rows: list[LimitRow], max_pause: Micros, now: Micros) -> Problem:
    first = max(rows, key=lambda row: _lasted(row, now))
    who = f" by {first.paused_by}" if first.paused_by else ""
    when = f"{who} {format_duration(round(_lasted(first, now) / SECOND))} ago"
    too_long = f"longer than {format_duration(max_pause / SECOND)}"
    command = f"rota limits resume {quote(name)}"
    keys = len({sized_key(row.key) for row in rows})
    if not first.key:
        text = f"limit {name!r} was paused{when}, {too_long}: resume it with {command}"
    elif keys == 1:
        text = f"a key of limit {name!r} was paused{when}, {too_long}: see rota limits, and use {command} --key KEY"
    else:
        text = (
            f"{keys:,} keys of limit {name!r} have been paused for {too_long}, the first{when}: "
            f"see rota limits, and use {command} --key KEY"
        )
    jobs = sum(row.held for row in rows)
    return Problem(ProblemKind.PAUSED, text, jobs, subject=name, severity=Severity.of(outage=jobs > 0))


def _lasted(row: LimitRow, now: Micros) -> Micros:
    return 0 if row.paused_at is None else now - row.paused_at
