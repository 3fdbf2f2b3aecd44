"""`Waiter`, on which one caller sleeps until its job may have finished."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Self

from rota._utils.threads import interruptible_sleep


class Waiter:
    """Lets one caller sleep until its job may have finished. Use it as a context manager.

    `is_watched` returns whether the caller can rely on being woken. While it returns false, every sleep reports that the job
    may have finished, so the caller polls. A waiter that is created without arguments is never watched.
    """

    def __init__(self, is_watched: Callable[[], bool] = lambda: False, on_exit: Callable[[], object] = lambda: None) -> None:
        self._is_watched = is_watched
        self._on_exit = on_exit
        self._woken = threading.Event()
        self._interrupt: Callable[[], object] | None = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._on_exit()

    def sleep(self, seconds: float) -> bool:
        """Sleep until woken, at most for `seconds`. Return whether the job may have finished."""
        self._woken.wait(seconds)
        return self._may_have_finished()

    async def asleep(self, seconds: float) -> bool:
        sleep, self._interrupt = interruptible_sleep()
        if not self._woken.is_set():
            await sleep(seconds)
        return self._may_have_finished()

    def wake(self) -> None:
        """End the current or the next sleep. Any thread may call this."""
        self._woken.set()
        if self._interrupt is not None:
            self._interrupt()

    def _may_have_finished(self) -> bool:
        if not self._woken.is_set():
            return not self._is_watched()
        self._woken.clear()
        return True
