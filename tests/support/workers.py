"""Workers inside the test process, and helpers that wait for them."""

from __future__ import annotations

import os
import resource
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, TypeVar

from rota import Rota
from rota._utils.clock import SECOND
from rota.worker import Worker
from support.patience import PATIENCE

T = TypeVar("T")


def eventually(check: Callable[[], T], within: float = PATIENCE) -> T:
    """What `check` answers as soon as that is true; an error that it raises counts as "not yet" until the time is up.

    The time is for what never comes true, and far above what a process needs to start on a machine that is crowded.
    """
    start = time.monotonic()
    end = start + within
    pause = threading.Event()
    while True:
        began = time.monotonic()
        late = began > end
        try:
            answer = check()
        except Exception:
            if late:
                raise
        else:
            if answer:
                return answer
            assert not late, f"it did not come true within {within:g} s: the last answer was {answer!r}"
        now = time.monotonic()
        # A check that is dear is made less often, and so is one that took long to come true.
        pause.wait(max(0.005, 3 * (now - began), min(0.05, (now - start) / 20)))


def has_exited(pid: int) -> bool:
    """Return whether the process is gone or only waits to be reaped."""
    import psutil

    try:
        return bool(psutil.Process(pid).status() == psutil.STATUS_ZOMBIE)
    except psutil.NoSuchProcess:
        return True


def wait_for_count(count: Callable[[], int], total: int, within: float = PATIENCE) -> None:
    """Wait until `count` reaches `total`. Fail only if it does not grow for `within` seconds."""
    now = count()
    while now < total:
        now = eventually(lambda now=now: found if (found := count()) > now else 0, within)


def rescue_all(app: Rota) -> list[str]:
    """Expire the lease of a live worker, and return the ids of its jobs. A rescue skips a worker in the middle of a query."""
    return [job.id for job in eventually(lambda: app.store.rescue(10, app.store.health().now + 3600 * SECOND).lost)]


@contextmanager
def working(app: Rota, **options: Any) -> Iterator[Worker]:
    """A worker that runs the app's jobs until the end of the block."""
    worker = Worker(app, **({"poll": 1.0, "shutdown_timeout": PATIENCE / 2} | options))
    worker.start()
    try:
        yield worker
    finally:
        worker.stop()


@contextmanager
def open_file_allowance(number: int) -> Iterator[None]:
    """This process can open so many files more."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    highest = max(int(each.name) for each in Path("/proc/self/fd").iterdir()) + number
    taken = [os.dup(0)]
    while taken[-1] <= highest:  # a limit is one on numbers, and the lowest free one is given
        taken.append(os.dup(0))
    resource.setrlimit(resource.RLIMIT_NOFILE, (taken[-1] + 1, hard))
    for _ in range(number):
        os.close(taken.pop())
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
        for each in taken:
            os.close(each)
