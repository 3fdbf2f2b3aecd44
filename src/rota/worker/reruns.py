"""Keeps a background worker from running outdated declarations, after a notebook cell or a module that runs later.

A rerun is a second run of the code that declared a task: a cell that is run again, or a module that is reloaded. A worker that
was started in between, with `app.beside()` or `Worker.start()`, could go on running the old function.

Every app reports each new task or resource to `declaration_watchers`. While such a worker runs, its guard is among them:

- After a declaration on the worker's own app, an embedded worker restarts. A plain `Worker` cannot. It stops if an isolated
  task was replaced, and warns if the declaration has something that it reads only at its start.
- If a rerun declares one of the worker's tasks on a new app with the same store, the worker stops. Otherwise it would claim the
  new app's jobs and run the old code.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from rota.errors import RotaError
from rota.tasks.app_protocol import App
from rota.tasks.declaration.origin import declaration_watchers
from rota.tasks.resources.resource import Resource
from rota.tasks.store_boundary import two_stores
from rota.tasks.task import Task

log = logging.getLogger("rota")


class RerunGuard:
    """Calls `stop` or `renew` in the declaring thread, so that no job that it enqueues afterwards reaches the old worker.

    `renew` replaces the worker after a declaration on its own app. A worker without it can only stop or warn.
    """

    def __init__(self, app: App, stop: Callable[[], None], renew: Callable[[], None] | None = None) -> None:
        self._app = app
        self._stop = stop
        self._renew = renew
        self._pid = 0

    def install(self) -> None:
        """Begin to watch the declarations of every app in this process."""
        self.uninstall()
        self._pid = os.getpid()
        declaration_watchers.append(self._check)

    def uninstall(self) -> None:
        with suppress(ValueError):
            declaration_watchers.remove(self._check)

    def _check(self, app: App, declared: Task[..., Any, Any] | Resource[Any], replaces: bool) -> None:
        """React to a declaration on `app`. `replaces` is true if that app already had a task of this name."""
        if self._pid != os.getpid():  # a forked child has the watcher, but not the worker
            return
        if app is self._app and self._renew is not None:
            self._renew()
        elif isinstance(declared, Task) and self._is_outdated_by(app, declared, replaces):
            self.uninstall()
            log.warning(
                "task %s was declared again, so the worker that has its old code stops: start a new one with app.beside()",
                declared.name,
            )
            self._stop()
        elif app is self._app and _is_read_at_start(declared):
            log.warning(
                "%s is declared while a Worker runs, which reads limits, resources, fair, version and job_logs only at its "
                "start: restart it, or use app.beside()",
                declared.name,
            )

    def _is_outdated_by(self, app: App, task: Task[..., Any, Any], replaces: bool) -> bool:
        """Return whether the worker would run old code for the jobs of this newly declared task."""
        if app is self._app:  # the worker finds the new function by itself, but its isolated processes keep the old one
            return replaces and task.isolated
        old = self._app.tasks.get(task.name)
        if old is None or old.function is task.function or not task.origin.reruns(old.origin):
            return False
        try:
            return not app.eager and two_stores(app, self._app) is None  # both apps use one store
        except RotaError:  # an invalid URL, which the new app reports when it is used
            return False


def _is_read_at_start(declared: Task[..., Any, Any] | Resource[Any]) -> bool:
    return isinstance(declared, Resource) or bool(declared.limits or declared.fair or declared.version > 1 or declared.job_logs)
