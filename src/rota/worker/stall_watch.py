"""Notices a dispatcher that is blocked or spins, so that the heartbeat does not keep its jobs for good."""

from __future__ import annotations

from rota._utils.clock import monotonic

_MAX_STEP = 2.0
"""The most seconds that one check counts. A longer gap is a pause of the process or of the store, and no fault of a thread."""


class StallWatch:
    """Counts the time for which the heartbeat works and the dispatcher makes no progress.

    The dispatcher makes progress when the store replies, fails or makes it wait, when it has logged an outcome, and when it
    goes to sleep with nothing left to write. A step is no progress, because a spin makes steps.
    """

    def __init__(self) -> None:
        self._stalled_for = 0.0
        self._has_progressed = True
        self._checked_at = 0.0

    def note_progress(self) -> None:
        self._has_progressed = True

    def check(self) -> float:
        """Return for how many seconds the dispatcher has been stalled. The heartbeat calls this about once a second."""
        before, self._checked_at = self._checked_at, monotonic()
        if self._has_progressed:
            self._has_progressed = False
            self._stalled_for = 0.0
        else:
            self._stalled_for += min(self._checked_at - before, _MAX_STEP)
        return self._stalled_for
