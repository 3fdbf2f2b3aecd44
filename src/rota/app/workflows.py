"""The method of `Rota` that enqueues several jobs atomically."""

from __future__ import annotations

from rota.app.base import BaseApp
from rota.app.together import Together


class WorkflowMethods(BaseApp):
    """The part of `Rota` that builds workflows."""

    def together(self) -> Together:
        """Enqueue all jobs of a `with` or `async with` block atomically, when the block exits. If it raises, none is enqueued.

        Inside the block, a job can be passed to `after` and its `output` to another job, but it cannot be read or changed. A
        block inside another adds its jobs to the outer one. Inside `within`, the jobs join your transaction.

        >>> from rota import Rota
        >>> app = Rota("memory://")
        >>> with app.together():
        ...     first = app.send("shop.charge", 42)
        ...     second = app.named("shop.ship").using(after=first).enqueue(42)
        >>> second.waiting
        Waiting(total=1, succeeded=0, failed=0, open=1)
        >>> app.close()
        """
        return Together(self._client)
