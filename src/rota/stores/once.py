"""What a process does before its first use of a store, such as to see that the tables are there."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable


class Once:
    """Has something done once in each process, whichever of its threads come first: a forked child does it anew.

    >>> once = Once()
    >>> for _ in range(2):
    ...     once.do(lambda: print("the tables are there"))
    the tables are there
    """

    def __init__(self) -> None:
        self._done_in = 0
        """The process in which it was done; 0 for none."""
        self._alone = threading.Lock()

    def do(self, what: Callable[[], object]) -> None:
        """Do it, unless it was done in this process. After an error it is still to be done."""
        if self._done_in == os.getpid():
            return
        if self._done_in:
            self._alone = threading.Lock()  # this is a forked child, and a thread of the parent may have held it
        with self._alone:
            if self._done_in != os.getpid():
                what()
                self.done()

    def done(self) -> None:
        """Take it for done in this process."""
        self._done_in = os.getpid()

    def undo(self) -> None:
        """Have it done anew before the next use."""
        self._done_in = 0

    def twin(self) -> Once:
        """Another that takes it for done where this one does."""
        twin = Once()
        twin._done_in = self._done_in
        return twin
