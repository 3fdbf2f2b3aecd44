"""Per-process store initialization, and closing idle connections at exit."""

from __future__ import annotations

import atexit
import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Protocol, runtime_checkable
from weakref import WeakSet

from rota.errors import StoreUnavailable


class OpeningLock:
    """Lets one thread at a time open a store. If the store is unavailable, the waiting threads get the same error.

    Otherwise each thread would wait for its own timeout, one after the other.
    """

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self._failures = 0
        self._reason = ""
        """The message of the last shared failure. Each new attempt clears it, so that an outdated failure is not raised."""

    @contextmanager
    def attempt(self) -> Iterator[None]:
        """Hold the lock for one attempt. Raises the error of an attempt that failed while this thread waited."""
        failures = self._failures
        with self.lock:
            if failures != self._failures and self._reason:
                raise StoreUnavailable(self._reason)
            self._reason = ""
            try:
                yield
            except StoreUnavailable as error:
                # Only a plain, temporary outage is shared: a new error built from the message would lose a subclass or
                # `for_good`.
                if type(error) is StoreUnavailable and not error.for_good:
                    self._failures += 1
                    self._reason = str(error)
                raise


class Once:
    """Runs an action once per process, in whichever thread calls first. A forked child runs it again.

    >>> once = Once()
    >>> for _ in range(2):
    ...     once.do(lambda: print("the tables are there"))
    the tables are there
    """

    def __init__(self) -> None:
        self._done_in = 0
        """The id of the process in which the action ran; 0 if it has not run."""
        self._lock = OpeningLock()

    def do(self, action: Callable[[], object]) -> None:
        """Run the action unless it has run in this process. If it raises, the next call tries again."""
        if self._done_in == os.getpid():
            return
        if self._done_in:
            self._lock = OpeningLock()  # forked child: a thread of the parent may have held the lock
        with self._lock.attempt():
            if self._done_in != os.getpid():
                action()
                self.done()

    @property
    def is_done(self) -> bool:
        """Whether the action has run in this process."""
        return self._done_in == os.getpid()

    def done(self) -> None:
        """Mark the action as done in this process."""
        self._done_in = os.getpid()

    def undo(self) -> None:
        """Make the next call run the action again."""
        self._done_in = 0

    def clone(self) -> Once:
        """Return an independent copy with the same state."""
        clone = Once()
        clone._done_in = self._done_in
        return clone


class Closable(Protocol):
    """An object with open connections."""

    def close_idle(self) -> None:
        """Close the idle connections without waiting for those in use."""
        ...


@runtime_checkable
class _ClosesUnused(Protocol):
    """A `Closable` with connections to a server, which are worth closing when they are not used."""

    def close_unused(self, seconds: float) -> None: ...


_registered: WeakSet[Closable] = WeakSet()


def at_exit(resource: Closable) -> None:
    """Close the resource's idle connections at exit, if it still exists."""
    _registered.add(resource)


def close_unused(seconds: float = 90.0) -> None:
    """Close this process's server connections that have been idle for this long. By default, a use each minute keeps one."""
    # Iterating over a `WeakSet` fails if another thread adds to it. Its inner set of references can be copied atomically.
    references = vars(_registered)["data"].copy()
    for reference in references:
        resource = reference()
        if isinstance(resource, _ClosesUnused):
            resource.close_unused(seconds)


@atexit.register
def _close_all() -> None:
    for resource in list(_registered):
        with suppress(Exception):  # nothing can handle an error at exit
            resource.close_idle()
