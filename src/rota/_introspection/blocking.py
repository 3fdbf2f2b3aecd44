"""Reads what an asyncio task, a thread or a future is blocked on, and what a thread works on. Can end such a wait.

Python has no public API for that. So each function recognises a few forms of waiting for other work, and returns `None` for
all else. A change in Python or in a library then makes a branch count as busy, which costs time and never a result.
The libraries named here are those that a release has supported. Add none: a wait under another passes `suspend=True`.
"""

from __future__ import annotations

import gc
import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence, Sized
from contextvars import Context
from itertools import islice, pairwise, takewhile
from types import FrameType, FunctionType, MethodType, ModuleType
from typing import Any, NoReturn, cast

_POOL = "concurrent.futures.thread"
_ANYIO = "anyio._backends._asyncio"
_JOINS = {
    ("asyncio.tasks", "_wait"): "fs",
    ("asyncio.tasks", "wait_for"): "fut",
    ("asyncio.tasks", "_AsCompletedIterator._wait_for_one"): "self._todo",
    ("asyncio.taskgroups", "TaskGroup.__aexit__"): "self._tasks",
    ("asyncio.taskgroups", "TaskGroup._aexit"): "self._tasks",
    (_ANYIO, "TaskGroup.__aexit__"): "self._tasks",
    ("anyio._core._tasks", "TaskHandle.wait"): "self._cancel_scope._host_task",
    ("anyio._core._tasks", "TaskHandle.__await__"): "self._cancel_scope._host_task",
    ("pydantic_graph.graph_builder", "_GraphIterator.iter_graph"): "self.task_group._tasks",
    ("pydantic_graph.beta.graph", "_GraphIterator.iter_graph"): "self.task_group._tasks",
    ("pydantic_ai.agent", "_WrapRunHandoff.do_run"): "self.run_done",  # set by the branch that runs the agent
    ("pydantic_ai._agent_graph", "ModelRequestNode._stream.<locals>._streaming_handler"): "attempt_verdict.stream_done",
}
"""The coroutines that wait for futures, each with the variable that holds those."""
_RELAYS = {
    ("pydantic_ai._tool_execution", "_iter_completed_or_buffered"): "signal_wait",
    ("pydantic_ai._tool_execution", "_iter_buffered_once_waiting"): "signal_wait",
    ("pydantic_ai.agent", "_run_lifecycle_hooks"): "ready_waiter",
    ("pydantic_ai._agent_graph", "ModelRequestNode._stream"): "ready_waiter",
    ("pydantic_ai._agent_graph", "_serve_stream_offers"): "offer_getter",
}
"""The coroutines that hold a task which only other branches can wake."""
_THREAD_JOINS = {
    ("concurrent.futures._base", "Future.result"): "self",
    ("concurrent.futures._base", "Future.exception"): "self",
    ("concurrent.futures._base", "wait"): "fs",
    ("concurrent.futures._base", "as_completed"): "pending",
    ("asgiref.current_thread_executor", "CurrentThreadExecutor.run_until_future"): "future",
}
_RUNNERS = {
    (_POOL, "_WorkItem.run"): "self.future",
    (_ANYIO, "WorkerThread.run"): "future",
    (_ANYIO, "WorkerThread._run_job"): "future",  # since AnyIO 4.17
    ("asgiref.current_thread_executor", "_WorkItem.run"): "self.future",
    ("rota.tasks.declaration.sync_wrappers", "SyncWrapper._run"): "result",
}
"""The functions in which a thread works for a future."""
_CONTEXT_RUNNERS = {
    (_POOL, "_WorkItem.run"): "self.fn",
    (_POOL, "WorkerContext.run"): "fn",  # since Python 3.14
    (_ANYIO, "WorkerThread.run"): "context",
    (_ANYIO, "WorkerThread._run_job"): "context",
    ("asgiref.sync", "SyncToAsync.thread_handler"): "func",  # in older versions of asgiref
    ("asgiref.sync", "SyncToAsync.__call__.<locals>.func"): "context",
}
"""The functions in which a thread enters its caller's context. Each holds the context, its `run`, or a `partial` of that."""
_TASK_RUNNERS = {("asgiref.sync", "AsyncToSync.main_wrap"): "call_result"}
_LOOPS = {("asyncio.runners", "Runner.run"): "task", ("asyncio.base_events", "BaseEventLoop.run_until_complete"): "future"}
"""The functions in which a thread runs an event loop until a future is done."""
_ACQUIRES = {("asyncio.locks", "Semaphore.acquire"): "self", ("asyncio.locks", "Lock.acquire"): "self"}
_PRIMITIVES = ("asyncio.locks", "asyncio.queues", "anyio.streams.memory", _ANYIO)
_COLLECTIONS = (list, tuple, set, frozenset, dict)
_MAX_NEARBY = 100
_SHARED, _SHARED_PACKAGES = (type, ModuleType, FrameType, Context), ("asyncio", "_asyncio", "uvloop", "rota")
"""Objects that are not traversed, because they refer to all other work in the process."""


