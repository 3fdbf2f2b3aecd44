"""Passes a program's context variables to its jobs, so that no job sees the changes of another."""

from __future__ import annotations

from collections.abc import Container
from contextlib import ExitStack
from contextvars import Context, ContextVar, copy_context
from copy import copy
from typing import Any

mutable: ContextVar[tuple[ContextVar[Any], ...]] = ContextVar("rota_mutable", default=())
"""The variables whose values libraries change in place. Each job needs `own_copies` of them."""

_CALLER_STATE = frozenset({
    "rota_job", "rota_steps", "rota_scopes", "rota_together", "rota_shared_loop", "rota_environment", "rota_waiting_loops",
    "rota_in_resource", "rota_resource_scope", "rota_in_enqueue_hook", "rota_session_watcher", "rota_mail_logging_failure",
    "asgiref.local", "thread_sensitive_context", "async_single_thread_context", "deadlock_context",
    "rota_ending_transaction", "current_async_library_cvar", "flask.request_ctx",
})  # fmt: skip
"""The names of variables that describe the caller's job, transaction, request, thread or event loop."""
_DECIMAL = ("decimal", "Context")
_COPIED = frozenset({_DECIMAL, ("sentry_sdk.scope", "Scope")})
_FLASK_APP = "flask.app_ctx"
_MISSING = object()


def inherited(without: Container[ContextVar[Any]] = ()) -> Context:
    """Return a context for jobs that outlive the caller: the caller's variables, except `without` and the current trace."""
    context = Context()
    for variable, value in copy_context().items():
        is_trace = type(value).__module__ == "opentelemetry.context.context"
        if variable not in without and variable.name not in _CALLER_STATE and not is_trace and not _is_default(value):
            context.run(variable.set, copy(value) if _is_copied(value) else value)
    flask = [variable for variable in context if variable.name == _FLASK_APP]
    context.run(mutable.set, (*context.run(find_mutable), *flask))
    return context


def detached() -> Context:
    """Return the current variables, except those of the running job, transaction, request, thread or event loop."""
    return copy_without({each for each in copy_context() if each.name in _CALLER_STATE or each.name == _FLASK_APP})


def copy_without(variables: Container[ContextVar[Any]]) -> Context:
    """Return a copy of the current context in which these variables are unset."""
    context = Context()
    for variable, value in copy_context().items():
        if variable not in variables:
            context.run(variable.set, value)
    return context


def adopt(context: Context) -> None:
    """Set the variables of another context in the current one."""
    for variable, value in context.items():
        if variable.get(_MISSING) is not value:
            variable.set(value)


def find_mutable() -> tuple[ContextVar[Any], ...]:
    """Return the variables that hold decimal's context and Sentry's scopes."""
    return tuple(variable for variable, value in copy_context().items() if _is_copied(value))


def own_copies() -> ExitStack:
    """Replace the `mutable` values in the current context with copies. Close the result when the job ends."""
    stack = ExitStack()
    for variable in mutable.get():
        value = variable.get()
        if variable.name == _FLASK_APP:  # extensions keep a database session for each application context
            own = value.app.app_context()
            vars(own.g).update(vars(value.g))
            stack.enter_context(own)
        else:
            variable.set(copy(value))
    return stack


def _is_default(value: object) -> bool:
    """Return whether this is the decimal context that a job would get anyway. Importing psycopg creates one."""
    return (type(value).__module__, type(value).__name__) == _DECIMAL and repr(value) == repr(type(value)())


def _is_copied(value: object) -> bool:
    """Return whether a library changes this value in place, so that each job needs a copy."""
    return (type(value).__module__, type(value).__name__) in _COPIED
