"""Ends a blocking `Job.wait` that keeps the only event loop on which its job could run."""

from __future__ import annotations

import os
import socket

from rota._utils.loops import running_loop
from rota.errors import ConfigError
from rota.model import JobRow, State
from rota.tasks.app_protocol import App


def check_not_deadlocked(app: App, job: JobRow) -> None:
    """Raise if this thread has blocked a worker's loop for seconds, and no other process can finish the job.

    The job cannot move to another loop, because the clients and resources that it shares with other jobs belong to this one.
    """
    task = app.tasks.get(job.task)
    if task is None or not task.on_loop or not app._runtime.is_blocked(running_loop()):
        return
    now, here = app.now() or app.store.vitals().now, (socket.gethostname(), os.getpid())
    others = [each for each in app.store.workers() if each.lease_until > now and (each.host, each.pid) != here]
    job = next(iter(app.store.get([job.id])), job)
    if job.state.final:
        return
    if job.state is State.RUNNING:
        can_end = any(each.claims_as == job.worker for each in others)
    else:
        can_end = any(job.task in each.tasks and each.serves(job.queue) for each in others)
    if not can_end:
        raise ConfigError(
            f"wait() blocks the event loop that job {job.id} of the async task {job.task} needs, so it would never return: "
            "write `await job.await_()`, or start an embedded worker with own_loop=True"
        )