def context_of(task: Any) -> Context | None:
    if hasattr(task, "get_context"):
        return task.get_context()  # type: ignore[no-any-return]
    own = getattr(task, "_context", None)  # Python 3.11, whose C tasks show it only to the garbage collector
    return own or next((each for each in gc.get_referents(task) if type(each) is Context), None)


def task_frames(task: Any) -> list[FrameType]:
    """Return the frames of a task's coroutines, outermost first."""
    return [frame for _, frame in _coroutines(task)]


def runs_only(task: Any, function: Callable[..., object]) -> bool:
    """Return whether a task was made from a call of this coroutine function."""
    return getattr(task.get_coro(), "cr_code", None) is function.__code__


def is_awaited(task: Any) -> bool:
    return bool(getattr(task, "_callbacks", True))


def awaited_lock(frames: Sequence[FrameType]) -> Any:
    """Return the semaphore or the lock of asyncio that a task is acquiring, if any."""
    return _lookup(frames[-1], _ACQUIRES) if frames else None


def entered_by(task: Any) -> list[object]:
    """Return what a suspended task has entered with `async with`, which keeps the `__aexit__` method in its coroutine.

    Python 3.15 keeps no bound method, but the function followed by its object.
    """
    found = [each for coroutine, frame in _coroutines(task) for each in gc.get_referents(coroutine, frame)]
    return [
        each.__self__ if type(each) is MethodType else following
        for each, following in pairwise([*found, None])
        if type(each) in (MethodType, FunctionType) and getattr(each, "__name__", "") == "__aexit__"
    ]


def _coroutines(task: Any) -> Iterator[tuple[Any, FrameType]]:
    each = task.get_coro()
    while True:
        if type(each).__name__ in ("async_generator_asend", "async_generator_athrow", "anext_awaitable"):
            each = next(iter(gc.get_referents(each)), None)
        elif (frame := _first(each, "cr_frame", "gi_frame", "ag_frame")) is not None:
            yield each, frame
            each = _first(each, "cr_await", "gi_yieldfrom", "ag_await")
        else:
            return


def relays(frames: Sequence[FrameType]) -> list[Any]:
    """Return the blocked tasks that these frames hold only to receive values from other branches."""
    tasks = (_lookup(frame, _RELAYS) for frame in frames)
    return [task for task in tasks if (waiter := getattr(task, "_fut_waiter", None)) is not None and not waiter.done()]


def joined_by_task(frames: Sequence[FrameType]) -> list[Any] | None:
    """Return the futures for which a suspended task waits in `asyncio.wait`, a task group or the like."""
    for frame in reversed(frames):
        if _name(frame) == ("asyncio.tasks", "as_completed.<locals>._wait_for_one"):
            return _as_completed(frame)
        if (found := _lookup(frame, _JOINS)) is not None:
            return _listed(found)
        if _name(frame)[0] not in _PRIMITIVES:
            break
    return None


