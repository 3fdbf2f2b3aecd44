"""Warns of the work that a task leaves open when it returns: steps that it has not awaited, and unread messages."""

from __future__ import annotations

import logging
from collections.abc import Iterable
from contextlib import suppress
from typing import cast

from rota.errors import RotaError
from rota.execution.steps.journal import Journal
from rota.execution.steps.run import Call, Run
from rota.rules.messages import MAX_COUNTED, MESSAGE, envelope_name, inbox_name, unread_warning
from rota.rules.steps.names import split_name
from rota.stores.base import ExtendedStore
from rota.tasks.steps.saved import read_signal

log = logging.getLogger("rota")


def warn_of_open_steps(journal: Journal, calls: Iterable[Call]) -> None:
    """Warn of the steps that the task has not awaited. A wait has no work to lose, and a cancelled step was not forgotten."""
    names = sorted(call.step for call in calls if call.outer is None and not call.waits and not _is_cancelled(call.flow))
    for name in names:
        journal.warn(
            f"the task returned without waiting for the step {name!r}, so that may not finish and is not retried: await the "
            "step, or cancel it"
        )


def warn_of_taken(run: Run, journal: Journal, waits: Iterable[str]) -> None:
    """Warn of the messages that these waits have taken, although they never returned. It blocks."""
    for wait in waits:
        if wait in journal.saved and MESSAGE in journal.fields(wait, "until", "wait"):
            with suppress(RotaError):
                taken = read_signal(run.client.link_store(), run.job.id, wait)
                if taken is not None and taken.result is not None:
                    step, _tag = split_name(wait)
                    journal.warn(
                        f"the wait {step!r} took a message, but the task returned without getting it: to wait "
                        "for several things, use wait_any, which takes nothing"
                    )


def warn_of_unread(run: Run, journal: Journal, unreceived: str | None) -> None:
    """Log the unread messages that were posted to the job itself.

    Messages that were posted to the job's key are left out, because the store hands them over or reports them.

    `unreceived` is a name that `wait_any` has returned, and whose message the task has not received. The task may have acted on
    that message, and the key's next job would act on it again.
    """
    store, job = cast(ExtendedStore, run.client.link_store()), run.job
    with suppress(RotaError):  # an outage must not repeat a task that has returned
        unread = store.unread_messages(job.id, MAX_COUNTED)
        names = {envelope_name(link.name) for link in unread}
        # A message that was posted to a key has an envelope: a second link with the same number `n`.
        keyed = {(name, each.n) for name in names for each in store.links(job.id, MAX_COUNTED, name)}
        if unreceived is not None and any(name == envelope_name(inbox_name(unreceived)) for name, _ in keyed):
            journal.warn(
                f"wait_any returned {unreceived!r}, but the task returned without receiving that message, so the key's next "
                f"job finds it again: call receive_next({unreceived!r}, …) if this job has handled it"
            )
        if inboxes := [link.name for link in unread if (envelope_name(link.name), link.n) not in keyed]:
            advice = "To let the next job read such messages, post them with task.using(key=…).post(…)"
            log.warning("job %s (%s): %s. %s", job.id, job.task, unread_warning(inboxes), advice)


def _is_cancelled(flow: object) -> bool:
    """Return whether this is an asyncio task that is being cancelled. A thread has no `cancelling`."""
    return hasattr(flow, "cancelling") and bool(flow.cancelling())
