"""Keeps `celery.worker.state` up to date in the worker's main process: applications read their running tasks there."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from functools import cached_property
from typing import Any
from weakref import WeakSet

from celery.worker import state

_counting = threading.Lock()


class Active:
    """Counts a task, and stands for its `Request` among the active ones during a `with` block.

    `load` returns the real `Request`, if anyone reads an attribute.
    """

    def __init__(self, job: str, task: str, load: Callable[[], Any]) -> None:
        self._job = job
        self._task_name = task
        self._load = load
        self._started_at = time.time()

    def __enter__(self) -> None:
        with _counting:
            state.total_count[self._task_name] += 1
            state.all_total_count[0] += 1
        for requests in _SETS:
            requests.add(self)

    def __exit__(self, *_: object) -> None:
        for requests in _SETS:
            requests.discard(self)

    @cached_property
    def _request(self) -> Any:
        request = self._load()
        request.time_start = self._started_at
        return request

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "_request"), name)

    def __repr__(self) -> str:
        return repr(self._request)


def start_times() -> dict[str, float]:
    """Return when the job of each active task started."""
    return {each._job: each._started_at for each in state.active_requests if isinstance(each, Active)}


class _SnapshotSet(WeakSet[Any]):
    """Can be iterated while tasks start and end. Celery changes its sets in the thread that runs the handlers."""

    def __iter__(self) -> Iterator[Any]:
        return (request for reference in vars(self)["data"].copy() if (request := reference()) is not None)


_SETS = state.active_requests, state.reserved_requests
for _requests in _SETS:
    _requests.__class__ = _SnapshotSet  # applications have imported the objects themselves