def joined_by_future(future: Any) -> list[Any] | None:
    """Return the futures that will end an asyncio future of `gather`, `shield`, `run_in_executor` or `wrap_future`."""
    if (children := getattr(future, "_children", None)) is not None:
        return list(children)
    if (inner := _in_callbacks(future, "shield.<locals>._outer_done_callback", "inner")) is not None:
        return [inner]
    source = _in_callbacks(future, "_chain_future.<locals>._call_check_cancel", "source")
    return None if source is None or source.done() else [source]


def is_shielded(future: Any) -> bool:
    """Return whether a future or task was passed to `shield`, and that shield has not been cancelled."""
    return _in_callbacks(future, "shield.<locals>._inner_done_callback", "outer") is not None


def awaited_on(loop: object, roots: Iterable[Any]) -> set[Any]:
    """Return the tasks and futures of this loop among `roots`, and all that they await. Call this on the loop."""
    found = set()
    left = list(roots)
    while left:
        each = left.pop()
        if hasattr(each, "get_loop") and each.get_loop() is loop and each not in found:
            found.add(each)
            if hasattr(each, "get_coro"):
                left += joined_by_task(task_frames(each)) or [getattr(each, "_fut_waiter", None)]
            else:
                left += joined_by_future(each) or []
    return found


def joined_by_thread(frames: Sequence[FrameType]) -> list[Any] | None:
    """Return the thread, the task or the futures for which a thread waits. The futures follow the lock that blocks it."""
    for frame in reversed(frames):
        if (task := _lookup(frame, _LOOPS)) is not None:
            return None if task.done() else [task]
    inner = list(takewhile(lambda frame: _name(frame)[0] == "threading", reversed(frames)))
    for frame in inner:
        if _name(frame)[1] == "Thread.join":
            return [thread] if (thread := _read(frame, "self")).is_alive() else None
    if inner and (futures := _lookup(frames[-len(inner) - 1], _THREAD_JOINS)) is not None:
        lock = _read(inner[0], "waiter")
        if lock in list(_read(inner[0], "self._waiters")):  # it is removed when it is released
            return [lock, *_listed(futures)]
    return None


def raise_in_task(task: Any, error: BaseException) -> None:
    """If a task is in `asyncio.wait` or `gather`, make that raise. It could return although one of its futures raises."""
    frames = task_frames(task)
    waiter = task._fut_waiter

    def throw() -> None:
        if not waiter.done():
            waiter.set_exception(error)

    if hasattr(waiter, "_children") or (frames and _name(frames[-1]) == ("asyncio.tasks", "_wait")):
        task.get_loop().call_soon_threadsafe(throw)


def raise_in_thread(frames: Sequence[FrameType], error: BaseException) -> None:
    """The same for a thread in `wait` or `as_completed`. It raises when it is woken and reads which futures have finished."""

    class Raising(list[object]):
        def __iter__(self) -> NoReturn:
            raise error

        reverse = __iter__

    for frame in frames:
        if _name(frame) in (("concurrent.futures._base", "wait"), ("concurrent.futures._base", "as_completed")):
            _read(frame, "waiter").finished_futures = Raising()


def served_future(frames: Sequence[FrameType], *, by_task: bool = False) -> Any:
    """Return the future for which a thread or a task works, if any."""
    table = _TASK_RUNNERS if by_task else _RUNNERS
    return next((future for frame in reversed(frames) if (future := _lookup(frame, table)) is not None), None)


def served_context(frame: FrameType) -> Context | None:
    """Return the context in which this frame runs a call of `asyncio.to_thread`, `sync_to_async` or AnyIO's `run_sync`."""
    held = _lookup(frame, _CONTEXT_RUNNERS)
    if (
        held is None or _read(frame, "self.queue.unfinished_tasks") == 0
    ):  # an idle thread of an old AnyIO keeps its last context
        return None
    context = getattr(getattr(held, "func", held), "__self__", held)
    return context if isinstance(context, Context) else None


