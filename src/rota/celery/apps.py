"""Finds the Celery applications that use a store. `current_app` cannot: in a new thread it is Celery's default app."""

from __future__ import annotations

from typing import Any

from celery import _state, current_app

from rota.celery.settings import store_url


def apps_at(url: str) -> list[Any]:
    """Return this process's applications whose broker is the store, the current one first. Without any, return that one.

    A channel does not know the application that sends on it, and applications with one URL share their connections.
    """
    apps = all_apps()
    return [app for app in apps if store_url(app.conf.broker_write_url) == url] or apps[:1]


def all_apps() -> list[Any]:
    """Return the current application, and the others that have loaded their settings."""
    current = current_app._get_current_object()
    return [current, *(app for each in _state._apps.data.copy() if (app := each()) not in (None, current) and app.configured)]


def task_named(url: str, name: str) -> Any:
    """Return the task, or `None` if this process does not have it."""
    if (task := current_app._tasks.get(name)) is not None:
        return task
    return next((app._tasks[name] for app in apps_at(url) if name in app._tasks), None)
