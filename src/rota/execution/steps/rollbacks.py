"""Keeps a step from being saved while its writes can still roll back."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from rota._utils.modules import imported_module
from rota._utils.threads import run_to_end
from rota.execution.steps.run import Run
from rota.stores.transactions.adapter import Activity
from rota.stores.transactions.inspection import Aborted, activity_of
from rota.stores.transactions.sqlite import LEGACY_CONTROL, autocommit_mode

if TYPE_CHECKING:
    from sqlalchemy import Connection

_CHANGES = "rota.total_changes"
"""The key under which a SQLite connection has the number of rows that it had changed before its transaction."""


def rollback_refusal(run: Run, step: str) -> str | None:
    """Return why a step may not begin here, if something may roll back its writes after it is saved."""
    for resource in run.innermost_scope().open_resources():
        if resource.rolls_back:
            return (
                f"the step {step!r} cannot begin while the per-job resource {resource.name} is open, which could roll back its "
                "writes after it is saved: get the resource only inside steps, and put the work that shares it into one step. "
                "If closing it undoes nothing, declare it with rolls_back=False"
            )
    task = run.attempt.task
    if task.hooks.has_before and any(hook.rolls_back for hook in task.hooks.before_hooks(task.name)):
        return (
            f"the step {step!r} cannot begin in a context of wrap_jobs, which could roll back its writes after it is saved: "
            "declare a transaction with @app.transaction, and for any other context pass wrap_jobs(…, rolls_back=False)"
        )
    return None


def check_flask_session(run: Run, step: str, *, has_run: bool) -> None:
    """Fail the job if Flask-SQLAlchemy's session, which the application context discards, has writes around a step."""
    if not _flask_session_has_writes():
        return
    if has_run:
        run.abandon(
            f"the step {step!r} leaves changes or row locks in db.session, which the next run would lack: commit in the step"
        )
    run.abandon(f"the step {step!r} cannot begin while db.session has changes or row locks: commit or roll back before it")


def _flask_session_has_writes() -> bool:
    if (library := imported_module("flask_sqlalchemy", "SQLAlchemy")) is None:
        return False
    from flask import current_app, has_app_context
    from sqlalchemy import event
    from sqlalchemy.orm import scoped_session

    from rota.stores.transactions.sqlalchemy import connections_of

    db = current_app.extensions.get("sqlalchemy") if has_app_context() else None
    # Other libraries register under the same name, and tests replace the session.
    if not (isinstance(db, library.SQLAlchemy) and isinstance(db.session, scoped_session)):
        return False
    for engine in db.engines.values():
        if engine.dialect.name == "sqlite" and not event.contains(engine, "begin", _note_changes):
            event.listen(engine, "begin", _note_changes)
    if not db.session.registry.has():
        return False
    session = db.session()
    if session.new or session.deleted or any(map(session.is_modified, session.dirty)):
        return True
    if not (session.in_transaction() and session.is_active):
        return False
    return any(map(_has_flushed, connections_of(session.get_transaction())))


def _note_changes(connection: Connection) -> None:
    driver: Any = connection.connection.driver_connection
    connection.info[_CHANGES] = driver.total_changes


def _has_flushed(connection: Connection) -> bool:
    try:
        activity = run_to_end(activity_of(connection, blocking=True))
    except Aborted:  # the session's next use raises
        return False
    if activity is Activity.OPEN and connection.dialect.name == "sqlite":
        # Only in its default mode does Python's SQLite driver open a transaction just for a write.
        driver: Any = connection.connection.driver_connection
        if driver.isolation_level is not None and autocommit_mode(driver) == LEGACY_CONTROL:
            return True
        return bool(driver.total_changes != connection.info.setdefault(_CHANGES, driver.total_changes))
    return activity is Activity.WRITTEN
