"""Decides whether an assertion holds, and builds its failure message."""

from __future__ import annotations

from typing import Any

from rota._utils.formats import plural
from rota.app import Rota
from rota.errors import NotSupported
from rota.model import JobRow
from rota.tasks.job import Job
from rota.testing.assertions.dependencies import parents_of
from rota.testing.assertions.matching import Difference, Expected, arguments_by_name
from rota.testing.assertions.queries import check_kept
from rota.testing.assertions.values import format_arguments

__unittest = True  # hides this module from unittest tracebacks, like pytest's __tracebackhide__
_MAX_JOBS = 10
"""Maximum number of jobs listed in a failure message."""
_MAX_DIFFS = 3
"""How many of the listed jobs get a line-by-line diff."""

Pairs = list[tuple[JobRow, list[Difference]]]
"""Jobs, each with its differences from the expected job."""


def expect_one(expected: Expected, same: list[JobRow], others: list[JobRow], pending: list[JobRow]) -> Job[Any]:
    """Return the last matching job in `same`, or raise an `AssertionError` that shows the differences.

    `others` holds the jobs of other tasks, which are listed if this task has none.
    """
    __tracebackhide__ = True
    compared = [(row, expected.differences(row)) for row in same]
    if matches := [row for row, differences in compared if not differences]:
        row = ([each for each in matches if expected.is_whole_call_of(each)] or matches)[-1]
        return Job(expected.app._core.client, row.id, row)
    lines = [f"no such job was enqueued: {expected}"]
    if same:
        lines.append(f"this task has {plural(len(same))}:")
        nearest = sorted(compared, key=lambda pair: len(pair[1]))[:_MAX_JOBS]
        lines += _describe_differences(expected.app, nearest)
    else:
        lines.append("this task has no jobs, but other tasks do:" if others else "nothing was enqueued at all")
        lines += [f"  {_describe_job(expected.app, row)}" for row in others[-_MAX_JOBS:]]
    lines += _more(len(same) or len(others))
    try:
        check_kept(expected.app, expected.task)
    except NotSupported as error:
        lines.append(f"it may have finished, but {error}")
    if matching := [row for row in pending if row.task == expected.task and not expected.differences(row)]:
        lines += _describe_pending(expected.app, matching)
    raise _failure(lines)


def expect_none(expected: Expected, found: list[JobRow], pending: list[JobRow]) -> None:
    """Raise `AssertionError` if one of these jobs matches or may match."""
    __tracebackhide__ = True
    check_kept(expected.app, expected.task)
    compared = [(row, expected.differences(row)) for row in found]
    if same := [row for row, differences in compared if not differences]:
        lines = [f"  {_describe_job(expected.app, row)}" for row in same[:_MAX_JOBS]]
        raise _failure([f"expected no such job: {expected}", f"found {plural(len(same))}:", *lines, *_more(len(same))])
    if uncertain := uncertain_matches(compared):
        raise _failure([f"expected no such job: {expected}", *describe_uncertain(expected, uncertain)])
    if matching := [row for row in pending if row.task == expected.task and not expected.differences(row)]:
        raise _failure([f"expected no such job: {expected}", *_describe_pending(expected.app, matching)])


def expect_nothing(app: Rota, found: list[JobRow], pending: list[JobRow]) -> None:
    """Raise `AssertionError` if there is any job."""
    __tracebackhide__ = True
    check_kept(app)
    if found:
        lines = [f"  {_describe_job(app, row)}" for row in found[:_MAX_JOBS]]
        raise _failure([f"expected no jobs, found {plural(len(found))}:", *lines, *_more(len(found))])
    if pending:
        raise _failure(["expected no jobs", *_describe_pending(app, pending)])


def uncertain_matches(compared: Pairs) -> Pairs:
    """Return the jobs whose only differences are values that are no longer known."""
    return [(row, differences) for row, differences in compared if differences and not any(each.known for each in differences)]


def describe_uncertain(expected: Expected, uncertain: Pairs) -> list[str]:
    """Return the message lines for jobs that may match."""
    names = ", ".join(dict.fromkeys(each.name for _, differences in uncertain for each in differences))
    return [
        f"{plural(len(uncertain))} may match:",
        *_describe_differences(expected.app, uncertain[:_MAX_JOBS]),
        *_more(len(uncertain)),
        f"{_advice(expected, uncertain)}, or leave out {names}",
    ]


def _advice(expected: Expected, uncertain: Pairs) -> str:
    if any(each.name in expected.arguments for _, differences in uncertain for each in differences):
        return "give the arguments by position or by name as the job has them"
    return "check before the job runs"


def _describe_pending(app: Rota, pending: list[JobRow]) -> list[str]:
    return [
        f"{plural(len(pending))} will be enqueued when an open Django transaction commits:",
        *(f"  {_describe_job(app, row)}" for row in pending[:_MAX_JOBS]),
        *_more(len(pending)),
        "assert on task.using(connection=connection), or use captureOnCommitCallbacks(execute=True)",
    ]


def _describe_differences(app: Rota, compared: Pairs) -> list[str]:
    """List jobs with their differences. Only the closest matches get a diff of long arguments."""
    lines = []
    for number, (row, differences) in enumerate(compared):
        lines.append(f"  {_describe_job(app, row)}")
        for each in differences:
            lines += [f"      {line}" for line in (each.lines() if number < _MAX_DIFFS else each.summary())]
    return lines


def _describe_job(app: Rota, row: JobRow) -> str:
    arguments = arguments_by_name(app, row.task, row.args, parents_of(row))
    return f"{row.task}({format_arguments(arguments)}) on queue {row.queue!r}, {row.state}"


def _more(number: int) -> list[str]:
    return [f"  … and {number - _MAX_JOBS} more"] if number > _MAX_JOBS else []


def _failure(lines: list[str]) -> AssertionError:
    return AssertionError("\n".join(lines))
