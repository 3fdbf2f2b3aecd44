"""Combines the states of a supervisor's processes: their overall health, and whether burst mode may end."""

from __future__ import annotations

from collections.abc import Sequence

from rota._utils.health import Health
from rota.worker.supervisor.child import Slot

_UNRESPONSIVE_AFTER = 10.0
"""Seconds without a message after which a process is not ready."""


def health_of(slots: Sequence[Slot]) -> Health:
    """Return ready if every slot has a ready process, and live unless all are hung: the supervisor replaces single ones."""
    children = [slot.child for slot in slots]
    live = any(child is None or child.health.live for child in children)
    for number, child in enumerate(children, 1):
        if child is None:
            return Health(live, f"worker {number}: not running")
        if child.loaded and child.silent_for() > _UNRESPONSIVE_AFTER:
            return Health(live, f"worker {number}: unresponsive")
        if child.health.problem is not None:
            return Health(live, f"worker {number}: {child.health.problem}")
    return Health()


def finish_burst(slots: Sequence[Slot]) -> None:
    """Allow the processes to exit if all are idle. Each checks the store once more before it does."""
    children = [child for slot in slots for child in slot.children]
    if all(slot.start_at is None for slot in slots) and all(child.burst != "busy" for child in children):
        for child in children:
            if not child.finishing:
                child.finishing = True
                child.send("finish")