def pool_of(frames: Sequence[FrameType]) -> Any:
    """Return the `ThreadPoolExecutor` that a thread belongs to, if any."""
    references = (_read(frame, "executor_reference") for frame in frames if _name(frame) == (_POOL, "_worker"))
    return next((reference() for reference in references if reference is not None), None)


def pool_threads() -> dict[threading.Thread, Any]:
    """Return the threads of every `ThreadPoolExecutor`, each with the queue of its pool."""
    queues = getattr(sys.modules.get(_POOL), "_threads_queues", {})
    return {thread: queue for thread in threading.enumerate() if (queue := queues.get(thread)) is not None}


def idle_threads(pool: Any) -> float:
    """Return how many threads of a pool it has no work for, by its own count. That may be too low until its next `submit`."""
    return float(getattr(getattr(pool, "_idle_semaphore", None), "_value", "inf"))


def queued_items(queue: Any) -> list[Any]:
    """Return the work items in a pool's queue. Each has a `future`."""
    found = gc.get_referents(queue)  # a `SimpleQueue` cannot be iterated
    items = (item for each in found for item in (each.copy() if type(each) is list else [each]))
    return [item for item in items if hasattr(item, "future")]


def taken_item(frames: Sequence[FrameType]) -> Any:
    """Return the work item that a pool's thread has taken, if any."""
    return next((_read(frame, "work_item") for frame in frames if _name(frame) == (_POOL, "_worker")), None)


def nearby(work: object) -> Iterator[object]:
    """Yield what a thread or a work item has in its arguments, closures and attributes, the nearest first."""
    found = [work]
    for each in islice(found, _MAX_NEARBY):
        yield each
        kind = type(each)
        if kind is FunctionType:
            found += [cast(FunctionType, each).__closure__, cast(FunctionType, each).__defaults__]
        elif kind in _COLLECTIONS and len(cast(Sized, each)) > _MAX_NEARBY:
            continue
        elif not issubclass(kind, _SHARED) and str(kind.__module__).partition(".")[0] not in _SHARED_PACKAGES:
            found += filter(gc.is_tracked, gc.get_referents(each))


def _first(value: object, *attributes: str) -> Any:
    return next((found for name in attributes if (found := getattr(value, name, None)) is not None), None)


def _listed(found: Any) -> list[Any]:
    return list(found) if type(found) in _COLLECTIONS else [found]


def _as_completed(frame: FrameType) -> list[Any] | None:
    """Before Python 3.13, only the callbacks of its futures know them all."""
    if (getters := _read(frame, "done._getters")) and (tasks := sys.modules["asyncio"].all_tasks(getters[0].get_loop())):
        for task in tasks:
            if _in_callbacks(task, "as_completed.<locals>._on_completion", "done") is _read(frame, "done"):
                return list(_in_callbacks(task, "as_completed.<locals>._on_completion", "todo"))
    return None


def _in_callbacks(future: Any, function: str, variable: str) -> Any:
    """Return a variable in the closure of one of a future's callbacks."""
    for callback, _ in list(getattr(future, "_callbacks", None) or ()):
        if (code := getattr(callback, "__code__", None)) and code.co_qualname == function and variable in code.co_freevars:
            return callback.__closure__[code.co_freevars.index(variable)].cell_contents
    return None


def _lookup(frame: FrameType, table: dict[tuple[str, str], str]) -> Any:
    return None if (path := table.get(_name(frame))) is None else _read(frame, path)


def _read(frame: FrameType, path: str) -> Any:
    variable, *attributes = path.split(".")
    value = frame.f_locals.get(variable)
    for attribute in attributes:
        value = getattr(value, attribute, None)
    return value


def _name(frame: FrameType) -> tuple[str, str]:
    return frame.f_globals.get("__name__") or "", frame.f_code.co_qualname
