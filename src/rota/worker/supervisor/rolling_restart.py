"""Replaces running worker processes one at a time, for a rolling restart or when they exceed a job or memory limit."""

from __future__ import annotations

import sys

from rota._utils.memory import resident
from rota.worker.supervisor.child import Slot

MEASURABLE = sys.platform != "win32"
"""Whether a worker's memory can be measured. On Windows, the child process may be only a virtual environment's launcher."""


class RollingRestart:
    """The slots that are due for replacement, in order. Each is current until its new process joins or fails to start."""

    def __init__(self) -> None:
        self._due: dict[Slot, str] = {}
        self._rolling: set[Slot] = set()
        self.current: Slot | None = None
        """The slot whose new process is starting."""

    def begin(self, slots: list[Slot]) -> None:
        """Mark all these slots as due, including those replaced since the previous call."""
        self._rolling = set(slots)
        for slot in slots:
            self._due[slot] = "rolling restart"

    def next(self) -> tuple[Slot, str] | None:
        """Return the next slot to replace and the reason, or `None` if none is due or a replacement is in progress."""
        if self.current is not None or not self._due:
            return None
        self.current = next(iter(self._due))
        return self.current, self._due.pop(self.current)

    def includes(self, slot: Slot) -> bool:
        """Return whether a rolling restart has yet to replace this slot's process."""
        return slot in self._rolling

    def done(self, slot: Slot) -> bool:
        """Record that the slot's new process has joined. Return whether that completes a rolling restart."""
        if self.current is slot:
            self.current = None
        if slot in self._due and slot not in self._rolling:
            del self._due[slot]  # the process that was due for replacement has died
        if slot in self._due or slot not in self._rolling:
            return False
        self._rolling.discard(slot)
        return not self._rolling

    def fail(self, slot: Slot) -> bool:
        """Record that the slot's new process failed to start. Return whether that aborts a rolling restart."""
        if self.current is slot:
            self.current = None
        if slot not in self._rolling:
            return False
        self._due = {each: reason for each, reason in self._due.items() if each not in self._rolling}
        self._rolling.clear()
        return True

    def forget(self, slot: Slot) -> bool:
        """Leave out a slot that has been stopped. Return whether that completes a rolling restart."""
        self._due.pop(slot, None)
        return self.done(slot)

    def recycle(self, slot: Slot, now: float) -> None:
        """Mark the slot as due if its process has reached its job limit or exceeded its memory limit."""
        child = slot.child
        if child is None or child.joined_at is None or slot is self.current or slot in self._due or now < slot.no_recycle_until:
            return
        if child.max_jobs is not None and child.jobs >= child.max_jobs:
            self._due[slot] = f"it has finished {child.jobs} jobs"
        elif child.max_memory is not None and (size := resident(child.pid) or 0) > child.max_memory:
            self._due[slot] = f"it uses {size // 1_000_000} MB of memory"
