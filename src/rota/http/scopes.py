"""Keeps the caller of a restricted grant to its own jobs: what each option may name, and what a response shows."""

from __future__ import annotations

from decimal import Decimal
from hashlib import sha256
from typing import Any
from urllib.parse import quote

from msgspec import Raw, json
from msgspec.structs import replace

from rota.codec.schema import signature_of
from rota.errors import ConfigError
from rota.http.access import SCOPED_OPTIONS, Action, Grant
from rota.http.problems import HttpError
from rota.model import JobRow, NewJob
from rota.model.batches import BATCH_PREFIX, in_subgroup
from rota.model.context_facts import OWNER
from rota.model.jobs import json_keys
from rota.rules.options import NAME_LIMIT, check_name
from rota.tasks.job_record import Record
from rota.tasks.task import Task

PREFIX = "rota.user:"
"""Begins a key, sequence, fairness key or message id that belongs to a user."""
_decode_exactly = json.Decoder(float_hook=Decimal).decode

SHOWN_TO_ALL, SHOWN_TO_SENDER, SHOWN_TO_READER = map(json_keys, ("all", "sender", "reader"))
"""The fields of a job by who gets them. A grant that may read or list the job gets all, and others get empty values."""


def scoped_options(grant: Grant, given: dict[str, Any]) -> dict[str, Any]:
    """Return a call's options with the names that the grant scopes. Raises `HttpError` for one that it does not allow."""
    if refused := next((name for name in given if not grant.allows_option(name)), None):
        raise HttpError(403, f"you may not pass the option {refused!r}", parameter=refused)
    scoped = dict(given)
    for name in given.keys() & {"key", "sequence", "fair"}:
        if grant.scopes(name):
            try:
                scoped[name] = scoped_name(grant, str(given[name]) if name == "fair" else check_name(name, given[name]))
            except (ConfigError, ValueError) as error:
                raise HttpError(422, str(error), parameter=name) from None
        elif grant.is_restricted and str(given[name]).startswith(PREFIX):
            raise HttpError(422, f"names that start with {PREFIX!r} are reserved", parameter=name)
    return scoped


def with_fixed_arguments(
    grant: Grant, task: Task[..., Any, Any], args: list[Raw], kwargs: dict[str, Raw]
) -> tuple[list[Raw], dict[str, Raw]]:
    """Return a call's arguments with those that the grant fixes. Raises `HttpError` if the call has another value."""
    if not grant.arguments:
        return args, kwargs
    if (name := missing_parameter(grant, task)) is not None:
        raise HttpError(403, f"your grant fixes the argument {name!r}, but {task.name} takes no such keyword argument")
    parameters = signature_of(task.signature._function, task.name).parameters.values()
    positional = [each.name for each in parameters if each.kind in (each.POSITIONAL_ONLY, each.POSITIONAL_OR_KEYWORD)]
    args = list(args)
    kwargs = dict(kwargs)
    for name, value in grant.arguments.items():
        fixed = Raw(json.encode(value))
        if name in positional[: len(args)]:
            given, args[positional.index(name)] = args[positional.index(name)], fixed
        else:
            given, kwargs[name] = kwargs.get(name, fixed), fixed
        if _decode_exactly(given) != _decode_exactly(fixed):
            raise HttpError(
                403, f"your grant fixes the argument {name!r}: omit it, and pass the others by name", parameter=name
            )
    return args, kwargs


def missing_parameter(grant: Grant, task: Task[..., Any, Any]) -> str | None:
    """Return an argument that the grant fixes and the task does not name. `**kwargs` would hide a misspelt one."""
    parameters = signature_of(task.signature._function, task.name).parameters.values() if grant.arguments else ()
    named = {each.name for each in parameters if each.kind in (each.POSITIONAL_OR_KEYWORD, each.KEYWORD_ONLY)}
    return next((name for name in grant.arguments or () if name not in named), None)


def scoped_name(grant: Grant, name: str) -> str:
    """Return a name that no other user's equals.

    >>> scoped_name(Grant("ada@example.com"), "order:7")
    'rota.user:ada@example.com:order:7'
    """
    whole = _prefix(grant) + name
    return whole if len(whole) <= NAME_LIMIT else PREFIX + sha256(whole.encode(errors="surrogatepass")).hexdigest()


def owned(grant: Grant, job: NewJob) -> NewJob:
    """Record who enqueues a job under a restricted grant."""
    if not grant.is_restricted:
        return job
    context = OWNER.add(job.context, owner_name(grant))
    if grant.only_own_jobs and context.startswith(BATCH_PREFIX):  # the items of a call share its error and its progress note
        context = in_subgroup(context, owner_name(grant))
    return replace(job, context=context)


def permits(grant: Grant, action: Action, row: JobRow) -> bool:
    return grant.allows(action, row.task) and (not grant.only_own_jobs or _owns(grant, row))


def may_follow(grant: Grant, parent: JobRow) -> bool:
    """Return whether a call may name this job in `after`, which shows how that job ends."""
    if not grant.allows("enqueue", parent.task):
        return False
    return not grant.scopes("after") or permits(grant, "read", parent) or _owns(grant, parent)


def as_shown(grant: Grant, row: JobRow, job: Record) -> Record:
    """Return a job's record with the caller's own names as it passed them, and without what it may not read."""
    if isinstance(context := job["context"], dict) and OWNER.name in context:
        job = job | {"context": {name: value for name, value in context.items() if name != OWNER.name} or None}
    if not grant.is_restricted:
        return job
    job = job | {name: job[name].removeprefix(_prefix(grant)) for name in SCOPED_OPTIONS if isinstance(job.get(name), str)}
    if permits(grant, "read", row) or permits(grant, "list", row):
        return job
    shown = SHOWN_TO_ALL + SHOWN_TO_SENDER * _owns(grant, row)
    return dict.fromkeys(job) | {"args": [], "kwargs": {}} | {name: job[name] for name in shown}


def _owns(grant: Grant, row: JobRow) -> bool:
    return OWNER.read(row.context) == owner_name(grant)


def _prefix(grant: Grant) -> str:
    return f"{PREFIX}{owner_name(grant)}:"


def owner_name(grant: Grant) -> str:
    """It has no colon, and no character that a name may not have."""
    return quote(grant.user, safe="@+", errors="surrogatepass")
