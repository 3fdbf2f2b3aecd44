"""Replays jobs after each of their steps, so that a test finds the code that takes another path in a later run."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from rota.app import Rota
from rota.errors import NotSupported


@contextmanager
def replay_after_each_step(app: Rota) -> Iterator[None]:
    """Within the block, run each job of the app again from its start whenever it has saved a step, as after a crash.

    `fresh_store` and the fixtures do so by themselves, unless a task has `strict_steps="off"`. In this block, every task is
    strict. A replay uses no attempt, and waits until no other step is running and no `together` block or known transaction is
    open. It does not reach isolated processes, or tasks that run at most once.

    >>> from rota import current_job
    >>> app = Rota("memory://")
    >>> coins = iter(["heads", "tails"])
    >>> @app.task(name="bet")
    ... def bet() -> None:
    ...     current_job().step(next(coins), int)
    >>> job = bet.enqueue()
    >>> with replay_after_each_step(app):
    ...     _ = app.drain()
    >>> job.refresh().reason.partition(":")[0]
    "the task skipped the saved step 'heads' before it began the new step 'tails'"
    >>> app.close()
    """
    if app.eager:
        raise NotSupported("eager mode runs a job only once, so it cannot replay it: use rota.testing.fresh_store(app)")
    client = app._core.client
    before, client.replays_always = client.replays_always, True
    try:
        yield
    finally:
        client.replays_always = before
