"""Assertions about enqueued jobs. They need no test framework and raise an `AssertionError` that lists the actual jobs.

A job counts as enqueued whatever its current state, even after it has run. Under `rota_app` and `fresh_store`, so does a job
whose transaction is still open. Elsewhere, pass `task.using(connection=connection)`, or assert inside `app.within(connection)`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from rota.admin import jobs
from rota.app import Rota
from rota.codec.values import brief
from rota.errors import ArgumentsError, ConfigError, NotSupported
from rota.model import JobRow, State
from rota.tasks.job import Job
from rota.testing.assertions.dependencies import comparable, has_outputs, parents_of
from rota.testing.assertions.matching import (
    Expected,
    Target,
    arguments_by_name,
    check_names,
    convert_arguments,
    may_be_under_another_name,
)
from rota.testing.assertions.messages import describe_uncertain, expect_none, expect_nothing, expect_one, uncertain_matches
from rota.testing.assertions.queries import ALL, arows_of, check_app, check_kept, connection_of, pending_jobs, rows_of
from rota.testing.assertions.values import encode_arguments, equivalent

__unittest = True  # hides this module from unittest tracebacks, like pytest's __tracebackhide__


def enqueued(
    app: Rota,
    *,
    task: Target | str | None = None,
    args: Mapping[str, object] | None = None,
    queue: str | None = None,
    status: str | Sequence[str] = (),
) -> list[Job[Any]]:
    """Return the enqueued jobs, oldest first, filtered by task (or task name), arguments, queue and status.

    `args` maps parameter names to values; a job's other arguments are ignored. As in `assert_enqueued`, options bound to the
    task are compared and its connection is used. Inside `app.within(connection)`, jobs are read through that connection. Raises
    `ArgumentsError` for an argument that the task does not accept, and `NotSupported` if a job no longer records an option that
    is being compared.

    >>> app = Rota("memory://")
    >>> @app.task
    ... def greet(name: str, loud: bool = False) -> None: ...
    >>> jobs = greet.enqueue_many([("Ada",), ("Bo", True)])
    >>> enqueued(app, task=greet, args={"name": "Bo"}) == [jobs[1]]
    True
    >>> app.close()
    """
    expected, states = _parse_filter(app, task, status)
    expected = expected and expected.of_caller()
    parents = has_outputs(args) or (expected is not None and expected.needs_parents)
    found = rows_of(app, connection_of(app, expected), None if expected is None else expected.task, states, parents=parents)
    return _filter_jobs(app, found, expected, args, queue)


async def aenqueued(
    app: Rota,
    *,
    task: Target | str | None = None,
    args: Mapping[str, object] | None = None,
    queue: str | None = None,
    status: str | Sequence[str] = (),
) -> list[Job[Any]]:
    """Async variant of `enqueued`. Required for async connections."""
    expected, states = _parse_filter(app, task, status)
    expected = expected and await expected.aof_caller()
    parents = has_outputs(args) or (expected is not None and expected.needs_parents)
    found = await arows_of(
        app, connection_of(app, expected), None if expected is None else expected.task, states, parents=parents
    )
    return _filter_jobs(app, found, expected, args, queue)


def assert_enqueued(task: Target, /, *args: Any, **kwargs: Any) -> Job[Any]:
    """Assert that a job of the task was enqueued with these arguments, and return it. Without arguments, any job matches.

    Arguments that you leave out may have any value. Options bound to the task are compared too:
    `assert_enqueued(greet.using(queue="mail", delay=60), "Ada")`. If several jobs match, the last is returned, preferring those
    with the defaults. Raises an `AssertionError` that shows how the task's jobs differ, or `ArgumentsError` if the task does
    not accept these arguments.

    Arguments match if they are equal or serialize identically. Context variables are never compared. The assertion also finds a
    job that has already run.
    """
    __tracebackhide__ = True
    expected = Expected.of(task, args, kwargs).of_caller()
    app = expected.app
    connection = connection_of(expected.app, expected)
    found = rows_of(app, connection, expected.task, parents=expected.needs_parents)
    return expect_one(expected, found, [] if found else rows_of(app, connection), pending_jobs(app, connection))


async def aassert_enqueued(task: Target, /, *args: Any, **kwargs: Any) -> Job[Any]:
    """Async variant of `assert_enqueued`. Required for async connections."""
    __tracebackhide__ = True
    expected = await Expected.of(task, args, kwargs).aof_caller()
    app = expected.app
    connection = connection_of(expected.app, expected)
    found = await arows_of(app, connection, expected.task, parents=expected.needs_parents)
    return expect_one(expected, found, [] if found else await arows_of(app, connection), pending_jobs(app, connection))


def assert_not_enqueued(task: Target, /, *args: Any, **kwargs: Any) -> None:
    """Assert that `assert_enqueued` would find no job. The failure message shows the matching jobs.

    It also fails if a match cannot be ruled out: a requeued job no longer records its original delay, and a claimed job has
    lost a unique key with `key_until="started"`. An edited job is compared by its current values. Raises `NotSupported` if the
    app deletes jobs as they finish.
    """
    __tracebackhide__ = True
    expected = Expected.of(task, args, kwargs).of_caller()
    app = expected.app
    connection = connection_of(expected.app, expected)
    expect_none(
        expected, rows_of(app, connection, expected.task, parents=expected.needs_parents), pending_jobs(app, connection)
    )


async def aassert_not_enqueued(task: Target, /, *args: Any, **kwargs: Any) -> None:
    """Async variant of `assert_not_enqueued`. Required for async connections."""
    __tracebackhide__ = True
    expected = await Expected.of(task, args, kwargs).aof_caller()
    app = expected.app
    connection = connection_of(expected.app, expected)
    expect_none(
        expected, await arows_of(app, connection, expected.task, parents=expected.needs_parents), pending_jobs(app, connection)
    )


def assert_nothing_enqueued(app: Rota) -> None:
    """Assert that no job at all was enqueued. The failure message shows the jobs."""
    __tracebackhide__ = True
    connection = connection_of(app)
    expect_nothing(app, rows_of(app, connection), pending_jobs(app, connection))


async def aassert_nothing_enqueued(app: Rota) -> None:
    """Async variant of `assert_nothing_enqueued`. Required for async connections."""
    __tracebackhide__ = True
    connection = connection_of(app)
    expect_nothing(app, await arows_of(app, connection), pending_jobs(app, connection))


def _parse_filter(
    app: Rota, task: Target | str | None, status: str | Sequence[str]
) -> tuple[Expected | None, tuple[State, ...]]:
    check_app(app)
    states = jobs.filter_by(status or None).states or ALL
    if task is None:
        return None, states
    expected = Expected.of(app.named(task) if isinstance(task, str) else task)
    if expected.app is not app:
        raise ConfigError(f"{expected.task} is a task of another app: pass the app that it was declared in")
    return expected, states


def _filter_jobs(
    app: Rota, found: list[JobRow], expected: Expected | None, args: Mapping[str, object] | None, queue: str | None
) -> list[Job[Any]]:
    """Return the jobs that match the queue, arguments and options."""
    check_kept(app, None if expected is None else expected.task)
    matches = found if queue is None else [row for row in found if row.queue == queue]
    if args is not None and not isinstance(args, Mapping):
        raise ArgumentsError(f"args={brief(args)}: pass arguments by name, for example args={{'order_id': 42}}")
    if args:
        task = None if expected is None else app.tasks.get(expected.task)
        if task is not None:
            args = convert_arguments(task, args)
        args = {name: comparable(value) for name, value in args.items()}
        pairs = [(row, arguments_by_name(app, row.task, row.args, parents_of(row))) for row in matches]
        if expected is None:
            check_names(app, args, (arguments for _, arguments in pairs))
        as_json = encode_arguments(args)
        matches = [row for row, arguments in pairs if _contains(row, arguments, args, as_json, certain=expected is not None)]
    if expected is not None and expected.given:
        compared = [(row, expected.differences(row)) for row in matches]
        if uncertain := uncertain_matches(compared):
            raise NotSupported("\n".join(describe_uncertain(expected, uncertain)))
        matches = [row for row, differences in compared if not differences]
    return [Job(app._core.client, row.id, row) for row in matches]


def _contains(
    row: JobRow,
    arguments: Mapping[str, object],
    subset: Mapping[str, object],
    as_json: Mapping[str, bytes | None],
    *,
    certain: bool,
) -> bool:
    """Return whether a job has these arguments. With `certain`, raise `NotSupported` if it may have them by position."""
    unknown = [name for name in subset if certain and may_be_under_another_name(name, arguments)]
    compared = [name for name in subset if name not in unknown]
    matches = all(name in arguments and equivalent(arguments[name], subset[name], as_json[name]) for name in compared)
    if matches and unknown:
        raise NotSupported(
            f"a job of {row.task} has arguments by position, and this app cannot tell which is {unknown[0]!r}: "
            "declare the task, or use assert_enqueued with positional arguments"
        )
    return matches
